"""Shrinking: finds a smaller scenario that violates the same property in the same way.

It simplifies the scenario greedily until nothing smaller fails, or its ``ShrinkBudget`` of work is
spent. Each *pass* (``passes.py``) proposes candidates of one kind, such as those with fewer faults.
If the scenario has no more Byzantine validators than the protocol tolerates (the *fault budget*),
so must every candidate. A scenario with a ``schedule``, a fixed list of deliveries and time-outs,
has no faults to remove, and is left to ``StepShrinker``.
"""

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from math import inf
from typing import Final

import msgspec

from chainsim.explore.generate.budget import Usage
from chainsim.explore.generate.environment import with_refusable_scripts
from chainsim.explore.generate.model import hostile_in
from chainsim.explore.shrink.budget import MAX_EVENTS, ShrinkBudget
from chainsim.explore.shrink.cuts import Cuts
from chainsim.explore.shrink.passes import PASSES, Pass, size_of, spelt_out
from chainsim.explore.shrink.step_shrinker import StepShrinker
from chainsim.explore.shrink.steps import steps_of
from chainsim.explore.sweep.outcome import Found, Outcome, Runner, judges_of, run_scenario
from chainsim.simulation.status import Progress
from chainsim.support.stopping import Abandoned, checkpoint, grace_period, time_left_s, time_limit
from consensus.types import max_byzantine
from scenarios.derived_facts import protocol_declaration
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.schema import Scenario
from scenarios.workload.script import Script

OTHER_SEEDS: Final = 12
"""Seeds that are tried with a smaller scenario once nothing smaller fails under the original
seed."""
RESEEDED: Final = ("fewer faults", "less work", "fewer validators", "simpler faults", "fewer nodes")
"""The passes for which other seeds are tried."""
MAX_GROWTH: Final = 20
MIN_MESSAGES: Final = 2_000
"""A candidate is rejected once it has sent ``MAX_GROWTH`` times as many messages as the first run,
or as ``MIN_MESSAGES`` if that is more. A flood of messages would otherwise use up the budget."""
MAX_SEED: Final = 2**63


class Shrunk(msgspec.Struct, frozen=True, kw_only=True):
    """The smallest failing scenario that the shrinker found, with statistics of the search."""

    scenario: Scenario
    outcome: Outcome
    """The outcome of the shrunk scenario."""
    check: str
    size_before: int
    size_after: int
    runs: int
    wall_s: float
    complete: bool
    """True if no pass finds anything smaller, False after a limit or Ctrl-C."""
    category: str = ""
    """The failure's category, if its check has several."""

    def described(self) -> Scenario:
        """The scenario with a title and description of its failure, instead of the original's."""
        title = f"Shrunk to a violation of {self.check}"
        text = f"Violates {self.check}: {' '.join(self.outcome.failure(self.check).detail.split())}"
        if not self.complete:
            title += " (unfinished)"
            text += "\n\nShrinking reached its limit, so parts may be irrelevant. "
            text += "`chainsim shrink` on this file continues."
        return msgspec.structs.replace(self.scenario, title=title, description=text)


class ShrinkStep(msgspec.Struct, frozen=True):
    """A progress report during shrinking, with the size of the smallest failing scenario so far."""

    name: str
    """The name of the current pass."""
    runs: int
    faults: int
    validators: int
    used: float
    """The share of the budget that is spent."""
    steps: int = 0
    """The number of steps in the scenario's schedule, if it has a schedule instead of faults."""


OnProgress = Callable[[ShrinkStep], None]


