"""Puts the outcome of a run, with its notes, into one line."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from chainsim.results.obligations import wording
from chainsim.results.outcome import LONG_OUTAGE_US, Failure, Outcome, idle_faults, outcome_of
from chainsim.results.run_result import RunResult
from chainsim.results.service.periods import OUTAGE_STATES, Service
from chainsim.results.service.saturation import WINDOWS_FULL
from chainsim.results.summary import CheckLine, FaultLine, NodeLine, RunSummary, Transactions
from chainsim.simulation.meter import ResourceUse
from chainsim.text.amounts import amount
from chainsim.text.quantities import long_duration, plural

VERDICTS: Final[dict[int, str]] = {
    0: "everything holds",
    1: "an expectation fails",
    3: "SAFETY IS VIOLATED",
    4: "LIVENESS IS VIOLATED",
    5: "the replay diverged",
    130: "interrupted; what was done so far is kept",
}
"""The verdict text for each exit code."""

FAILURES: Final[dict[Failure, str]] = {
    "safety": "safety is violated",
    "liveness": "the network stalls",
}

MISSED: Final = {
    "unpaid": ("is unpaid", "are unpaid"),
    "failed": ("failed", "failed"),
    "late": ("was paid late", "were paid late"),
}
"""The singular and plural wording for unpaid, failed and late obligations."""

RESOURCES: Final = {"cpu": "CPU", "link": "link", "downlink": "downlink", "disk": "disk"}

MAX_REASONS: Final = 2
"""The closing line gives at most this many reasons why faults did nothing."""

MIN_LAG: Final = 3
"""The lag, in blocks, from which the closing line names a validator as behind."""


def verdict(summary: RunSummary) -> str:
    """The closing line of a run: its outcome, missed obligations, long outages and other notes."""
    head = headline(summary)
    notes = (
        *wording.breaches(summary.obligations),
        *(concerns(summary) if summary.exit_code else ()),
        *wording.delays(summary.obligations, summary.clock),
        *wording.missed_days(summary.settlement, summary.clock),
        *losses(summary),
        *summary.notes,
        *(fault.note for fault in summary.faults if fault.note),
        *full_windows(summary.service),
        *saturation(summary.resources),
        *lag(summary.nodes, summary.faults, summary.observers),
        *(f"warning: {it}" for it in summary.warnings),
    )
    return "; ".join(dict.fromkeys((*head, *notes)))


def outcome(summary: RunSummary) -> str:
    """The beginning of the closing line: the outcome, with counts of checks and expectations."""
    return "; ".join(headline(summary))


def headline(summary: RunSummary) -> tuple[str, ...]:
    """The phrases that begin the closing line. A passing run starts with its concerns."""
    checks = [check for check in counted(summary) if check.judged]
    counts = f"{sum(check.ok for check in checks)} of {len(checks)} checks hold"
    abstentions = Counter(check.abstention for check in counted(summary) if not check.judged)
    if abstentions:
        labels = sorted(abstentions, reverse=True)
        counts += f" ({', '.join(f'{abstentions[label]} {label}' for label in labels)})"
    asked = [line for line in summary.expectations if line.asked]
    if summary.ended == "interrupted":
        counts += "; expectations are not judged"
    elif asked:
        counts += f", {sum(line.ok for line in asked)} of {len(asked)} expectations are met"
        if skipped := sum(not line.applicable for line in summary.expectations):
            counts += f" ({skipped} not applicable)"
    first = () if summary.exit_code else concerns(summary, with_obligations=True)
    repairs = (check.repair for check in checks if check.repair)
    return (*first, f"{conclusion(outcome_of(summary), summary.exit_code)}: {counts}", *repairs)


def conclusion(found: Outcome, exit_code: int) -> str:
    """The result of the checks and expectations, in a few words."""
    if exit_code or found.tone == "good":
        return VERDICTS.get(exit_code, f"exit code {exit_code}")
    if not found.violated:
        return "no violation found" if found.judged else "nothing could be judged"
    words = ["it fails as the scenario expects"] * (found.violated != found.ignored)
    if ignored := " and ".join(FAILURES[kind] for kind in found.ignored):
        words.append(f"{ignored}, which the scenario ignores")
    return "; ".join(words)


def concerns(run: RunResult | RunSummary, *, with_obligations: bool = False) -> Iterator[str]:
    """A phrase for each concern of a run's outcome, the most serious first."""
    for concern in outcome_of(run).concerns:
        if concern == "outage":
            longest = run.service.longest_outage()
            assert longest is not None
            since = run.clock.at(longest.from_us)
            yield f"no service for {longest.length} from {since} ({longest.explanation})"
        elif concern == "liveness-not-judged":
            yield from (
                f"liveness is not judged: {it.detail}" for it in run.checks if it.name == "liveness"
            )
        elif concern == "short-outages":
            yield short_outages(run.service)
        elif concern == "doubt":
            yield from filter(None, (check.doubt for check in run.checks))
        elif concern == "dropped":
            yield dropped(run.transactions)
        elif concern == "held":
            yield held(run.transactions)
        elif concern == "idle-faults":
            yield from without_effect(idle_faults(run), MAX_REASONS)
        elif with_obligations:
            count = run.obligations.count(concern)
            yield f"{plural(count, 'obligation')} {MISSED[concern][count != 1]}"


