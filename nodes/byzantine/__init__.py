"""Byzantine validators: honest nodes inside a wrapper that carries out a behaviour."""

from __future__ import annotations

from collections.abc import Callable

from nodes.byzantine.attacker import Accessory, Attacker, Draws, Options
from nodes.byzantine.base import Behaviour
from nodes.byzantine.behaviours import BEHAVIOURS, traits_of
from nodes.byzantine.twins import Twins
from nodes.byzantine.wrapper import Byzantine, Disguise, HostileNode
from nodes.node import Node


def disguise(kind: type[Behaviour], attacker: Attacker, second: Callable[[], Node]) -> Disguise:
    """Return the wrapper that makes a validator Byzantine. Its state survives the node's crashes.

    ``second`` builds the copy of the validator for a behaviour that has a twin.
    """
    if kind.HAS_TWIN:
        return lambda inner: Twins(inner, second(), attacker)
    behaviour = kind(attacker)
    return lambda inner: Byzantine(inner, behaviour)


__all__ = [
    "BEHAVIOURS",
    "Accessory",
    "Attacker",
    "Behaviour",
    "Byzantine",
    "Disguise",
    "Draws",
    "HostileNode",
    "Options",
    "Twins",
    "disguise",
    "traits_of",
]
