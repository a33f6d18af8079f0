"""Checks that no pool, cache or index in a validator or client leaks memory (PBFT rule 32).

The check ``bounded-memory`` calls ``excesses`` on running nodes, so this module reads their private
attributes on purpose. Each rule is written as ``Bound({name: container}, text, test)``. The text
completes the message "its table NAME must hold …", and the test gets the container as ``t``.

The consensus replica inside a validator supplies its own bounds, by its method ``containers``.
``tests/unit/checks/test_containers.py`` fails for any container without a bound or an exemption.
"""

from collections.abc import Iterator

from consensus.common.core import Core
from consensus.common.replica import Replica
from consensus.common.self_checks.containers import (
    Bound,
    LedgerFacts,
    at_most,
    only_in_transfer,
    per_party_bound,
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
    """Describe each container of ``node`` that exceeds its bound. ``pruned`` says that a checkpoint
    has become stable since the node booted; some bounds apply only from then on."""
    for bound in container_bounds(node, limits):
        if bound.when_pruned and not pruned:
            continue
        for name, container in bound.containers.items():
            if not bound.holds(container):
                yield f"its table {name} must hold {bound.text}"


def container_bounds(node: object, limits: Limits) -> list[Bound]:
    """The bounds that apply to ``node``; none for other kinds of nodes, or a halted validator."""
    if type(node) is Client:
        return list(_client_bounds(node, limits))
    if type(node) is EntryClient:  # a client that sends its requests through one node at a time
        routes = {"sent_through": node._sent_through, "tried_here": node._tried_here}
        routing = Bound(routes, "only open requests", lambda t: set(t) <= node._outstanding.keys())
        return [*_client_bounds(node, limits), routing]
    if not isinstance(node, Validator) or node.halted:
        return []
    ledger = LedgerFacts(
        is_party=lambda id_: node.ledger.get(PARTY, id_),
        is_executed=lambda client, n: node.ledger.cached_reply(client, n) is not None,
    )
    bounds = [*_pool_bounds(node.mempool, limits), *_serving_bounds(node, limits, ledger)]
    # Only a class that defines ``containers`` itself is checked: a subclass may keep other state.
    if isinstance(node.replica, Replica) and "containers" in vars(type(node.replica)):
        bounds += _pruning_bounds(node, node.replica.core, ledger)
        bounds += node.replica.containers(ledger)
    return bounds


def _pool_bounds(pool: Mempool, limits: Limits) -> Iterator[Bound]:
    """Yield the bounds of the mempool, which has a queue of waiting requests for each client."""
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


def _serving_bounds(node: Validator, limits: Limits, ledger: LedgerFacts) -> Iterator[Bound]:
    """Yield the bounds on the replies, proofs and state snapshots that a validator keeps to serve
    others. A snapshot is not pruned while a node that downloads it holds a *lease* on it."""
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
    yield per_party_bound(ledger, {"customers.served": node._customers.served})
    yield per_party_bound(ledger, {"responder.proven.given": responder._proven._given})
    yield per_peer("responder.proven.given", responder._proven._given, PROOFS_PER_PARTY)
    yield per_peer("responder.proofs.answers.given", proofs._answers._given, QUESTIONS_PER_INTERVAL)


def _pruning_bounds(node: Validator, core: Core, ledger: LedgerFacts) -> Iterator[Bound]:
    """Yield the bounds that depend on the replica: PBFT and QBFT must drop executed requests, and
    old blocks and snapshots. ``core.stable`` is the sequence of the last stable checkpoint."""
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
    # During a lease, extra blocks are kept. Their *weight* counts blocks plus transactions.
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
        return  # the newest snapshot isn't written to the file, so the bound below doesn't apply
    # The file stores each snapshot as a delta, and remembers only the last one to compute the next.
    newest = store._held.peekitem()[1].trees if store._held else node._file._opening
    yield Bound(
        {"file.last": node._file._last},
        "the newest snapshot, for the next delta",
        lambda trees: [tree.root for tree in trees] == [tree.root for tree in newest],
    )


def _client_bounds(node: Client, limits: Limits) -> Iterator[Bound]:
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
