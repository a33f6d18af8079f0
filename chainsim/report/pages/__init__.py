"""Builds the HTML report of a run. ``page`` joins its figures and tables into one file."""
