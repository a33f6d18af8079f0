"""Words the rows of a run's printed summary that concern outages and misbehaving validators.

A ``Row`` is a label and a text, such as "no quorum" and "2 of 4 could vote, 3 needed (v1, v2
down)". A validator *censors* if it keeps requests out of blocks, and *diverges* if it miscalculates
a block's result. Another part of the summary, the *timeline*, has a line for each fault.
"""

import json
from collections.abc import Callable, Iterator
from typing import NamedTuple

from chainsim.report.wording.business import counted, noun_of
from chainsim.report.wording.network.faults import format_moment
from chainsim.report.wording.outcome.recovery import interruptions
from chainsim.report.wording.summary.table import Row, Topic
from chainsim.results.judging.outcome import outcome_of, serious_censorship
from chainsim.results.judging.tolerance import censoring_faults, voters_of, worst_coalition
from chainsim.results.values.service.periods import Outage, Period
from chainsim.results.values.spans import NEVER_US
from chainsim.results.values.summary import RunSummary
from chainsim.results.wording.changes import entry_failure
from chainsim.support.text.names import names
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import long_duration, plural
from chainsim.trace.inability import Inability
from nodes.byzantine import behaviour_traits
from scenarios.derived_facts import conduct
from scenarios.schema import Scenario


def outage_rows(summary: RunSummary, scenario: Scenario | None) -> Iterator[Row]:
    """Yield the cause of the longest outage, unless that is an ordinary change of the leader.

    Further rows report an outage in which a new epoch gave the lead to a failed validator, and the
    longest wait for a doubled time-out. An outage's ``origin`` is the period that best explains it.
    """
    outages = interruptions(summary, summary.service.of_longest_outage)
    violation = summary.first_violation
    # After a safety violation, validators halt. Such an outage is only a symptom, so skip it.
    if not outages or "safety" in outcome_of(summary).violated:
        return
    outage = max(outages, key=lambda outage: outage.length_us)
    if violation and violation.stall and not outage.is_over and not summary.fork:
        return  # The failed liveness check already prints the cause.
    origin = outage.origin
    which = "in the longest stop, " if outages[1:] or interruptions(summary)[1:] else ""
    if origin.state == "no-quorum":
        first = next(period for period in outage.periods if period.state == "no-quorum")
        if first.cause != origin.cause:  # Other validators were missing at first.
            which += f"from {format_moment(summary, origin.from_us)}, "
        text = which + _quorum_shortage_text(summary, origin, scenario)
        if not summary.faults:  # Without faults, no timeline says when this was.
            when = format_moment(summary, origin.from_us)
            text += f", for {long_duration(origin.length_us)} from {when}"
        yield Row("no quorum", text)
    elif origin.state == "no-leader":
        yield Row("no leader", which + origin.reason.worded("; ", is_over=outage.is_over))
    elif origin.state == "stalled":
        # Older releases recorded only the text of a cause.
        cause = origin.reason.worded("; ", is_over=outage.is_over) or origin.cause
        yield Row("stalled", which + (cut_off_cause(outage) or cause))
    # Other changes of the leader need no row, because the fault's line in the timeline has them.
    handovers = (outage.origin for outage in outages if outage.origin.state == "changing-leader")
    if period := next((period for period in handovers if period.reason.handed_by), None):
        cause = period.reason.worded("; ", is_over=True)
        yield Row("new epoch", f"stop at {format_moment(summary, period.from_us)}: {cause}")
    waits = [outage.doubled for outage in outages if outage.doubled]
    if doubled := max(waits, key=lambda period: period.length_us, default=None):
        timeout = long_duration(doubled.reason.timeout_us)
        text = f"doubled to {timeout}, which prolonged a stop by {long_duration(doubled.length_us)}"
        if doubled.reason.cap:
            text += f"; {doubled.reason.cap} would cap it"
        yield Row("time-out", text)


