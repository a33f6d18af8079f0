"""Runs a *chunk* of consecutive seeds in a worker and aggregates their outcomes.

A sweep (``chainsim explore``) runs one scenario under many seeds, a chunk at a time. Its *journal*
saves each finished chunk, so that the sweep can be resumed. The result doesn't depend on which
worker runs the chunk, or when.
"""

import gc
from collections import Counter
from collections.abc import Sequence
from contextlib import nullcontext
from hashlib import sha256
from math import inf
from typing import Final

import msgspec

from chainsim.explore.mutants import planted
from chainsim.explore.sweep.contract_calls import repeat_calls_of
from chainsim.explore.sweep.effect import Effect
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.node_lines import NodeLines
from chainsim.explore.sweep.outcome import Outcome, with_seed_and_scenario
from chainsim.explore.sweep.reach import Reach
from chainsim.explore.sweep.recorded_failures import rejudge
from chainsim.explore.sweep.strategies import STRATEGIES, scenario_of
from chainsim.simulation.scheduler import gc_disabled
from chainsim.support import wall_clock
from chainsim.support.exit_codes import Interrupted
from chainsim.support.stopping import Abandoned, periodic_checkpoints, time_limit
from chainsim.users_protocols.external import commands
from chainsim.users_protocols.external.session import DETERMINISM_GAPS
from scenarios.schema import Scenario

CHUNK: Final = 16
"""The number of seeds in a full chunk."""
BUCKET: Final = 50
"""Bucket width of the histogram of message deliveries per run."""
COLLECT_EVERY: Final = 4
"""The garbage collector runs after this many seeds. Finished simulations contain reference cycles,
and freeing them often keeps the memory in use small enough for the CPU's caches."""


class Chunk(msgspec.Struct, frozen=True, kw_only=True):
    """The aggregated outcomes of consecutive seeds, starting at ``first``."""

    first: int
    runs: int
    failures: int
    outcomes: tuple[Outcome, ...]
    """The outcome of every failing run."""
    failing: tuple[int, ...]
    """Seeds of all failures."""
    digest: str
    """SHA-256 over the digests of the runs, in order of seeds."""
    coverage: dict[str, int]
    """In how many runs each event happened."""
    deliveries: int
    deliveries_by_bucket: dict[int, int]
    busy_ns: int
    """The CPU time used, including child processes. No other field depends on the machine."""
    states: tuple[tuple[int, ...], ...] = ()
    """For the strategy ``coverage``: each run's protocol states that no earlier run of the chunk
    reached."""
    digests: tuple[str, ...] = ()
    """The digest of each run, if the job asks for it or the chunk has one seed."""
    late: tuple[int, ...] = ()
    """The seeds whose requests took longer than the scenario's deadline, ``expect.within``."""
    undecided: tuple[int, ...] = ()
    """Seeds that ended with open requests and no liveness verdict."""
    unjudged: dict[str, int] = {}
    """For safety, money and liveness: the number of runs in which it went untested."""
    undecided_scenarios: dict[int, str] = {}
    """The TOML of each undecided run, if its seed alone doesn't determine it."""
    ledger_runs: int = 0
    """The number of runs on a ledger alone, without network and consensus."""
    transactions: int = 0
    """The number of transactions in the runs on a ledger alone."""
    effects: tuple[Effect | None, ...] = ()
    """For a search that maximises a metric (``job.goal``): each run's value; None if it failed."""
    stage_runs: int = 0
    """The number of runs whose faults come in stages (``stage_search.py``)."""
    aimed_runs: int = 0
    """The number of runs whose faults were injected in reaction to messages."""
    strategies: dict[str, int] = {}
    """The number of seeds in which each strategy ran."""
    schedules: int = 0
    """The number of runs of the protocol alone, without ledger and clients."""
    schedule_events: int = 0
    """The number of events that nodes handled in the runs of the protocol alone."""
    reach: Reach = Reach()
    """How far the runs exercised a user's protocol."""
    determinism_gap: str | None = None
    """The reason why a user's protocol or contract couldn't be checked for determinism in a new
    process; empty if it was checked, and None if that wasn't tried."""

    @property
    def feedback(self) -> Sequence[object]:
        """One result per run for a guided search to learn from: a metric or protocol states."""
        return self.effects or self.states or ((),) * self.runs


