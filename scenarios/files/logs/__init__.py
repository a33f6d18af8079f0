"""Reads logs of payments and trades. Start at ``log``."""
