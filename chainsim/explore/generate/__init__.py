"""Derives a scenario with random faults from a base scenario and a seed."""
