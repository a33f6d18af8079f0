"""Attacks by clients: ``double-spend``, ``flood``, ``malformed`` and others.

Each class is one ``kind`` of a scenario's ``[[faults]]``; ``nodes.hostile_clients`` carries it out.
The attack runs alongside the honest client of a party (an institution or investor), and uses only
that party's key. An attacking party has no other workload in the scenario.

``PHRASE`` describes the fault in reports. With ``SUDDEN``, they give only its start, not its
duration.
"""

from typing import ClassVar, Final

from scenarios.faults.base import NodeFault, Selector
from scenarios.faults.primitives import HostileClient, Primitive
from scenarios.values.units import HOUR_US, Rate

FASTEST_US: Final = 100
"""The minimum interval between attack steps; one machine cannot exceed 10,000 a second."""


class ClientFault(NodeFault, frozen=True, kw_only=True):
    """Base class of attacks that a party's client repeats at a steady rate."""

    NEEDS_MONEY: ClassVar[int] = 1
    """The number of other parties' accounts that the attack pays into; 0 if it needs no funds."""

    rate: Rate
    """The rate of attack steps while the fault is active."""
    receivers: tuple[Selector, ...] = ()
    """The validators that receive the requests. Left out: all, or the attack's own choice."""

    def check(self) -> None:
        if HOUR_US // self.rate < FASTEST_US:  # a rate counts steps per hour
            raise ValueError("the field `rate` must be at most 10000/s")

    def primitives(self) -> tuple[Primitive, ...]:
        return (
            HostileClient(
                nodes=self.selectors(),
                attack=self.kind,
                interval_us=HOUR_US // self.rate,
                receivers=self.receivers,
            ),
        )


class DoubleSpend(ClientFault, frozen=True, kw_only=True, tag="double-spend"):
    """A client spends the same money twice, with equal and with different request numbers.

    Each step sends three payments of the account's whole opening balance. At most one payment of
    all steps can succeed.
    """

    PHRASE = "{who} tried to spend the same money twice"
    SUDDEN = True
    NEEDS_MONEY = 2


class Flood(ClientFault, frozen=True, kw_only=True, tag="flood"):
    """A client sends more valid requests than the network can order, each to every validator."""

    PHRASE = "{who} flooded the network with requests"


class Malformed(ClientFault, frozen=True, kw_only=True, tag="malformed"):
    """A client sends malformed requests: random bytes, too long, out of range, wrong chain."""

    PHRASE = "{who} sent malformed requests"
    SUDDEN = True
    NEEDS_MONEY = 0


class Replay(ClientFault, frozen=True, kw_only=True, tag="replay"):
    """A client sends the same requests again, before and long after they were executed."""

    PHRASE = "{who} sent old requests again"
    SUDDEN = True


class WrongSignature(ClientFault, frozen=True, kw_only=True, tag="wrong-signature"):
    """A client tries to spend other parties' money with invalid signatures."""

    PHRASE = "{who} sent requests with invalid signatures"
    SUDDEN = True


class PartialSend(ClientFault, frozen=True, kw_only=True, tag="partial-send"):
    """A client sends its requests to some validators only, and never repeats them.

    Without ``receivers`` each request goes to one random validator.
    """

    PHRASE = "{who} sent requests to some of the validators only"
    SUDDEN = True


FAMILY: Final = (DoubleSpend, Flood, Malformed, Replay, WrongSignature, PartialSend)
