"""Limits on what a validator keeps for others (rules 3, 10 and 32).

What it keeps shows in no step. But it says how full its tables were at most, and that is judged.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from chainsim.specification.facts import Facts

MESSAGES_PER_SLOT: Final = 3
"""Messages per sender and sequence number: a proposal, a PREPARE and a COMMIT (rule 32)."""

_BUFFERS: Final[dict[str, tuple[str, Callable[[int], int]]]] = {
    "slots": ("sequence numbers in its log, above h", lambda window: window),
    "future": (
        "votes and proposals of one sender for later",
        # One window of a later view, and the window after it.
        lambda window: MESSAGES_PER_SLOT * 2 * window,
    ),
    "early": (
        "votes and proposals of one sender for the next epoch",
        lambda window: MESSAGES_PER_SLOT * window,
    ),
}
"""Buffer name -> (description, capacity as a function of the window L)."""


def may_keep(facts: Facts, table: str, peak: int) -> str:
    """Rules 3, 10 and 32: a buffer's peak size must not exceed its capacity. The log covers (h, h +
    L]; early messages are capped per sender, so that a flood cannot displace others."""
    what, capacity = _BUFFERS[table]
    limit = capacity(facts.window)
    if peak <= limit:
        return ""
    return f"rule 32: kept {peak} {what}; {limit} are allowed"
