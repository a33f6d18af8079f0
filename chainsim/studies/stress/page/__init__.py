"""Renders a stress test as one HTML page, or as a heat map in an image file.

The page works offline, and prints on A4. Its grid shows the outages of the worst day by start and
target. A provisional page is written after screening, before the full runs.
"""
