"""Runs a scenario side by side with its baseline, the same run without faults."""
