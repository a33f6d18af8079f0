"""Writes the report's notes on a run's setting and its users, which stand around its story."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import msgspec
from msgspec.structs import astuple

from chainsim.report.story.alarms import holdings
from chainsim.report.wording.names import Names, city_name
from chainsim.report.wording.obligations import still_due
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.prose import first_few, listed, sentences
from chainsim.support.text.quantities import plural, seconds
from scenarios.support.short_lists import capped

MAX_SEATS: Final = 12
"""The number of validators that the first screen names."""

ASSUMED: Final = {
    "simulated": "The speeds of machines and connections are assumptions, and other random delays "
    "may give another result.",
    "processes": "The times are those of the machines and connections that were used, and another "
    "run may come out differently.",
}


class Narrative(msgspec.Struct, frozen=True, kw_only=True):
    """The notes of a report's first screen: faults, response times, money and setup."""

    tried: str
    answered: str
    money: str
    setting: str
    assumed: str

    def __str__(self) -> str:
        return " ".join(filter(None, astuple(self)))


def narrative(summary: RunSummary, requests: Requests | None = None) -> Narrative:
    """The notes of a report's first screen."""
    return Narrative(
        tried=sentences(_tried(summary)),
        answered=sentences([*_answered(summary), _own_downtime(requests) if requests else ""]),
        money=sentences(_money(summary)) if summary.has_assets else "",
        setting=sentences([_setting(summary)]),
        assumed=ASSUMED[summary.world],
    )


# Faults


def _tried(summary: RunSummary) -> Iterator[str]:
    acted = [fault for fault in summary.effective_faults if fault.began]
    if acted:
        yield "the faults were injected on purpose"
    elif summary.messages.dropped:
        yield "connections lost some messages"
    yield from (f"note: {note}" for note in first_few(it.note for it in acted if it.note))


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
    # Liveness excuses a client that stays down, so it says nothing of requests that were not sent.
    is_sent = work.submitted == offered and not summary.figures.get("transactions_never_sent")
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


def _money(summary: RunSummary) -> Iterator[str]:
    if "safety" not in outcome_of(summary).violated:  # or else the story says it
        yield holdings(summary, is_cut_short=summary.is_cut_short)
    yield still_due(summary.money.details)
    late = summary.measured.get("late_coupon_days")
    if late and late.value and not summary.money.totals:  # an older summary
        yield f"interest came late, by {plural(late.value, 'business day')} in all"


# Setting


def seats(summary: RunSummary, names: Names) -> str:
    """A sentence on who is a validator at the end; empty if the run doesn't record that."""
    # A node that was never admitted has no term. Early releases recorded none at all.
    admitted = [node for node in summary.nodes if node.terms] or summary.nodes
    holders = [names.party(node.id) for node in admitted if not node.removed]
    holders = capped(holders, MAX_SEATS, "{:,} more")
    return f"At the end, the validators' seats were held by {listed(holders)}." if holders else ""


def _setting(summary: RunSummary) -> str:
    members = plural(len(summary.nodes) or len(summary.views), "validator")
    if (cities := first_few(city_name(node.city) for node in summary.nodes if node.city))[1:]:
        members += f" in {listed(cities)}"
    where = "in a real trial" if summary.world == "processes" else "in this simulation"
    end_us, clock = summary.virtual_time_us, summary.clock
    when = f"from {clock.span(0, end_us)}" if clock.is_real else f"for {seconds(end_us)}"
    if clock.is_real and clock.date(0) != clock.date(end_us):
        when = f"from {clock.date(0)} to {clock.date(end_us)}"
    is_split = any(check.name == "agreement" and not check.ok for check in summary.checks)
    return f"{where}, {members} {'ran' if is_split else 'kept a common ledger'} {when}"
