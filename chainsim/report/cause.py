"""Explains a run's outcome: which nodes failed, and how many validators the network needs.

The explanation uses the records of voters, faults, leaders and resource use. If these don't
explain an outage, it states only what was observed. Money is explained separately, because only the
run without faults can show that an outage is the reason for a loss.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from chainsim.report.observed import Observed
from chainsim.report.story.recovery import interruptions
from chainsim.report.story.sites import cut_off_by
from chainsim.report.wording.names import city_name
from chainsim.report.wording.obligations import LIMITS
from chainsim.report.wording.verdict import RESOURCES
from chainsim.results.judging.outcome import Outcome, outcome_of
from chainsim.results.judging.tolerance import shielding, voters_of, worst_coalition
from chainsim.results.values.money.obligations import Obligation
from chainsim.results.values.service.periods import ClientDowntime, Outage, Period, spans_of
from chainsim.results.values.service.voters import Exclusion, Voters
from chainsim.results.values.spans import NEVER_US
from chainsim.results.values.summary import FaultLine, NodeLine
from chainsim.runs.settings import parameters
from chainsim.support.text.prose import first_few, listed, sentences, spelled
from chainsim.support.text.quantities import long_duration
from chainsim.support.text.refusals import refusal
from chainsim.trace.inability import Inability
from scenarios.schema import conduct

MAX_EXCLUSIONS: Final = 200
"""Limit on the exclusions that are searched for the worst moment of a run without an outage."""
MAX_ABSENCES: Final = 2
"""The number of different outages of users whose times are given."""
PAID_BY: Final = {"coupon": "COUPON_PAY", "redemption": "REDEEM"}
SLOW_RETURNS: Final = ("rounds-apart", "next-round", "recovering", "doubled-timeout")
"""The reasons for which service does not resume as soon as enough validators are back."""


def cause(observed: Observed) -> str:
    """What happened to the network and its users, and why, in a few sentences."""
    return sentences(Causes(observed).clauses())


def money_cause(observed: Observed) -> str:
    """The recorded reasons for the largest failed settlements; empty without any."""
    return sentences(_own_reasons(observed))


def _own_reasons(observed: Observed) -> Iterator[str]:
    """Gives the reasons that the largest failed settlements have on record."""
    worst, planned = observed.summary.money.details.worst, {it.type for it, _ in observed.plan}
    for kind in dict.fromkeys(it.kind for it in worst if it.outcome == "unpaid"):
        if planned and kind in PAID_BY and PAID_BY[kind] not in planned:
            yield f"the scenario has no step that pays a {kind}"

    def reason(row: Obligation) -> str:
        if row.limit:
            return f"{LIMITS[row.limit]} would have been exceeded"
        failure = row.failure
        if not (failure and failure.code) or failure.kind == "given-up":
            return row.reason
        plain = observed.names.party if failure.kind == "overruled" else refusal
        return replace(failure, code=plain(failure.code)).reason

    if failures := first_few(reason(it) for it in worst if it.reason):
        yield f"why settlements failed: {'; '.join(failures)}"


class Causes:
    """Finds the causes of a run's violation, longest outage, slow service and long waits."""

    def __init__(self, observed: Observed) -> None:
        self._observed: Final = observed
        self._summary: Final = observed.summary
        self._names: Final = observed.names
        self._history: Final = observed.timeline.history
        self._recorded: Final = observed.summary.service.voters or observed.replayed_voters
        self._voters: Final = self._recorded or _from_older_run(observed)
        self._faults: Final = [it for it in observed.summary.effective_faults if it.began]

    def clauses(self) -> Iterator[str]:
        outcome = outcome_of(self._summary)
        if "safety" in outcome.violated:  # validators halt after that, so outages only follow
            found = [*self._untrusted(is_broken=True)]
        else:
            found = [*self._overload(), *self._outage(), *self._absent(), *self._untrusted()]
        yield from found or [self._without_cause(outcome)]

    def _without_cause(self, outcome: Outcome) -> str:
        service = self._summary.service
        starts_us = (each.from_us for each in self._voters.exclusions[:MAX_EXCLUSIONS])
        # Real processes boot one after another, which is no effect of a fault.
        first_us = min((fault.from_us for fault in self._faults), default=0)
        moments_us = (max(at_us, first_us) for at_us in starts_us)
        worst_us = min(moments_us, key=self._voters.spare_at, default=0)
        if outcome.violated or service.unknown_us or (self._faults and not service.periods):
            shortage = self._shortage(worst_us, is_halted=True)
            return shortage or "the record of this run shows no cause of a failure or a wait"
        if self._faults:
            # A count that lacks the validators that were cut off would suggest spare ones.
            are_stops = all(fault.kind in ("crash", "restart", "pause") for fault in self._faults)
            shortage = self._shortage(worst_us) if self._recorded or are_stops else ""
            return "the network kept serving despite the faults" + (shortage and f": {shortage}")
        return "nothing went wrong" if outcome.tone == "good" else "the network itself did not fail"

    def _untrusted(self, *, is_broken: bool = False) -> Iterator[str]:
        """Compares the validators that cheated, or forgot their votes, with the number that the
        protocol tolerates."""
        summary, faults = self._summary, [it for it in self._faults if it.hostile or it.behaviour]
        verb = "cheated" if all(it.behaviour for it in faults) else "could not be relied on"
        cheats = {node for fault in faults for node in fault.nodes}
        if backing := [it for it in shielding(summary) if not cheats.issuperset(it.nodes)]:
            faults, verb = faults + backing, "could not be relied on"
        if is_broken and not faults and not conduct(self._observed.scenario).remembers_votes:
            faults = [it for it in self._faults if it.kind in ("crash", "restart")]
            verb = "restarted and, with these settings, forgot all votes"
        until_us = summary.first_violation.at_us if summary.first_violation else NEVER_US
        ids, validators = worst_coalition(self._voters, faults, lasting=True, until_us=until_us)
        members, tolerated = validators.members, validators.tolerated
        if ids:
            yield (
                f"{spelled(len(ids))} of {spelled(len(members))} validators {verb} "
                f"({self._names.of(ids)}), and such a network tolerates {spelled(tolerated)}"
            )
        if is_broken and summary.unsafe_quorum:
            yield summary.unsafe_quorum.explanation
        elif is_broken and len(ids) <= tolerated:
            yield "the number of faulty validators does not explain this failure; see the checks"

    def _outage(self) -> Iterator[str]:
        if not (outages := interruptions(self._summary)):
            return
        outage = max(outages, key=lambda it: it.length_us)
        origin, first = outage.origin, outage.periods[0]
        if origin.state == "no-quorum":
            if first.state == "changing-leader" and 10 * first.length_us >= outage.length_us:
                yield f"at first, {self._failed_leader(first)}"
            shortage = self._shortage(origin.from_us, is_halted=True)
            yield shortage or f"too few validators could work together{self._during(origin)}"
            yield from self._slow_return(outage)
        elif origin.state == "changing-leader":
            yield self._failed_leader(origin)
        elif origin.reason.kind == "day-not-opened":
            yield f"{origin.cause}{self._during(origin)}"
        elif unreachable := cut_off_by(outage, self._names):
            yield unreachable
        else:
            yield f"enough validators were running, but nothing was completed{self._during(origin)}"
        if origin.state != "no-quorum" and (doubled := outage.doubled):
            yield f"the stop outlasted that by {long_duration(doubled.length_us)}: {doubled.cause}"

    def _shortage(self, at_us: int, *, is_halted: bool = False) -> str:
        """Describes how many validators are unavailable, relative to the quorum. Empty if all are
        available, or if their number contradicts ``is_halted``."""
        validators, unable = self._voters.set_at(at_us), self._voters.out_at(at_us)
        if not unable or is_halted != (self._voters.spare_at(at_us) < 0):
            return ""
        members = [node for node in self._summary.nodes if node.id in validators.members]
        needed = validators.quorum
        if set(unable.values()) == {Inability.SPLIT} and 2 * len(unable) == len(members):
            # Either half is apart from the other, and one that is a city says more.
            rest = [node for node in validators.members if node not in unable]
            if _city_of(set(rest), members) and not _city_of(set(unable), members):
                unable = dict.fromkeys(rest, Inability.SPLIT)
        share = f"{spelled(len(unable))} of {spelled(len(members))} validators"
        if len(unable) == len(members):
            share = "all validators" if members[1:] else "the only validator"
        need = f"and {spelled(needed)} {'is' if needed == 1 else 'are'} needed"
        states = dict.fromkeys(why.words for why in unable.values())
        how = f"{' or '.join(states)} ({self._names.of(unable)})"
        if len(unable) > 1 and (city := city_name(_city_of(set(unable), members))):
            return f"{share} are in {city}, {need}. Those in {city} were {how}"
        return f"{share} {'were' if len(unable) > 1 else 'was'} {how}, {need}"

    def _slow_return(self, outage: Outage) -> Iterator[str]:
        """Explains why an outage went on after a quorum was back, if for 10 % or more of it."""
        back_us = max(it.until_us for it in outage.periods if it.state == "no-quorum")
        after_us = outage.until_us - back_us
        if 10 * after_us >= outage.length_us:
            returns = (period for period in outage.periods if period.reason.kind in SLOW_RETURNS)
            why = next((f": {period.cause}" for period in returns), "")
            yield f"once enough were back, there was no service for {long_duration(after_us)}{why}"

    def _failed_leader(self, period: Period) -> str:
        leader = self._history.leader_before(period.from_us + 1)
        failure = self._voters.out_at(period.from_us).get(leader)
        if failure is None:
            return f"the validators had to choose a new leader{self._during(period)}"
        who = self._names.party(leader)
        return (
            f"the leading validator ({who}) was {failure.words}, and the others had to replace it"
        )

    def _overload(self) -> Iterator[str]:
        slow = [it for it in self._summary.service.periods if it.state == "saturated"]
        if not slow:
            return
        longest = max(slow, key=lambda it: it.length_us)
        use = max(self._summary.resources, key=lambda it: it.saturated_us, default=None)
        limit = "a limit in the network's settings held transactions back"
        if use and use.saturated_us:
            limit = f"the {RESOURCES[use.resource]} of {self._names.of([use.node])} was overloaded"
        yield f"more was asked than the network could handle{self._during(longest)}: {limit}"

    def _absent(self) -> Iterator[str]:
        """Names the users whose waits were caused by their own machines, not by an outage."""
        table, late_us = self._observed.requests, parameters(self._observed.scenario).answer_us
        late = {it.client for it in table.rows if table.wait_us(it) - table.outage_us(it) > late_us}
        alike: dict[str, list[str]] = {}
        for client in self._summary.service.clients:
            if client.id in late:
                alike.setdefault(self._absence(client), []).append(client.id)
        groups = [*alike.items()]  # the longest absences come first
        for how, ids in groups[:MAX_ABSENCES]:
            systems, were = ("systems", "were") if ids[1:] else ("system", "was")
            yield f"the {systems} of {self._names.of(ids)} {were} {how}"
        if groups[MAX_ABSENCES:]:
            yield "other parties' systems were also unavailable, but not for longer"

    def _absence(self, client: ClientDowntime) -> str:
        """Says how long a client was cut off and how long it was down, and when it was down."""
        down = f"down for {long_duration(client.down_us)}"
        absences = client.absences or ()
        if stops := [it for it in absences if it.kind in ("down", "paused")]:
            until_us = stops[-1].until_us if stops[-1].is_over else None
            down += f" in {spelled(len(stops))} periods" if stops[1:] else ""
            down += f", from {self._summary.clock.span(stops[0].from_us, until_us)}"
        # The total leaves out the outages that were told before.
        is_partial = spans_of(absences, "cut-off", "entry").within(0, NEVER_US) > client.cut_off_us
        cut_off = f"cut off for {'a further ' * is_partial}{long_duration(client.cut_off_us)}"
        if client.entry_nodes:
            share = client.entry_share and f", {client.entry_share}"
            failure = self._names.entry_failure(client.entry_nodes.items())
            cut_off += f"{share or ' '}because the {failure}"
        return listed(
            [it for it, us in ((cut_off, client.cut_off_us), (down, client.down_us)) if us]
        )

    def _during(self, period: Period) -> str:
        faults = first_few(map(self._names.fault, self._active(period.from_us, period.until_us)))
        return f" while {listed(faults)}" if faults else ""

    def _active(self, from_us: int, until_us: int) -> list[FaultLine]:
        begun = (it for it in self._faults if it.from_us < until_us)
        return [it for it in begun if it.until_us is None or from_us < it.until_us]


