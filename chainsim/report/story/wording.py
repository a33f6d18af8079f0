"""Puts a ``Story`` into short paragraphs of short sentences."""

from __future__ import annotations

import json
from collections.abc import Iterator
from itertools import takewhile
from typing import Final

from chainsim.report.story import cost
from chainsim.report.story.facts import Story
from chainsim.report.wording import money as wording
from chainsim.results.values.service.periods import State
from chainsim.support.text.prose import sentences, times
from chainsim.support.text.quantities import long_duration, plural

MAX_OPENING_FAULTS: Final = 2
"""With more faults than this, a story gives their effect first."""

_STOPS: Final[dict[State, str]] = {
    "no-quorum": ", because too few validators could work together",
    "changing-leader": ", while the validators chose a leader",
}


def sentences_of(
    story: Story, *, has_objectives: bool = False, draws_fork: bool = False
) -> tuple[str, ...]:
    """The story's sentences, joined into a string for each paragraph. An output that
    ``has_objectives`` or ``draws_fork`` shows those itself."""
    fork = ""
    if (told := story.fork) and not draws_fork:
        fork = " ".join((told.heading, sentences(told.branches), *told.findings, told.remarks))
    paragraphs = map(sentences, paragraphs_of(story, has_objectives=has_objectives))
    return tuple(filter(None, (fork, *paragraphs)))


def paragraphs_of(story: Story, *, has_objectives: bool = False) -> list[list[str]]:
    """The clauses of each paragraph that has any. The subjects have a fixed order, the gravest
    first, and the first sentence is a paragraph of its own."""
    alarms, losses = [*story.alarms, story.holdings], [*cost.losses(story), *story.stranded]
    # After a violation or an early end, every amount is in doubt.
    is_doubtful = story.fork or story.is_cut_short or story.outcome.violated
    subjects = [alarms, losses] if is_doubtful else [losses, alarms]
    business = [*story.business, *cost.lesser_setbacks(story)]
    network = [*_network(story), list(cost.delays(story))]
    if story.faults:
        subjects += [*network, list(story.caveats), business]
    else:
        subjects += [list(story.caveats), business, *network]
    # Credit that stayed overnight, and an extension that was used, are among the losses.
    if "overnight" not in story.outcome.concerns:
        subjects.append(list(story.credit))
    closing = [] if has_objectives else list(_objectives(story))
    if "extended" not in story.outcome.concerns:
        closing.append(wording.extension(story.money))
    subjects.append([*closing, cost.comparison_hint(story), story.hint])
    first, *rest = filter(None, (list(filter(None, clauses)) for clauses in subjects))
    # Faults open together with their effect.
    count = len(list(takewhile(story.faults.__contains__, first))) + 1
    return [first[:count], first[count:], *rest]


def _network(story: Story) -> list[list[str]]:
    """The paragraphs on the faults, and on how the network coped."""
    faults = list(_faults(story))
    service = [*_service(story), *story.entry_failures, *story.unserved]
    sequels = [*story.moves, *story.defences, *story.aftermath]
    if len(story.faults) > MAX_OPENING_FAULTS:
        return [service, faults, sequels]
    return [faults + service, sequels]


def _faults(story: Story) -> Iterator[str]:
    if story.faults:
        yield from story.faults
    elif not story.has_planned_faults:
        yield "no faults were injected"
    elif story.is_cut_short:
        yield "the planned faults had had no effect yet"
    else:
        yield "the planned faults had no effect, so the run tests none"
    yield story.links


def _service(story: Story) -> Iterator[str]:
    recovery = story.recovery
    if "safety" in story.outcome.violated:  # validators halt after that, so outages only follow
        return
    if recovery.outages:
        yield from _stops(story)
    elif not recovery.is_observed:
        yield "availability is unknown"
    elif recovery.is_presumed and not story.outcome.violated:
        yield "no outage was seen"
    elif not story.outcome.violated:
        yield "the network kept serving" + (" until the run ended" if story.coming_stop else "")
    if recovery.is_presumed:
        yield "downtime is a lower bound, because a user's attack shows only while requests wait"
    if story.coming_stop:
        yield f"without a repair, {story.coming_stop}"
    is_told = recovery.is_only_failover and recovery.outages == recovery.leader_changes
    if recovery.leader_changes and not is_told and not recovery.has_real_days:
        if recovery.leader_calls > recovery.leader_changes:
            calls = plural(recovery.leader_calls, "attempt")
            yield f"of {calls} to install a new leader, {recovery.leader_changes:,} succeeded"
        else:
            yield f"the leader was replaced {times(recovery.leader_changes)}"


def _stops(story: Story) -> Iterator[str]:
    recovery, cut_off_by = story.recovery, story.cut_off_by
    when = f"at {story.stopped_at}, " if story.stopped_at else ""
    length = long_duration(recovery.longest_us)
    if not recovery.is_longest_over or (recovery.is_presumed and recovery.outages == 1):
        length = f"at least {length}"
    why = f", because {cut_off_by}" if cut_off_by else _STOPS.get(recovery.state, "")
    if why and recovery.doubled:
        why = f", at first{why.removeprefix(',')}"
    if recovery.unopened_days:
        yield f"{plural(recovery.unopened_days, 'business day')} passed without being opened"
        return
    if recovery.outages > 1:
        stopped = f"service stopped {times(recovery.outages)}"
        if recovery.is_only_failover:
            yield f"{stopped}, and each time a new leader took over within {length}"
        else:
            began = f"began at {story.stopped_at} and " if story.stopped_at else ""
            yield f"{stopped}; the longest stop {began}lasted {length}{why}"
    elif recovery.is_only_failover:
        yield f"{when}service stopped for {length}, until a new leader took over"
    else:
        yield f"{when}service stopped for {length}{why}"
    if story.set_quorum and recovery.state == "no-quorum":
        yield f"the votes needed were set by consensus.quorum = {json.dumps(story.set_quorum)}"
    if recovery.is_over and recovery.is_out_of_hours:
        yield "the market was closed at the time"
    if recovery.after_fault_us is not None and not recovery.is_routine:
        yield recovery.after_fault
    if doubled := recovery.doubled or recovery.doubled_elsewhere:
        part = long_duration(doubled.length_us)
        if recovery.doubled is None:
            part += " of another stop"
        yield (
            f"for {part}, enough validators were ready, but waited "
            f"for a time-out that had doubled to {long_duration(doubled.reason.timeout_us)}"
        )
        if doubled.reason.cap:
            yield f"the setting {doubled.reason.cap} would cap it"
    if not recovery.is_longest_over:
        yield "service had not resumed when the run ended"
    elif not recovery.is_over:
        yield "after a later stop, service had not resumed when the run ended"


def _objectives(story: Story) -> Iterator[str]:
    recovery = story.recovery
    if not recovery.objectives or recovery.is_routine:
        return
    if recovery.resumed_in_time is not None:
        verdict = "met" if recovery.resumed_in_time else "missed"
        source = "the international standard for settlement systems (PFMI)"
        yield f"the two-hour recovery objective of {source} was {verdict}"
    if recovery.completed is False:
        yield "settlement on the day of the outage was not completed on time"
    elif recovery.completed and not (recovery.has_other_breaches or recovery.omits_blocked):
        yield "settlement on the day of the outage was completed"
