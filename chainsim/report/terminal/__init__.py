"""Renders run summaries and scenarios for the terminal."""
