"""Writes the message of a failed test, and saves its simulation so that it can be replayed."""
