"""Draws small pools, caches, buffers and windows for a random search, so that short runs fill them.

Code that handles a full buffer would otherwise hardly ever run. The idea is that of BUGGIFY in
FoundationDB's simulator. No value goes below the minimum at which ``consensus.parameters.Limits``
promises liveness, so every check still applies.

The *load* is the traffic that the scenario's clients send. The *progress bound* is the deadline
that the liveness check sets, and a *piece* is one message's part of a state transfer.
"""

from typing import Any, Final

from msgspec.structs import asdict, replace

from chainsim.explore.generate.model import FaultModel, cast_of, is_slow
from consensus.parameters import DEFAULT_LIMITS, Parameters
from nodes.ledger.genesis import Policies
from nodes.snapshots import STABLE_KEPT
from scenarios.derived_facts import protocol_declaration
from scenarios.market.genesis import has_assets
from scenarios.market.genesis_merge import merged_genesis
from scenarios.places.cities import investor_cities
from scenarios.schema import ConsensusLimits, Scenario
from scenarios.support.rng import PPM, Stream
from scenarios.tables.genesis_spec import GenesisSpec
from scenarios.tables.settings import settings_of
from scenarios.workload.requests import Requests
from scenarios.workload.script import Script
from scenarios.workload.transfers import Transfers

CHANCE: Final = 350_000
"""Probability (ppm) that a seed has small limits, unless ``explore.small_limits`` gives another."""
MARGINS: Final = (0, 0, 1, 2)
"""The amounts by which a drawn limit may exceed its minimum."""
DRAWN_CLIENTS: Final = 2
"""The number of clients that drawn faults may add: a malicious one, and the one that submits
changes of the validator set."""
MAX_LOAD_TIMEOUTS: Final = 32
"""The longest load, in view time-outs, for which limits are shrunk. Under small limits, a lagging
node may catch up only after the load has ended, and must still meet its progress bound."""
PIECE_BYTES_PER_ENTRY: Final = 16
"""Bytes of a piece for each account, party and scripted transaction in the scenario. At this size,
the ledger's state splits into about 20 pieces."""


