"""Writes the report's opening from a ``RunSummary``, without consensus terms.

The text must not mislead when read alone: it says when something is unknown, and reports a failure
as one even if the scenario expects it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

import msgspec
from msgspec.structs import astuple, replace

from chainsim.report.plain_words import BROKEN, DOUBTFUL, FORMAL, MISSED, ROLES, STALLS, listed
from chainsim.results.obligations import wording
from chainsim.results.outcome import Outcome, idle_faults, outcome_of
from chainsim.results.summary import CheckLine, FaultLine, RunSummary
from chainsim.text.quantities import plural, seconds
from consensus.protocol import known
from consensus.types import max_faulty
from scenarios.faults import traits_of

MAX_NAMED: Final = 3
"""Number of institutions, faults or failures that are named; the rest are counted."""

NOTICED_US: Final = 1_000_000
"""Shorter waits and outages aren't mentioned."""

SOUND: Final = "no money was misplaced"


class Narrative(msgspec.Struct, frozen=True, kw_only=True):
    """A report's opening: the outcome, the faults, who was affected, money, and assumptions."""

    happened: str
    tried: str
    affected: str
    money: str
    assumed: str

    def __str__(self) -> str:
        return " ".join(filter(None, astuple(self)))


def narrative(summary: RunSummary, parties: Mapping[str, str] | None = None) -> Narrative:
    """The opening of a report. ``parties`` has the full names of parties, by id."""
    names = Names(summary, parties)
    return Narrative(
        happened=_sentences(_happened(summary, names)),
        tried=_sentences(_tried(summary, names)),
        affected=_sentences(_affected(summary, names)),
        money=_sentences(_money(summary)) if summary.has_assets else "",
        assumed=_sentences(_assumed(summary)),
    )


def _sentences(found: Iterable[str]) -> str:
    return " ".join(f"{text[0].upper()}{text[1:]}." for text in found if text)


def _first(words: Iterable[str], rest: str = "{} more") -> list[str]:
    """The first few distinct phrases, and then ``rest`` with the number of the others."""
    found = list(dict.fromkeys(words))
    more = len(found) - MAX_NAMED
    return [*found[:MAX_NAMED], rest.format(more)] if more > 1 else found


# Institutions and faults


def _party(node: str) -> str:
    """The institution that a validator, or its own client, belongs to."""
    return node.removesuffix(".desk")


class Names:
    """Names a run's institutions and faults in the terms of its scenario."""

    def __init__(self, summary: RunSummary, parties: Mapping[str, str] | None = None) -> None:
        roles = Counter(node.role for node in summary.nodes)
        self._members: Final = {node.id for node in summary.nodes}
        self._names: Final = {
            **{n.id: ROLES[n.role] for n in summary.nodes if n.role in ROLES and roles[n.role] < 2},
            **(parties or {}),
            **{node.id: node.name for node in (*summary.nodes, *summary.observers) if node.name},
        }

    def of(self, nodes: Iterable[str], rest: str = "{} more") -> str:
        """The institutions of these nodes: by full name, else by a unique role, else by id."""
        names = (self._names.get(party, party) for party in map(_party, nodes))
        return listed(_first(names, rest)) or "a participant"

    def fault(self, fault: FaultLine) -> str:
        """Describe a fault and its targets, such as ``Manila and Cebu were down``."""
        if fault.kind == "partition":
            side = min(fault.groups, key=len, default=())
            fault = replace(fault, groups=(), targets=side, nodes=() if fault.groups[2:] else side)
            if not fault.nodes or not (fault.places or self._members & {*map(_party, side)}):
                return "connections failed between parts of the network"
        hit = fault.places or [*dict.fromkeys(map(_party, fault.nodes))]
        who = listed(_first(hit)) if fault.places else self.of(hit)
        template = traits_of(fault.kind).PHRASE
        return template.format(who=who, was="were" if hit[1:] else "was", kind=fault.kind)


