"""Breaks reference cycles, so that finished objects are freed without the garbage collector.

The collector would otherwise take a tenth of the time when many simulations run in a row.
"""


def break_cycles(*owners: object) -> None:
    """Delete all attributes of ``owners``, which are unusable afterwards."""
    for owner in owners:
        getattr(owner, "__dict__", {}).clear()
