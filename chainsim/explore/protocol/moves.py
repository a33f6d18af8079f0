"""Chooses the kinds of fault, and their odds, for one random attack on a consensus protocol.

Such a *blind* run simulates the protocol alone, and knows nothing about its messages' meaning. Its
faults are called *moves*; the module ``adversary`` explains and applies them. Messages are lost
only during the first few rounds, the *storm*. A *secret decision* is one that a single node makes
and the others don't learn, as every fork requires. A *twin* is a second copy of a Byzantine node.

Each run uses only a few kinds of move (swarm testing; Groce et al., ISSTA 2012). A fork needs
several decisions, and a run in which everything goes wrong reaches none.
"""

from typing import Final

import msgspec

from chainsim.explore.generate.model import BYZANTINE, FaultModel
from scenarios.derived_facts import protocol_declaration
from scenarios.faults.byzantine import ALTER
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream

PERCENT: Final = PPM // 100
TWINS: Final = "twins"

KINDS: Final = {
    "partition": ("partition",),
    "damage": ("mangle", "link"),
    "hide": ("isolate",),
    "lag": ("isolate", "late-start"),
    "secret": ("isolate", "partition"),
    "slow": ("link", "clog", "slow"),
    "quiet": ("mangle", "link"),
    "delay": ("mangle", "link", "clog"),
    "restart": ("crash", "restart", "power-loss", "torn-write"),
    "slow-disk": ("slow-fsync", "crash", "power-loss", "torn-write"),
    "torn-write": ("torn-write",),
    TWINS: (BYZANTINE,),
    ALTER: (BYZANTINE,),
}
"""Move -> the kinds of fault, as the option ``--kinds`` names them, any of which permits it."""
SHARES: Final = {
    "partition": 42,
    "damage": 15,
    "hide": 62,
    "delay": 12,
    "lag": 10,
    "slow": 5,
    "secret": 90,
    "quiet": 85,
    "restart": 20,
    "slow-disk": 50,
    "torn-write": 50,
    TWINS: 55,
    ALTER: 50,
}
"""Move -> the percentage of runs that use it, among the runs with a short storm."""
LONG: Final = 30
"""The percentage of runs with a long storm."""
LASTING: Final = ("partition", "partition", "damage", "hide", "delay", "slow")
"""A long storm always has one of these moves, and seldom more. "partition" is twice as likely."""


def allowed_moves(base: Scenario, model: FaultModel, *, is_byzantine: bool) -> frozenset[str]:
    """The moves that a fault model allows against a scenario's protocol."""
    moves = {move for move, kinds in KINDS.items() if not model.kinds or {*kinds} & {*model.kinds}}
    for behaviour in (TWINS, ALTER):
        is_listed = not model.behaviours or behaviour in model.behaviours
        if not (is_byzantine and model.byzantine and is_listed):
            moves.discard(behaviour)
    # A node without a disk can't restart. It can only stay down, which isolating it covers already.
    if not protocol_declaration(base).has_disk:
        moves -= {"restart", "slow-disk", "torn-write"}
    return frozenset(moves)


class Moves(msgspec.Struct, frozen=True, kw_only=True):
    """The moves of one run. Chances are in parts per million. A *phase* is all messages of one kind
    in one round, such as the PREPAREs of view 3."""

    partitioning: int
    """The chance that a round has a partition."""
    bridging: int
    """The chance that one node of a partition belongs to both sides."""
    damaging: int
    """The chance that a phase reaches only some nodes."""
    hiding: int
    """The chance that one phase of a round reaches only one node, which is then cut off for a
    while."""
    hides_alike: bool
    """Whether every round hides the same kind of phase, as attacks on a protocol's locks need."""
    delaying: int
    """The chance that a phase arrives late, or a second time."""
    lags: bool
    """Whether a minority of the nodes receives nothing until the secret decision."""
    restarting: int
    """The chance that a node restarts just after sending a message of some randomly chosen
    kinds."""
    slow_disks: bool
    tears_writes: bool
    twins: bool
    switching: int
    """The chance that a new round changes the partition, or which copy of a twin the others
    hear."""
    lying: int
    """The chance that a Byzantine node forges its messages in a phase of some chosen kinds."""
    waits_for_secret: bool
    """Whether the forging begins only after the secret decision."""
    keeps_secret: bool
    """Whether the first node to decide the log position ``index`` is cut off from the others."""
    index: int
    """The log position that the run attacks. The run ends once its decision is known."""
    starts_late: bool
    """Whether the storm begins only once the position before ``index`` is decided."""
    slowness: int
    """The factor by which messages are slower in the storm, so that they race with time-outs."""
    stormy: int
    """The number of rounds in which messages are lost or late."""
    is_quiet: bool
    """Whether the protocol's routine polls and resends, which would repair losses, are dropped."""
    period: int
    """Rounds that differ by a multiple of this get the same moves; 0 if no rounds do."""
    patience: int
    """The number of time-outs without a new round or decision after which all moves are drawn
    again."""


def draw_moves(allowed: frozenset[str], stream: Stream, rounds: int = 1) -> Moves:
    """Draw the moves of one run, for a protocol whose decision takes this many ``rounds``."""
    # Without Byzantine nodes (twins), a fork needs more leader changes, and more often a restart.
    is_long = stream.chance((LONG if TWINS in allowed else 2 * LONG) * PERCENT)
    shares = SHARES if TWINS in allowed else SHARES | {"restart": 50}
    if is_long:
        lasting = stream.sample([move for move in LASTING if move in allowed], 1)
        shares = shares | dict.fromkeys(LASTING, 7) | dict.fromkeys(lasting, 100) | {ALTER: 25}
    index = stream.pick((1, 1, 1, 1, 1, 2, 2, 3) if TWINS in allowed else (1, 1, 2, 2, 3, 4))
    chosen = {move for move in shares if stream.chance(shares[move] * PERCENT) and move in allowed}

    def odds(move: str, *percents: int) -> int:
        return stream.pick(percents) * PERCENT if move in chosen else 0

    return Moves(
        partitioning=odds("partition", 60, 100, 100),
        bridging=(70 if "restart" in chosen else 15) * PERCENT,
        damaging=odds("damage", 20, 40),
        hiding=odds("hide", 70, 100),
        hides_alike=stream.chance(50 * PERCENT),
        delaying=odds("delay", 25, 40),
        lags="lag" in chosen,
        restarting=odds("restart", 30, 80),
        slow_disks="slow-disk" in chosen and ("restart" in chosen or "restart" not in allowed),
        tears_writes="torn-write" in chosen,
        twins=TWINS in chosen,
        switching=stream.pick((10, 50, 100, 100)) * PERCENT,
        lying=odds(ALTER, 50, 100, 100),
        waits_for_secret="secret" in chosen and stream.chance(60 * PERCENT),
        keeps_secret="secret" in chosen,
        index=index,
        starts_late=index > 1 and stream.chance(60 * PERCENT),
        slowness=stream.pick((8, 16)) if "slow" in chosen else 1,
        stormy=12 if is_long else stream.pick((1, 1, 1, 2, 2, 2, 3, 5)) + rounds - 1,
        is_quiet="quiet" in chosen,
        period=stream.pick((0, 1, 1, 1, 2)) if is_long else 0,
        patience=stream.pick((2, 3, 5)),
    )
