"""The strategies of ``chainsim explore``: each generates a seed's scenario and runs it.

A *sweep* runs one *base* scenario under many seeds, and a strategy *draws* (chooses at random) the
faults that each seed adds to it. The docstring of ``STRATEGIES`` says what each one does.

To add one, write its generator in ``generate/`` and its entry in ``STRATEGIES``. No other code
compares the name of a strategy.
"""

from collections.abc import Callable
from functools import partial
from hashlib import sha256
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from chainsim.explore.generate.budget import CantDraw, scenario_for_search
from chainsim.explore.generate.bursts import Generator
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.market.ledger import LEDGER, has_market, ledger
from chainsim.explore.generate.model import BYZANTINE, FaultModel
from chainsim.explore.generate.strategies import timed
from chainsim.explore.generate.strategies.aimed import aimed_kinds, short_run
from chainsim.explore.generate.strategies.byzzfuzz import byzzfuzz, byzzfuzz_kinds
from chainsim.explore.generate.strategies.guided import Corpus
from chainsim.explore.generate.strategies.locks import Splitter, locks_kinds, locks_scenario
from chainsim.explore.generate.strategies.priorities import pct, pct_kinds
from chainsim.explore.generate.strategies.schedules import schedule, schedule_kinds
from chainsim.explore.generate.strategies.scripted import scripted_runs
from chainsim.explore.generate.strategies.stale import Holder, run_to_hold, stale_kinds
from chainsim.explore.generate.strategies.twin_rounds import twins
from chainsim.explore.sweep.aimed_run import run_aimed
from chainsim.explore.sweep.attack_run import run_attack
from chainsim.explore.sweep.coverage import ATTACK
from chainsim.explore.sweep.feedback import Feedback
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.ledger_run import MARKET_RUNS, run_on_ledger
from chainsim.explore.sweep.outcome import Outcome, run_scenario, with_seed_and_scenario
from chainsim.explore.sweep.protocol_runs import protocol_base, run_schedules
from chainsim.explore.sweep.search import AttackSearch
from chainsim.explore.sweep.stage_search import search_stages
from chainsim.explore.sweep.states import ProtocolStates
from chainsim.explore.sweep.strategy_mix import (
    AIMED,
    BYZZFUZZ,
    LOCKS,
    PROTOCOL,
    STAGES,
    STALE,
    TIMED,
    TWINS,
    parts_of,
)
from scenarios.loader import load_text
from scenarios.schema import Scenario
from scenarios.user_code.users_code import withheld_code

DEFAULT: Final = TIMED
WORST: Final = "worst"


def _run_drawn(job: Job, _seed: int, scenario: Scenario) -> Outcome:
    """The default way to run a seed: one full simulation of its scenario."""
    return run_scenario(scenario, memoise=True, further=job.further, gives_up=True)


class Strategy(msgspec.Struct, frozen=True):
    """A sweep strategy: its properties, and the functions that generate and run a scenario."""

    draw: Generator
    """Generates a seed's scenario from the base, the fault model and the seed."""
    run: Callable[[Job, int, Scenario], Outcome] = _run_drawn
    """Runs a seed, given the scenario that was drawn or proposed for it."""
    kinds: Callable[[Scenario, FaultModel], tuple[str, ...]] = lambda _, model: drawn_kinds(model)
    """The fault kinds that it draws; a sweep reports those that never occurred."""
    hits_all_nodes: bool = False
    """Whether it also draws faults of clients and observers."""
    crashes: bool = True
    """Whether its runs are expected to crash and restart validators."""
    has_network: bool = True
    """Whether its runs are full simulations, and not runs of only the ledger or the protocol."""
    has_ledger: bool = True
    mixes: bool = False
    """Whether it delegates each seed to a mix of the other strategies."""
    lists_lines: bool = True
    """Whether the sweep's report lists the source lines of a user's protocol that never ran."""
    is_long: bool = False
    """Whether a seed takes long. Workers then get one at a time, so an interruption loses
    little."""
    feedback: Callable[[Job], Feedback[Any]] | None = None
    """Creates the search that proposes its scenarios, if they depend on earlier seeds."""


