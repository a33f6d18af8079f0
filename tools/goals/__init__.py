"""Compares the acceptance measurements with their targets."""
