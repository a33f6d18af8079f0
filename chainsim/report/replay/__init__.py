"""Replays a recorded run, and collects from its trace what the summary lacks."""
