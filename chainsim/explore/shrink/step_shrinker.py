"""Shrinks a failing run of the consensus protocol alone (without ledger and clients).

Such a run is defined by a *schedule*: a list of *steps*, such as deliveries of messages, time-outs
and restarts. Each *pass* (see ``steps.py``) proposes one kind of simpler schedule. A candidate is
kept if it is smaller and still fails in the same way, until no pass finds one.

After a success, a pass skips the candidates that it has already tried. Starting from the top, as
``Shrinker`` does for the few faults of a full scenario, would be too slow for hundreds of steps.
"""

from collections.abc import Callable, Iterator
from hashlib import sha256
from itertools import chain, islice
from typing import Final

import msgspec

from chainsim.explore.shrink.budget import ShrinkBudget
from chainsim.explore.shrink.endings import healthy_endings
from chainsim.explore.shrink.step_order import StepOrder
from chainsim.explore.shrink.steps import PASSES, steps_of, with_steps, without_times
from chainsim.explore.sweep.outcome import Found, outcome_of_steps
from chainsim.support.stopping import Abandoned, checkpoint
from chainsim.users_protocols.protocol_run.replay import replay_scenario_of
from chainsim.users_protocols.protocol_run.run import run_steps
from scenarios.loading.cross_field_rules.schedule import schedule_problems
from scenarios.schema import Scenario
from scenarios.tables.schedule_spec import Deliver

MAX_ENDINGS: Final = 2
"""The number of alternative endings that are tried (``endings.py``)."""
MAX_SWAPS: Final = 60
"""The maximum number of reorderings. A swap can change which order is best, so sorting might
otherwise never end."""


class StepShrinker:
    """A greedy search for the smallest schedule that fails like ``failure``."""

    def __init__(
        self,
        scenario: Scenario,
        failure: Found,
        budget: ShrinkBudget,
        on_run: Callable[[str], None],
    ) -> None:
        """``on_run`` gets the name of the current pass after each run."""
        self.scenario = scenario
        self.runs = 1
        self._failure: Final = failure
        self._budget: Final = budget
        self._on_run: Final = on_run
        self._rejected: Final[set[bytes]] = set()
        """The hashes of the candidates that didn't fail in the same way. Passes repeat many."""

    def minimise(self) -> bool:
        """Shrink ``self.scenario`` as far as possible; False if the search was stopped first."""
        try:
            # The failure may come only while the network recovers after the last step. This run
            # adds the steps of that recovery to the schedule.
            self.scenario = self._try(self.scenario, recovers=True) or self.scenario
            self._simplify()
            self._sort_steps()
            self._end_healthily()
            self._sort_steps()
            self._simplify()  # another order may need fewer steps
        except Abandoned:
            return False
        return True

    def _simplify(self) -> None:
        while sum(self._run_pass(name, simpler) for name, simpler in PASSES.items()):
            pass

    def _end_healthily(self) -> None:
        """Try ending the run as a healthy network would, and keep the result if it is smaller."""
        best = self.scenario
        try:
            for ending in islice(healthy_endings(best), MAX_ENDINGS):
                if taken := self._try(ending):
                    self.scenario = taken
                    # A healthy ending has many needless steps, so shrink it before comparing.
                    self._simplify()
                    best = min(best, self.scenario, key=_size)
        finally:
            self.scenario = best

    def _sort_steps(self) -> None:
        """Group the steps by phase of the protocol, for readability, while the run still fails."""
        for _ in range(MAX_SWAPS):
            order = StepOrder(run_steps(self.scenario, recovers=False).kernel)
            steps = steps_of(self.scenario)
            for places in chain(order.swaps(), [order.sorted()]):
                taken = self._try(with_steps(self.scenario, (steps[place] for place in places)))
                if taken is not None and taken != self.scenario:
                    self.scenario = taken
                    break
            else:
                return

    def _run_pass(self, name: str, simpler: Callable[[Scenario], Iterator[Scenario]]) -> bool:
        """Try each candidate of a pass once; True if any was kept."""
        before = self.scenario
        refused = 0
        while True:
            # The pass restarts after each success, so skip as many candidates as were refused.
            for candidate in islice(simpler(self.scenario), refused, None):
                taken = self._try(candidate)
                self._on_run(name)
                if taken is not None and _size(taken) < _size(self.scenario):
                    self.scenario = taken
                    break
                refused += 1
            else:
                return self.scenario is not before

    def _try(self, candidate: Scenario, *, recovers: bool = False) -> Scenario | None:
        """Run a candidate, and return it without the steps that were skipped or came after the
        failure. Return None if it is invalid or doesn't fail in the same way. With ``recovers``, a
        healthy network continues the run after the last step."""
        checkpoint()  # raises Abandoned after Ctrl-C or the deadline
        if self._budget.left_s <= 0:
            raise Abandoned
        assert candidate.schedule is not None
        without_steps = msgspec.structs.replace(candidate.schedule, steps=())
        if any(schedule_problems(msgspec.structs.replace(candidate, schedule=without_steps))):
            return None
        self.runs += 1
        digest = sha256(repr((candidate, recovers)).encode()).digest()
        if digest in self._rejected:
            return None
        finished = run_steps(candidate, recovers=recovers)
        self._budget.count_run(finished.kernel.events)
        if not outcome_of_steps(finished).fails_like(self._failure):
            self._rejected.add(digest)
            return None
        taken = replay_scenario_of(finished.kernel)
        # A run records the time of each step. Drop the times again if the candidate had none.
        has_times = recovers or any(step.at is not None for step in steps_of(candidate))
        return taken if has_times else next(without_times(taken))


def _size(scenario: Scenario) -> tuple[int, ...]:
    """Return the key by which schedules are compared; shrinking keeps the lower one."""
    schedule = scenario.schedule
    assert schedule is not None
    names = [step.message for step in schedule.steps if isinstance(step, Deliver)]
    return (
        len(schedule.byzantine),
        len(scenario.validators),
        len(schedule.steps),
        # Prefer low sequence numbers and views, the first of several equal messages, and messages
        # that are not forged.
        sum(name.index + name.round + name.number + name.lie for name in names),
        sum(step.at is not None for step in schedule.steps),
        # ``torn`` is how much of an unsynced write survives a crash.
        len(repr(schedule.steps)) + sum(getattr(step, "torn", 0) for step in schedule.steps),
    )