def _tried(summary: RunSummary, names: Names) -> Iterator[str]:
    acted = [fault for fault in summary.effective_faults if fault.began]
    idle = {fault.index for fault in summary.faults} - {fault.index for fault in acted}
    if acted:
        found = _grouped(acted, names).items()
        words = (f"{text} {_when(summary, faults)}" for text, faults in found)
        yield f"injected on purpose: {'; '.join(_first(words))}"
    yield from (f"note: {note}" for note in _first(it.note for it in acted if it.note))
    if idle and acted:
        count = "One more was" if len(idle) == 1 else f"{len(idle)} more were"
        yield f"{count} planned and had no effect, so the run doesn't test that"
    elif idle:
        yield "the planned faults had no effect, so the run tests none"
    elif not acted:
        lossy = ", but connections lost some messages" if summary.messages.dropped else ""
        yield f"no faults were injected{lossy}"


def _grouped(faults: Iterable[FaultLine], names: Names) -> dict[str, list[FaultLine]]:
    """The periods of faults by their description. Simultaneous faults of one kind are merged."""
    at_once: dict[object, FaultLine] = {}
    for fault in faults:
        key = (fault.kind, fault.from_us, fault.until_us, fault.groups)
        one = at_once.get(key) or replace(fault, nodes=(), targets=())
        nodes, targets = one.nodes + fault.nodes, one.targets + fault.targets
        at_once[key] = replace(one, nodes=nodes, targets=targets)
    found: dict[str, list[FaultLine]] = {}
    for fault in at_once.values():
        found.setdefault(names.fault(fault), []).append(fault)
    return found


def _when(summary: RunSummary, faults: Sequence[FaultLine]) -> str:
    first, clock = faults[0], summary.clock
    if faults[1:]:
        return f"{len(faults)} times from {clock.at(first.from_us)}"
    if traits_of(first.kind).SUDDEN:
        return f"at {clock.at(first.from_us)}"
    if first.from_us or first.until_us is not None:
        return f"from {clock.span(first.from_us, first.until_us)}"
    return "all the time"


# Outcome


def _happened(summary: RunSummary, names: Names) -> Iterator[str]:
    outcome = outcome_of(summary)
    if summary.ended == "interrupted":
        yield "the run was interrupted, so this report covers only the part that ran"
    elif summary.ended == "failed":
        yield "the simulator failed before the end, so this report covers only the part that ran"
    yield from _broken(summary)
    yield from _concerns(summary, outcome, names)
    if not outcome.judged:
        yield "nothing could be judged, so the run proves nothing"
    elif outcome.tone == "good":
        yield "no check failed, and the run meets its expectations"
    if summary.ended != "interrupted":
        yield from _expected(summary, outcome)
    yield from _auctions(summary)
    if summary.misbehaviour:
        yield f"there is proof that {names.of(it.node for it in summary.misbehaviour)} cheated"


def _concerns(summary: RunSummary, outcome: Outcome, names: Names) -> Iterator[str]:
    for concern in outcome.concerns:
        if concern == "outage":
            outage = summary.service.longest_outage()
            assert outage is not None
            at_us, until_us = outage.origin.from_us, outage.until_us if outage.is_over else None
            begun = (it for it in summary.effective_faults if it.from_us <= at_us)
            active = (it for it in begun if it.until_us is None or at_us < it.until_us)
            during = listed(_first(_grouped(active, names)))
            span = summary.clock.span(outage.from_us, until_us)
            yield f"no service for {outage.length}, from {span}" + (during and f", when {during}")
        elif concern == "liveness-not-judged":
            yield "whether the network serves its users in time could not be judged"
        elif concern == "idle-faults":
            yield f"{plural(len(idle_faults(summary)), 'planned fault')} had no effect"
        else:
            count = plural(summary.obligations.count(concern), "obligation")
            yield f"{count} {wording.LABELS[concern]}"


