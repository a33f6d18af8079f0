"""Chooses the targets and starts of a stress test, and builds the scenario of each run."""
