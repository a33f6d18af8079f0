"""Says how often, and with which options, random searches try a Byzantine behaviour.

A *sweep* searches for failures by running many randomly generated scenarios. Each of its Byzantine
validators gets one *main* behaviour (attack), and perhaps additional ones. Every behaviour class
declares a ``Sampling``, which ``chainsim/explore/generate/`` follows.
"""

from enum import Enum, auto
from typing import Final, Literal

import msgspec

ALWAYS: Final = 1_000_000
"""The probability 1, in parts per million."""
SELDOM_TO_ALWAYS: Final = (20_000, 100_000, 400_000, ALWAYS)
"""A common choice of probabilities, in parts per million: 2 %, 10 %, 40 % and 100 %."""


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
    """Not drawn at random, except by a generator that sets up the situation which it needs."""


class Sampling(msgspec.Struct, frozen=True):
    """How often sweeps draw a behaviour, and with which options."""

    drawn: Drawn = Drawn.USUALLY
    weight: int = 1
    """The relative frequency among the main behaviours."""
    varies: tuple[Literal["groups", "receivers", "types", "changes"], ...] = ()
    """The behaviour's list-valued options that get random values."""
    groups_overlap: bool = False
    """Whether a peer may be in both of the ``groups`` that receive conflicting messages."""
    chances_ppm: tuple[int, ...] = ()
    """The values of ``chance`` to pick from."""
    delay_quarters: tuple[int, ...] = ()
    """The values of ``delay`` to pick from, in quarters of the time-out."""
    first_view: int = 0
    """The first view whose leader can carry out the behaviour."""
