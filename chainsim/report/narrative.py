"""Writes the report's opening from a ``RunSummary``, for readers who are not engineers.

The text must not mislead when read alone: it says when something is unknown, and reports a failure
as one even if the scenario expects it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Final

import msgspec
from msgspec.structs import astuple, replace

from chainsim.report.names import MAX_NAMED, Names, city_name, first_few
from chainsim.report.plain_words import BROKEN, DOUBTFUL, FORMAL, MISSED, STALLS, listed, sentences
from chainsim.results.money.summary import wording
from chainsim.results.money.summary.row_wording import still_due
from chainsim.results.outcome import LONG_OUTAGE_US, Outcome, idle_faults, outcome_of
from chainsim.results.requests import Requests
from chainsim.results.summary import CheckLine, FaultLine, RunSummary
from chainsim.results.verdict import concerns, recorded_losses, while_closed
from chainsim.text.quantities import plural, seconds

ASSUMED: Final = {
    "simulated": "The speeds of machines and connections are assumptions, and other random delays "
    "may give another result.",
    "processes": "The times are those of the machines and connections that were used, and another "
    "run may come out differently.",
}


class Narrative(msgspec.Struct, frozen=True, kw_only=True):
    """The opening text of a report: outcome, faults, response times, money and setup."""

    happened: str
    tried: str
    answered: str
    money: str
    setting: str
    assumed: str

    def __str__(self) -> str:
        return " ".join(filter(None, astuple(self)))


def narrative(
    summary: RunSummary, parties: Mapping[str, str] | None = None, requests: Requests | None = None
) -> Narrative:
    """The opening of a report. ``parties`` has the names of parties, by id."""
    names = Names(summary, parties)
    return Narrative(
        happened=sentences(_happened(summary, names)),
        tried=sentences(_tried(summary, names)),
        answered=sentences([*_answered(summary), _own_downtime(requests) if requests else ""]),
        money=sentences(_money(summary, names)) if summary.has_assets else "",
        setting=sentences([_setting(summary)]),
        assumed=ASSUMED[summary.world],
    )


# Faults


def _tried(summary: RunSummary, names: Names) -> Iterator[str]:
    acted = [fault for fault in summary.effective_faults if fault.began]
    idle = {fault.index for fault in summary.faults} - {fault.index for fault in acted}
    if acted:
        yield f"injected on purpose: {'; '.join(first_few(map(names.fault, _merged(acted))))}"
    if summary.misbehaviour:
        yield f"there is proof that {names.of(it.node for it in summary.misbehaviour)} cheated"
    yield from (f"note: {note}" for note in first_few(it.note for it in acted if it.note))
    if idle and acted:
        count = "One more was" if len(idle) == 1 else f"{len(idle)} more were"
        yield f"{count} planned and had no effect, so the run doesn't test that"
    elif idle:
        yield "the planned faults had no effect, so the run tests none"
    elif not acted:
        lossy = ", but connections lost some messages" if summary.messages.dropped else ""
        yield f"no faults were injected{lossy}"


def _merged(faults: Iterable[FaultLine]) -> Iterable[FaultLine]:
    """Merges simultaneous faults of one kind."""
    at_once: dict[object, FaultLine] = {}
    for fault in faults:
        key = (fault.kind, fault.from_us, fault.until_us, fault.groups)
        one = at_once.get(key) or replace(fault, nodes=(), targets=())
        nodes, targets = one.nodes + fault.nodes, one.targets + fault.targets
        at_once[key] = replace(one, nodes=nodes, targets=targets)
    return at_once.values()


# Outcome


def _happened(summary: RunSummary, names: Names) -> Iterator[str]:
    outcome = outcome_of(summary)
    if summary.ended == "interrupted":
        yield "the run was interrupted, so this report covers only the part that ran"
    elif summary.ended == "failed":
        yield "the simulator failed before the end, so this report covers only the part that ran"
    yield from (f"the ledger split for a time: {it.repair}" for it in summary.checks if it.repair)
    yield from _broken(summary)
    yield from _harms(summary, outcome, names)
    yield from _concerns(summary, outcome)
    if not outcome.judged:
        yield "nothing could be judged, so the run proves nothing"
    elif outcome.tone == "good":
        yield "no check failed, and the run meets its expectations"
    if summary.ended != "interrupted":
        yield from _expected(summary, outcome)


def _harms(summary: RunSummary, outcome: Outcome, names: Names) -> Iterator[str]:
    """Gives the money that failed to settle, was late, remained open or ended elsewhere."""
    yield wording.failed(summary.money)
    if "late" in outcome.concerns:
        yield wording.late(summary.money)
    if "open" in outcome.concerns:
        yield wording.still_open(summary.money)
    yield wording.missed_bids(summary.money)
    if changes := summary.changes:
        costs = tuple(replace(it, party=names.party(it.party)) for it in changes.costs)
        yield wording.changed(replace(changes, costs=costs))
    if summary.money.source == "obligations":  # its totals leave these out
        yield from recorded_losses(summary)
        yield from _auctions(summary)


def _concerns(summary: RunSummary, outcome: Outcome) -> Iterator[str]:
    outage = summary.service.worst_outage(LONG_OUTAGE_US)
    if outage and "outage" in outcome.concerns and not _has_forked(summary):
        span = summary.clock.span(outage.from_us, outage.until_us if outage.is_over else None)
        span += while_closed(summary.service, outage)
        aside = "separately, there was " if _is_due_to_absence(summary) else ""
        yield f"{aside}no service for {outage.length}, from {span}"
    phrases = {phrase.topic: phrase.long for phrase in concerns(summary)}
    yield from (phrases.get(topic, "") for topic in ("short-outages", "doubt", "dropped", "held"))
    if "liveness-not-judged" in outcome.concerns:
        yield "whether the network serves its users in time could not be judged"
    if "idle-faults" in outcome.concerns:
        yield f"{plural(len(idle_faults(summary)), 'planned fault')} had no effect"


def _is_due_to_absence(summary: RunSummary) -> bool:
    """Whether the faults changed balances, and only absent parties are among the causes."""
    causes = summary.money.causes if summary.changes and summary.changes.balance_count else ()
    return bool(causes) and all(it.kind == "absent" and not it.outage for it in causes)


def _auctions(summary: RunSummary) -> Iterator[str]:
    auctions = summary.settlement.auctions
    unsettled = dict.fromkeys(one.series for one in auctions if one.state != "SETTLED")
    for series in list(unsettled)[:MAX_NAMED]:
        yield f"an auction of {series} was not settled: its bidders got no securities"
    lapsed = sum(row.outcome == "lapsed" for one in auctions for row in one.rows)
    if lapsed:
        yield f"{plural(lapsed, 'winning bid')} lapsed at settlement"


def _broken(summary: RunSummary) -> list[str]:
    """Describes the most severe failed check of each kind; the others usually follow from it. Money
    checks are omitted after a fork, because they then compare different branches."""
    failed = {check.name: check for check in _failures(summary)}
    if _has_forked(summary):
        failed = {name: check for name, check in failed.items() if check.kind != "money"}
    found: dict[str, str] = {}
    for name in sorted(failed, key=[*BROKEN, *failed].index):
        kind = failed[name].kind
        if kind == "liveness":
            found.setdefault(kind, BROKEN.get(name) or _stall(failed.values()))
        elif kind != "coverage":
            found.setdefault(kind, BROKEN.get(name, f"the ledger broke the rule {name}"))
    return list(found.values())


def _failures(summary: RunSummary) -> list[CheckLine]:
    """The failed checks, except those that only restate a repaired split."""
    failed = [it for it in summary.checks if not it.ok]
    if any(it.repair for it in failed):
        failed = [it for it in failed if it.name not in ("agreement", "equal-state-roots")]
        if not _has_forked(summary):  # the lasting blocks have what durability missed in the others
            failed = [it for it in failed if it.categories != ("replaced",)]
    return failed


def _has_forked(summary: RunSummary) -> bool:
    """Whether the chain is split, or the checks have followed a block that was undone."""
    forks = (it for it in summary.checks if it.name == "agreement" and not it.ok)
    return any(it.reverted or not it.repair for it in forks)


def _stall(failed: Iterable[CheckLine]) -> str:
    categories = {category for check in failed for category in check.categories}
    grave = [words for category, words in STALLS.items() if category in categories]
    return grave[0] if grave else "the network did not serve all users in time"


def _expected(summary: RunSummary, outcome: Outcome) -> Iterator[str]:
    """Says whether the scenario expects a failure, and lists the unmet expectations."""
    if outcome.violated and outcome.tone != "bad":
        yield (
            "the scenario permits this outcome, but it is a failure"
            if outcome.violated == outcome.ignored
            else "the scenario is designed to show this failure"
        )
    words = first_few(
        MISSED.get(it.subject, MISSED[None]).format(
            name=it.name, got=it.shown.got, wanted=it.shown.wanted
        )
        for it in summary.expectations
        if not it.ok and it.subject not in outcome.violated
    )
    if words:
        yield f"the run misses its expectations: {'; '.join(words)}"


# Impact on users


def longest_wait(summary: RunSummary) -> str:
    """Describes the longest wait of a user, or for older summaries the slowest answer."""
    figures = summary.measured
    if "longest_wait" in figures:
        return f"the longest that a user waited was {figures['longest_wait']}"
    if "finality_max" in figures:
        return f"the longest time to a final answer was {figures['finality_max']}"
    return "no waiting time was recorded"


def _answered(summary: RunSummary) -> Iterator[str]:
    work = summary.transactions
    offered = max(work.offered, work.submitted, work.final)
    lost = sum(work.without_result.values())
    waiting = offered - work.final - lost
    if not offered:
        yield "no transaction was requested"
        return
    refused = f" ({work.failed:,} of them refused by the ledger's rules)" if work.failed else ""
    parts = [f"{work.final:,} of {plural(offered, 'transaction')} got a final answer{refused}"]
    parts += [f"{waiting:,} still waited at the end"] if waiting else []
    parts += [f"{lost:,} will never get one"] if lost else []
    yield "; ".join(parts)
    served = any(c.name == "liveness" and c.judged and c.ok for c in summary.checks)
    is_sent = not summary.figures.get("transactions_never_sent")
    if waiting and served and is_sent and summary.settling_us:
        yield f"the waiting ones were answered within another {seconds(summary.settling_us)}"


def _own_downtime(requests: Requests) -> str:
    """Counts the requests that waited while their client was down, also behind an earlier step."""
    if not (waits_us := [*filter(None, map(requests.client_down_us, requests.rows))]):
        return ""
    count, longest = plural(len(waits_us), "transaction"), seconds(max(waits_us))
    up_to = "up to " if waits_us[1:] else ""
    return f"{count} waited {up_to}{longest} while users' own machines were down"


# Money


def holdings(summary: RunSummary, *, is_cut_short: bool = False) -> str:
    """Says in one clause whether the holdings of money and securities are correct."""
    money = {it.name: it.ok for it in summary.checks if it.kind == "money" and it.judged}
    wrong = {name for name, ok in money.items() if not ok}
    if wrong - FORMAL and not _has_forked(summary):
        return "some holdings of money or securities were wrong"
    if _has_forked(summary) or any(check.name in DOUBTFUL for check in _failures(summary)):
        return "ownership is uncertain"
    if "conservation" not in money:
        return "whether holdings are correct could not be judged"
    if wrong:
        return "all holdings add up, though a rule for them was broken"
    if summary.money.count("failed"):
        return "the books add up, but not everything that was due settled"
    if summary.changes and summary.changes.balance_count:
        return "the books add up, but the faults changed who holds what"
    return "no money was misplaced" + " until then" * is_cut_short


def _money(summary: RunSummary, names: Names) -> Iterator[str]:
    yield holdings(summary, is_cut_short=summary.ended in ("interrupted", "failed"))
    yield wording.extra(summary.money)
    yield still_due(summary.money.details)
    remarks = [it for auction in summary.settlement.auctions for it in names.remarks(auction)]
    remarks += map(str, summary.settlement.extended_offers or ())
    yield "; ".join(first_few(remarks))
    late = summary.measured.get("late_coupon_days")
    if late and late.value and not summary.money.totals:  # an older summary
        yield f"interest came late, by {plural(late.value, 'business day')} in all"


# Setting


def _setting(summary: RunSummary) -> str:
    members = plural(len(summary.nodes) or len(summary.views), "validator")
    if (cities := first_few(city_name(node.city) for node in summary.nodes if node.city))[1:]:
        members += f" in {listed(cities)}"
    where = "in a real trial" if summary.world == "processes" else "in this simulation"
    end_us, clock = summary.virtual_time_us, summary.clock
    when = f"from {clock.span(0, end_us)}" if clock.is_real else f"for {seconds(end_us)}"
    if clock.is_real and clock.date(0) != clock.date(end_us):
        when = f"from {clock.date(0)} to {clock.date(end_us)}"
    return f"{where}, {members} kept a common ledger {when}"
