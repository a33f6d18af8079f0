"""Helpers for Python itself, which contain no rule of any protocol."""
