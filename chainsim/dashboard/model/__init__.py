"""Collects what the dashboard knows about a run into the ``Scene`` of a frame."""
