"""The bound of every pool, cache and index in a validator or client (PBFT rule 32).

Each row states what holds for some containers, and for all inside them, between any two events.
Besides limiting sizes, the rows forbid entries for work that is done, so a leak shows at its first
entry and not only at the cap. ``tests/unit/checks/test_containers.py`` walks the nodes' objects,
and fails for a container that has neither a row nor an exemption.
"""

# ruff: noqa: SLF001

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from functools import cache
from operator import attrgetter
from typing import Any, Final, NamedTuple

from consensus.common.catch_up import QUESTIONS_PER_FOLLOWER
from consensus.common.core import REPORTS_KEPT
from consensus.common.state_transfer import ANSWERS_PER_INTERVAL
from consensus.parameters import Parameters
from nodes.chain import weight_of
from nodes.client import LATER_REPLIES, Client
from nodes.ledger.kinds import PARTY
from nodes.proof_server import QUESTIONS_PER_INTERVAL
from nodes.responder import PROOFS_PER_PARTY
from nodes.snapshots import STABLE_KEPT
from nodes.validator import Validator


class Inspected:
    """A node and its main parts: the root of the paths in a ``Bound``."""

    def __init__(self, node: Any, parameters: Parameters) -> None:
        self.node: Final = node
        self.parameters: Final = parameters
        self.limits: Final = parameters.limits
        self.core: Final[Any] = getattr(getattr(node, "replica", None), "core", None)
        self.pool: Final[Any] = getattr(node, "mempool", None)


class Bound(NamedTuple):
    """A condition on the containers at ``paths``, which are separated by spaces."""

    paths: str
    text: str
    holds: Callable[[Any, Inspected], object]
    when_pruned: bool = False
    """Whether it holds only once a checkpoint has become stable since the boot."""


def _at_most(paths: str, limit: str) -> Bound:
    return Bound(paths, f"at most {limit}", lambda t, it: len(t) <= getattr(it.limits, limit))


def _per_peer(paths: str, most: int) -> Bound:
    text = f"at most {most} per peer"
    return Bound(paths, text, lambda t, _: all(len(given) <= most for given in t.values()))


def _per_node(paths: str) -> Bound:
    def is_node(id_: str, core: Any) -> bool:
        return any(
            id_ in ids for ids in (core.directory, core.observers, core.committee.ids, [core.id])
        )

    text = "only entries for known nodes"
    return Bound(paths, text, lambda t, it: all(is_node(k.split(" ")[0], it.core) for k in t))


def _per_party(paths: str) -> Bound:
    text = "only entries for parties"
    return Bound(paths, text, lambda t, it: all(it.node.ledger.get(PARTY, k) for k in t if k))


def _in_window(paths: str, *, when_pruned: bool = False) -> Bound:
    def holds(table: Any, it: Inspected) -> bool:
        last = max(it.core.stable + it.parameters.window, it.core.executed)
        return all(it.core.stable < sequence <= last for sequence in table)

    return Bound(paths, "only the window above the stable checkpoint", holds, when_pruned)


def _index(name: str, derive: Callable[[Any], object]) -> Bound:
    """An index of the mempool that must equal what ``derive`` computes from its queues."""
    text = "exactly what the waiting requests imply"
    return Bound(f"pool.{name}", text, lambda t, it: t == derive(it.pool._queues))


def _inner(tables: Any) -> Iterator[Any]:
    return (entry for table in tables.values() for entry in table.values())


def _fresh(queues: Any) -> list[Any]:
    return [q.waiting[n] for q in queues.values() for n in q.fresh if n in q.waiting]


def _queues_fit(queues: Any, it: Inspected) -> bool:
    sizes = [len(queue.waiting) for queue in queues.values()]
    fit = all(0 < size <= it.limits.pool_per_client for size in sizes)
    return fit and sum(sizes) <= it.limits.pool_total


def _queues_are_indexed(queues: Any, _: Inspected) -> bool:
    return all(
        q.numbers == sorted(q.waiting) and q.fresh == sorted(q.waiting.keys() & q.fresh)
        for q in queues.values()
    )


def _has_no_used_number(queues: Any, it: Inspected) -> bool:
    return not any(it.node.ledger.is_stale(c, n) for c, q in queues.items() for n in q.waiting)


def _has_no_executed(requests: Iterable[tuple[str, int]], it: Inspected) -> bool:
    return all(it.node.ledger.cached_reply(*request) is None for request in requests)


def _has_only_recent(sent_us: Any, it: Inspected) -> bool:
    times_us = sent_us.values()
    return not sent_us or max(times_us) - min(times_us) < it.parameters.status_interval_us


def _has_only_near(caught: Any, it: Inspected) -> bool:
    passed = min(it.core.executed, it.core.stable - it.parameters.window)
    return all(passed < n <= it.core.executed + it.limits.batches_ahead for n in caught)


