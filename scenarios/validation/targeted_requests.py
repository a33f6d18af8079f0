"""Warns of a Byzantine fault whose two lists of targets read like one condition."""

from __future__ import annotations

from collections.abc import Iterator

from scenarios.faults.byzantine import ByzantineFault
from scenarios.schema import Scenario
from scenarios.syntax.conversion import entries


def target_warnings(scenario: Scenario) -> Iterator[str]:
    """Yield a warning for each fault that has both ``clients`` and ``transactions``."""
    for path, fault in entries("faults", scenario.faults, ByzantineFault):
        if fault.clients and fault.transactions:
            yield (
                f"{path}: clients and transactions are alternatives, so {fault.behaviour} acts on "
                f"every transaction of {', '.join(fault.clients)}, and on every party's "
                f"{', '.join(fault.transactions)}. To hit only one party's step, leave out "
                "transactions, and begin the fault at the time of that step with at"
            )