def _from_older_run(observed: Observed) -> Voters:
    """What a run without a record of voters shows of them, if it can't be replayed: its stopped
    processes, and the validators that its outages name. The state of its links is unknown."""
    summary, exclusions = observed.summary, []
    if not summary.highlights and any(node.came_and_went for node in summary.nodes):
        return voters_of(summary)  # it is unknown when the members changed
    for node, stops in observed.timeline.history.stops.items():
        for stop in stops:
            exclusions.append(Exclusion(node, Inability(stop.state), stop.from_us, stop.until_us))
    stored = {why.words: why for why in Inability}
    for period in summary.service.periods:
        if period.state in ("no-quorum", "changing-leader"):
            for node, state in zip(period.reason.nodes, period.reason.states, strict=False):
                if why := stored.get(state):
                    exclusions.append(Exclusion(node, why, period.from_us, period.until_us))
    return replace(voters_of(summary), exclusions=tuple(exclusions))


def _city_of(ids: set[str], members: list[NodeLine]) -> str:
    """The city whose validators are exactly ``ids``; empty if none is, or all share one city."""
    cities = {node.city for node in members if node.id in ids}
    is_whole = ids == {node.id for node in members if node.city in cities}
    return cities.pop() if len(cities) == 1 and is_whole and len(ids) < len(members) else ""
