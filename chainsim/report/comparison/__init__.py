"""Compares recorded runs: their settings, their outcomes and their money."""