def _auctions(summary: RunSummary) -> Iterator[str]:
    auctions = summary.settlement.auctions
    unsettled = dict.fromkeys(one.series for one in auctions if one.state != "SETTLED")
    for series in list(unsettled)[:MAX_NAMED]:
        yield f"an auction of {series} was not settled: its bidders got no securities"
    lapsed = sum(row.outcome == "lapsed" for one in auctions for row in one.rows)
    if lapsed:
        yield f"{plural(lapsed, 'winning bid')} lapsed at settlement"


def _broken(summary: RunSummary) -> list[str]:
    """Describes the most severe failed check of each kind; the others usually follow from it.
    After a fork, the money checks compare one branch with the other, so they add nothing."""
    failed = {check.name: check for check in summary.checks if not check.ok}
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


def _has_forked(summary: RunSummary) -> bool:
    return any(check.name == "agreement" and not check.ok for check in summary.checks)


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
    words = _first(
        MISSED.get(it.subject, MISSED[None]).format(name=it.name, got=it.got, wanted=it.wanted)
        for it in summary.expectations
        if not it.ok and it.subject not in outcome.violated
    )
    if words:
        yield f"the run misses its expectations: {'; '.join(words)}"


# Impact on users


def _affected(summary: RunSummary, names: Names) -> Iterator[str]:
    owed = summary.obligations
    yield from wording.breaches(owed)
    yield from wording.delays(owed, summary.clock)
    if creditors := [*dict.fromkeys(it.creditor for it in owed.listed)]:
        yield f"worst hit: {listed(creditors[:MAX_NAMED])}"
    yield from wording.missed_days(summary.settlement.value_date, summary.clock)
    if expired := summary.settlement.dvp.get("expired"):
        yield f"{plural(expired, 'trade')} expired"
    yield from _work(summary)
    # The summary lists only the clients with the longest waits, so the others can't be counted.
    if waiting := [client.id for client in summary.clients if client.open]:
        yield f"still waiting at the end: {names.of(waiting, 'others')}"
    if held_up := summary.figures.get("transactions_in_outages"):
        yield f"{plural(held_up, 'transaction')} had to wait while there was no service"
    if summary.transactions.submitted or summary.transactions.offered:
        yield longest_wait(summary)
    slow = [it.id for it in summary.clients if it.longest_us >= NOTICED_US]
    if slow and slow != waiting:
        yield f"users who waited a second or more: {names.of(slow, 'others')}"
    own = summary.load.waits_us.get("client-down")
    if own is not None and own.max >= NOTICED_US:
        count = plural(own.requests, "transaction")
        yield f"{count} waited up to {seconds(own.max)} while users' own machines were down"
    if unsent := summary.figures.get("transactions_never_sent"):
        yield f"never sent, as their users' machines stayed down: {plural(unsent, 'transaction')}"
    outage = summary.measured.get("longest_recovery")
    if outage and outage.value >= NOTICED_US and "outage" not in outcome_of(summary).concerns:
        yield f"the longest time without service was {outage}"
    if down := [node.id for node in summary.nodes if not node.up and not node.untraced]:
        yield f"out of service when it ended: {names.of(down)}"


def longest_wait(summary: RunSummary) -> str:
    """States the longest wait. Up to release 0.3.0, only the slowest answer was recorded."""
    figures = summary.measured
    if "longest_wait" in figures:
        return f"the longest that a user waited was {figures['longest_wait']}"
    if "finality_max" in figures:
        return f"the longest time to a final answer was {figures['finality_max']}"
    return "no waiting time was recorded"


