"""Warns, while a scenario loads, of options of Byzantine faults that don't do what they seem to.

Such a fault names a *behaviour*, the way in which a node misbehaves, such as ``censor``. All
behaviours share one set of options, but each reads only some of them. The options ``clients`` and
``transactions`` select the requests to attack, by sender and by type.
"""

from collections.abc import Iterator

from consensus.declaration import Declaration
from nodes.byzantine import BEHAVIOURS
from scenarios.derived_facts import protocol_declaration
from scenarios.faults.byzantine import ByzantineFault
from scenarios.schema import Scenario
from scenarios.syntax.conversion import entries


def behaviour_warnings(scenario: Scenario) -> Iterator[str]:
    """Warn of options that a behaviour ignores, and of ``clients`` and ``transactions`` lists that
    read as if a request had to match both, although one is enough."""
    for path, fault in entries("faults", scenario.faults, ByzantineFault):
        # A saved scenario spells out all options, so an option at its default isn't "given".
        ignored = [name for name in fault.given_options() if name not in fault.traits.OPTIONS]
        for name in ignored:
            yield f"{path}.{name}: {_ignored(fault, name, protocol_declaration(scenario))}"
        if _has_alternatives(fault) and "clients" not in ignored:
            yield (
                f"{path}: clients and transactions are alternatives, so {fault.behaviour} acts on "
                f"every transaction of {', '.join(fault.clients)}, and on every party's "
                f"{', '.join(fault.transactions)}. To hit only one party's step, leave out "
                "transactions, and begin the fault at the time of that step with at. For veto, "
                "spend-twice and fake-payment, both lists must match"
            )


def _has_alternatives(fault: ByzantineFault) -> bool:
    """Whether the fault gives both ``clients`` and ``transactions``, and attacks a transaction that
    matches only one of the two lists."""
    if not (fault.clients and fault.transactions):
        return False
    # Try a listed transaction type from a party that isn't listed.
    return fault.selects(party="", type_=fault.transactions[0])


def _ignored(fault: ByzantineFault, option: str, protocol: Declaration) -> str:
    """The warning that a behaviour ignores ``option``. It lists the behaviours that do read the
    option, the most similar first."""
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
