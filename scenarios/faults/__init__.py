"""The catalogue of faults that a scenario can inject.

To add one, write its class in the module of its family, and list it in that module's ``FAMILY``.
"""

from __future__ import annotations

from typing import Final

from scenarios.faults import (
    byzantine,
    client,
    clock,
    disk,
    membership,
    network,
    outsider,
    process,
    stage,
)
from scenarios.faults.base import Fault, NodeFault, When, by_kind

__all__ = ["FAULTS", "Fault", "NodeFault", "When", "traits_of"]

FAULTS: Final = by_kind(
    process.FAMILY,
    network.FAMILY,
    stage.FAMILY,
    disk.FAMILY,
    clock.FAMILY,
    membership.FAMILY,
    client.FAMILY,
    outsider.FAMILY,
    byzantine.FAMILY,
)
"""The fault class for each ``kind`` in ``[[faults]]``."""


def traits_of(kind: str) -> type[Fault]:
    """The class of the fault ``kind``; the base ``Fault`` if an old run names a removed kind."""
    return FAULTS.get(kind, Fault)