def _work(summary: RunSummary) -> Iterator[str]:
    work = summary.transactions
    offered = max(work.offered, work.submitted, work.final)
    lost = sum(work.without_result.values())
    waiting = offered - work.final - lost
    if not offered:
        yield "no transaction was requested"
        return
    asked = "the only transaction" if offered == 1 else f"all {offered:,} transactions"
    if work.final == offered:
        done = f"{asked} got a final answer"
    else:
        done = f"{work.final or 'none'} of {offered:,} transactions got a final answer"
        rest = [f"{waiting:,} {'was' if waiting == 1 else 'were'} still waiting at the end"]
        rest = rest if waiting else []
        rest += [f"{lost:,} will never get one"] if lost else []
        done += f"; {listed(rest)}"
    if work.failed:
        rule = "the ledger's rules refused"
        done += f"; {rule} {'it' if offered == 1 else f'{work.failed:,} of them'}"
    yield done
    served = any(c.name == "liveness" and c.judged and c.ok for c in summary.checks)
    is_sent = not summary.figures.get("transactions_never_sent")
    if waiting and served and is_sent and summary.settling_us:
        yield f"the waiting ones were answered within another {seconds(summary.settling_us)}"


# Money


def holdings(summary: RunSummary) -> str:
    """Says in one clause whether money and securities are where they belong."""
    money = {it.name: it.ok for it in summary.checks if it.kind == "money" and it.judged}
    wrong = {name for name, ok in money.items() if not ok}
    if wrong - FORMAL and not _has_forked(summary):
        return "some holdings of money or securities were wrong"
    if any(not check.ok and check.name in DOUBTFUL for check in summary.checks):
        return "ownership is uncertain"
    if "conservation" not in money:
        return "whether holdings are correct could not be judged"
    if wrong:
        return "all holdings add up, though a rule for them was broken"
    if summary.obligations.count("unpaid", "failed"):
        return "not everything that was owed was paid"
    return SOUND


def _money(summary: RunSummary) -> Iterator[str]:
    owed, state = summary.obligations, holdings(summary)
    if state == SOUND:
        passed = {check.name for check in summary.checks if check.judged and check.ok}
        reasons = ["all holdings add up"]
        if "delivery-versus-payment" in passed and summary.settlement.dvp.get("settled"):
            reasons.append("every delivery was paid for")
        if "entitlements" in passed and not owed.count("open"):
            reasons.append("interest went to those entitled to it")
        so_far = " until then" if summary.ended in ("interrupted", "failed") else ""
        state += f"{so_far}: {listed(reasons)}"
    yield state
    if waiting := owed.count("open"):
        yield f"at the end, {plural(waiting, 'obligation')} had not yet reached the deadline"
    late = summary.measured.get("late_coupon_days")
    if late and late.value and not owed.counts:  # an older summary
        yield f"interest came late, by {plural(late.value, 'business day')} in all"


# Assumptions


def _assumed(summary: RunSummary) -> Iterator[str]:
    members = plural(len(summary.nodes) or len(summary.views), "member")
    where = "in a real trial" if summary.world == "processes" else "in this simulation"
    length = seconds(summary.virtual_time_us)
    if summary.clock.is_real:
        length += (
            f" (closed days not counted), from {summary.clock.span(0, summary.virtual_time_us)}"
        )
    yield f"{where} a network of {members} kept a common ledger for {length}"
    byzantine = {
        _party(node)
        for fault in summary.faults
        if (fault.hostile or fault.behaviour) and fault.began and not fault.nothing
        for node in fault.nodes
    } & {node.id for node in summary.nodes}
    steady = all(not node.came_and_went for node in summary.nodes)
    if known(summary.protocol).fault_model == "crash":
        n = len(summary.nodes)
        yield (
            f"of {n} members such a network tolerates {max_faulty(n, 'crash')} stopping, and none "
            "acting against its rules"
        )
        if any(fault.behaviour and fault.began and not fault.nothing for fault in summary.faults):
            yield "here some did, which is outside what it is made for"
    elif byzantine and steady:
        tolerated = max_faulty(len(summary.nodes))
        yield (
            f"of {len(summary.nodes)} members such a network tolerates {tolerated} acting against "
            f"its rules; here it was {len(byzantine)}"
        )
    if summary.world == "processes":
        yield (
            "the times are those of the machines and connections that were used, and another run "
            "may come out differently"
        )
        return
    yield (
        "the speeds of machines and connections are assumptions, and other random delays may give "
        "another result"
    )
