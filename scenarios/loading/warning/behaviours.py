"""Warns, while a scenario loads, of options of Byzantine faults that don't do what they seem to.

Such a fault names a *behaviour*, the way in which a node misbehaves, such as ``censor``. The
options ``clients`` and ``transactions`` select the requests to attack, by sender and by type.
"""

from collections.abc import Iterator

from scenarios.faults.byzantine import ByzantineFault
from scenarios.schema import Scenario
from scenarios.syntax.conversion import entries


def behaviour_warnings(scenario: Scenario) -> Iterator[str]:
    """Warn of ``clients`` and ``transactions`` lists that read as if a request had to match both,
    although one is enough."""
    for path, fault in entries("faults", scenario.faults, ByzantineFault):
        if _has_alternatives(fault) and "clients" in fault.traits.OPTIONS:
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
