"""Turns the facts about a stall (an overlong wait) into the sections of the liveness report.

The checks can't interpret the messages of Raft or of a user's protocol, so they can't say why it
stalled. Instead, the report lists what was observed (``StallFacts``): faults, messages, timers, and
*claims* (key-value pairs that a node publishes for the checks, such as its vote). Validators of
which the same is true share one sentence, such as "No timer is pending at v1, v2."
"""

from collections.abc import Hashable, Iterable, Iterator
from typing import Final

from chainsim.checks.stall_facts import (
    FaultPeriod,
    LastMessage,
    OngoingKind,
    Section,
    StallFacts,
    TimerFacts,
)
from chainsim.support.text.foreign import sanitise_text
from chainsim.support.text.moments import Clock
from chainsim.support.text.names import names
from chainsim.support.text.outline import cut
from chainsim.support.text.quantities import percent, plural, seconds
from consensus.types import NodeId
from scenarios.support.rng import PPM
from scenarios.support.short_lists import capped

MAX_LINES: Final = 12
"""Maximum number of entries under one heading."""
MAX_TIMES: Final = 3
"""Maximum number of restart times that are listed."""
NOTE_LENGTH: Final = 140
"""Maximum number of characters quoted from a note on a Byzantine act."""
VALUE_LENGTH: Final = 40
"""Maximum number of characters quoted from a claim's key or value."""


