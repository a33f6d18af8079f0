"""The limits on what QBFT's own tables may hold, so that no peer can exhaust a replica's memory.

The check ``bounded-memory`` tests them during runs. Each ``Bound`` gives some tables by name, their
limit in words, and a predicate on a table. See ``consensus.common.self_checks.containers``.
"""

from collections.abc import Iterator

from msgspec.structs import replace

from consensus.common.self_checks.containers import Bound, in_window, inner, per_node_bound
from consensus.qbft.core import Core


def bounds(core: Core) -> Iterator[Bound]:
    """The limits on QBFT's stored decisions, early messages, votes and relay records."""
    agreement, current = core.agreement, core.agreement.current
    yield replace(in_window(core, {"agreement.decisions": agreement.decisions}), when_pruned=True)
    yield Bound(
        {"agreement.early.kept.kept": agreement.early.kept._kept},
        "only this height and heights_ahead later ones",
        lambda t: all(0 <= m.sequence - core.height <= core.limits.heights_ahead for m in inner(t)),
    )
    yield per_node_bound(core, {"agreement.current.changes": current.changes})
    yield per_node_bound(core, {"agreement.current.repeated": current.repeated})
    yield per_node_bound(core, {"rounds.absent": core.rounds.absent})
    commits = {"agreement.current.commits": current.commits}
    yield Bound(commits, "at most two rounds", lambda t: len(t) <= 2)
    yield per_node_bound(core, {"gossip.checkpoints": core.gossip._checkpoints})
    yield per_node_bound(core, {"gossip.announced": core.gossip._announced})
