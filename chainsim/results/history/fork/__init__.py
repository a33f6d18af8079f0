"""Finds the branches of a fork, and compares them. Start at ``finder``."""