def shrink(
    scenario: Scenario,
    check: str = "",
    *,
    limit_s: float = inf,
    max_events: float = MAX_EVENTS,
    run: Runner | None = None,
    tell: OnProgress | None = None,
) -> Shrunk:
    """Minimise ``scenario`` while ``check`` (default: the worst violated) fails in the same
    category.

    ``run`` runs one scenario, by default with the checks of ``chainsim explore``. ``tell`` receives
    progress reports. Raises ``NothingFails``, or ``Abandoned`` if the caller's deadline ends the
    first run.
    """
    budget = ShrinkBudget(limit_s, max_events)
    if scenario.schedule is not None:
        return _shrink_steps(scenario, check, budget, tell)
    # The first run finds the failure, and counts the messages to limit later runs. ``cuts`` watches
    # it, and later proposes scenarios without all the parts that had no effect.
    cuts, messages = None if run else Cuts(), [MIN_MESSAGES]

    def count(so_far: Progress) -> None:
        checkpoint()  # raises ``Abandoned`` after the deadline
        messages.append(so_far.messages)

    run_observed = partial(run_scenario, further=judges_of(scenario, check), progress=count)
    if cuts is not None:
        run_observed = partial(run_observed, listen=cuts.listen)
    with grace_period():  # let this run go a little past the deadline
        outcome = (run or run_observed)(scenario)
    failure = outcome.failure(check)
    run = run or _limited_runner(judges_of(scenario, failure.check), MAX_GROWTH * max(messages))
    # A user's own check, such as for a minimum balance, can also be broken by removing a payment.
    # So if the failure needed faults, require that each candidate still passes without them.
    is_users_check = failure.check in (scenario.expect.checks or ())
    needs_faults = is_users_check and _passes_without_faults(scenario, failure, run)

    def still_fails(candidate: Scenario, result: Outcome) -> bool:
        if not result.fails_like(failure):
            return False
        return not needs_faults or _passes_without_faults(candidate, failure, run)

    work = Shrinker(scenario, outcome, still_fails, run, budget, tell)
    complete = work.minimise(cuts.candidates(scenario, failure.check) if cuts else ())
    has_script = any(isinstance(load, Script) for load in work.scenario.workload)
    return Shrunk(
        scenario=with_refusable_scripts(work.scenario) if has_script else work.scenario,
        outcome=work.outcome,
        check=failure.check,
        category=failure.category,
        size_before=size_of(scenario),
        size_after=size_of(work.scenario),
        runs=work.runs,
        wall_s=budget.elapsed_s,
        complete=complete,
    )


def _passes_without_faults(scenario: Scenario, failure: Found, run: Runner) -> bool:
    """Whether the scenario is free of ``failure`` once its faults are removed. False if it has no
    faults, or can't be run without them."""
    undisturbed = msgspec.structs.replace(scenario, faults=())
    if not scenario.faults or problems(undisturbed):
        return False
    try:
        return not run(undisturbed).fails_like(failure)
    except Abandoned:
        return False


def _shrink_steps(
    scenario: Scenario, check: str, budget: ShrinkBudget, tell: OnProgress | None
) -> Shrunk:
    """Shrink a run of the protocol alone."""
    with grace_period():
        failure = run_scenario(scenario).failure(check)

    def on_run(name: str) -> None:
        if tell is not None:
            validators, steps = len(work.scenario.validators), len(steps_of(work.scenario))
            tell(ShrinkStep(name, work.runs, 0, validators, budget.used, steps))

    work = StepShrinker(scenario, failure, budget, on_run)
    with time_limit(budget.left_s):
        complete = work.minimise()
    with grace_period():
        outcome = run_scenario(work.scenario)
    return Shrunk(
        scenario=work.scenario,
        outcome=outcome,
        check=failure.check,
        category=failure.category,
        size_before=len(steps_of(scenario)),
        size_after=len(steps_of(work.scenario)),
        runs=work.runs,
        wall_s=budget.elapsed_s,
        complete=complete,
    )


def _limited_runner(further: tuple[str, ...], max_messages: int) -> Runner:
    """Returns a runner with the optional checks ``further`` that abandons a run after
    ``max_messages``."""

    def progress(so_far: Progress) -> None:
        if so_far.messages > max_messages or time_left_s() <= 0:
            raise Abandoned

    return partial(run_scenario, further=further, progress=progress)


