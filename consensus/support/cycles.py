"""Frees finished objects without the garbage collector, which takes a tenth of a sweep's time."""

from __future__ import annotations


def break_cycles(*owners: object) -> None:
    """Delete all attributes of ``owners``, which are unusable afterwards."""
    for owner in owners:
        getattr(owner, "__dict__", {}).clear()
