"""Decides whether a run has passed."""
