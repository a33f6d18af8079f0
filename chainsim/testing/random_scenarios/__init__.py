"""Generates random scenarios whose correct verdict is known. Start at ``generator``."""