class Shrinker:
    """A greedy search for the smallest scenario that still fails. ``keeps`` tells whether a
    candidate's outcome has the original failure."""

    def __init__(
        self,
        scenario: Scenario,
        outcome: Outcome,
        keeps: Callable[[Scenario, Outcome], bool],
        run: Runner,
        budget: ShrinkBudget,
        tell: OnProgress | None,
    ) -> None:
        self.scenario = scenario
        self.outcome = outcome
        self.runs = 1
        self._keeps = keeps
        self._run = run
        self._budget = budget
        self._on_progress = tell
        self._within_budget = _is_within_budget(scenario)
        self._keeps_leader = Usage(scenario).keeps_leader
        self._refused: set[bytes] = set()
        """Candidates that didn't fail. Passes are repeated, and may propose them again."""

    def minimise(self, cuts: Iterable[Scenario]) -> bool:
        """Simplify the failing scenario as far as possible; False if a limit came first. ``cuts``
        are drastic simplifications to try first."""
        try:
            # ``any`` stops at the first cut that still fails.
            any(self._try_candidate(cut, "large cuts") for cut in cuts)
            self._try_candidate(spelt_out(self.scenario), "single transactions")
            while self.simplify(PASSES):
                if not self._try_other_seeds():
                    return True
        except Abandoned:
            pass
        return False

    def simplify(self, passes: Mapping[str, Pass]) -> bool:
        """Repeat ``passes`` until none applies; False if a limit came first."""
        try:
            while sum(self._run_pass(name, simpler) for name, simpler in passes.items()):
                pass
        except Abandoned:
            return False
        return True

    def _run_pass(self, name: str, simpler: Pass) -> bool:
        """Apply one kind of simplification while the failure persists; True if it ever applied."""
        better = False
        while any(self._try_candidate(candidate, name) for candidate in simpler(self.scenario)):
            better = True
        return better

    def _try_other_seeds(self) -> bool:
        """Retry rejected candidates under other seeds; return whether one fails.

        A race that needs an extra fault under one seed may not need it under another.
        """
        for name in RESEEDED:
            for candidate in PASSES[name](self.scenario):
                for step in range(1, OTHER_SEEDS + 1):
                    seed = (self.scenario.seed + step) % MAX_SEED
                    other = msgspec.structs.replace(candidate, seed=seed)
                    if candidate != self.scenario and self._try_candidate(other, name):
                        return True
        return False

    def _try_candidate(self, candidate: Scenario, name: str) -> bool:
        """Run a candidate of the pass ``name``, and adopt it if it still fails; True if it does."""
        if candidate == self.scenario:
            return False
        key = msgspec.msgpack.encode(candidate)
        if key in self._refused or not self._is_allowed(candidate):
            return False
        outcome = self._outcome_of(candidate)
        if outcome is not None and self._keeps(candidate, outcome):
            self.scenario, self.outcome = candidate, outcome
        else:
            self._refused.add(key)
        if self._on_progress is not None:
            faults, validators = len(self.scenario.faults), len(self.scenario.validators)
            self._on_progress(ShrinkStep(name, self.runs, faults, validators, self._budget.used))
        return self.scenario is candidate

    def _outcome_of(self, candidate: Scenario) -> Outcome | None:
        """Run a candidate; None if it sent too many messages. Raises ``Abandoned`` at a limit."""
        with time_limit(self._budget.left_s):
            try:
                checkpoint()
                self.runs += 1
                outcome = self._run(candidate)
            except Abandoned:
                if time_left_s() <= 0:
                    raise
                self._budget.count_run(MAX_GROWTH * MIN_MESSAGES)  # it has sent at least these
                return None
        self._budget.count_run(outcome.events)
        return outcome

    def _is_allowed(self, candidate: Scenario) -> bool:
        """Whether a candidate is valid, and stays within the fault budget if the original did."""
        if self._within_budget and not _is_within_budget(candidate):
            return False
        if problems(candidate):
            return False
        # Without an honest leader, a correct protocol would stall too.
        return not self._keeps_leader or Usage(candidate).keeps_leader


def _is_within_budget(scenario: Scenario) -> bool:
    allowed = max_byzantine(len(scenario.validators), protocol_declaration(scenario).fault_bound)
    return len(hostile_in(scenario)) <= allowed
