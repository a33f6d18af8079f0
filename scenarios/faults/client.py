"""Hostile clients: the common part of ``double-spend``, ``flood``, ``malformed`` and the others.

The client of a party attacks beside its honest process, with the key of the party and no other
(``nodes.hostile_clients``). Such a party has no other work in the scenario.
"""

from __future__ import annotations

from typing import ClassVar, Final

from scenarios.faults.base import NodeFault, Selector
from scenarios.faults.primitives import HostileClient, Primitive
from scenarios.units import Rate

_HOUR_US: Final = 3_600_000_000
FASTEST_US: Final = 100
"""At most 10,000 acts a second: a faster one is more than one client's machine."""


class ClientFault(NodeFault, frozen=True, kw_only=True):
    """Base: an attack that some party's client carries out at a steady rate. Its ``kind`` is
    its name in ``nodes.hostile_clients.ATTACKS``."""

    NEEDS_MONEY: ClassVar[int] = 1
    """How many accounts of others it wants to pay to, from one of its own; 0: it needs none."""

    rate: Rate
    """How often it acts, from the beginning of the fault on."""
    receivers: tuple[Selector, ...] = ()
    """The validators that it sends to. Left out: all, or the attack's own choice."""

    def check(self) -> None:
        if _HOUR_US // self.rate < FASTEST_US:
            raise ValueError("rate must be at most 10000/s")

    def primitives(self) -> tuple[Primitive, ...]:
        return (
            HostileClient(
                nodes=self.selectors(),
                attack=self.kind,
                interval_us=_HOUR_US // self.rate,
                receivers=self.receivers,
            ),
        )


class DoubleSpend(ClientFault, frozen=True, kw_only=True, tag="double-spend"):
    """A client pays two others with the same money, under one request number and under two.

    Each act consists of three payments of everything that its account held at the start. Only one
    of all these payments can succeed.
    """

    NEEDS_MONEY: ClassVar[int] = 2


class Flood(ClientFault, frozen=True, kw_only=True, tag="flood"):
    """A client sends more valid requests than the network can order, each to every validator."""


class Malformed(ClientFault, frozen=True, kw_only=True, tag="malformed"):
    """A client sends malformed requests: random bytes, too long, out of range, for another
    chain."""

    NEEDS_MONEY: ClassVar[int] = 0


class Replay(ClientFault, frozen=True, kw_only=True, tag="replay"):
    """A client sends the same requests again, before and long after they were executed."""


class WrongSignature(ClientFault, frozen=True, kw_only=True, tag="wrong-signature"):
    """A client spends others' money with invalid signatures."""


class PartialSend(ClientFault, frozen=True, kw_only=True, tag="partial-send"):
    """A client sends its requests to some validators only, and never repeats them.

    Without ``receivers`` each request goes to one random validator.
    """
