"""Replaces the end of a run by what a healthy network would do.

Once a fork is certain, the search may still disturb the run for many rounds. Those rounds can't be
deleted, because the second decision builds on them. But a healthy network reaches it sooner.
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
"""For each pair of validators, the events in which the healthy network must repeat the failure."""


def healthy_endings(scenario: Scenario) -> Iterator[Scenario]:
    """Yield runs that fail and end healthily, those with the fewest old steps first. The node
    that decided first stays cut off."""
    kernel = run_steps(scenario, recovers=False).kernel
    if not (kernel.judge.height and kernel.first_decisions):
        return
    keeper, deciding = kernel.first_decisions[
        min(kernel.judge.height, len(kernel.first_decisions)) - 1
    ]
    steps = steps_of(scenario)
    needed = StepOrder(kernel).needed_for(deciding)
    before = [step for place, step in enumerate(steps) if place in needed]
    after = [step for place, step in enumerate(steps) if place not in needed]
    phases = set()
    for cut, step in enumerate(after):
        phase = (step.message.type, step.message.round) if isinstance(step, Deliver) else step
        if phase not in phases:
            phases.add(phase)
            nodes = [*dict.fromkeys(later.node for later in reversed(after[cut:]))]
            if ended := _ended(scenario, (*before, *after[:cut]), keeper.id, nodes):
                yield ended


def _ended(
    scenario: Scenario, steps: tuple[Step, ...], keeper: str, nodes: list[str]
) -> Scenario | None:
    """Take the steps, and go on without the ``keeper``. ``nodes`` chooses between twins."""
    assert scenario.schedule is not None
    kernel = Kernel(scenario, scenario.schedule.byzantine)
    with suppress(*PROTOCOL_ERRORS), kernel.program.running(lambda: kernel.events):
        kernel.start()
        Replay(kernel).take_all(steps)
        network = Network(kernel, Stream(0, "ending"))
        # The messages of the last step are still under way.
        network.forget_messages(keep=sum(it.step == len(kernel.taken) - 1 for it in kernel.sent))
        for name in (*nodes, *kernel.ids):
            process = kernel.processes[name]
            if process.id != keeper and not network.copies[process.id]:
                network.resume(process)
        network.max_events = kernel.events + EVENTS_PER_LINK * len(kernel.ids) ** 2
        network.run()
    return scenario_of(kernel) if kernel.judge.has_failed else None
