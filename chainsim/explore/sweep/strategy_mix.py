"""Decides which search strategies each seed of a default ``chainsim explore`` runs.

That command runs a scenario under many seeds (a *sweep*), and a *strategy* chooses each seed's
faults. The default strategy mixes those of ``strategies.py``. Each gets a share according to the
bugs that it found per CPU second, in small experiments of about 10 seconds per bug. The mix never
depends on measured time, so a seed does the same in every sweep.

For a user's own protocol, each seed also *runs it alone*: without ledger and clients, which is much
faster. The fault kind ``mangle`` drops or delays the messages of chosen rounds, so it needs a
protocol whose messages chainsim can read.
"""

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
from scenarios.derived_facts import protocol_declaration
from scenarios.market.genesis import has_assets
from scenarios.schema import Scenario

TIMED: Final = "swarm"
"""The basic strategy, in which faults start at random times. It shares the name of the default."""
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
"""For protocols that rule out ``mangle``: fault model -> the cycle of strategies that consecutive
seeds take in turn. ``stages`` is rare, because each of its seeds makes several long runs.
"""
REPLACED: Final = (TWINS, BYZZFUZZ)
"""The strategies that are skipped if the protocol also runs alone. In experiments they found no bug
that the runs alone missed, whereas each of the other strategies did."""
PERIODS: Final = {STAGES: 256, STALE: 37, BYZZFUZZ: 19, LOCKS: 17, TWINS: 16, AIMED: 4}
"""For protocols that allow ``mangle``, one seed in this many adds a run of the strategy."""
LEDGER_SEEDS: Final = 5
"""For a scenario with a market, each seed also makes this many runs of the ledger without
consensus. They take about four fifths of the seed's time."""
MAX_SEED: Final = 2**63 - 1


def parts_of(job: Job, seed: int) -> list[tuple[str, int]]:
    """List the (strategy, seed) pairs that one seed of the default strategy runs, in order.

    With assets, faults or an expected latency, a scenario always gets a run with timed faults.
    """
    base = job.base
    if has_market(base):
        seeds = ((seed * LEDGER_SEEDS + index) % MAX_SEED for index in range(LEDGER_SEEDS))
        return [(TIMED, seed), *((LEDGER, ledger_seed) for ledger_seed in seeds)]
    parts = _full_runs(job, seed)
    if not runs_protocol_alone(base, job.model):
        return parts
    return [*(part for part in parts if part[0] not in REPLACED), (PROTOCOL, seed)]


def runs_protocol_alone(base: Scenario, model: FaultModel) -> bool:
    """Whether each seed of a default sweep also runs the protocol alone."""
    if has_assets(base) or not is_external(base.consensus.protocol):
        return False
    return bool(
        allowed_moves(
            base, model, is_byzantine=protocol_declaration(base).fault_model == "byzantine"
        )
    )


def _full_runs(job: Job, seed: int) -> list[tuple[str, int]]:
    """The (strategy, seed) pairs of a seed's full simulations, with network and clients."""
    base = job.base
    allowed = _allowed_strategies(job)
    if "mangle" not in excluded_kinds(protocol_declaration(base)):
        due = (name for name in allowed if seed % PERIODS[name] == PERIODS[name] - 1)
        return [(name, seed) for name in (TIMED, *due)]
    turns = TURNS[protocol_declaration(base).fault_model]
    turn = turns[seed % len(turns)]
    # If the job rules out this turn's strategy, fall back to ``aimed``, then to timed faults.
    if turn not in (TIMED, STAGES, *allowed):
        turn = AIMED
    if turn not in allowed:
        return [(TIMED, seed)]
    # The other strategies drop the scenario's assets, faults and latency limit. If it has any, add
    # a run with timed faults, which keeps them.
    is_specific = has_assets(base) or bool(base.faults) or base.expect.within is not None
    return [(TIMED, seed), (turn, seed)] if is_specific else [(turn, seed)]


def suitable_strategies(base: Scenario) -> tuple[str, ...]:
    """The strategies that a thorough default sweep of the scenario's protocol includes."""
    if runs_protocol_alone(base, FaultModel()):
        return (*(name for name in _full_strategies(base) if name not in REPLACED), PROTOCOL)
    return _full_strategies(base)


def _full_strategies(base: Scenario) -> tuple[str, ...]:
    """The strategies with full simulations that suit the scenario's protocol."""
    names = dict.fromkeys(TURNS[protocol_declaration(base).fault_model])
    return tuple(name for name in names if name != STALE or stale_kinds(base, FaultModel()))


def _allowed_strategies(job: Job) -> list[str]:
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
