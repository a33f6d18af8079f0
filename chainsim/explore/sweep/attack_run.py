"""Runs one attack of ``explore --worst``, which searches for the attack that does the most harm.

In a long scenario, a run has a budget of simulated events. To save events, the attack is confined
to the times of the scenario's transactions (its *business*), and pauses in the gaps between them.
If a request waits in such a gap, the pause may have shortened its wait. So the run is repeated with
an attack that *bridges* that gap, which means that it goes on through it.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.strategies.business import business_of
from chainsim.explore.sweep.effect import Effect
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import Outcome, run_scenario, with_seed_and_scenario
from chainsim.results.history.request_log import RequestRow
from chainsim.runs.build import Simulation
from chainsim.runs.long_runs.progress_limit import NoProgress
from chainsim.simulation.scheduler import Scheduler
from chainsim.simulation.status import Progress
from chainsim.support.stopping import checkpoint
from scenarios.schema import Scenario


class MeteredRun:
    """A run with the checks of a job, which is given up once it exceeds ``job.max_events``."""

    def __init__(self, job: Job, seed: int, scenario: Scenario) -> None:
        assert job.goal is not None
        self._max_events = job.max_events
        self._rows: Iterable[RequestRow] = ()
        self._scheduler: Scheduler | None = None
        self.scenario: Final = scenario
        self.is_over_budget = False
        outcome = run_scenario(
            scenario,
            memoise=True,
            further=job.further,
            metric=job.goal.metric,
            begin=self._begin,
            progress=self._check,
        )
        # Don't leave such a run undecided, or the sweep would repeat it in full in order to save
        # it.
        if self.is_over_budget:
            outcome = replace(outcome, undecided=False, effect=Effect(over_budget=True))
        self.outcome: Final = with_seed_and_scenario(outcome, seed, scenario)

    @property
    def events(self) -> int:
        return self._scheduler.events if self._scheduler else 0

    def waits(self) -> Iterator[tuple[int, int]]:
        """The interval from each request's planned time until its result."""
        for row in self._rows:
            yield row.due_us, row.final_us or row.refused_us or self.scenario.duration

    def _begin(self, simulation: Simulation) -> None:
        self._scheduler = simulation.world.scheduler
        self._rows = simulation.measurement.log.rows.values()

    def _check(self, so_far: Progress) -> None:
        checkpoint()
        # Don't stop during the comparison run without faults (``baseline``). A worker may have that
        # run cached, so the result would depend on which worker ran the attack.
        if self._max_events and so_far.baseline is None and self.events > self._max_events:
            self.is_over_budget = True
            raise NoProgress


def run_attack(job: Job, seed: int, scenario: Scenario) -> Outcome:
    """Run a scenario with an attack, and repeat it until no request waits in a pause of the attack.

    If only a repetition exceeds the budget, the measured harm is that of the last complete run.
    """
    business = business_of(job.base)
    if business is None:  # the scenario is short, so the attack never pauses
        return MeteredRun(job, seed, scenario).outcome
    # The gaps that the attack goes on through, each identified by its start time.
    bridged_us: tuple[int, ...] = ()
    run = MeteredRun(job, seed, business.confined(scenario, bridged_us))
    # ``effect`` is the harm that a run measured. It is None, which ends the loop, if the run has
    # a violation other than a missed deadline.
    while (effect := run.outcome.effect_if_passed) and not run.is_over_budget:
        effect = replace(effect, bridged_us=bridged_us)
        new_gaps_us = tuple(sorted(business.gaps_during(run.waits()).difference(bridged_us)))
        bridged_us += new_gaps_us
        longer = business.confined(scenario, bridged_us)
        if longer == run.scenario:
            return replace(run.outcome, effect=effect)
        complete, run = run.outcome, MeteredRun(job, seed, longer)
        if run.is_over_budget and not run.outcome.found:
            effect = replace(effect, over_budget=True, unbridged_us=new_gaps_us)
            return replace(complete, effect=effect)
    return run.outcome
