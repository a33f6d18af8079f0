"""Shortens a failing schedule by replacing its end with what a healthy network would do.

A schedule lists the steps (deliveries, time-outs, restarts) of a run of the protocol alone, which a
``Kernel`` executes. In a fork, two nodes decide different values. Once that is certain, the search
may still disturb the run for many rounds. Those rounds can't be deleted, because the second
decision builds on them. But a healthy network reaches that decision sooner.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from chainsim.explore.shrink.step_order import StepOrder
from chainsim.explore.shrink.steps import steps_of
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.network import Network
from chainsim.users_protocols.protocol_run.replay import Replay, scenario_of
from chainsim.users_protocols.protocol_run.run import PROTOCOL_ERRORS, run_steps
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.tables.schedule_spec import Deliver, Step

EVENTS_PER_LINK: Final = 15
"""A healthy ending may take this many events for each pair of validators to repeat the fork."""


def healthy_endings(scenario: Scenario) -> Iterator[Scenario]:
    """Yield runs that fail and end healthily, those with the fewest old steps first. The node
    that decided first stays cut off."""
    kernel = run_steps(scenario, recovers=False).kernel
    if not (kernel.judge.height and kernel.first_decisions):
        return
    # Find the node that decided first at the height of the fork, and the step in which it did.
    first_decider, deciding_step = kernel.first_decisions[
        min(kernel.judge.height, len(kernel.first_decisions)) - 1
    ]
    steps = steps_of(scenario)
    needed = StepOrder(kernel).needed_for(deciding_step)
    before = [step for place, step in enumerate(steps) if place in needed]
    after = [step for place, step in enumerate(steps) if place not in needed]
    # Try to hand over to the healthy network at the start of each phase after that decision.
    phases = set()
    for cut, step in enumerate(after):
        phase = (step.message.type, step.message.round) if isinstance(step, Deliver) else step
        if phase not in phases:
            phases.add(phase)
            nodes = [*dict.fromkeys(later.node for later in reversed(after[cut:]))]
            if ended := _ended(scenario, (*before, *after[:cut]), first_decider.id, nodes):
                yield ended


def _ended(
    scenario: Scenario, steps: tuple[Step, ...], keeper: str, nodes: list[str]
) -> Scenario | None:
    """Replay ``steps``, then let a healthy network go on without the node ``keeper``.

    Returns the resulting scenario if it still fails. A Byzantine validator may run as two copies
    (twins), of which only the one that comes first in ``nodes`` goes on.
    """
    assert scenario.schedule is not None
    kernel = Kernel(scenario, scenario.schedule.byzantine)
    with suppress(*PROTOCOL_ERRORS), kernel.program.running(lambda: kernel.events):
        kernel.start()
        Replay(kernel).take_all(steps)
        network = Network(kernel, Stream(0, "ending"))
        # The messages of the last step are still under way.
        last_step = len(kernel.taken) - 1
        network.forget_messages(keep=sum(message.step == last_step for message in kernel.sent))
        for name in (*nodes, *kernel.ids):
            process = kernel.processes[name]
            if process.id != keeper and not network.copies[process.id]:
                network.resume(process)
        network.max_events = kernel.events + EVENTS_PER_LINK * len(kernel.ids) ** 2
        network.run()
    return scenario_of(kernel) if kernel.judge.has_failed else None