def _run_swarm(job: Job, seed: int, scenario: Scenario) -> Outcome:
    """Run a seed under ``swarm``: try the strategies chosen for it in turn, until one finds a
    failure. If none can be drawn, just run ``scenario``."""
    outcome: Outcome | None = None
    for name, own_seed in parts_of(job, seed):
        try:
            part = _run_drawn(job, seed, scenario) if name == TIMED else _run(job, name, own_seed)
        except CantDraw:
            continue
        part = replace(part, strategies=(name,))
        outcome = part if outcome is None else _merge_outcomes(outcome, part)
        if _has_failed(outcome):
            break
    return _with_scripted_runs(job, seed, outcome or _run_drawn(job, seed, scenario))


def _has_failed(outcome: Outcome) -> bool:
    """Whether the outcome has a violation other than a missed deadline."""
    return not all(violation.is_late for violation in outcome.found)


def _with_scripted_runs(job: Job, seed: int, outcome: Outcome) -> Outcome:
    """Also run the seed's *scripted* scenarios, whose faults follow fixed patterns, until one
    fails.

    They run last, so that adding one doesn't change what the random runs find.
    """
    # The Byzantine behaviours that have already carried out their attack in this seed.
    acted = [name.removeprefix(ATTACK) for name in outcome.coverage if name.startswith(ATTACK)]
    for scenario in scripted_runs(job.base, job.model, seed, acted):
        if _has_failed(outcome):
            break
        outcome = _merge_outcomes(
            outcome, with_seed_and_scenario(_run_drawn(job, seed, scenario), seed, scenario)
        )
    return outcome


def _run(job: Job, name: str, seed: int) -> Outcome:
    """Run one seed with the strategy ``name``; a failing outcome includes its scenario. If the
    strategy can't add its faults to the base scenario's own, the base's are dropped."""
    try:
        scenario = STRATEGIES[name].draw(job.base, job.model, seed)
    except CantDraw:
        if not job.base.faults:
            raise
        return _run(replace(job, base=replace(job.base, faults=())), name, seed)
    outcome = STRATEGIES[name].run(job, seed, scenario)
    return outcome if outcome.scenario else with_seed_and_scenario(outcome, seed, scenario)


def _merge_outcomes(outcome: Outcome, extra: Outcome) -> Outcome:
    """Merge the outcome of an ``extra`` run into that of its seed. Counts add up; the details come
    from a run that failed, or else from one that ended without a verdict (*undecided*)."""
    # A kind of check stays `unjudged` only if neither run exercised it. A run of only the ledger
    # has no consensus, and so doesn't exercise safety.
    untested = (*extra.unjudged, "safety") if extra.ledger_only else extra.unjudged
    totals = replace(
        outcome,
        digest=sha256(f"{outcome.digest} {extra.digest}".encode()).hexdigest(),
        unjudged=tuple(kind for kind in outcome.unjudged if kind in untested),
        coverage=tuple(sorted({*outcome.coverage, *extra.coverage})),
        strategies=tuple(sorted({*outcome.strategies, *extra.strategies})),
        ledger_runs=outcome.ledger_runs + extra.ledger_runs,
        transactions=outcome.transactions + extra.transactions,
        aimed_runs=outcome.aimed_runs + extra.aimed_runs,
        stage_runs=outcome.stage_runs + extra.stage_runs,
        schedules=outcome.schedules + extra.schedules,
        schedule_events=outcome.schedule_events + extra.schedule_events,
        reach=outcome.reach + extra.reach,
    )
    # Only the totals change, unless the extra run failed, or is the first undecided one.
    if not extra.found and (outcome.found or outcome.undecided or not extra.undecided):
        return totals
    return replace(
        totals,
        found=(*extra.found, *outcome.found),
        kinds=extra.kinds,
        validators=extra.validators,
        scenario=extra.scenario,
        ledger_only=extra.ledger_only,
        undecided=extra.undecided,
    )


def _run_ledger(job: Job, seed: int, scenario: Scenario) -> Outcome:
    """Run a scenario on a ledger alone; if a market passes, rerun it with extra transactions."""
    outcome = run_on_ledger(scenario)
    if has_market(job.base):
        for market_run in MARKET_RUNS:
            if not outcome.found:
                outcome = _merge_outcomes(outcome, market_run(job.base, seed))
    return outcome


