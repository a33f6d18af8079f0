"""Assertions about types. They are never run: mypy checks them in ``make lint``."""
