"""Measures tests, and decides which are slow, and so left out of ``make test``."""