def run_chunk(
    job: Job,
    first: int,
    count: int,
    proposed: tuple[Scenario, ...] = (),
    limit_s: float = inf,
    recorded: tuple[Outcome, ...] = (),
) -> Chunk:
    """Run ``count`` seeds from ``first``; with ``stop_on_failure``, up to the first failure.

    A *guided* search chooses scenarios from earlier results, and passes one for each seed in
    ``proposed``. ``recorded`` has the failures that the journal holds for these seeds; they are
    tested again. Raises ``Interrupted`` after Ctrl-C, or after ``limit_s`` seconds.
    """
    start_ns, children_ns = wall_clock.cpu_ns(), commands.cpu_ns()
    # Some strategies record which lines of a user's protocol ran. ``planted`` installs the job's
    # mutant, a deliberate bug, if it has one.
    node_lines = NodeLines()
    lists_lines = STRATEGIES[job.strategy].lists_lines
    watch = node_lines.watch(job.base.consensus.protocol) if lists_lines else nullcontext()
    gap = None
    try:
        with time_limit(limit_s), gc_disabled(), planted(job.mutant), watch, periodic_checkpoints():
            if job.backwards and count == 1:
                # Running seeds backwards exposes state that leaks from one run into the next. A
                # single seed has no order to reverse, so it gets a preceding run instead.
                _run_seeds(job, first, count, proposed, ())
            outcomes = _run_seeds(job, first, count, proposed, recorded)
            if first == job.repeats_calls_in:
                failure, gap = repeat_calls_of(job.base, first)
                outcomes[0] = failure or outcomes[0]
    except Abandoned:
        raise Interrupted from None
    busy_ns = wall_clock.cpu_ns() - start_ns + max(0, commands.cpu_ns() - children_ns)
    failures = [outcome for outcome in outcomes if outcome.found]
    lines = "".join(f"{outcome.seed} {outcome.digest}\n" for outcome in outcomes)
    return Chunk(
        first=first,
        runs=len(outcomes),
        failures=len(failures),
        outcomes=tuple(msgspec.structs.replace(failure, states=()) for failure in failures),
        failing=tuple(outcome.seed for outcome in failures),
        digest=sha256(lines.encode()).hexdigest(),
        coverage=dict(Counter(name for outcome in outcomes for name in outcome.coverage)),
        deliveries=sum(outcome.deliveries for outcome in outcomes),
        deliveries_by_bucket=dict(Counter(run.deliveries // BUCKET * BUCKET for run in outcomes)),
        busy_ns=busy_ns,
        states=_new_states(outcomes),
        digests=tuple(outcome.digest for outcome in outcomes) if job.digests or count == 1 else (),
        late=tuple(run.seed for run in outcomes if any(found.is_late for found in run.found)),
        undecided=tuple(run.seed for run in outcomes if run.undecided),
        unjudged=dict(Counter(kind for run in outcomes for kind in run.unjudged)),
        undecided_scenarios={
            run.seed: run.scenario for run in outcomes if run.undecided and run.scenario
        },
        ledger_runs=sum(run.ledger_runs for run in outcomes),
        aimed_runs=sum(run.aimed_runs for run in outcomes),
        strategies=dict(
            Counter(name for run in outcomes for name in run.strategies or (job.strategy,))
        ),
        stage_runs=sum(run.stage_runs for run in outcomes),
        schedules=sum(run.schedules for run in outcomes),
        schedule_events=sum(run.schedule_events for run in outcomes),
        reach=sum((run.reach for run in outcomes), Reach()).with_lines(node_lines, len(outcomes)),
        transactions=sum(run.transactions for run in outcomes),
        effects=tuple(run.effect_if_passed for run in outcomes if job.goal),
        determinism_gap=gap or DETERMINISM_GAPS.get(job.base.consensus.protocol, gap),
    )


def _run_seeds(
    job: Job, first: int, count: int, proposed: tuple[Scenario, ...], recorded: tuple[Outcome, ...]
) -> list[Outcome]:
    """Run the seeds, and return their outcomes in the order of seeds."""
    earlier_failures = {failure.seed: failure for failure in recorded}
    outcomes: list[Outcome] = []
    seeds = range(first, first + count)
    for seed in reversed(seeds) if job.backwards else seeds:
        scenario = proposed[seed - first] if proposed else scenario_of(job, seed)
        outcome = STRATEGIES[job.strategy].run(job, seed, scenario)
        if outcome.found and not outcome.scenario:
            # Keep the whole scenario, because a later release may draw other faults for the seed.
            outcome = with_seed_and_scenario(outcome, seed, scenario)
        if seed in earlier_failures:
            outcome = rejudge(job, earlier_failures[seed], outcome)
        outcomes.append(outcome)
        if job.stop_on_failure and outcome.found:
            break
        if seed % COLLECT_EVERY == COLLECT_EVERY - 1:
            gc.collect()
    return outcomes[::-1] if job.backwards else outcomes


def _new_states(outcomes: list[Outcome]) -> tuple[tuple[int, ...], ...]:
    """The protocol states of each run that no earlier run of the chunk reached."""
    known: set[int] = set()
    new = []
    for outcome in outcomes:
        new.append(tuple(state for state in outcome.states if state not in known))
        known.update(outcome.states)
    return tuple(new) if known else ()
