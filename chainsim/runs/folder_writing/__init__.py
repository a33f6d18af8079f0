"""Executes a scenario and writes its output files to a folder. Start reading at ``recorded``."""
