"""Turns a run's results into text, for the terminal, HTML pages, dashboard and studies."""
