"""Reads exported logs of payments and trades, which a scenario replays. Start at ``log.py``."""
