"""Shortens a failing schedule by replacing its end with what a healthy network would do.

A *schedule* lists the steps (deliveries, time-outs, restarts) of a run of the protocol alone, which
a ``Kernel`` executes. This module shrinks schedules that end in a fork, where two nodes decide
different values.

After the first decision, a random schedule often has many rounds of noise before the second. They
can't simply be deleted, because the second decision builds on their messages. But if the network
becomes healthy instead, the other nodes often reach a conflicting decision in fewer steps.
"""

from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from chainsim.explore.shrink.step_order import StepOrder
from chainsim.explore.shrink.steps import steps_of
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.network import Network
from chainsim.users_protocols.protocol_run.replay import Replay, replay_scenario_of
from chainsim.users_protocols.protocol_run.run import PROTOCOL_ERRORS, run_steps
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.tables.schedule_spec import Deliver, Step

EVENTS_PER_LINK: Final = 15
"""A healthy ending may take this many events for each pair of validators to repeat the fork."""


def healthy_endings(scenario: Scenario) -> Iterator[Scenario]:
    """Yield variants of the scenario that still fork, but end with a healthy network. Those that
    keep the fewest original steps come first. The node that decided first stays cut off."""
    kernel = run_steps(scenario, recovers=False).kernel
    if not (kernel.judge.height and kernel.first_decisions):
        return
    # Find the node that decided first at the height of the fork, and the step in which it did.
    first_decider, deciding_step = kernel.first_decisions[
        min(kernel.judge.height, len(kernel.first_decisions)) - 1
    ]
    steps = steps_of(scenario)
    # ``before`` gets the steps on which that decision depends, and ``after`` all the others.
    needed = StepOrder(kernel).needed_for(deciding_step)
    before = [step for place, step in enumerate(steps) if place in needed]
    after = [step for place, step in enumerate(steps) if place not in needed]
    # Try to cut the schedule wherever a new phase (message type and round) begins in ``after``.
    phases = set()
    for cut, step in enumerate(after):
        phase = (step.message.type, step.message.round) if isinstance(step, Deliver) else step
        if phase not in phases:
            phases.add(phase)
            nodes = [*dict.fromkeys(later.node for later in reversed(after[cut:]))]
            kept = (*before, *after[:cut])
            if ended := _end_healthily(scenario, kept, first_decider.id, nodes):
                yield ended


def _end_healthily(
    scenario: Scenario, steps: tuple[Step, ...], cut_off: str, nodes: list[str]
) -> Scenario | None:
    """Replay ``steps``, then let a healthy network go on without the node ``cut_off``.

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
            if process.id != cut_off and not network.copies[process.id]:
                network.resume(process)
        network.max_events = kernel.events + EVENTS_PER_LINK * len(kernel.ids) ** 2
        network.run()
    return replay_scenario_of(kernel) if kernel.judge.has_failed else None
