"""Prepares a run's *setbacks* for the opening sentences of its summary.

A setback is a group of settlements that failed, were late or were delayed for the same reason.
Summaries that older releases stored have none, so theirs are rebuilt from the totals.
"""

from collections.abc import Iterator

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.report.wording.names import FaultNames, Names
from chainsim.results.figures.legacy import legacy_setbacks
from chainsim.results.values.changes import Cause
from chainsim.results.values.money.setbacks import Parties, Setback
from chainsim.results.values.service.periods import Outage
from chainsim.results.values.summary import RunSummary


def named_setbacks(summary: RunSummary, names: Names) -> Iterator[Setback]:
    """Yield the setbacks of a fresh or stored run, with names in place of the parties' ids."""
    stored, outages = summary.money.setbacks, summary.service.outages()
    for setback in legacy_setbacks(summary) if stored is UNSET else stored:
        cause = setback.cause
        # The window lasts from the first planned time to the last deadline. An outage that covers
        # it is the cause, even without a comparison with a run without faults.
        window = setback.window_us
        for outage in outages:
            if window and outage.from_us <= window[0] and window[1] <= outage.until_us:
                cause = _cause_of_outage(summary, outage)
        yield with_names(replace(setback, cause=cause), names)


def with_names(setback: Setback, names: FaultNames) -> Setback:
    """Returns a copy of a setback with names in place of the parties' ids."""

    def named(parties: Parties) -> Parties:
        return replace(parties, largest=tuple(map(names.party, parties.largest)))

    return replace(
        setback,
        order=setback.order and names.in_order(setback.order),
        lack=setback.lack and replace(setback.lack, parties=named(setback.lack.parties)),
        payers=named(setback.payers),
        payees=named(setback.payees),
        cause=setback.cause and names.in_cause(setback.cause),
    )


def _cause_of_outage(summary: RunSummary, outage: Outage) -> Cause:
    """The absent central bank if the service waited for it to open a day, or else the network."""
    unopened = [period for period in outage.periods if period.reason.kind == "day-not-opened"]
    of_network = [period for period in outage.periods if period.reason.kind != "day-not-opened"]
    for absence in (summary.highlights and summary.highlights.operator_absences) or ():
        if any(
            absence.from_us < period.until_us and period.from_us < absence.until_us
            for period in unopened
        ):
            return Cause(
                "absent", absence.party, "DAY_OPEN", of_network[0] if of_network else UNSET
            )
    return Cause("outage")
