"""Warns of a ``check()`` that claims progress, although its run could still fail.

Each check says what it still waits for (``Check.pending``), and the fault schedule adds its own
events. This module words them, and chooses the call after which they have a verdict.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Final

from chainsim.checks.base import Awaited, Pending
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.named_checks import is_limit
from chainsim.runs.build import Simulation
from chainsim.runs.live_business.recording import Recording, ended
from chainsim.simulation.host import SimHost
from chainsim.simulation.world import World
from chainsim.support.advisories import Advice, Inconclusive, advise
from chainsim.support.text.prose import first_few, listed
from scenarios.faults import Fault
from scenarios.tables.expect_spec import Expect
from scenarios.values.client_ids import party_of
from scenarios.values.units import MILLISECOND_US, SECOND_US, show_duration

_CLAUSES: Final = {
    Awaited.QUORUM: "the validators lack a quorum or a leader",
    Awaited.BLOCK: "{} must still catch up",
    Awaited.VIEW: "{} must still enter the newest view",
    Awaited.MESSAGE: "the variant at {} has yet to pass on a message",
    Awaited.RESULT: "a request is open at {}",
    Awaited.FAULT: "a fault has yet to begin or end",
}
_ONLY_SAFETY: Final = 'Or judge only safety with check("safety")'
_SETTLING_US: Final = 60 * SECOND_US
"""The default time limit of ``settle()``."""


def warn_if_unfinished(
    names: Sequence[str], result: RunResult, simulation: Simulation, recording: Recording
) -> None:
    """Warn if ``check(*names)`` has passed too early to show that the network makes progress.

    Safety can be judged at any moment. A request that waits within its bound proves nothing yet,
    and neither does a limit that no fault has put to the test.
    """
    expect, world = recording.base.expect, simulation.world
    if not _claims_progress(names, expect):
        return
    pending = _pending(result, simulation, recording.faults)
    if world.closed or not (names or expect.liveness == "recovers"):
        # The checks have had their last word, or don't count. Only the figures can be incomplete.
        pending = [each for each in pending if each.awaited in (Awaited.RESULT, Awaited.FAULT)]
    if pending:
        remedy = _remedy(pending, world, recording)
        text = f"check() passes, but the run is not finished: {_worded(pending)}. {remedy}"
        # Users make ``Inconclusive`` an error, so it keeps to the runs for which 0.17.0 gave it.
        if world.faults.is_pending() or any(host.has_orders() for host in _clients(world)):
            advise(Inconclusive(f"{text}. {_ONLY_SAFETY}"))
            return
        advise(Advice(f"{text}. {_ONLY_SAFETY}"))
    untested = first_few(fault.kind for fault in result.faults if fault.untested)
    has_limit = any(map(is_limit, names))
    if untested and (has_limit or any(line.untested for line in result.expectations)):
        text = (
            f"check() passes, but its limit is untested: no request met the fault "
            f"{listed(untested)}. Submit one during each fault, and wait for its result"
        )
        advise(Inconclusive(f"{text}. {_ONLY_SAFETY}"))


def _claims_progress(names: Sequence[str], expect: Expect) -> bool:
    if names:
        return "liveness" in names or any(map(is_limit, names))
    return expect.liveness == "recovers" or bool(expect.metric)


def _pending(result: RunResult, simulation: Simulation, faults: Sequence[Fault]) -> list[Pending]:
    pending = [each for check in simulation.suite.checks for each in check.pending(result.end)]
    if _awaits_fault(simulation, faults):
        pending.append(Pending(Awaited.FAULT))
    return pending


def _awaits_fault(simulation: Simulation, faults: Sequence[Fault]) -> bool:
    """Whether a fault has yet to begin or end. One that repeats for ever counts only until it has
    begun, because it always has a next beginning, and during each period also an end."""
    world, schedule = simulation.world, simulation.world.faults
    if world.closed or schedule.standbys.is_waiting(world.now_us, None):
        return schedule.is_pending()
    begun = {index for index in schedule.deeds() if _is_endless(faults[index])}
    ends = [each for each in schedule.active if each.planned.index in begun and each.ends_us]
    # The end of a period does count if it lets a laggard return, whose deadline begins only then.
    laggards = {node for node, _, _ in simulation.suite.cluster.laggards()}
    ends = [each for each in ends if laggards.isdisjoint(host.id for host in each.hosts)]
    return schedule.ahead > len(begun) + len(ends)


def _is_endless(fault: Fault) -> bool:
    return fault.every is not None and fault.until is None


def _clients(world: World) -> list[SimHost]:
    return [host for host in world.hosts[1:] if host.kind == "client"]


def _worded(pending: Sequence[Pending]) -> str:
    clauses = []
    for awaited, clause in _CLAUSES.items():
        if nodes := [party_of(each.node) for each in pending if each.awaited is awaited]:
            clauses.append(clause.format(listed(first_few(nodes))))
    return listed(clauses)


def _remedy(pending: Sequence[Pending], world: World, recording: Recording) -> str:
    """A sentence that names the call after which all of ``pending`` has a verdict."""
    if world.closed:
        return "Give each fault an end within the duration of run()"
    healing = ", after healing any fault that stops it"
    if Pending(Awaited.QUORUM) in pending:
        healing += " (call heal(), and restart() for a validator that stays down)"
    planned_us = _last_planned_us(world, recording) - world.now_us
    deadlines = [each.due_us for each in pending if each.due_us is not None]
    endless = list(filter(_is_endless, recording.faults))
    # ``settle()`` waits for no deadline. It does wait for every fault and request, even in vain.
    is_stranded = any(host.node is None and host.has_orders() for host in _clients(world))
    if not (deadlines or endless or is_stranded):
        within = ""
        if planned_us > _SETTLING_US // 2:
            within = f'within="{show_duration(_whole_seconds(planned_us + _SETTLING_US))}"'
        return f"Call settle({within}) first{healing}"
    wait_us = max(deadlines, default=0) - world.now_us + 1
    if len(deadlines) < len(pending):
        wait_us = max(wait_us, planned_us + _SETTLING_US)
    wait_us = _whole_seconds(wait_us)
    if endless:
        fault = endless[0]
        if not any(ended(each, world.now_us + 1) for each in recording.faults):
            healing = ""  # ``heal()`` would do nothing
        healing += '. Only its own "until" can end a repeating fault'
        # Stop in the middle between two periods of the fault, when the cluster is whole.
        assert fault.every is not None
        calm_us = (fault.begins_us() or 0) + ((fault.length_us() or 0) + fault.every) // 2
        until_calm_us = (calm_us - world.now_us - wait_us) % fault.every
        wait_us += until_calm_us - until_calm_us % MILLISECOND_US
    return f'Call run_for("{show_duration(wait_us)}") first{healing}'


def _last_planned_us(world: World, recording: Recording) -> int:
    """A time by which all planned requests are sent, and all faults with known times are over."""
    times_us = [recording.base.duration if world.submissions_ahead else world.now_us]
    times_us += [window.ends_us or 0 for window in world.faults.active]
    for fault in recording.faults:
        times_us.append((fault.until or fault.at or 0) + (fault.length_us() or 0))
    return max(world.now_us, *times_us)


def _whole_seconds(length_us: int) -> int:
    return math.ceil(length_us / SECOND_US) * SECOND_US
