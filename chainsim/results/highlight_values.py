"""The events of a run that its story tells, and that no other part of the summary has."""

from __future__ import annotations

from typing import Literal

import msgspec

Completion = Literal["missed", "unknown", "apart", "complete"]
"""The settlement of the days on which service stopped, worst first. ``apart`` means complete,
apart from rows that the stop did not hold up."""


class Tally(msgspec.Struct, frozen=True):
    """The number of receipts of one transaction type with one code."""

    type: str
    code: str
    count: int


class Attack(msgspec.Struct, frozen=True):
    """The receipts of the requests that an attacking client sent outside the plan."""

    client: str
    accepted: int
    refused: int


class Reconfiguration(msgspec.Struct, frozen=True, kw_only=True):
    """A change of the validator set, with the time at which it took effect."""

    at_us: int
    joined: tuple[str, ...]
    left: tuple[str, ...]
    rekeyed: tuple[str, ...]
    size: int
    quorum: int


class Highlights(msgspec.Struct, frozen=True, kw_only=True):
    """What happened on the ledger and to the validators, apart from settlements and outages."""

    receipts: tuple[Tally, ...] = ()
    """The results of all but attackers' requests, in the order of their first occurrence."""
    licences: dict[str, tuple[str, ...]] = {}
    """For each state of a licence, the firms that were put into it."""
    nettings: int = 0
    """The number of times that several queued payments settled together."""
    attacks: tuple[Attack, ...] = ()
    culprits: tuple[str, ...] = ()
    """The validators against which there is proof."""
    reconfigurations: tuple[Reconfiguration, ...] = ()
    repairs: dict[str, tuple[str, ...]] = {}
    """For each milestone of a repair, such as ``state-transferred``, the nodes that reached it."""
    tolerated: int | None = None
    """The number of Byzantine validators that the last validator set tolerates."""
    completion: Completion = "unknown"
