"""The simulated network's data about links between nodes.

Each active fault puts a ``LinkRule`` on the links that it affects. ``Target`` and ``Plan`` cache
what a sender needs to reach one receiver or many, because sending is the simulator's hot path.

A *word* is a 64-bit random number (see ``draws.py``). A *look-ahead queue* collects a node's
arrivals, so that the simulator can process them in batches ahead of virtual time (``inbox.py``).
"""

from typing import Any, Final, Literal

import msgspec

from chainsim.simulation.latency import LinkLatency
from chainsim.simulation.mangling import Clogged, Flapping, Holding, Mangler, Ranks
from nodes.touched import Touched
from scenarios.support.rng import PPM

CHANCE_BITS: Final = 20
CERTAIN: Final = 1 << CHANCE_BITS
"""Probability 1, in the units of link rules."""


class LinkRule(msgspec.Struct, frozen=True, kw_only=True):
    """The effect of one active fault on one link; a field that is None changes nothing.

    ``salt`` seeds the rule's random numbers. The network combines all rules of a link when a
    message is sent.
    """

    cause: str
    salt: int
    touched: Touched
    """The fault's effect counters."""
    cut: bool = False
    gate: Literal["hold", "lose"] | None = None
    """Whether arriving messages are buffered or lost; the other fields apply at send time."""
    loss: int = 0
    """The probability of loss, in units of ``2**-CHANCE_BITS`` like the other chances."""
    latency_us: int | None = None
    bandwidth_bps: int | None = None
    duplicate: int | None = None
    reorder: int | None = None
    flapping: Flapping | None = None
    corrupt: int = 0
    """The probability that a message is corrupted."""
    clog: Clogged | None = None
    """The buffer in which a ``clog`` fault keeps all messages until it ends."""
    mangler: Mangler | None = None
    """The filter by which a ``mangle`` fault drops, delays or holds selected messages."""
    holding: Holding | None = None
    """The buffer for the messages that ``mangler`` matches, if the fault holds them."""
    ranks: Ranks | None = None
    """The extra delay for each receiver under a ``priorities`` fault."""

    @property
    def holds_until_end(self) -> bool:
        """Whether the rule holds messages back until its fault ends, and never releases one
        early."""
        return self.holding is not None and not self.holding.types


class Target(LinkLatency, frozen=True):
    """A precomputed link from a sender to one receiving host."""

    host: Any
    instance: int
    arrive: Any
    """The receiver's callback for an arriving message."""
    inbox: Any
    """The receiver's look-ahead queue; if set, messages go there instead of to ``arrive``."""
    packed: int
    """The receiver's index, shifted to its bit position in an event id."""


class Plan(msgspec.Struct, frozen=True):
    """The precomputed links of a broadcast. ``width`` is the number of random words it needs."""

    targets: tuple[Target, ...]
    fast: tuple[tuple[int, Any, int, int, int], ...]
    """The targets as plain tuples, for speed: (index of its random word, inbox or arrive, packed,
    base latency, spread of the latency)."""
    ahead: bool
    """Whether all receivers have a look-ahead queue (``Inbox``)."""
    mixed: bool
    """Whether some receivers, but not all, have a look-ahead queue (``Inbox``)."""
    width: int
    apart: bool
    """Whether to send unicasts instead: a receiver is unknown, repeated or the sender itself."""


def chance(ppm: int) -> int:
    """Parts per million as a threshold for ``CHANCE_BITS`` random bits, never rounded to 0."""
    return -(-(ppm << CHANCE_BITS) // PPM)
