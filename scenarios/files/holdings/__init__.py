"""Reads who holds what at the start: registers (``balances``) and lists of ``participants``."""