class Wording:
    """Writes the report on one stall. Most methods yield the sentences of one section."""

    def __init__(self, facts: StallFacts, clock: Clock) -> None:
        self._facts: Final = facts
        self._at: Final = clock.at

    def sections(self) -> tuple[Section, ...]:
        """The headings that have entries, each with its sentences."""
        facts, recent = self._facts, self._at(self._facts.recent_us)
        parts = {
            "Honest nodes that stand out": self._describe_silent_nodes(),
            "History": self._describe_history(),
            "Byzantine acts": self._describe_byzantine_acts(),
            f"Messages still sent after {recent}": self._describe_ongoing_messages(),
            "Messages that honest nodes no longer send": self._describe_stopped_messages(),
            f"Timers after {recent}": self._timers(),
            "Last claims": self._claims(),
            "Votes that differ": self._describe_conflicts(),
            "Waiting requests": self._request(),
        }
        sections = (Section(title, _cap_lines(list(lines))) for title, lines in parts.items())
        return tuple(section for section in sections if section.lines and facts.nodes)

    def _describe_silent_nodes(self) -> Iterator[str]:
        """Name the honest nodes that sent nothing recently, or not what their peers sent."""
        facts, recent = self._facts, self._at(self._facts.recent_us)
        senders = {node for kind in facts.ongoing for node in kind.senders}
        if silent := [node.node for node in facts.nodes if node.node not in senders]:
            yield f"{names(silent)} sent nothing after {recent}."
        unsent_kinds = _group_by_key(
            (node, kind.kind + ("" if last_us is None else f" (last at {self._at(last_us)})"))
            for kind in facts.ongoing
            for node, last_us in kind.lapsed
            if last_us is not None or node in senders
        )
        for node, kinds in unsent_kinds.items():
            yield f"Unlike its peers, {node} sent no {' or '.join(kinds)} after {recent}."

    def _describe_history(self) -> Iterator[str]:
        """Yield sentences on the last decision, and on faults, restarts and leaders."""
        facts, at = self._facts, self._at
        last = f"The last decision was height {facts.height} at {at(facts.decided_us)}"
        quorum = f"a quorum is {facts.quorum}, with {plural(len(facts.nodes), 'honest node')} up"
        yield f"{last if facts.height else 'Nothing was ever decided'}; {quorum}."
        if ended := self._faults(fault for fault in facts.faults if fault.until_us is not None):
            yield f"Faults that ended after {at(facts.from_us)}: {ended}."
        active = [fault for fault in facts.faults if fault.until_us is None]
        line = f"Active faults: {self._faults(active) or 'none'}."
        affected = {node for fault in active for node in fault.nodes}
        if dormant := [node for node in facts.byzantine if node not in affected]:
            line += f" A fault at another time makes {names(dormant)} count as Byzantine."
        yield line
        if restarts := _group_by_key((n.restarts_us, n.node) for n in facts.nodes if n.restarts_us):
            lines = (f"{names(who)} at {_latest(map(at, when))}" for when, who in restarts.items())
            yield f"Restarts: {'; '.join(lines)}."
        if named := _group_by_key((n.leader, n.node) for n in facts.nodes if n.leader):
            leaders = "; ".join(
                f"{leader} according to {names(who)}" for leader, who in named.items()
            )
            elected = f"{names(facts.leaders) or 'no node'} became leader"
            yield f"The last leader is {leaders}. After {at(facts.recent_us)}, {elected}."
        if facts.observed_us > facts.from_us:
            yield f"Messages, timers and claims before {at(facts.observed_us)} were not kept."

    def _describe_byzantine_acts(self) -> Iterator[str]:
        for acts in self._facts.acts:
            what = plural(acts.count, "act")
            what += f" on {acts.kind} to {names(acts.receivers)}" if acts.kind else ""
            when = _range_text(self._at(acts.first_us), self._at(acts.last_us))
            yield f'{acts.node}: {what} at {when}, last "{cut(acts.last, NOTE_LENGTH)}".'

    def _faults(self, faults: Iterable[FaultPeriod]) -> str:
        """List faults by kind, as in "crash (v1, v2) 2 times from 3 s to 9 s"."""
        listed = []
        for kind, periods in _group_by_key((f.behaviour or f.kind, f) for f in faults).items():
            nodes = names(sorted({node for period in periods for node in period.nodes}))
            end_us = max(period.until_us or 0 for period in periods)
            end = f" to {self._at(end_us)}" if end_us else ""
            when = f"from {self._at(periods[0].from_us)}{end}"
            count = f"{len(periods)} times" if len(periods) > 1 else ""
            listed.append(" ".join(filter(None, (kind, nodes and f"({nodes})", count, when))))
        return "; ".join(listed)

    def _describe_ongoing_messages(self) -> Iterator[str]:
        facts = self._facts
        honest = {kind.kind for kind in facts.ongoing if not kind.is_byzantine}
        # A kind that honest nodes send too is described once; its Byzantine senders come last.
        shared = [kind for kind in facts.ongoing if kind.is_byzantine and kind.kind in honest]
        for kind in facts.ongoing:
            if kind not in shared:
                yield " ".join(self._describe_kind(kind))
        received = (kind for kind in facts.ongoing if kind.reactions and kind not in shared)
        if unknown := [k.kind for k in received if k.answered_us is None and not k.is_one_way]:
            yield f"No response was ever seen to: {', '.join(unknown)}."
        for nodes, kinds in _group_by_key((kind.senders, kind.kind) for kind in shared).items():
            yield f"Byzantine {names(nodes)} also sent {', '.join(kinds)}."

    def _describe_kind(self, kind: OngoingKind) -> Iterator[str]:
        """Yield sentences on one kind of message: its senders, the responses, and an example."""
        # Each sender's term and index matter only if it keeps repeating the same message. Otherwise
        # they differ merely because the nodes last sent at different times.
        senders = _senders_text(kind.last) if kind.is_repeated else names(kind.senders)
        to_all = all(node.node in kind.receivers for node in self._facts.nodes)
        to = "" if to_all else f" to {names(kind.receivers)}"
        count = f"{kind.count:,}, mostly repeats," if kind.is_repeated else f"{kind.count:,}"
        yield f"{kind.kind}: {count} from {'Byzantine ' if kind.is_byzantine else ''}{senders}{to}."
        # ``reactions`` pairs each running receiver with the kinds that it sent in response.
        if responses := sorted({name for _, kinds in kind.reactions for name in kinds}):
            others = names(node for node, kinds in kind.reactions if not kinds)
            yield f"Response: {', '.join(responses)}{f', but not by {others}' if others else ''}."
        elif not kind.reactions:
            yield "None reached a running honest node."
        elif kind.answered:
            yield f"{kind.answered:,} got a response."
        elif kind.answered_us is not None:
            yield f"No response since {self._at(kind.answered_us)}."
        yield f"Last from {kind.last[0].sender}: {kind.last[0].content}"

    def _describe_stopped_messages(self) -> Iterator[str]:
        from_us, earlier = self._facts.from_us, []
        for kind in sorted(self._facts.stopped, key=lambda kind: kind.last[0].at_us):
            if shown := [last for last in kind.last if last.at_us >= from_us]:
                yield f"{kind.kind}: {'; '.join(self._describe_last(shown))}"
            else:
                earlier.append(kind.kind)
        if earlier:
            yield f"{', '.join(earlier)}: none since {self._at(from_us)}"

    def _describe_last(self, messages: list[LastMessage]) -> Iterator[str]:
        """Yield clauses on the last messages of a kind that is no longer sent (latest first)."""
        when = _range_text(self._at(messages[-1].at_us), self._at(messages[0].at_us))
        yield f"last from {_senders_text(messages)} at {when}"
        losses = _group_by_key((last.missed, last.sender) for last in messages if last.missed)
        clauses = []
        for missed, senders in losses.items():
            whose = f"that of {names(sorted(senders))}" if len(messages) > 1 else "it"
            clauses.append(f"{whose} never reached {names(missed)}")
        yield from _cap_lines(clauses)
        yield messages[0].content

    def _timers(self) -> Iterator[str]:
        """Yield a sentence for each timer name, and the network's delays to compare them with."""
        facts = self._facts
        if idle := [n.node for n in facts.nodes if not any(t.is_pending for t in n.timers)]:
            yield f"No timer is pending at {names(idle)}."
        timers = _group_by_key((t.name, (n.node, t)) for n in facts.nodes for t in n.timers)
        for name, owners in timers.items():
            alike = _group_by_key(
                ((t.state, t.trigger, t.sender, self._last_set(t)), (node, t)) for node, t in owners
            ).values()
            yield f"{name}: {'; '.join(_cap_lines([self._timer(dict(group)) for group in alike]))}."
        if facts.delay_us:
            median, longest = map(seconds, facts.delay_us)
            line = f"For comparison, a message took {median} (median), at most {longest}"
            line += f"; a disk sync at most {seconds(facts.sync_us)}" if facts.sync_us else ""
            line += f"; links lost {percent(facts.loss_ppm, PPM)}" if facts.loss_ppm else ""
            yield f"{line}."

    def _last_set(self, timer: TimerFacts) -> str:
        """The time at which a timer was last set, if it has fired and was not set again."""
        return self._at(timer.set_us or 0) if timer.state == "fired" else ""

    def _timer(self, group: dict[NodeId, TimerFacts]) -> str:
        """Describe a timer that is in the same state at all the nodes of ``group``."""
        timers = list(group.values())
        times = sorted(timer.at_us for timer in timers)
        when, trigger = _range_text(self._at(times[0]), self._at(times[-1])), timers[0].trigger
        trigger += f" from {timers[0].sender}" if timers[0].sender else ""
        state = {
            "firing": "keeps firing",
            "postponed": f"never fires, being set again on {trigger}",
            "renewed": f"restarts with each new term or index, on {trigger}",
            "pending": f"is pending until {when}",
            "fired": f"was last set at {self._last_set(timers[0])}, and has fired",
            "cancelled": f"was cancelled at {when} on {trigger} and is not pending",
            "lost": f"was not set again after the restart at {when}",
        }[timers[0].state]
        lengths = sorted(length for timer in timers for length in timer.lengths_us)
        if lengths and (timers[0].is_pending or timers[0].state == "firing"):
            length = _range_text(seconds(lengths[0]), seconds(lengths[-1]))
            if timers[0].state == "firing":
                is_growing = any(timer.trend == "growing" for timer in timers)
                length += ", growing" if is_growing else ", not growing"
            state += f" ({length})"
        return f"at {names(group)} it {state}"

    def _claims(self) -> Iterator[str]:
        """Yield each node's last claims, with those that most nodes share first."""
        holders = _group_by_key((claim, n.node) for n in self._facts.nodes for claim in n.claims)
        groups = _group_by_key((tuple(nodes), claim) for claim, nodes in holders.items())
        for nodes in sorted(groups, key=lambda nodes: (-len(nodes), nodes)):
            claims = (
                f"{cut(key, VALUE_LENGTH)}={cut(value, VALUE_LENGTH)}"
                for key, value in groups[nodes]
            )
            yield f"{names(nodes)}: {', '.join(claims)}"

    def _describe_conflicts(self) -> Iterator[str]:
        for conflict in self._facts.conflicts:
            sides = [f"{cut(v, VALUE_LENGTH)} by {names(nodes)}" for v, nodes in conflict.values]
            yield f"{cut(conflict.key, VALUE_LENGTH)}: {'; '.join(_cap_lines(sides))}"

    def _request(self) -> Iterator[str]:
        """Yield sentences on where the waiting requests went, and which messages carried them."""
        if (request := self._facts.request) is None:
            return
        subject = "The request was" if request.count == 1 else f"{request.count:,} requests were"
        carriers = "; ".join(
            f"{kind} from {names(nodes)} (last at {self._at(last_us)})"
            for kind, nodes, last_us in request.carried_by or ()
        )
        seen = "" if request.carried_by is None else f", and appeared in {carriers or 'no message'}"
        yield f"{subject} submitted to {names(request.submitted_to) or 'no node'}{seen}."
        if self._facts.mostly_copies:
            yield (
                'Most blocks held copies of earlier requests; see the feature "mempool" of the '
                "answer to hello."
            )


