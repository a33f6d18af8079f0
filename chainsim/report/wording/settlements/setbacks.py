"""Prepares a run's *setbacks* for the opening sentences of its summary.

A setback is a group of settlements that failed, were late or were delayed for the same reason.
Summaries that older releases stored have none, so theirs are rebuilt from the totals.
"""

from collections.abc import Iterator

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.report.wording.names import Names
from chainsim.results.figures.legacy import legacy_setbacks
from chainsim.results.values.changes import Cause
from chainsim.results.values.money.setbacks import Parties, Setback
from chainsim.results.values.summary import RunSummary


def named_setbacks(summary: RunSummary, names: Names) -> Iterator[Setback]:
    """Yield the setbacks of a fresh or stored run, with names in place of the parties' ids."""

    def named(parties: Parties) -> Parties:
        return replace(parties, largest=tuple(map(names.party, parties.largest)))

    stored, outages = summary.money.setbacks, summary.service.outages()
    for setback in legacy_setbacks(summary) if stored is UNSET else stored:
        cause = setback.cause and names.in_cause(setback.cause)
        # The window lasts from the first planned time to the last deadline. An outage that covers
        # it is the cause, even without a comparison with a run without faults.
        window = setback.window_us
        if window and any(
            outage.from_us <= window[0] and window[1] <= outage.until_us for outage in outages
        ):
            cause = Cause("outage")
        yield replace(
            setback,
            order=setback.order and names.in_order(setback.order),
            lack=setback.lack and replace(setback.lack, parties=named(setback.lack.parties)),
            payers=named(setback.payers),
            payees=named(setback.payees),
            cause=cause,
        )
