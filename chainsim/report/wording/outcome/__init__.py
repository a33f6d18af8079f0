"""Describes a run's outcome: its verdict, the failed checks, the warnings and lesser notes."""
