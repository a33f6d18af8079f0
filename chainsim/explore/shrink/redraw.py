"""Replays a failing run up to a chosen moment, and continues it with new random choices.

``likelihood.py`` counts how many such continuations still fail, which shows when the failure became
inevitable. The run is one of the consensus protocol alone, without ledger or clients (a *full run*
has those). It is a list of *steps*, such as deliveries and time-outs, which a ``Kernel`` executes.
An ``Adversary`` chooses the new steps; its *moves* are the kinds of fault that it may use.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.model import model_of
from chainsim.explore.protocol.adversary import Adversary
from chainsim.explore.protocol.moves import allowed_moves, draw_moves
from chainsim.explore.shrink.steps import steps_of
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.replay import Names, Replay, replay_scenario_of
from chainsim.users_protocols.protocol_run.run import PROTOCOL_ERRORS, Finished, run_steps
from chainsim.users_protocols.protocol_run.turns import turns_of
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.tables.schedule_spec import Deliver, Step


class Beginning:
    """The steps of a failing run up to the moment ``at_us``, from which continuations start."""

    def __init__(self, scenario: Scenario, at_us: int) -> None:
        self._original: Final = run_steps(scenario, keeps_journal=True)
        self._scenario: Final = scenario
        self._at_us: Final = at_us
        kernel = self._original.kernel
        # Find when each step ended. It may have waited for a timer or a message after it started.
        ends_us = [started_us for _, started_us, *_ in kernel.taken]
        # A turn is a node's handling of one event. Its ``step`` is negative before the first step.
        for turn in turns_of(kernel):
            if turn.step >= 0:
                ends_us[turn.step] = max(ends_us[turn.step], turn.at_us)

        self._steps: Final[list[Step]] = []
        self._under_way: Final[list[tuple[int, Deliver]]] = []
        """(arrival time, delivery) of each message that was in flight at the moment."""
        if not at_us:  # at time 0 nothing is kept
            return
        for index, step in enumerate(steps_of(replay_scenario_of(kernel))):
            if ends_us[index] <= at_us:
                self._steps.append(step)
            elif isinstance(step, Deliver):
                _, _, _, message, _ = kernel.taken[index]
                if message.step < 0 or ends_us[message.step] <= at_us:
                    self._under_way.append((ends_us[index], step))

    def continued(self, number: int) -> Finished:
        """Replay the beginning, and finish the run at random. Each ``number`` gives another run."""
        if self._at_us and self._at_us >= self._original.kernel.now_us:
            return self._original  # it has failed by then
        kernel = Kernel(self._scenario, self._original.kernel.byzantine)
        try:
            with kernel.program.running(lambda: kernel.events):
                kernel.start()
                Replay(kernel).take_all(tuple(self._steps))
                if not kernel.judge.has_failed:
                    stream = Stream(self._scenario.seed, f"when/{self._at_us}/{number}")
                    self._new_adversary(kernel, stream).run()
        except PROTOCOL_ERRORS as error:
            return Finished(kernel, error)
        return Finished(kernel)

    def _new_adversary(self, kernel: Kernel, stream: Stream) -> Adversary:
        """Create an adversary with newly drawn moves, ready to continue the kernel's run."""
        model = model_of(self._scenario)
        allowed = allowed_moves(self._scenario, model, is_byzantine=bool(kernel.byzantine))
        moves = draw_moves(allowed, stream)
        # A twin is the second copy of a Byzantine validator: it has the same id, but another name.
        has_twin = any(
            process.boots for process in kernel.processes.values() if process.name != process.id
        )
        # The adversary must aim at an undecided log index, and keep a twin that is already running.
        moves = replace(moves, index=len(kernel.log) + moves.index, twins=moves.twins or has_twin)
        # Look up the messages that were under way at the moment, in this new run.
        names = Names(kernel)
        arrivals = []
        for at_us, step in self._under_way:
            receiver = kernel.processes[step.node]
            if message := names.message(step.message, receiver):
                arrivals.append((at_us, receiver, message))

        sent_before = len(kernel.sent)
        adversary = Adversary(kernel, moves, allowed, stream)
        adversary.max_events += kernel.events
        # Messages that were already sent keep their original fate: they are lost, or arrive at the
        # same time. Only at time 0 does the new adversary decide on them too.
        if self._at_us:
            adversary.forget_messages(keep=len(kernel.sent) - sent_before)
        for at_us, receiver, message in arrivals:
            adversary.plan(max(0, at_us - kernel.now_us), adversary.deliver, receiver, message)
        return adversary
