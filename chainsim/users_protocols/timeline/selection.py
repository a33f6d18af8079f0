"""Picks the steps of a run's timeline that explain a violation, or that the user asks for.

The timeline helps users to debug a consensus protocol. Each *step* is one event that a node handled
(a message, a timer, a boot) with its effects, or the start or end of a fault. A step's ``lane`` is
its node's id, such as "v1"; it is "v1'" for the second copy of a Byzantine node that runs twice,
and empty for a fault. An *index* is a position in the replicated log.

``ends`` are the steps at which a check failed, as ``violation.py`` finds them. A *stall* is a lack
of progress, and has no such steps.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from typing import Final

import msgspec

from chainsim.results.values.summary import FaultLine, FirstViolation, RunSummary
from chainsim.users_protocols.timeline import causes
from chainsim.users_protocols.timeline.steps import (
    CHANGES,
    LEADERSHIP,
    OUTAGES,
    TimelineStep,
)
from chainsim.users_protocols.timeline.violation import honest_steps

MAX_SHOWN: Final = 400
"""The limit on the steps that are shown, unless all are asked for."""
MAX_FAULTS: Final = 4
"""The number of faults whose beginning and end the short timeline shows."""
REPEATS: Final = 2
"""Maximum number of similar steps, such as heartbeats, that a timeline shows for one node between
two changes of its state."""


class Filter(msgspec.Struct, frozen=True):
    """The user's choice of timeline steps to show; a field that is None or empty allows all."""

    nodes: tuple[str, ...] = ()
    index: int | None = None
    since_us: int | None = None
    until_us: int | None = None
    everything: bool = False

    def admits(self, step: TimelineStep) -> bool:
        """Whether a step lies in the chosen period, and is a fault or belongs to a chosen node."""
        is_at_node = not self.nodes or not {step.lane, step.lane.rstrip("'")}.isdisjoint(self.nodes)
        is_late = self.until_us is not None and step.at_us > self.until_us
        return (is_at_node or not step.lane) and step.at_us >= (self.since_us or 0) and not is_late


def brief_timeline(
    steps: list[TimelineStep],
    ends: list[TimelineStep],
    summary: RunSummary | None,
    fits: Callable[[list[TimelineStep]], bool],
) -> tuple[list[TimelineStep], str]:
    """Select the steps for a short timeline of the first violation, and describe the selection.

    Groups of steps are added, the most relevant first, as long as ``fits`` accepts the result.
    """
    violation = summary.first_violation if summary else None
    faults = summary.faults if summary else ()
    honest = honest_steps(steps, summary) or steps
    if ends or violation is None:
        groups = causes.violation_causes(honest, ends, violation.height if violation else 0)
        what = "✗ with its votes and nearest causes"
    else:
        stall, index = _stall(honest, violation)
        groups = causes.during_stall(stall, index, violation.node)
        when = f"while index {index} stays undecided" if violation.stall else "before the violation"
        what = f"the last decision, and the latest events {when}"
    chosen: dict[int, TimelineStep] = {}
    shown: list[TimelineStep] = []
    for group in groups:
        chosen |= {step.number: step for step in group}
        period = [chosen[number] for number in sorted(chosen)]
        extended = sorted(period + _faults(steps, period, faults), key=lambda step: step.number)
        if shown and not fits(extended) and all(end in shown for end in ends):
            break
        shown = extended
    return shown, what


def _faults(
    steps: list[TimelineStep], shown: list[TimelineStep], faults: Sequence[FaultLine]
) -> list[TimelineStep]:
    """The steps that start or end the latest faults that were active during the ``shown`` steps."""
    lanes = {step.lane for step in steps}
    # Sort keys: Byzantine faults come first, then those that began last. Faults without any effect,
    # or only on nodes outside the timeline, are left out.
    active = [
        (not fault.hostile, -fault.from_us, fault.index)
        for fault in faults
        if any(fault.from_us <= step.at_us <= (fault.until_us or step.at_us) for step in shown)
        and not (fault.nothing or (fault.nodes and lanes.isdisjoint(fault.nodes)))
    ]
    indexes = {index for *_, index in sorted(active)[:MAX_FAULTS]}
    changes = {
        (step.event.index, step.event.what): step
        for step in steps
        if not step.lane and step.event.index in indexes and step.at_us <= shown[-1].at_us
    }
    return [*changes.values()]


def steps_until_stall(steps: list[TimelineStep], violation: FirstViolation) -> list[TimelineStep]:
    """The steps up to the time at which a stall was reported or diagnosed, whichever is later."""
    until_us = max(violation.at_us, violation.stall.seen_us if violation.stall else 0)
    return [step for step in steps if step.at_us <= until_us] or steps[:1]


