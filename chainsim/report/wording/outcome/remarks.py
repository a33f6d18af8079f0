"""Writes the notes that follow a run's verdict, but don't affect it.

They report things such as unsent transactions, long waits, a saturated CPU or a lagging validator.
Most functions yield one phrase, or nothing if the run gives no reason for it.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.results.values.service.periods import LONG_OUTAGE_US, Service
from chainsim.results.values.summary import IGNORED, FaultLine, NodeLine, RunSummary
from chainsim.simulation.meter import ResourceUse
from chainsim.support.text.quantities import long_duration, plural
from chainsim.support.text.scales import spoken
from nodes.ledger import transactions as tx

RESOURCES: Final = {"cpu": "CPU", "link": "link", "downlink": "downlink", "disk": "disk"}

MIN_LAG: Final = 3
"""A validator that ends at least this many blocks behind the others gets a note."""


def remarks(summary: RunSummary) -> Iterator[str]:
    """Yields the general notes: those of checks and faults, and those on waits, load and lag."""
    yield from summary.notes
    yield from wait_for_order_notes(summary)
    yield from (fault.note for fault in summary.faults if fault.note)
    yield from full_window_notes(summary.service)
    yield from saturation_notes(summary.resources)
    yield from lag_notes(summary)


def uncounted_wait_notes(summary: RunSummary) -> Iterator[str]:
    """Explains a longest wait that is much longer than the longest time to finality. The wait
    includes the time in which the user's own client was down, and finality does not."""
    waited, counted_us = summary.measured.get("longest_wait"), summary.finality_us.max or 0
    if waited and waited.value - counted_us >= LONG_OUTAGE_US and summary.service.clients:
        routine = " and the daily routine" if summary.transactions.daily else ""
        yield f"the longest wait was {waited}: finality leaves out users' own downtime{routine}"


def losses(summary: RunSummary) -> Iterator[str]:
    """Yields notes on harm that the summary's checks and figures don't show: transactions that were
    never sent, extended offers, and auctions that were delayed or left bonds unsold."""
    if unsent := summary.figures.get("transactions_never_sent"):
        yield f"{plural(unsent, 'transaction')} could never be sent"
    if summary.settlements is None:  # a summary that an old release stored
        yield from legacy_loss_notes(summary)
    yield from map(str, summary.settlement.extended_offers or ())
    for auction in summary.settlement.auctions:
        yield from auction.remarks()
        if auction.unsold:
            unsold = spoken(auction.unsold, auction.currency, decimals=summary.obligations.decimals)
            yield (
                f"the auction of {auction.series} left {unsold} "
                "of accepted bids unsold, because pro-rata shares are rounded (pro_rata_step)"
            )


def ignored_refusal_notes(summary: RunSummary) -> Iterator[str]:
    """Notes how many transactions the ledger refused, if the scenario says to ignore refusals."""
    if any(line.subject == "refusals" and line.wanted == IGNORED for line in summary.expectations):
        yield f"the ledger refused {plural(summary.transactions.failed, 'transaction')}"


def legacy_loss_notes(summary: RunSummary) -> Iterator[str]:
    """Yields notes on payments that missed the close and on expired trades, for a summary saved by
    release 0.5.0 or earlier. Later summaries report these among their settlements."""
    if (missed := summary.settlement.value_date.missed_close) and missed.count:
        sums = [spoken(n, code, decimals=missed.decimals) for code, n in missed.amounts.items()]
        cash = f" ({' and '.join(sums)})" if sums else ""
        yield f"{missed.count:,} of {plural(missed.requested, 'payment')}{cash} missed the close"
    if expired := summary.settlement.dvp.get("expired"):
        yield f"{plural(expired, 'trade')} expired"


def wait_for_order_notes(summary: RunSummary) -> Iterator[str]:
    """Notes that the scenario made a step, such as a payment, wait for the authority's order (such
    as a freeze) that was to block it. So the run doesn't show whether the step could have slipped
    through while the order was delayed."""
    step = summary.held_back
    if step and step.is_expected:
        order = tx.NOUNS[step.censored_type]
        others = f" ({step.count - 1:,} more waited likewise)" if step.count > 1 else ""
        yield f"a step of {step.party} waited for the {order} that then blocked it{others}"


def full_window_notes(service: Service) -> Iterator[str]:
    """Notes for how long throughput was limited because clients had as many open requests as they
    are allowed (a full *window*)."""
    if limited := [period for period in service.periods if period.reason.kind == "windows-full"]:
        length = long_duration(sum(period.length_us for period in limited))
        yield f"throughput was limited for {length} because {limited[0].cause}"


def lag_notes(summary: RunSummary) -> Iterator[str]:
    """Yields the notes of ``lag``, except where heights mislead: after a fork, and in the replay of
    a fixed ``schedule`` of events, which stops without letting anyone catch up."""
    if not (summary.fork or summary.has_unrecorded_fork or summary.schedule):
        yield from lag(summary.nodes, summary.faults, summary.observers)


def lag(
    nodes: Sequence[NodeLine], faults: Sequence[FaultLine] = (), observers: Sequence[NodeLine] = ()
) -> Iterator[str]:
    """Name the running validator, and the observer, that ends furthest behind the others.

    A validator with a Byzantine behaviour is never named, since it need not follow the chain.
    """
    byzantine = {id_ for fault in faults if fault.behaviour and fault.began for id_ in fault.nodes}
    for kind, group in (("", nodes), ("observer ", observers)):
        running = (node for node in group if node.up and not node.removed)
        following = (node for node in running if node.id not in byzantine)
        # ``standing`` is set for a deployed node that is stopped or not yet admitted.
        if behind := [
            node for node in following if node.lag(nodes) >= MIN_LAG and not node.standing
        ]:
            last = min(behind, key=lambda node: node.height)
            others = f" ({plural(len(behind) - 1, 'other')} behind too)" if len(behind) > 1 else ""
            yield f"{kind}{last.id} ends {last.lag(nodes):,} blocks behind{others}"


def saturation_notes(resources: Sequence[ResourceUse]) -> Iterator[str]:
    """Names, for each kind of resource, the node at which it was saturated for longest."""
    for resource, label in RESOURCES.items():
        uses = [use for use in resources if use.resource == resource and use.saturated_us]
        if uses:
            worst = max(uses, key=lambda use: use.saturated_us)
            others = f" (also at {plural(len(uses) - 1, 'other node')})" if len(uses) > 1 else ""
            length = long_duration(worst.saturated_us)
            yield f"the {label} of {worst.node} was saturated for {length}{others}"
