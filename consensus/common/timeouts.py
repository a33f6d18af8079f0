"""Bounds on time-outs that all protocols share."""

from __future__ import annotations

from typing import Final

from consensus.protocol import Parameters

BLOCK_TIMES: Final = 4
"""Minimum time-out, in block times. A block takes two rounds of votes; a request needs two more
message delays, a new view three. The rest is margin."""
MAX_DOUBLINGS: Final = 40
"""Cap on time-out doublings, only to keep integers small: 2 s would become 70,000 years."""
CROWD: Final = 8
"""A primary that serves this many other clients in a time-out, while as many wait, counts as busy
and not faulty. Each client counts once, so an ignored client's deadline still expires."""


def least_us(parameters: Parameters, block_us: int) -> int:
    """The shortest workable time-out if a block takes ``block_us`` from proposal to execution."""
    return parameters.block_interval_us + BLOCK_TIMES * block_us
