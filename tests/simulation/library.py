"""The shipped scenarios that are short enough to run in tests."""

from __future__ import annotations

from scenarios import loader

LONG = ("crash-while-paying-10000", "lossy-100-validators", "national-day")
"""The longest scenarios, which ``make scenarios`` runs."""
NAMES = [name for name in loader.shipped() if name not in LONG]