def _has_only_retained(blocks: Any, it: Inspected) -> bool:
    older = [b for b in blocks if b.header.height <= it.core.stable - it.parameters.retained_blocks]
    is_leased = it.node.snapshots.leased or it.node._responder.proofs.leased
    return weight_of(older) <= (it.limits.backlog_kept + it.node.ledger.size if is_leased else 0)


def _is_newest_snapshot(trees: Any, it: Inspected) -> bool:
    held = it.node.snapshots._held
    newest = held.peekitem()[1].trees if held else it.node._file._opening
    return [tree.root for tree in trees] == [tree.root for tree in newest]


def _is_within_load(open_: Any, it: Inspected) -> bool:
    return all(n <= it.limits.pieces_per_source for n in Counter(open_.values()).values())


def _has_only_later(kept: Any, it: Inspected) -> bool:
    core = it.core
    return not core.active or all(
        m.epoch == core.committee.epoch and m.slot() > (core.view, core.high) for m in _inner(kept)
    )


def _is_not_entered(message: Any, core: Any) -> bool:
    is_later = message.view > core.slot_view or (message.view == core.view and not core.active)
    return bool(is_later and message.epoch == core.committee.epoch)


def _has_few_replies(requests: Any, it: Inspected) -> bool:
    return all(
        len(r.views) == len(r.answers) <= it.node.committee.n and len(r.later) <= LATER_REPLIES
        for r in requests.values()
    )


VALIDATOR: Final = (
    Bound("pool._queues", "no empty queue, and no more than the limits", _queues_fit),
    Bound("pool._queues", "sorted indexes of the waiting requests", _queues_are_indexed),
    _index("_ready", lambda qs: sorted(client for client, q in qs.items() if q.fresh)),
    _index("_digests", lambda qs: {r.digest for q in qs.values() for r in q.waiting.values()}),
    _index("_oldest", lambda qs: {client: min(q.waiting, default=0) for client, q in qs.items()}),
    _index("_fresh", lambda qs: len(_fresh(qs))),
    Bound(
        "pool._fresh_bytes",
        "the size of the unproposed requests",
        lambda t, it: (
            t == sum(r.wire_size for r in _fresh(it.pool._queues) if it.pool._counts_bytes)
        ),
    ),
    _at_most("pool._proposed", "pool_proposed"),
    _at_most("node._responder._replies", "replies_kept"),
    Bound(
        "node._responder.proofs._trees",
        "at most trees_kept, and one per observer",
        lambda t, it: len(t) <= it.limits.trees_kept + len(it.node._responder.proofs.leases._held),
    ),
    Bound(
        "node._responder.proofs.leases._held",
        "only entries for observers",
        lambda t, it: t.keys() <= it.node._responder.proofs._observers,
    ),
    Bound(
        "node.snapshots._held",
        "at most snapshots_kept, and one per lease",
        lambda t, it: len(t) <= it.limits.snapshots_kept + len(it.node.snapshots.leased),
    ),
    _per_party("node._responder._proven._given"),
    _per_peer("node._responder._proven._given", PROOFS_PER_PARTY),
    _per_peer("node._responder.proofs._answers._given", QUESTIONS_PER_INTERVAL),
)
"""The containers of a validator under any protocol."""

COMMON: Final = (
    Bound("pool._queues", "no request whose number is used", _has_no_used_number),
    Bound("pool._proposed", "no executed request", _has_no_executed),
    Bound(
        "node.chain._blocks",
        "no block below those retained for peers",
        _has_only_retained,
        when_pruned=True,
    ),
    Bound(
        "core.store._stable",
        "the last stable checkpoints",
        lambda t, it: len(t) <= STABLE_KEPT and t[-1:] == [it.core.stable],
        when_pruned=True,
    ),
    Bound(
        "core.store._held",
        "nothing below the previous stable checkpoint",
        lambda t, it: (
            not t or it.core.store.leased or min(t) >= min(it.core.store._stable, default=0)
        ),
        when_pruned=True,
    ),
    Bound(
        "core.store._entries core.store._replies core.store._earlier core.transfer._later "
        "core.transfer.sources.asked core.transfer.sources.open core.transfer.sources.refused "
        "core.transfer.sources.without core.transfer.sources._silent core.transfer.sources._paces",
        "nothing outside a state transfer",
        lambda t, it: it.core.transferring or it.core.transfer.backlog or not t,
    ),
    Bound("node._file._last", "the newest snapshot, for the next delta", _is_newest_snapshot),
    Bound("core.transfer.sources.open", "at most pieces_per_source open requests", _is_within_load),
    _per_peer("core._reported", REPORTS_KEPT),
    Bound(
        "core.guard._signed",
        "no vote at or below the stable checkpoint",
        lambda t, it: all(k[3] > it.core.stable for k in t if k[0] in ("commit", "checkpoint")),
        when_pruned=True,
    ),
    Bound(
        "core.guard._signed",
        "the votes of one view",
        lambda t, _: len({key[1:3] for key in t if key[0] != "checkpoint"}) <= 1,
    ),
    _at_most("core.requests._forwarded", "forwards_kept"),
    Bound("core.requests._forwarded", "the requests of one status interval", _has_only_recent),
    _at_most("core.requests._repeated", "pool_total"),
    _in_window("core.checkpoints.own core.checkpoints._votes core.checkpoints._states"),
    Bound(
        "core.checkpoints._ahead",
        "only votes above the stable checkpoint",
        lambda t, it: all(vote.sequence > it.core.stable for vote in t.values()),
    ),
    Bound(
        "core.checkpoints._pending",
        "no proof for an executed block",
        lambda t, it: not t or t[0].sequence > it.core.executed,
    ),
    Bound("core.catch_up._caught", "nothing long executed or beyond batches_ahead", _has_only_near),
    _per_node("core.catch_up._previous core.catch_up._attempts core.catch_up._attempted"),
    Bound(
        "core.catch_up._heard_us",
        "the time of each stored STATUS",
        lambda t, it: t.keys() == it.core.catch_up._previous.keys(),
    ),
    _per_node("core.catch_up._followers._given core.transfer._answers._given"),
    _per_node("core.catch_up.leases._held core.catch_up.feed._feeds"),
    _per_peer("core.catch_up._followers._given", QUESTIONS_PER_FOLLOWER),
    _per_peer("core.transfer._answers._given", ANSWERS_PER_INTERVAL),
    Bound(
        "core.membership.early",
        "only messages of the next epoch",
        lambda t, it: all(m.epoch == it.core.committee.epoch + 1 for m in _inner(t)),
    ),
)
"""The containers that PBFT and QBFT share, and those of the validator that they must empty."""

