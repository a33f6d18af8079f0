"""Executes a scenario and writes its run folder. Start at ``recorded``."""
