"""Faults injected from the dashboard: the menus, and starting and ending a fault.

Choosing an active fault again ends it. To offer another fault, add it to ``LIVE_FAULTS``.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from string import ascii_lowercase
from typing import Final

import msgspec

from nodes.byzantine import BEHAVIOURS, COALITION, Twins
from scenarios.faults import FAULTS, Fault
from scenarios.rng import PPM

FaultFactory = Callable[[str, int], Fault]
"""Builds a fault from (validator id, start time in microseconds)."""


class LiveFault(msgspec.Struct, frozen=True):
    """An entry of a fault menu: key, label and fault factory."""

    key: str
    label: str
    make: FaultFactory


def _of(kind: str, **fields: object) -> FaultFactory:
    return lambda node, at_us: FAULTS[kind](**{"node": node, "at": at_us, **fields})  # type: ignore[arg-type]


CRASH: Final = LiveFault("c", "crash: the process dies, its disk stays", _of("crash"))
ISOLATE: Final = LiveFault("i", "isolate: it is cut off from the network", _of("isolate"))

LIVE_FAULTS: Final[tuple[LiveFault, ...]] = (
    CRASH,
    ISOLATE,
    LiveFault("r", "restart: the process ends and boots again", _of("restart")),
    LiveFault("p", "pause: the process is frozen", _of("pause")),
    LiveFault("s", "slow: its CPU takes 100 times as long", _of("slow", factor=100 * PPM)),
    LiveFault(
        "d", "slow disk: an fsync takes 100 times as long", _of("slow-fsync", factor=100 * PPM)
    ),
    LiveFault("f", "full disk: the process dies at its next write", _of("full")),
    LiveFault(
        "l", "lying disk: fsyncs return, but nothing is durable (hostile)", _of("lost-fsync")
    ),
    LiveFault("t", "torn writes: a crash leaves half of a record", _of("torn-write")),
    LiveFault("a", "amnesia: crash, and the disk is lost (hostile)", _of("crash", mode="amnesia")),
)


def _behaviour(letter: str, name: str) -> LiveFault:
    """The menu entry for a Byzantine behaviour, labelled with its module's docstring."""
    module = sys.modules[BEHAVIOURS[name].__module__ if name in BEHAVIOURS else Twins.__module__]
    first = (module.__doc__ or "").partition("\n")[0]
    return LiveFault(letter, f"{name}: {first.rstrip('.')}", _of("byzantine", behaviour=name))


SOLO_BEHAVIOURS: Final = tuple(name for name in (*sorted(BEHAVIOURS), "twins") if name != COALITION)
"""Behaviours of a single validator; a coalition must be declared in a scenario file."""

LIVE_BEHAVIOURS: Final[tuple[LiveFault, ...]] = tuple(
    _behaviour(letter, name) for letter, name in zip(ascii_lowercase, SOLO_BEHAVIOURS, strict=False)
)
