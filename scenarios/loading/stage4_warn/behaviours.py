"""Warns of options of Byzantine faults that don't do what they seem to."""

from __future__ import annotations

from collections.abc import Iterator

from consensus.declaration import Declaration
from nodes.byzantine import BEHAVIOURS
from scenarios.derived_facts import declared
from scenarios.faults.byzantine import ByzantineFault
from scenarios.schema import Scenario
from scenarios.syntax.conversion import entries


def behaviour_warnings(scenario: Scenario) -> Iterator[str]:
    """Warn of options that a behaviour ignores, and of two lists that read like one condition."""
    for path, fault in entries("faults", scenario.faults, ByzantineFault):
        # A stored scenario spells out all options, so those with their defaults don't count.
        ignored = [name for name in fault.given_options() if name not in fault.traits.OPTIONS]
        for name in ignored:
            yield f"{path}.{name}: {_ignored(fault, name, declared(scenario))}"
        if _has_alternatives(fault) and "clients" not in ignored:
            yield (
                f"{path}: clients and transactions are alternatives, so {fault.behaviour} acts on "
                f"every transaction of {', '.join(fault.clients)}, and on every party's "
                f"{', '.join(fault.transactions)}. To hit only one party's step, leave out "
                "transactions, and begin the fault at the time of that step with at. For veto, "
                "spend-twice and fake-payment, both lists must match"
            )


def _has_alternatives(fault: ByzantineFault) -> bool:
    """Whether both lists are given, and a transaction needs to match only one of them."""
    if not (fault.clients and fault.transactions):
        return False
    return fault.selects(party="", type_=fault.transactions[0])


def _ignored(fault: ByzantineFault, option: str, protocol: Declaration) -> str:
    """Say that the behaviour ignores ``option``, and which ones read it, the most similar first."""
    readers = [
        kind for kind in BEHAVIOURS.values() if option in kind.OPTIONS and kind.fits(protocol)
    ]
    wanted = {option, *fault.traits.OPTIONS}
    readers.sort(key=lambda kind: len(wanted.symmetric_difference(kind.OPTIONS)))
    warning = f"{fault.behaviour} ignores `{option}`; remove the field"
    if not readers:
        return warning
    names = ", ".join(kind.NAME for kind in readers)
    return f"{warning}, or use a behaviour that reads it: {names}"
