"""The size bound of every pool, cache and index in a validator or client (PBFT rule 32).

The check ``bounded-memory`` calls ``excesses`` on running nodes, so this module reads their private
attributes on purpose. A ``Bound`` has the containers by name, a phrase that completes "it must hold
…", and a test that gets each container (``t`` in the lambdas, for table).

A replica reports the bounds of its own containers; see ``consensus.common.self_checks.containers``.
``tests/unit/checks/test_containers.py`` walks the nodes' objects, and fails for a container that
has neither a bound nor an exemption.
"""

from __future__ import annotations

from collections.abc import Iterator

from consensus.common.core import Core
from consensus.common.replica import Replica
from consensus.common.self_checks.containers import (
    Bound,
    LedgerFacts,
    at_most,
    only_in_transfer,
    per_party,
    per_peer,
)
from consensus.parameters import Limits
from nodes.chain import weight_of
from nodes.client import LATER_REPLIES, Client
from nodes.entry_client import EntryClient
from nodes.ledger.store.kinds import PARTY
from nodes.mempool import Mempool
from nodes.proof_server import QUESTIONS_PER_INTERVAL
from nodes.responder import PROOFS_PER_PARTY
from nodes.snapshots import STABLE_KEPT
from nodes.validator import Validator


def excesses(node: object, limits: Limits, *, pruned: bool) -> Iterator[str]:
    """Describe each container of ``node`` that exceeds its size bound. Bounds that hold only after
    pruning are checked only if ``pruned`` is set."""
    for bound in bounds_of(node, limits):
        if bound.when_pruned and not pruned:
            continue
        for name, container in bound.containers.items():
            if not bound.holds(container):
                yield f"its table {name} must hold {bound.text}"


def bounds_of(node: object, limits: Limits) -> list[Bound]:
    """The bounds that apply to ``node``; none for other kinds of nodes, or a halted validator."""
    if type(node) is Client:
        return list(_of_client(node, limits))
    if type(node) is EntryClient:
        routes = {"sent_through": node._sent_through, "tried_here": node._tried_here}
        own = Bound(routes, "only open requests", lambda t: set(t) <= node._outstanding.keys())
        return [*_of_client(node, limits), own]
    if not isinstance(node, Validator) or node.halted:
        return []
    ledger = LedgerFacts(
        is_party=lambda id_: node.ledger.get(PARTY, id_),
        is_executed=lambda client, n: node.ledger.cached_reply(client, n) is not None,
    )
    bounds = [*_of_pool(node.mempool, limits), *_of_validator(node, limits, ledger)]
    # A subclass may keep other state, so it doesn't inherit the bounds of its protocol.
    if isinstance(node.replica, Replica) and "containers" in vars(type(node.replica)):
        bounds += _emptied_by_replica(node, node.replica.core, ledger)
        bounds += node.replica.containers(ledger)
    return bounds


def _of_pool(pool: Mempool, limits: Limits) -> Iterator[Bound]:
    queues = pool._queues.values()
    sizes = [len(queue.waiting) for queue in queues]
    yield Bound(
        {"pool.queues": pool._queues},
        "no empty queue, and no more than the limits",
        lambda _: (
            all(0 < n <= limits.pool_per_client for n in sizes) and sum(sizes) <= limits.pool_total
        ),
    )
    yield Bound(
        {"pool.queues": pool._queues},
        "sorted indexes of the waiting requests",
        lambda _: all(
            q.numbers == sorted(q.waiting) and q.fresh == sorted(q.waiting.keys() & q.fresh)
            for q in queues
        ),
    )
    # A *fresh* request is one that has not been proposed yet.
    fresh = [q.waiting[n] for q in queues for n in q.fresh if n in q.waiting]
    yield _index("ready", pool._ready, sorted(c for c, q in pool._queues.items() if q.fresh))
    yield _index("digests", pool._digests, {r.digest for q in queues for r in q.waiting.values()})
    oldest = {client: min(q.waiting, default=0) for client, q in pool._queues.items()}
    yield _index("oldest", pool._oldest, oldest)
    yield _index("fresh", pool._fresh, len(fresh))
    yield Bound(
        {"pool.fresh_bytes": pool._fresh_bytes},
        "the size of the unproposed requests",
        lambda t: t == sum(request.wire_size for request in fresh if pool._counts_bytes),
    )
    yield Bound(
        {"pool.proposed": pool._proposed},
        "no request that can still be selected",
        lambda t: t.isdisjoint((request.sender, request.number) for request in fresh),
    )
    yield at_most("pool.proposed", pool._proposed, limits, "pool_proposed")


