"""Puts the facts of a scene and the records of the trace into words."""
