"""Renders a stress test as one HTML page, or as a heat map in an image file."""