PBFT: Final = (
    _in_window("core.slots"),
    Bound("core.normal._held", "at most a window", lambda t, it: len(t) <= it.parameters.window),
    Bound("core.normal.future._kept", "only later views and windows", _has_only_later),
    Bound(
        "core.views.received",
        "no other member's request for a view that was entered",
        lambda t, it: all(_is_not_entered(m, it.core) for k, m in t.items() if k != it.core.id),
    ),
    Bound(
        "core.entrance.entries",
        "no view that was entered",
        lambda t, it: all(_is_not_entered(entry.new_view, it.core) for entry in t.values()),
    ),
    _per_node("core.entrance._answers._given"),
    Bound(
        "core.timeouts._deadlines",
        "no executed request",
        lambda t, it: _has_no_executed(((client, n) for client, (n, _) in t.items()), it),
    ),
    _per_party("core.timeouts._left_waiting core.timeouts._served_us core.timeouts._extended"),
)

QBFT: Final = (
    _in_window("core.agreement.decisions", when_pruned=True),
    Bound(
        "core.agreement.early.kept._kept",
        "only this height and heights_ahead later ones",
        lambda t, it: all(
            0 <= m.sequence - it.core.height <= it.limits.heights_ahead for m in _inner(t)
        ),
    ),
    _per_node("core.agreement.current.changes core.agreement.current.repeated"),
    Bound("core.agreement.current.commits", "at most two rounds", lambda t, _: len(t) <= 2),
    _per_node("core.gossip._checkpoints core.gossip._announced"),
)

CLIENT: Final = (
    _at_most("node._queued", "client_queue"),
    Bound(
        "node._queued",
        "nothing that fits the window",
        lambda t, it: not (t and it.node._has_room()),
    ),
    Bound(
        "node._outstanding",
        "the numbers of one request window",
        lambda t, it: not t or max(t) - min(t) < it.node._window,
    ),
    Bound("node._outstanding", "one reply per validator and request", _has_few_replies),
    Bound("node._log.open", "the open requests", lambda t, it: t.keys() == it.node.open_numbers),
)

BY_REPLICA: Final = {
    "consensus.pbft.replica": (*VALIDATOR, *COMMON, *PBFT),
    "consensus.qbft.replica": (*VALIDATOR, *COMMON, *QBFT),
}
"""A validator's bounds, by the module of its replica's class. Other protocols, subclasses included,
may keep other state, and get only ``VALIDATOR``."""


def bounds_of(node: object) -> tuple[Bound, ...]:
    """The bounds that apply to ``node``; none for other kinds of nodes, or a halted validator."""
    if isinstance(node, Validator) and not node.halted:
        return BY_REPLICA.get(type(node.replica).__module__, VALIDATOR)
    return CLIENT if type(node) is Client else ()


@cache
def _getters(paths: str) -> tuple[tuple[str, Callable[[Inspected], Any]], ...]:
    return tuple((path, attrgetter(path)) for path in paths.split())


def excesses(node: object, parameters: Parameters, *, pruned: bool) -> Iterator[str]:
    """Describe each bound that ``node`` breaks; ``pruned`` adds those marked ``when_pruned``."""
    it = Inspected(node, parameters)
    for bound in bounds_of(node):
        for path, container_of in _getters(bound.paths) if pruned or not bound.when_pruned else ():
            if not bound.holds(container_of(it), it):
                name = path.removeprefix("node.").removeprefix("core.").replace("._", ".")
                yield f"its table {name.lstrip('_')} must hold {bound.text}"
