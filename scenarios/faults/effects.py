"""What a fault does to messages or to a machine that keeps running, as typed values.

``Fault.effects()`` returns them. ``chainsim.report.wording.network.effects`` puts them into words
for every screen, so that none can leave an effect out. Shares and factors are in parts per million.
"""

from typing import Literal

import msgspec

from scenarios.values.units import PPM

Fate = Literal[
    "lost", "held", "delayed", "throttled", "reordered", "duplicated", "replayed", "damaged"
]


class OnMessages(msgspec.Struct, frozen=True):
    """Something happens to the messages that a fault selects."""

    fate: Fate
    share_ppm: int | None = PPM
    """The share of those messages; None if it is unknown, as when they are picked by number."""
    delay_us: int = 0
    """The latency or the extra delay of delayed messages, if they all have the same."""
    bandwidth_bps: int = 0
    """The limit for throttled messages."""


class Slowdown(msgspec.Struct, frozen=True):
    """The work of a machine's part takes longer."""

    part: Literal["CPU", "disk"]
    factor_ppm: int


class WrongClock(msgspec.Struct, frozen=True):
    """A machine's clock is ahead (negative: behind), or runs at the wrong speed."""

    ahead_us: int = 0
    rate_ppm: int = PPM


Effect = OnMessages | Slowdown | WrongClock