def _group_by_key[K: Hashable, V](pairs: Iterable[tuple[K, V]]) -> dict[K, list[V]]:
    groups: dict[K, list[V]] = {}
    for key, value in pairs:
        groups.setdefault(key, []).append(value)
    return groups


def _cap_lines(lines: list[str]) -> tuple[str, ...]:
    """Cut ``lines`` down to ``MAX_LINES`` entries, and make each safe to print."""
    return tuple(map(sanitise_text, capped(lines, MAX_LINES)))


def _latest(times: Iterable[str]) -> str:
    listed = list(times)
    omitted = len(listed) - MAX_TIMES
    more = f" and {plural(omitted, 'time')} before" if omitted > 0 else ""
    return ", ".join(listed[-MAX_TIMES:]) + more


def _range_text(low: str, high: str) -> str:
    """Write a range as "low to high", or as one value if both are equal."""
    return " to ".join(dict.fromkeys((low, high)))


def _senders_text(messages: Iterable[LastMessage]) -> str:
    """Name the senders, with the term and index of their last messages where they have any."""
    slots = _group_by_key(((last.view, last.sequence), last.sender) for last in messages)
    listed = []
    for (view, sequence), nodes in slots.items():
        position = ""
        if view:
            position = f" (term {view}, index {sequence})"
        elif sequence:  # a protocol without terms has term 0 throughout
            position = f" (index {sequence})"
        listed.append(names(sorted(nodes)) + position)
    return ", ".join(_cap_lines(listed))