def _quorum_shortage_text(summary: RunSummary, period: Period, scenario: Scenario | None) -> str:
    """Compares the validators that could vote in a period without a quorum with those needed."""
    voters = voters_of(summary)
    if voters.spare_at(period.from_us) >= 0:  # older releases didn't record who could vote
        return period.cause
    validators, unable = voters.set_at(period.from_us), voters.out_at(period.from_us)
    by_reason: dict[str, list[str]] = {}
    for node, inability in unable.items():
        reason = "on the other side" if inability is Inability.SPLIT else inability.words
        by_reason.setdefault(reason, []).append(node)
    reasons = "; ".join(f"{names(nodes)} {reason}" for reason, nodes in by_reason.items())
    size = len(validators.members)
    text = f"{size - len(unable)} of {size} could vote, {validators.quorum} needed"
    if scenario and scenario.consensus.quorum:
        text += f" by consensus.quorum = {json.dumps(scenario.consensus.quorum)}"
    return f"{text} ({reasons})"


def leader_rows(summary: RunSummary) -> Iterator[Row]:
    """Yield a row that says which validators could lead at which times, if a list restricts that.

    A list is *in force* unless the validator set contains none of its entries; then all may lead.
    If the only lists come from the verb ``configure``, the timeline shows them already. In that
    case, the row appears only if a list ceased to be in force.
    """
    lists = {0: summary.leaders or ()}  # time -> the list of leaders from then on
    for change in summary.settings_changes:
        for setting in change.settings:
            if change.at_us is not None and isinstance(setting.after, tuple):
                lists[change.at_us] = setting.after
    if not any(lists.values()):
        return
    voters, clauses = voters_of(summary), []
    listed: tuple[str, ...] = ()
    was_in_force, is_notable = True, bool(summary.leaders)
    for at_us in sorted({*lists, *(validators.from_us for validators in voters.sets)}):
        before, listed = listed, lists.get(at_us, listed)
        members = voters.set_at(at_us).members if voters.sets else listed
        is_in_force = not listed or not set(listed).isdisjoint(members)
        who, since = f"only {names(listed)}" if listed else "all", format_moment(summary, at_us)
        if not at_us and not is_in_force:
            why = f"the first validators included none of the list ({names(listed)})"
            clauses.append(f"all could lead, as {why}")
        elif not at_us:
            clauses.append(f"at first, {who} could lead" if len(lists) > 1 else f"{who} may lead")
        elif was_in_force and not is_in_force:
            clauses.append(f"from {since} all could, as the validator set had no listed one")
            is_notable = True
        elif is_in_force and listed != before:
            clauses.append(f"from {since} {who}")
        elif is_in_force and not was_in_force:
            clauses.append(f"from {since} the list applied")
        was_in_force = is_in_force
    if is_notable:
        yield Row("leaders", "; ".join(clauses))


def cut_off_cause(outage: Outage, name: Callable[[str], str] = str) -> str:
    """The cause of an outage in which no party could reach the ledger; empty for any other."""
    reason = outage.origin.reason
    if reason.kind != "clients-cut-off":
        return ""
    if not reason.nodes:  # Requests may have been executed, with only the replies lost.
        return "no party could get a result from the ledger"
    entry = entry_failure(dict(zip(map(name, reason.nodes), reason.states, strict=True)))
    return f"no party could reach the ledger while the {entry}"


class Faulty(NamedTuple):
    """The largest group of validators that were faulty at once, with the size of the validator set
    and the number of faulty ones that it tolerates."""

    nodes: list[str]
    members: int
    tolerated: int
    out: list[str]
    """The other validators that could not vote at that time."""

    @property
    def exceeds_tolerance(self) -> bool:
        return len(self.nodes) > self.tolerated

    @property
    def row(self) -> Row:
        text = f"{len(self.nodes)} of {plural(self.members, 'validator')} ({names(self.nodes)})"
        text += f"; the network tolerates {self.tolerated or 'none'}"
        if self.out and not self.exceeds_tolerance:  # The margin was smaller than it looks.
            text += f"; at that time, {names(self.out)} could not vote"
        return Row("faulty", text if self.nodes else "")


