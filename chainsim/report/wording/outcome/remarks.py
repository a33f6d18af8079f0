"""Writes the notes that follow a run's verdict, but don't affect it.

They report things such as unsent transactions, long waits, a saturated CPU or a lagging validator.
Most functions yield one phrase, or nothing if the run gives no reason for it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.results.figures.run_result import RunResult
from chainsim.results.values.service.periods import LONG_OUTAGE_US, Service
from chainsim.results.values.summary import IGNORED, FaultLine, NodeLine, RunSummary
from chainsim.simulation.meter import ResourceUse
from chainsim.support.text.prose import listed
from chainsim.support.text.quantities import long_duration, plural
from chainsim.support.text.scales import spoken
from nodes.ledger import transactions as tx

RESOURCES: Final = {"cpu": "CPU", "link": "link", "downlink": "downlink", "disk": "disk"}

MIN_LAG: Final = 3
"""The lag, in blocks, from which a note names a validator as behind."""


def missed_aside(run: RunResult | RunSummary) -> Iterator[str]:
    """Names the expectations that the run missed, but that don't count because the user has changed
    the scenario for this run."""
    for line in run.expectations:
        if line.missed_keys:
            yield f"missed, but not required after your changes: {listed(list(line.missed_keys))}"


def remarks(summary: RunSummary) -> Iterator[str]:
    """Yields the general notes: those of checks and faults, and those on waits, load and lag."""
    yield from (note for note in summary.notes if not _is_concern(note))
    yield from expected_wait(summary)
    yield from (fault.note for fault in summary.faults if fault.note)
    yield from full_windows(summary.service)
    yield from saturation(summary.resources)
    yield from laggards(summary)


def _is_concern(note: str) -> bool:
    """Whether a stored note repeats the verdict's warning that liveness is not judged. Notes are
    plain strings, so only the text shows that."""
    return note.startswith("liveness is not judged: ")


def uncounted_wait(summary: RunSummary) -> Iterator[str]:
    """Explains why users' longest wait exceeds the longest time to finality, if it does by much."""
    waited, counted_us = summary.measured.get("longest_wait"), summary.finality_us.max or 0
    if waited and waited.value - counted_us >= LONG_OUTAGE_US and summary.service.clients:
        yield f"the longest wait was {waited}: finality leaves out users' own downtime"


def losses(summary: RunSummary) -> Iterator[str]:
    """Notes on harm to users that no check, obligation or figure of finality shows."""
    if unsent := summary.figures.get("transactions_never_sent"):
        yield f"{plural(unsent, 'transaction')} could never be sent"
    if summary.settlements is None:  # a summary that an old release stored
        yield from recorded_losses(summary)
    yield from map(str, summary.settlement.extended_offers or ())
    for auction in summary.settlement.auctions:
        yield from auction.remarks()
        if auction.unsold:
            unsold = spoken(auction.unsold, auction.currency, decimals=summary.obligations.decimals)
            yield (
                f"the auction of {auction.series} left {unsold} "
                "of accepted bids unsold, because pro-rata shares are rounded (pro_rata_step)"
            )


def ignored_refusals(summary: RunSummary) -> Iterator[str]:
    """Counts the refusals that the scenario permits, for outputs that show them nowhere else."""
    if any(line.subject == "refusals" and line.wanted == IGNORED for line in summary.expectations):
        yield f"the ledger refused {plural(summary.transactions.failed, 'transaction')}"


def recorded_losses(summary: RunSummary) -> Iterator[str]:
    """Phrases on the losses that releases up to 0.5.0 stored apart from a run's obligations.
    A loss may also be counted among those obligations."""
    if (missed := summary.settlement.value_date.missed_close) and missed.count:
        sums = [spoken(n, code, decimals=missed.decimals) for code, n in missed.amounts.items()]
        cash = f" ({' and '.join(sums)})" if sums else ""
        yield f"{missed.count:,} of {plural(missed.requested, 'payment')}{cash} missed the close"
    if expired := summary.settlement.dvp.get("expired"):
        yield f"{plural(expired, 'trade')} expired"


def expected_wait(summary: RunSummary) -> Iterator[str]:
    """Says that a scenario's step was made to wait for the authority's order, such as a freeze,
    that was expected to block it. The step thus had no chance to get in first."""
    step = summary.held_back
    if step and step.is_expected:
        order = tx.NOUNS[step.censored_type]
        others = f" ({step.count - 1:,} more waited likewise)" if step.count > 1 else ""
        yield f"a step of {step.party} waited for the {order} that then blocked it{others}"


def full_windows(service: Service) -> Iterator[str]:
    """Say for how long the clients' request windows limited the throughput, if they did."""
    if limited := [period for period in service.periods if period.reason.kind == "windows-full"]:
        length = long_duration(sum(period.length_us for period in limited))
        yield f"throughput was limited for {length} because {limited[0].cause}"


def laggards(summary: RunSummary) -> Iterator[str]:
    """Yields the notes of ``lag`` where they make sense. After a fork, a shorter branch is not
    behind a longer one. A run of a ``schedule`` ends without waiting for anyone to catch up."""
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
        if behind := [
            node for node in following if node.lag(nodes) >= MIN_LAG and not node.standing
        ]:
            last = min(behind, key=lambda node: node.height)
            others = f" ({plural(len(behind) - 1, 'other')} behind too)" if behind[1:] else ""
            yield f"{kind}{last.id} ends {last.lag(nodes):,} blocks behind{others}"


def saturation(resources: Sequence[ResourceUse]) -> Iterator[str]:
    """Names, for each kind of resource, the node at which it was saturated for longest."""
    for resource, label in RESOURCES.items():
        uses = [use for use in resources if use.resource == resource and use.saturated_us]
        if uses:
            worst = max(uses, key=lambda use: use.saturated_us)
            others = f" (also at {plural(len(uses) - 1, 'other node')})" if uses[1:] else ""
            length = long_duration(worst.saturated_us)
            yield f"the {label} of {worst.node} was saturated for {length}{others}"
