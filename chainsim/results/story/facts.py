"""Derives the facts of a run's story from its summary."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from chainsim.results.changes.values import MAX_CAUSES, Cause, joint
from chainsim.results.money.summary import wording
from chainsim.results.money.summary.obligations import BREACHES
from chainsim.results.money.summary.values import Settlements, Usage
from chainsim.results.outcome import Outcome, outcome_of
from chainsim.results.story.alarms import alarms, caveats, holdings
from chainsim.results.story.names import Names, party_names, party_of
from chainsim.results.story.parties import PartyTable, party_tables
from chainsim.results.story.recovery import Recovery, recovery_of
from chainsim.results.summary import FaultLine, RunSummary
from chainsim.text.prose import first_few
from chainsim.text.quantities import long_duration
from scenarios.faults import traits_of
from scenarios.schema import Scenario

_OF_OUTAGE: Final = ("outage", "deadline", "unfinished")
"""The kinds of cause that the story doesn't tell apart if an outage is their root."""


class Blame(NamedTuple):
    """The main cause of what the faults did to the money."""

    cause: Cause
    is_sole: bool
    missed_auction: bool
    """Whether the harm is an unsold issue, and the cause's absent parties were to bid for it."""


class Story(msgspec.Struct, frozen=True, kw_only=True):
    """The facts of a run's first screen. Parties have their display names, texts are clauses, and
    the size doesn't grow with that of the run."""

    outcome: Outcome
    alarms: tuple[str, ...]
    """The broken rules and missed expectations, and an early end of the run."""
    faults: tuple[str, ...]
    """The first few faults that had an effect."""
    when: str
    """The time of the faults; empty unless they share one."""
    has_planned_faults: bool
    money: Settlements
    """The totals and impacts, without the lists of parties and rows."""
    holdings: str
    """The state of the holdings if a safety rule was broken; otherwise empty."""
    blame: Blame | None
    parties: tuple[PartyTable, ...]
    held_up: tuple[str, ...]
    """The first few payers that no fault hit, but whose payments another's absence held up."""
    need: Usage | None
    """The largest extra need of liquidity, in the first currency that has one."""
    changed: str
    """The party that lost most in the final balances; empty if the faults changed none."""
    recovery: Recovery
    caveats: tuple[str, ...]


def story_of(
    summary: RunSummary,
    scenario: Scenario | None = None,
    *,
    parties: Mapping[str, str] | None = None,
) -> Story:
    """The story of a fresh or stored run; ``summarise`` makes a summary of a ``RunResult``. Without
    the ``scenario`` or the names of its ``parties``, only validators have names."""
    names = Names(summary, party_names(summary, scenario) if scenario else parties)
    outcome, money = outcome_of(summary), summary.money
    faults = list(_merged(fault for fault in summary.effective_faults if fault.began))
    times = {_when(summary, fault) for fault in faults}
    breaches = tuple(total for total in money.details.totals if total.outcome in BREACHES)
    details = replace(money.details, totals=breaches, worst=(), longest_delays=())
    needs = (replace(need, party=names.party(need.party)) for need in money.liquidity if need.extra)
    return Story(
        outcome=outcome,
        alarms=tuple(alarms(summary, outcome)),
        faults=tuple(first_few(map(names.fault, faults))),
        when=times.pop() if len(times) == 1 else "",
        has_planned_faults=bool(summary.faults),
        money=replace(money, payers=(), payees=(), liquidity=(), details=details),
        holdings=holdings(summary) if summary.has_assets and "safety" in outcome.violated else "",
        blame=_blame(summary, names),
        parties=tuple(party_tables(money, names)),
        held_up=tuple(first_few(map(names.party, _held_up(summary)))),
        need=next(needs, None),
        changed=_changed(summary, names),
        recovery=recovery_of(summary, outcome),
        caveats=tuple(caveats(summary, outcome)),
    )


def _merged(faults: Iterable[FaultLine]) -> Iterable[FaultLine]:
    """Merges simultaneous faults of one kind."""
    at_once: dict[object, FaultLine] = {}
    for fault in faults:
        key = (fault.kind, fault.from_us, fault.until_us, fault.groups)
        one = at_once.get(key) or replace(fault, nodes=(), targets=())
        nodes, targets = one.nodes + fault.nodes, one.targets + fault.targets
        at_once[key] = replace(one, nodes=nodes, targets=targets)
    return at_once.values()


def _when(summary: RunSummary, fault: FaultLine) -> str:
    start = summary.clock.at(fault.from_us)
    if moment := summary.clock.moment(fault.from_us):
        start = f"{moment:%A} {start}"
    if traits_of(fault.kind).SUDDEN or fault.until_us == fault.from_us:
        return f"{'on' if moment else 'at'} {start}"
    if fault.until_us is None:
        return f"from {start} on"
    return f"for {long_duration(fault.until_us - fault.from_us)} from {start}"


def _blame(summary: RunSummary, names: Names) -> Blame | None:
    """The cause of the failed and late settlements, or else of the changed balances."""
    money, balances = summary.money, summary.changes.balances if summary.changes else ()
    of_balances = (cause for balance in balances for cause in balance.causes)
    causes = [
        Cause("outage") if cause.outage and cause.kind in _OF_OUTAGE else cause
        for cause in (money.causes if money.has_harm_by_faults or not balances else of_balances)
    ]
    if not causes or (main := causes[0]).kind == "unknown":
        return None
    roots = {cause.root for cause in causes}
    is_sole = len(roots) == 1
    if all(cause.kind == "absent" and cause.outage == main.outage for cause in causes):
        main, is_sole = joint(causes) or main, len(roots) < MAX_CAUSES
    bidders = {bid.bidder for sale in summary.settlement.auctions for bid in sale.late_bids or ()}
    is_absence = main.kind == "absent" and not (main.censor or main.outage)
    missed_auction = is_absence and money.is_only_unsold and bidders >= {*main.parties}
    return Blame(names.in_cause(main), is_sole, missed_auction)


def _held_up(summary: RunSummary) -> list[str]:
    money = summary.money
    if {(cause.kind, bool(cause.outage)) for cause in money.causes} != {("absent", False)}:
        return []
    hit = {party_of(node) for fault in summary.effective_faults for node in fault.nodes}
    hit.update(party for cause in money.causes for party in cause.parties)
    harmed = (line for line in money.payers if line.caused("failed") or line.caused("late"))
    return [
        line.party for line in harmed if line.party and not (line.is_unsold or line.party in hit)
    ]


def _changed(summary: RunSummary, names: Names) -> str:
    if not (changes := summary.changes):
        return ""
    costs = tuple(replace(cost, party=names.party(cost.party)) for cost in changes.costs)
    return wording.changed(replace(changes, costs=costs))
