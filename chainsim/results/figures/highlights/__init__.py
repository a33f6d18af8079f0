"""Picks the events of a run that its summary stores. Start at ``collect``."""
