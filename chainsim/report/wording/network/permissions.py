"""Describes changes of a firm's licence and of the validator set, for a run's summary.

Customers' holdings are *stranded* if they are kept by a custodian whose licence is not in force.
"""

from collections.abc import Callable, Iterable
from typing import Final

from chainsim.report.wording.names import Names
from chainsim.results.values.acts import AssetTotal
from chainsim.results.values.highlights import (
    Highlights,
    LicenceChange,
    Reconfiguration,
)
from chainsim.results.values.summary import RunSummary
from chainsim.results.wording.branches import scope
from chainsim.support.text.prose import MAX_NAMED, first_few, join_with_and
from chainsim.support.text.quantities import plural
from chainsim.support.text.scales import spoken

_DECISIONS: Final = {
    "NOC_GRANTED": "the regulator gave {} a no-objection certificate",
    "APPLIED": "the regulator recorded the licence application of {}",
    "LICENSED": "the regulator licensed {}",
    "SUSPENDED": "the regulator suspended the licence of {}",
    "REVOKED": "the regulator revoked the licence of {}",
    "LAPSED": "the regulator let the no-objection certificate of {} lapse",
}
"""The clause for each new state of a licence; ``{}`` stands for the firms."""


def licence_template(change: LicenceChange) -> str:
    """A clause on a change of licence, with a placeholder for the firms."""
    if (change.before, change.state) == ("SUSPENDED", "LICENSED"):
        return "the regulator reinstated the licence of {}"
    return _DECISIONS[change.state]


def seats_clause(change: Reconfiguration, name: Callable[[Iterable[str]], str]) -> str:
    """Says who joined or left the validator set. ``name`` turns node ids into a list of names."""
    sides = {"joined": change.joined, "left": change.left}
    what = join_with_and([f"{name(ids)} {verb}" for verb, ids in sides.items() if ids])
    return f"{what} the validators"


def holdings(amounts: Iterable[AssetTotal], summary: RunSummary) -> str:
    """Lists amounts of several assets."""
    decimals = summary.money.details.decimals
    texts = (spoken(total.amount, total.asset, total.unit, decimals) for total in amounts)
    return join_with_and(first_few(texts))


def stranded_by_faults(summary: RunSummary, names: Names) -> str:
    """Returns a clause on the holdings that are stranded in this run, but not in the same run
    without faults; empty if there are none."""
    firms = (summary.highlights or Highlights()).stranded_by_faults or ()
    places = [
        f"{holdings(firm.holdings, summary)} stranded at {names.party(firm.custodian)}"
        for firm in firms
    ]
    licences = "licences are" if len(firms) > 1 else "licence is"
    clause = f"the faults left {join_with_and(first_few(places))}, whose {licences} not in force"
    return clause if firms else ""


def stranded_clauses(summary: RunSummary, names: Names) -> list[str]:
    """Returns a clause for each of the first few firms with stranded holdings at the run's end."""
    branch = f" {scope(summary.fork)}" if summary.fork else ""
    clauses = []
    for firm in (summary.highlights or Highlights()).custody or ():
        if firm.is_stranded:
            owners = f"{plural(firm.customers, 'customer')} had {holdings(firm.holdings, summary)}"
            place = f"stranded at {names.party(firm.custodian)}, whose licence was not in force"
            clauses.append(f"at the end{branch}, {owners} {place}")
    if len(clauses) > MAX_NAMED:
        clauses[MAX_NAMED:] = ["the table of business events has the other firms"]
    return clauses