def _stall(steps: list[TimelineStep], violation: FirstViolation) -> tuple[list[TimelineStep], int]:
    """The steps from the last decision to the violation, and the next index to decide.

    If the violation names a validator, only its decisions count: the others may be going on.
    """
    before = steps_until_stall(steps, violation)
    node_steps = [step for step in before if step.lane == violation.node] or before
    index = max(step.height for step in node_steps)
    reached = (
        step
        for step in node_steps
        if step.height == index
        or any(effect.what == "decide" and effect.index == index for effect in step.effects)
    )
    start = next(reached)
    return before[before.index(start) :], index + 1


def select(
    steps: list[TimelineStep],
    ends: list[TimelineStep],
    violation: FirstViolation | None,
    wanted: Filter,
) -> tuple[list[TimelineStep], str]:
    """The steps that the user asks for, and a description of them."""
    shown, what = steps, "all events"
    is_default = wanted == Filter(wanted.nodes)
    if wanted.index is not None:
        shown, what = steps_about_index(steps, wanted.index), f"index {wanted.index} and elections"
    elif is_default and ends:
        last = max(end.number for end in ends)
        shown, what = [step for step in steps if step.number <= last], "all events up to ✗"
    elif is_default and violation is not None:
        start = _stall(steps, violation)[0][0].number
        shown = [step for step in steps if step.number >= start or step.has(*OUTAGES, *LEADERSHIP)]
        what = "faults, elections, and all since the last decision before the violation"
    shown = [*filter(wanted.admits, shown)]
    if wanted.nodes:
        what += f" at {', '.join(wanted.nodes)}"
    if wanted.since_us is not None or wanted.until_us is not None:
        what += " in the period"
    if wanted.everything:
        return shown, what
    kept = {step.number for step in drop_repeated_steps(shown)}
    kept |= {step.number for step in shown if step in ends}
    # A step that changes something is shown with the step that sent its message.
    kept |= {step.cause for step in shown if step.number in kept and step.has(*CHANGES)}
    shown = [step for step in steps if step.number in kept and wanted.admits(step)]
    what += ", without repetition"
    if len(shown) <= MAX_SHOWN:
        return shown, what
    if ends and wanted.since_us is None:
        return shown[-MAX_SHOWN:], f"{what}; only the last {MAX_SHOWN}"
    return shown[:MAX_SHOWN], f"{what}; only the first {MAX_SHOWN}"


def drop_repeated_steps(steps: list[TimelineStep]) -> list[TimelineStep]:
    """Drop the steps that change no state and only repeat earlier ones, such as heartbeats.

    A node's step is dropped if it equals an earlier one since the node booted, or if ``REPEATS``
    steps of the same shape (equal but for numbers) have occurred since the node's state changed.
    """
    seen: dict[str, set[object]] = defaultdict(set)
    shapes: dict[str, Counter[object]] = {}
    kept = []
    for step in steps:
        if step.has(*CHANGES):
            shapes.pop(step.lane, None)
            if step.has("boot"):
                seen.pop(step.lane, None)
            kept.append(step)
            continue
        items = (step.event, *step.actions)
        content = tuple(
            (item.shape, item.peer, item.fate, item.subject, item.text) for item in items
        )
        shape = tuple((item.shape, item.peer, item.fate) for item in items)
        counts = shapes.setdefault(step.lane, Counter())
        counts[shape] += 1
        if content not in seen[step.lane] and counts[shape] <= REPEATS:
            seen[step.lane].add(content)
            kept.append(step)
    return kept


def steps_about_index(steps: list[TimelineStep], index: int) -> list[TimelineStep]:
    """Select the steps about log position ``index``, and the elections around it.

    A step is about a position if it names it, or mentions a request that was decided there.
    Whole *cascades* are selected: a timer, boot or submission (the *root*), and all the steps that
    it caused through messages and disk syncs.
    """
    decided = [item for step in steps for item in step.effects if item.what == "decide"]
    requests = {token for item in decided if item.index == index for token in item.tokens}
    others = {token for item in decided for token in item.tokens} - requests
    roots: dict[int, int] = {}
    about, elsewhere = set[int](), set[int]()
    for step in steps:
        roots[step.number] = roots.get(step.cause, step.number)
        tokens = {token for item in step.items for token in item.tokens}
        labels = {item.index for item in step.items if item.index and step.lane}
        if tokens & requests or index in labels:
            about.add(step.number)
        elif tokens & others or labels:
            elsewhere.add(step.number)
    if not about:
        return []
    # Add the elections from the last one before the position on. Add the disk writes since then
    # too, unless their cascade is about other positions.
    cascades = {roots[number] for number in about}
    elections = [step.number for step in steps if step.has(*LEADERSHIP)]
    start = max((roots[n] for n in elections if n < min(about)), default=0)
    cascades |= {roots[n] for n in elections if n >= start}
    unrelated = {roots[number] for number in elsewhere}
    written = {roots[step.number] for step in steps if step.number >= start and step.has("write")}
    cascades |= written - unrelated
    return [
        step for step in steps if roots[step.number] in cascades or step.has(*OUTAGES, *LEADERSHIP)
    ]
