"""Follows each transaction from its planned time to its result, and explains its wait."""
