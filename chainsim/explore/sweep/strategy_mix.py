"""Decides which search strategies each seed of a default ``chainsim explore`` runs.

The default strategy, ``swarm``, mixes the others, which ``strategies.py`` describes. Their shares
follow what each finds per CPU second. They rest on small samples of bugs, with about 10 CPU seconds
for each bug and strategy. They depend only on the job and the seed, never on measured time, so a
seed is the same in every sweep.

A protocol *runs alone* if seeds also run it without ledger and clients, as they do for users' own
protocols. The fault kind ``mangle`` hits the messages of chosen rounds, so it needs a protocol
whose messages chainsim can read.
"""

from __future__ import annotations

from typing import Final

from chainsim.explore.generate.declared import excluded_kinds
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.market.ledger import LEDGER, has_market
from chainsim.explore.generate.model import BYZANTINE, FaultModel
from chainsim.explore.generate.strategies.aimed import aimed_kinds
from chainsim.explore.generate.strategies.stale import stale_kinds
from chainsim.explore.protocol.moves import allowed_moves
from chainsim.explore.sweep.job import Job
from consensus.declaring.lookup import is_external
from scenarios.derived_facts import declared
from scenarios.market.genesis import has_assets
from scenarios.schema import Scenario

TIMED: Final = "swarm"
"""The strategy of a seed's plain run, whose faults start at drawn times."""
AIMED: Final = "aimed"
TWINS: Final = "twins"
STAGES: Final = "stages"
LOCKS: Final = "locks"
STALE: Final = "stale"
BYZZFUZZ: Final = "byzzfuzz"
PROTOCOL: Final = "protocol"

# fmt: off
TURNS: Final = {
    "crash": (
        TIMED, AIMED, AIMED, AIMED, AIMED, TIMED, AIMED, STAGES, AIMED, AIMED,
        TIMED, AIMED, AIMED, AIMED, AIMED, TIMED, AIMED, AIMED, STALE, AIMED,
    ),
    "byzantine": (
        TIMED, AIMED, LOCKS, TWINS, LOCKS, AIMED, LOCKS, BYZZFUZZ, STALE, AIMED,
        TIMED, LOCKS, STALE, TWINS, LOCKS, AIMED, LOCKS, BYZZFUZZ, STALE, STAGES,
        TIMED, AIMED, LOCKS, TWINS, LOCKS, AIMED, LOCKS, BYZZFUZZ, STALE, AIMED,
        TIMED, LOCKS, AIMED, LOCKS, LOCKS, AIMED, LOCKS, BYZZFUZZ, STALE, AIMED,
    ),
}
# fmt: on
"""Fault model -> the strategies of consecutive seeds, for protocols that rule out ``mangle``.

A seed of ``stages`` has several long runs, so that strategy gets few turns.
"""
REPLACED: Final = (TWINS, BYZZFUZZ)
"""The strategies that are skipped if the protocol also runs alone, because they then found no
further bug. Each of the others has found a stall or a fork that those runs miss."""
PERIODS: Final = {STAGES: 256, STALE: 37, BYZZFUZZ: 19, LOCKS: 17, TWINS: 16, AIMED: 4}
"""For protocols that allow ``mangle``, one seed in this many adds a run of the strategy."""
LEDGER_SEEDS: Final = 5
"""The seeds of the strategy ``ledger`` that each seed of a market adds. They take about four fifths
of its time."""
MAX_SEED: Final = 2**63 - 1


def parts_of(job: Job, seed: int) -> list[tuple[str, int]]:
    """List the (strategy, seed) pairs that one seed of the default strategy runs, in order.

    With assets, faults or an expected latency, a scenario always gets a run with timed faults.
    """
    base = job.base
    if has_market(base):
        seeds = ((seed * LEDGER_SEEDS + place) % MAX_SEED for place in range(LEDGER_SEEDS))
        return [(TIMED, seed), *((LEDGER, ledger_seed) for ledger_seed in seeds)]
    parts = _full_runs(job, seed)
    if not runs_alone(base, job.model):
        return parts
    return [*(part for part in parts if part[0] not in REPLACED), (PROTOCOL, seed)]


def runs_alone(base: Scenario, model: FaultModel) -> bool:
    """Whether each seed of a default sweep also runs the protocol alone."""
    if has_assets(base) or not is_external(base.consensus.protocol):
        return False
    return bool(allowed_moves(base, model, is_byzantine=declared(base).fault_model == "byzantine"))


def _full_runs(job: Job, seed: int) -> list[tuple[str, int]]:
    """The (strategy, seed) pairs of a seed's full simulations, with network and clients."""
    base = job.base
    allowed = _allowed(job)
    if "mangle" not in excluded_kinds(declared(base)):
        due = (name for name in allowed if seed % PERIODS[name] == PERIODS[name] - 1)
        return [(name, seed) for name in (TIMED, *due)]
    turns = TURNS[declared(base).fault_model]
    turn = turns[seed % len(turns)]
    # If the job rules out this turn's strategy, fall back to ``aimed``, then to timed faults.
    if turn not in (TIMED, STAGES, *allowed):
        turn = AIMED
    if turn not in allowed:
        return [(TIMED, seed)]
    # Only the run with timed faults keeps all that is specific to the user's scenario.
    is_specific = has_assets(base) or bool(base.faults) or base.expect.within is not None
    return [(TIMED, seed)] * is_specific + [(turn, seed)]


def suitable(base: Scenario) -> tuple[str, ...]:
    """The strategies that a thorough default sweep of the scenario's protocol includes."""
    if runs_alone(base, FaultModel()):
        return (*(name for name in _full_strategies(base) if name not in REPLACED), PROTOCOL)
    return _full_strategies(base)


def _full_strategies(base: Scenario) -> tuple[str, ...]:
    names = dict.fromkeys(TURNS[declared(base).fault_model])
    return tuple(name for name in names if name != STALE or stale_kinds(base, FaultModel()))


def _allowed(job: Job) -> list[str]:
    """The extra strategies that the job's protocol and fault model allow."""
    base, model = job.base, job.model
    is_restricted = model.kinds or model.behaviours or not model.byzantine
    conditions = {
        AIMED: set(aimed_kinds(base, model)) - {BYZANTINE},
        LOCKS: "mangle" in aimed_kinds(base, model),
        STALE: stale_kinds(base, model),
        TWINS: not is_restricted,
        BYZZFUZZ: not is_restricted,
        STAGES: "partition" in drawn_kinds(model),
    }
    return [
        name for name, is_met in conditions.items() if is_met and name in _full_strategies(base)
    ]
