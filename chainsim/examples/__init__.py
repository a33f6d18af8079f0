"""Example consensus protocols that the manual explains; use them as starting points."""