def _index(name: str, index: object, expected: object) -> Bound:
    """The bound that an index of the pool equals ``expected``, recomputed from the requests."""
    text = "exactly what the waiting requests imply"
    return Bound({f"pool.{name}": index}, text, lambda t: t == expected)


def _of_validator(node: Validator, limits: Limits, ledger: LedgerFacts) -> Iterator[Bound]:
    responder, proofs = node._responder, node._responder.proofs
    yield at_most("responder.replies", responder._replies, limits, "replies_kept")
    yield Bound(
        {"responder.proofs.trees": proofs._trees},
        "at most trees_kept, and one per observer",
        lambda t: len(t) <= limits.trees_kept + len(proofs.leases._held),
    )
    yield Bound(
        {"responder.proofs.leases.held": proofs.leases._held},
        "only entries for observers",
        lambda t: t.keys() <= proofs._observers,
    )
    yield Bound(
        {"snapshots.held": node.snapshots._held},
        "at most snapshots_kept, and one per lease",
        lambda t: len(t) <= limits.snapshots_kept + len(node.snapshots.leased),
    )
    yield per_party(ledger, {"customers.served": node._customers.served})
    yield per_party(ledger, {"responder.proven.given": responder._proven._given})
    yield per_peer("responder.proven.given", responder._proven._given, PROOFS_PER_PARTY)
    yield per_peer("responder.proofs.answers.given", proofs._answers._given, QUESTIONS_PER_INTERVAL)


def _emptied_by_replica(node: Validator, core: Core, ledger: LedgerFacts) -> Iterator[Bound]:
    """Yield the bounds on a validator's containers that PBFT and QBFT must prune."""
    pool, store, retained = node.mempool, node.snapshots, core.parameters.retained_blocks
    yield Bound(
        {"pool.queues": pool._queues},
        "no request whose number is used",
        lambda t: not any(node.ledger.is_stale(c, n) for c, q in t.items() for n in q.waiting),
    )
    yield Bound(
        {"pool.proposed": pool._proposed},
        "no executed request",
        lambda t: not any(ledger.is_executed(*request) for request in t),
    )
    # A peer or observer can *lease* a checkpoint while it fetches it, which keeps older blocks.
    is_leased = store.leased or node._responder.proofs.leased
    spare = core.limits.backlog_kept + node.ledger.size if is_leased else 0
    yield Bound(
        {"chain.blocks": node.chain._blocks},
        "no block below those retained for peers",
        lambda t: weight_of([b for b in t if b.header.height <= core.stable - retained]) <= spare,
        when_pruned=True,
    )
    yield Bound(
        {"store.stable": store._stable},
        "the last stable checkpoints",
        lambda t: len(t) <= STABLE_KEPT and t[-1:] == [core.stable],
        when_pruned=True,
    )
    yield Bound(
        {"store.held": store._held},
        "nothing below the previous stable checkpoint",
        lambda t: not t or store.leased or min(t) >= min(store._stable, default=0),
        when_pruned=True,
    )
    yield only_in_transfer(core, {"store.entries": store._entries, "store.replies": store._replies})
    yield only_in_transfer(core, {"store.earlier": store._earlier})
    if store._held and node._file.leaves_out(store._held.peekitem()[0]):
        return  # the base of the next delta is an older snapshot, which may be pruned here
    newest = store._held.peekitem()[1].trees if store._held else node._file._opening
    yield Bound(
        {"file.last": node._file._last},
        "the newest snapshot, for the next delta",
        lambda trees: [tree.root for tree in trees] == [tree.root for tree in newest],
    )


def _of_client(node: Client, limits: Limits) -> Iterator[Bound]:
    yield at_most("queued", node._queued, limits, "client_queue")
    text = "nothing that fits the window"
    yield Bound({"queued": node._queued}, text, lambda t: not (t and node._has_room()))
    outstanding = {"outstanding": node._outstanding}
    text = "the numbers of one request window"
    yield Bound(outstanding, text, lambda t: not t or max(t) - min(t) < node._window)
    yield Bound(
        outstanding,
        "one reply per validator and request",
        lambda t: all(
            len(request.views) == len(request.answers) <= node.committee.n
            and len(request.later) <= LATER_REPLIES
            for request in t.values()
        ),
    )
    timer_us = node._retries.timer_due_us
    yield Bound(
        outstanding,
        "no request that is due before the retransmission timer",
        lambda t: all(
            timer_us is not None and timer_us <= request.due_us for request in t.values()
        ),
    )
    text = "the open requests"
    yield Bound({"log.open": node._log.open}, text, lambda t: t.keys() == node.open_numbers)