def short_outages(service: Service) -> str:
    """A phrase that gives the number and total length of several short outages."""
    length = long_duration(service.time_us(*OUTAGE_STATES))
    return f"no service for {length} in {len(service.outages()):,} short outages"


def dropped(work: Transactions) -> str:
    """A phrase for the transactions that their clients gave up."""
    return f"{plural(work.dropped, 'transaction')} got no result ({', '.join(work.without_result)})"


def held(work: Transactions) -> str:
    """A phrase for the steps that had not been sent by the end of the run."""
    return f"{plural(work.held, 'later step')} still waited for an earlier one"


def without_effect(faults: Iterable[FaultLine], max_reasons: int | None = None) -> Iterator[str]:
    """Yields a phrase for each group of faults that had no effect, by kind and reason.

    After ``max_reasons`` phrases, the remaining faults are only counted.
    """
    idle = Counter((fault.kind, fault.nothing) for fault in faults if fault.nothing)
    named = idle.most_common(max_reasons)
    for (kind, reason), count in named:
        yield f"{plural(count, f'{kind} fault')} did nothing: {reason}"
    if others := idle.total() - sum(count for _, count in named):
        yield f"{plural(others, 'other fault')} did nothing"


def losses(summary: RunSummary) -> Iterator[str]:
    """Notes on harm to users that no check, obligation or figure of finality shows."""
    figures = summary.measured
    waited, counted_us = figures.get("longest_wait"), summary.finality_us.max or 0
    if waited and waited.value - counted_us >= LONG_OUTAGE_US and summary.service.clients:
        yield f"the longest wait was {waited}: finality leaves out users' own downtime"
    if unsent := summary.figures.get("transactions_never_sent"):
        yield f"{plural(unsent, 'transaction')} could never be sent"
    yield from wording.expired_trades(summary.settlement)
    for auction in summary.settlement.auctions:
        if auction.unsold:
            unsold = amount(auction.unsold, auction.currency, decimals=summary.obligations.decimals)
            yield (
                f"the auction of {auction.series} left {unsold} "
                "of accepted bids unsold, because pro-rata shares are rounded (pro_rata_step)"
            )
    if any(line.subject == "refusals" and line.ok for line in summary.expectations):
        yield f"the ledger refused {plural(summary.transactions.failed, 'transaction')}"


def full_windows(service: Service) -> Iterator[str]:
    """Say for how long the clients' request windows limited the throughput, if they did."""
    if length_us := sum(it.length_us for it in service.periods if it.cause == WINDOWS_FULL):
        yield f"throughput was limited for {long_duration(length_us)} because {WINDOWS_FULL}"


def lag(
    nodes: Sequence[NodeLine], faults: Sequence[FaultLine] = (), observers: Sequence[NodeLine] = ()
) -> Iterator[str]:
    """Name the running validator, and the observer, that ends furthest behind the others.

    A validator with a Byzantine behaviour is never named, since it need not follow the chain.
    """
    byzantine = {id_ for fault in faults if fault.behaviour and fault.began for id_ in fault.nodes}
    top = max((node.height for node in nodes), default=0)
    for kind, group in (("", nodes), ("observer ", observers)):
        following = (it for it in group if it.up and not it.removed and it.id not in byzantine)
        if behind := [it for it in following if top - it.height >= MIN_LAG and not it.standing]:
            last = min(behind, key=lambda node: node.height)
            others = f" ({plural(len(behind) - 1, 'other')} behind too)" if behind[1:] else ""
            yield f"{kind}{last.id} ends {top - last.height:,} blocks behind{others}"


def saturation(resources: Sequence[ResourceUse]) -> Iterator[str]:
    """Names, for each kind of resource, the node at which it was saturated for longest."""
    for resource, label in RESOURCES.items():
        uses = [use for use in resources if use.resource == resource and use.saturated_us]
        if uses:
            worst = max(uses, key=lambda use: use.saturated_us)
            others = f" (also at {plural(len(uses) - 1, 'other node')})" if uses[1:] else ""
            length = long_duration(worst.saturated_us)
            yield f"the {label} of {worst.node} was saturated for {length}{others}"


def counted(summary: RunSummary) -> tuple[CheckLine, ...]:
    """The checks that decide the verdict; an interrupted run ignores coverage checks."""
    whole = summary.ended != "interrupted"
    return tuple(check for check in summary.checks if whole or check.kind != "coverage")
