"""Decides whether a run has passed, and words its verdict."""
