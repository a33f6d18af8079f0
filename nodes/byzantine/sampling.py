"""A behaviour's declaration of how sweeps draw it; ``chainsim/explore/generate/`` follows it."""

from __future__ import annotations

from enum import Enum, auto
from typing import Final, Literal

import msgspec

ALWAYS: Final = 1_000_000
"""The probability 1, in parts per million."""
SELDOM_TO_ALWAYS: Final = (20_000, 100_000, 400_000, ALWAYS)


class Drawn(Enum):
    """When a random sweep gives a behaviour to a Byzantine validator."""

    USUALLY = auto()
    """As the validator's main behaviour."""
    RARELY = auto()
    """Rarely in place of the main behaviour, because it makes a run slow."""
    SOMETIMES = auto()
    """Sometimes in place of the main behaviour. The choice has its own random stream, so a new
    behaviour of this kind changes only the seeds that have such a replacement."""
    IN_ADDITION = auto()
    """Beside the main behaviour."""
    IN_COALITION = auto()
    """Only for all Byzantine validators together."""
    NEVER = auto()
    """Only a generator that creates the behaviour's opportunity draws it, if any does."""


class Sampling(msgspec.Struct, frozen=True):
    """How often sweeps draw a behaviour, and with which options."""

    drawn: Drawn = Drawn.USUALLY
    weight: int = 1
    """The relative frequency among the main behaviours."""
    varies: tuple[Literal["groups", "receivers", "types", "changes"], ...] = ()
    """The lists that get random values."""
    groups_overlap: bool = False
    """Whether a peer may be in both groups."""
    chances_ppm: tuple[int, ...] = ()
    """The values of ``chance`` to pick from."""
    delay_quarters: tuple[int, ...] = ()
    """The values of ``delay`` to pick from, in quarters of the time-out."""
    first_view: int = 0
    """The first view whose leader can carry out the behaviour."""
