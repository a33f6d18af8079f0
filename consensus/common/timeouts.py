"""Bounds on time-outs that all protocols share."""

from typing import Final

from consensus.protocol import Parameters

BLOCK_TIMES: Final = 4
"""The shortest workable time-out, as a multiple of the time that a block takes.

A block takes two rounds of votes. A request needs two more message delays, and a new view three.
The rest is margin.
"""
MAX_DOUBLINGS: Final = 40
"""Cap on time-out doublings, only to keep integers small: 2 s would become 70,000 years."""
CROWD: Final = 8
"""The number of clients that tells a busy primary from a faulty one.

If more clients than this wait, and this many others were served within a time-out, an overdue
request gets more time. Each served client counts once, so an ignored client's deadline still
expires.
"""


def min_timeout_us(parameters: Parameters, block_us: int) -> int:
    """The shortest workable time-out if a block takes ``block_us`` from proposal to execution."""
    return parameters.block_interval_us + BLOCK_TIMES * block_us
