"""The live faults of the dashboard's menus.

A choice is switched: done again, it ends. To add one, add a line to ``LIVE_FAULTS``.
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

Make = Callable[[str, int], Fault]
"""(validator, when it begins) -> the fault."""


class LiveFault(msgspec.Struct, frozen=True):
    """One line of a menu: its key, what it says, and the fault that it makes."""

    key: str
    label: str
    make: Make


def _of(kind: str, **fields: object) -> Make:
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
    """A line of the menu, in the words of the behaviour's own file."""
    module = sys.modules[BEHAVIOURS[name].__module__ if name in BEHAVIOURS else Twins.__module__]
    first = (module.__doc__ or "").partition("\n")[0]
    return LiveFault(letter, f"{name}: {first.rstrip('.')}", _of("byzantine", behaviour=name))


ALONE: Final = tuple(name for name in (*sorted(BEHAVIOURS), "twins") if name != COALITION)
"""Behaviours of one validator; who colludes is named in a file."""

LIVE_BEHAVIOURS: Final[tuple[LiveFault, ...]] = tuple(
    _behaviour(letter, name) for letter, name in zip(ascii_lowercase, ALONE, strict=False)
)
