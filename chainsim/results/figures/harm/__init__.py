"""Measures the value that was held up, late or lost, and what the faults added to it."""
