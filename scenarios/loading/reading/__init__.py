"""The first phase of loading: parses a scenario file, merges it over the files that it ``extends``,
and applies the changes from the command line. Start at ``phase.py``."""