def faulty_validators(summary: RunSummary, scenario: Scenario | None) -> Faulty:
    """Finds the validators that attacked or censored. If a check failed, those that may have
    forgotten their votes count too, for example after the loss of a disk."""
    violated = outcome_of(summary).violated
    began = [fault for fault in summary.effective_faults if fault.began]
    faults = [fault for fault in began if fault.behaviour or (violated and fault.hostile)]
    faults += censoring_faults(summary)
    if "safety" in violated and not faults and scenario and not conduct(scenario).remembers_votes:
        # With these settings, a restart makes a validator forget its votes.
        faults = [fault for fault in began if fault.kind in ("crash", "restart")]
    # What happens after a violation of safety can't be its cause.
    violation = summary.first_violation if "safety" in violated else None
    until_us = violation.at_us if violation else NEVER_US
    # If no check failed, count only simultaneous attacks: successive ones may each be tolerable.
    voters = voters_of(summary)
    nodes, at_us = worst_coalition(voters, faults, lasting=bool(violated), until_us=until_us)
    validators = voters.set_at(at_us)
    out = [id_ for id_ in voters.out_at(at_us) if id_ not in nodes]
    return Faulty(nodes, len(validators.members), validators.tolerated, out)


def censorship_rows(summary: RunSummary) -> Iterator[Row]:
    """Yield a row on what became of the censored requests. It gives no total, because several
    leaders may have censored the same request."""
    faults = summary.effective_faults
    entries = [entry for fault in faults for entry in fault.censored or ()]
    # Skip forks, whose branches may differ, and runs up to release 0.7.0, which lack this data.
    if summary.fork or not entries or any(entry.accepted is None for entry in entries):
        return
    noun, is_one = noun_of(entry.type for entry in entries), sum(e.count for e in entries) == 1
    if deceived := [entry for entry in entries if entry.faked or entry.deceived]:
        who = join_with_and(first_few(entry.party for entry in deceived))
        what = counted(1, noun) if is_one else f"{noun}s"
        is_never_executed = all((entry.faked or 0) >= (entry.deceived or 0) for entry in deceived)
        fate = "no block contains" if is_never_executed else "had not been executed"
        yield Row("censored", f"{who} accepted a false confirmation of {what} that {fate}")
        return
    length = long_duration(max(entry.waited_us for entry in entries))
    if is_one and entries[0].unexecuted:
        text = f"the {noun} was still not in the ledger at the end, after {length}"
    elif is_one and entries[0].unexecuted == 0 and not entries[0].accepted:
        text = f"the {noun} reached the ledger after {length}, and was refused"
    elif all(entry.accepted == entry.count for entry in entries):
        text = f"the ledger accepted {'the' if is_one else 'every'} {noun} in the end"
        if not any(map(serious_censorship, faults)):  # otherwise a warning states the wait
            text += f", after {length}" if is_one else f", after up to {length}"
    else:
        share = "only some" if any(entry.accepted for entry in entries) else "none"
        text = f"by the end, the ledger had accepted {share} of the {noun}s"
    if any(
        fault.censored and behaviour_traits(fault.behaviour).ONLY_DECEIVES_CLIENTS
        for fault in faults
    ):
        text += "; no client accepted a false confirmation"
    yield Row("censored", text)


def divergence_rows(summary: RunSummary) -> Iterator[Row]:
    """Yield a row for each validator that miscalculated: where, and what became of it."""
    for line in summary.divergences:
        if line.noticed_us is not None:
            until = "for good" if line.node in summary.muted else "until its data was replaced"
            end = (
                f"noticed at {format_moment(summary, line.noticed_us)}, and stopped voting {until}"
            )
        elif line.replaced_us is not None:
            end = (
                f"had the correct ledger again at {format_moment(summary, line.replaced_us)}, "
                "unnoticed"
            )
        else:
            end = "never noticed"
        error = f"wrong balance of {line.account} in block {line.height:,}"
        error += f", at {format_moment(summary, line.at_us)}"
        finals = f"{plural(line.finals, 'transaction')} became final meanwhile"
        yield Row("diverged", f"{line.node}: {error}; {end}; {finals}", Topic.DIVERGENCE)
