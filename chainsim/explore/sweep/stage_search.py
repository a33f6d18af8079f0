"""The search strategy ``stages``: looks for consensus bugs by steering runs into rare states.

A run's faults form a *schedule*, a series of *stages*. Each stage cuts off some validators until a
*cue*, which is the next election or decision.

At the end of each stage, the cluster is reduced to an *abstract state*: which validators are ahead
by term, log position and commit point, without their names or the numbers. Every second run picks
the least visited state, and among those the riskiest. It repeats an earlier schedule up to that
state, and continues with new stages. This follows Gulcan et al., "Model-Guided Fuzzing of
Distributed Systems" (ModelFuzz, 2024).

Each seed is a short search of its own, so that its result doesn't depend on other seeds.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from chainsim.explore.generate.model import FaultModel
from chainsim.explore.generate.strategies.schedules import STAGE, continued, schedule
from chainsim.explore.sweep.outcome import Outcome, of_series, run_scenario, with_seed_and_scenario
from chainsim.simulation.faults.stages import Cues
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import FaultChanged, Persisted, Reached, Signed
from scenarios.derived_facts import protocol_declaration
from scenarios.schema import Scenario
from scenarios.support.rng import Stream

RUNS: Final = 12
"""The runs of one search."""
MAX_DELIVERIES: Final = {"crash": 24_000, "byzantine": 8_000}
"""By fault model: a search starts no run after this many messages, so that a seed stays short."""
FRESH_EVERY: Final = 2
"""Every run with a multiple of this number draws a new cluster and a whole new schedule."""
MAX_LAG: Final = 2
"""Ranks and counts of elections are capped at this, which keeps the number of states small."""


class State(NamedTuple):
    """The abstract state of a cluster."""

    elections: int
    """The elections since the last new decision."""
    validators: tuple[tuple[int, ...], ...]
    """Sorted: each validator's rank by term, by log position and by commit point; 0 is first."""

    @property
    def risk(self) -> int:
        """Score how much a new leader could lose in this state. Elections that decided nothing add
        to the score, and so does a decision that only one validator knows."""
        # A validator knows the latest decision if its rank by commit point is 0.
        knowing = sum(not committed for *_, committed in self.validators)
        return self.elections + (MAX_LAG if knowing == 1 else 0)


class _Validator(msgspec.Struct):
    term: int = 0
    position: tuple[int, int] = (0, 0)
    """(elections before the validator's last write, its writes since the last of those elections).

    This stands for the term and index of its last log entry, which not every protocol reveals.
    """
    committed: int = 0


class AbstractStates:
    """Collects the abstract state at the end of each stage of one run."""

    def __init__(self, ids: Sequence[str]) -> None:
        self.reached: Final[list[State]] = []
        self._validators: Final = {id_: _Validator() for id_ in ids}
        self._cues: Final = Cues()
        self._elections = self._elections_at_decision = 0

    def listen(self, recorder: Recorder) -> None:
        recorder.subscribe(Signed, self._on_message)
        recorder.subscribe(Reached, self._on_milestone)
        recorder.subscribe(Persisted, self._on_write)
        recorder.subscribe(FaultChanged, self._on_fault)

    def _on_message(self, record: Signed) -> None:
        if validator := self._validators.get(record.node):
            validator.term = record.view

    def _on_milestone(self, record: Reached) -> None:
        cue = self._cues.of(record.event, record.view, record.sequence)
        if cue == "election":
            self._elections += 1
        if cue == "decision":
            self._elections_at_decision = self._elections
        if record.event == "committed" and (validator := self._validators.get(record.node)):
            validator.committed = record.sequence

    def _on_write(self, record: Persisted) -> None:
        if validator := self._validators.get(record.node):
            elections, writes = validator.position
            validator.position = (
                self._elections,
                1 + (writes if elections == self._elections else 0),
            )

    def _on_fault(self, record: FaultChanged) -> None:
        if record.kind == STAGE and not record.active:
            # A stage has ended. Rank each column (term, position, committed) across the validators.
            rows = map(msgspec.structs.astuple, self._validators.values())
            ranks = zip(*map(_ranks, zip(*rows, strict=True)), strict=True)
            elections = min(MAX_LAG, self._elections - self._elections_at_decision)
            self.reached.append(State(elections, tuple(sorted(ranks))))


def _ranks(values: Sequence[Any]) -> list[int]:
    """Replace each value by its rank among the distinct values: 0 for the highest, and capped."""
    order = sorted(set(values), reverse=True)
    return [min(MAX_LAG, order.index(value)) for value in values]


def search_stages(
    base: Scenario, model: FaultModel, seed: int, further: tuple[str, ...]
) -> Outcome:
    """Run one seed's search until a run doesn't pass, and return the last run's outcome, with the
    digest and coverage of all runs. ``further`` names optional checks to add. Raises ``CantDraw``
    if the scenario allows no such faults."""
    outcomes: list[Outcome] = []
    max_deliveries = MAX_DELIVERIES[protocol_declaration(base).fault_model]
    for scenario, outcome in run_stage_schedules(base, model, seed, further):
        outcomes.append(with_seed_and_scenario(outcome, seed, scenario))
        is_long = sum(run.deliveries for run in outcomes) > max_deliveries
        if outcome.found or outcome.undecided or is_long:
            break
    return msgspec.structs.replace(of_series(outcomes, seed), stage_runs=len(outcomes))


def run_stage_schedules(
    base: Scenario, model: FaultModel, seed: int, further: tuple[str, ...]
) -> Iterator[tuple[Scenario, Outcome]]:
    """Run the schedules of one seed's search, and yield each with its outcome."""
    stream, visits = Stream(seed, "explore/stages"), Counter[State]()
    # For each state, the schedule that reaches it in the fewest stages, and their number.
    shortest_way: dict[State, tuple[Scenario, int]] = {}
    for run in range(RUNS):
        # Continue from the riskiest of the least visited states, or else start afresh.
        if run % FRESH_EVERY and shortest_way:
            state = min(
                shortest_way,
                key=lambda candidate: (
                    visits[candidate],
                    -candidate.risk,
                    shortest_way[candidate][1],
                ),
            )
            visits[state] += 1
            parent, kept_stages = shortest_way[state]
            scenario = continued(parent, kept_stages, model, stream)
        else:
            scenario, kept_stages = schedule(base, model, stream.bits(31)), 0
        states = AbstractStates([validator.id for validator in scenario.validators])
        outcome = run_scenario(
            scenario, memoise=True, listen=states.listen, further=further, gives_up=True
        )
        yield scenario, outcome
        # The stages that repeat an earlier schedule have been counted already.
        for stages, state in enumerate(states.reached[kept_stages:], kept_stages + 1):
            visits[state] += 1
            if state not in shortest_way or stages < shortest_way[state][1]:
                shortest_way[state] = scenario, stages