def _run_with_states(job: Job, seed: int, scenario: Scenario) -> Outcome:
    """Run a seed and record the protocol states that it reaches, to guide the coverage search."""
    reached = ProtocolStates()
    outcome = run_scenario(
        scenario, memoise=True, listen=reached.listen, further=job.further, gives_up=True
    )
    return replace(with_seed_and_scenario(outcome, seed, scenario), states=tuple(reached.seen))


STRATEGIES: Final[dict[str, Strategy]] = {
    "random": Strategy(timed.random, kinds=timed.timed_kinds, hits_all_nodes=True),
    DEFAULT: Strategy(
        timed.swarm, _run_swarm, kinds=timed.timed_kinds, hits_all_nodes=True, mixes=True
    ),
    TWINS: Strategy(twins, kinds=lambda _base, _model: ("mangle", BYZANTINE), crashes=False),
    BYZZFUZZ: Strategy(byzzfuzz, kinds=byzzfuzz_kinds, crashes=False),
    "pct": Strategy(pct, kinds=pct_kinds),
    "coverage": Strategy(
        timed.coverage,
        _run_with_states,
        kinds=timed.timed_kinds,
        hits_all_nodes=True,
        feedback=lambda job: Corpus(job.base, job.model, job.origin),
    ),
    AIMED: Strategy(short_run, run_aimed, kinds=aimed_kinds),
    LOCKS: Strategy(locks_scenario, partial(run_aimed, kind=Splitter), kinds=locks_kinds),
    STALE: Strategy(run_to_hold, partial(run_aimed, kind=Holder), kinds=stale_kinds, crashes=False),
    STAGES: Strategy(
        schedule,
        lambda job, seed, _first: search_stages(job.base, job.model, seed, job.further),
        kinds=schedule_kinds,
        is_long=True,
    ),
    LEDGER: Strategy(
        lambda base, _model, seed: ledger(base, seed),
        _run_ledger,
        has_network=False,
        lists_lines=False,
    ),
    PROTOCOL: Strategy(protocol_base, run_schedules, has_network=False, has_ledger=False),
    WORST: Strategy(
        lambda base, _model, _seed: base,
        run_attack,
        lists_lines=False,
        is_long=True,
        feedback=AttackSearch,
    ),
}
"""The strategies by name.

- ``swarm``: The default, which mixes the other strategies.
- ``random``: Faults of all kinds strike at random times.
- ``aimed``: Faults react to messages, such as a crash just after a vote is sent.
- ``locks``: Validators are locked on (bound to vote for) different blocks.
- ``stale``: Messages of earlier views arrive, and leaders stall by repeating one message.
- ``stages``: Several leaders in a row are cut off, each at a chosen point of the protocol.
- ``twins``: Two copies of a validator share one key.
- ``byzzfuzz``: The messages of one round are changed slightly.
- ``pct``: Validators have changing priorities, and a low priority delays messages.
- ``coverage``: Runs that reached new protocol states are varied.
- ``protocol``: Each seed makes many quick runs of your protocol alone, which judge only safety.
- ``ledger``: Varied transactions run on a ledger alone, without a network.
"""
OFFERED: Final = tuple(name for name in STRATEGIES if name != WORST)
"""The values of ``--strategy``. The option ``--worst`` selects the remaining one."""
WITH_NETWORK: Final = tuple(name for name in OFFERED if STRATEGIES[name].has_network)


def drawn(base: Scenario, strategy: str, model: FaultModel, seed: int) -> Scenario:
    """Generate a seed's scenario with a strategy, ignoring earlier results. Raises ``CantDraw``."""
    return STRATEGIES[strategy].draw(scenario_for_search(base), model, seed)


def scenario_of(job: Job, seed: int, toml: str = "") -> Scenario:
    """The scenario of a seed: parsed from its stored ``toml``, or else generated again. It is
    also generated if the stored one names code that ``job`` doesn't."""
    if toml:
        with job.only_own_code():
            stored = load_text(toml)
            if not withheld_code(stored):
                return stored
    return drawn(job.base, job.strategy, job.model, seed)