def with_small_limits(scenario: Scenario, model: FaultModel) -> Scenario:
    """Return the scenario with small limits, or unchanged, as its seed decides. In the first case,
    each limit is shrunk with probability one half, unless ``[consensus.limits]`` sets it."""
    stream = Stream(scenario.seed, "explore/limits")
    chance = CHANCE if model.small_limits is None else model.small_limits
    if protocol_declaration(scenario).opaque or not stream.chance(chance):
        return scenario
    if may_shrink_windows(scenario):
        scenario = _with_small_windows(scenario, stream)
    if stream.chance(PPM // 2):
        rewrite_after = min(scenario.disk.rewrite_after, stream.pick((2, 4, 16)))
        scenario = replace(scenario, disk=replace(scenario.disk, rewrite_after=rewrite_after))
    stated = scenario.consensus.limits or ConsensusLimits()
    lowest, drawn = minimum_limits(scenario), dict[str, int]()
    for name, default in asdict(DEFAULT_LIMITS).items():
        if stream.chance(PPM // 2) and getattr(stated, name) is None:
            drawn[name] = min(default, lowest[name] + stream.pick(MARGINS))
            if name == "pool_per_client":  # the minimums of later fields depend on it
                lowest = minimum_limits(_with_limits(scenario, replace(stated, **drawn)))
    return _with_limits(scenario, replace(stated, **drawn))


def may_shrink_windows(scenario: Scenario) -> bool:
    """Whether the scenario still makes timely progress with the smallest consensus limits.

    Under those limits, validators keep only a few snapshots, and may drop one before a peer's
    request for it arrives. So the network must be fast and the load short.
    """
    cast = cast_of(scenario)
    is_short = cast.busy_us <= MAX_LOAD_TIMEOUTS * cast.timeout_us
    return scenario.expect.within is None and is_short and not is_slow(scenario)


def can_add_traffic(scenario: Scenario, model: FaultModel) -> bool:
    """Whether the search may add traffic to a scenario, or lengthen it. The fault model must allow
    extra payments, the ledger must have assets to pay with, and the load must be short."""
    return model.steady_traffic > 0 and has_assets(scenario) and may_shrink_windows(scenario)


def slows_transfers(drawn: Scenario, base: Scenario) -> bool:
    """Whether the random settings of ``drawn`` make state transfers harder than in ``base``,
    through very frequent checkpoints or more round trips."""
    after, before = drawn.consensus, base.consensus
    new, old = (settings_of(Parameters, consensus).limits for consensus in (after, before))
    if (new.piece_bytes, new.pieces_per_source) != (old.piece_bytes, old.pieces_per_source):
        return True
    return after.checkpoint_interval < min(3, before.checkpoint_interval)


def with_short_window(scenario: Scenario, model: FaultModel, interval: int = 1) -> Scenario:
    """Take a checkpoint every ``interval`` blocks, with a window of two checkpoints, so that even a
    short absence needs a state transfer. A model without small limits keeps the user's window."""
    if model.small_limits == 0:
        return scenario
    consensus = replace(scenario.consensus, checkpoint_interval=interval, window=2 * interval)
    return replace(scenario, consensus=consensus)


def with_small_pieces(scenario: Scenario, model: FaultModel) -> Scenario:
    """Make state transfers use many small pieces, unless the scenario or model rules that out."""
    stated = scenario.consensus.limits or ConsensusLimits()
    if model.small_limits == 0 or asdict(stated)["piece_bytes"] is not None:
        return scenario
    piece_bytes = min(DEFAULT_LIMITS.piece_bytes, minimum_limits(scenario)["piece_bytes"])
    return _with_limits(scenario, replace(stated, piece_bytes=piece_bytes))


def _with_limits(scenario: Scenario, limits: ConsensusLimits) -> Scenario:
    return replace(scenario, consensus=replace(scenario.consensus, limits=limits))


def minimum_limits(scenario: Scenario) -> dict[str, int]:
    """The lowest value of each consensus limit at which the scenario can still make progress."""
    parameters, genesis = settings_of(Parameters, scenario.consensus), merged_genesis(scenario)
    requests = genesis.policies.request_window or Policies().request_window
    clients = len(genesis.parties) + len(investor_cities(scenario)) + DRAWN_CLIENTS
    total = clients * parameters.limits.pool_per_client
    # One for each checkpoint within the window, and the stable ones that are kept.
    checkpoints = parameters.window // parameters.checkpoint_interval + STABLE_KEPT
    # A limit that is not listed here may be as low as 1.
    return dict.fromkeys(asdict(DEFAULT_LIMITS), 1) | {
        **_transfer_minimums(scenario, len(genesis.accounts) + clients),
        "pool_per_client": requests,
        "pool_total": total,
        "forwards_kept": total,
        "blocks_per_resend": parameters.window,
        "batches_ahead": parameters.window,
        "snapshots_kept": checkpoints,
        "trees_kept": checkpoints,
    }


def _transfer_minimums(scenario: Scenario, entries: int) -> dict[str, int]:
    """The smallest state-transfer limits that keep a transfer within the progress bound.

    ``entries`` is the number of accounts and clients. The defaults are returned if a workload makes
    the state's size unpredictable, or if the state may change faster than it can be fetched.
    """
    for workload in scenario.workload:
        if isinstance(workload, Script):
            entries += len(workload.steps)
        is_bounded = isinstance(workload, Script | Transfers | Requests)
        if not is_bounded or not may_shrink_windows(scenario):
            names = "piece_bytes", "pieces_per_source", "backlog_kept"
            return {name: getattr(DEFAULT_LIMITS, name) for name in names}
    return {"piece_bytes": PIECE_BYTES_PER_ENTRY * entries, "pieces_per_source": 2}


def _with_small_windows(scenario: Scenario, stream: Stream) -> Scenario:
    """Pick small limits on work in progress: blocks, their bytes, and each client's requests."""
    consensus, genesis = scenario.consensus, scenario.genesis
    assert isinstance(genesis, GenesisSpec)
    drawn: dict[str, Any] = {}
    if stream.chance(PPM // 2):
        interval = min(consensus.checkpoint_interval, stream.pick((1, 2)))
        window = min(consensus.window, 2 * interval + stream.pick(MARGINS))
        drawn |= {"checkpoint_interval": interval, "window": window}
    if stream.chance(PPM // 4) and consensus.block_max_bytes is None:
        drawn["block_max_bytes"] = stream.pick((1, 700, 1_000))
    if stream.chance(PPM // 2) and merged_genesis(scenario).policies.request_window is None:
        policies = replace(genesis.policies, request_window=stream.pick((1, 2, 4)))
        genesis = replace(genesis, policies=policies)
    return replace(scenario, consensus=replace(consensus, **drawn), genesis=genesis)
