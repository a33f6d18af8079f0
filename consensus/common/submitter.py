"""Turns a validator's client requests into batches for Raft or an external protocol.

An *external* protocol runs in another process, and orders whatever batches it is given. The leader
submits batches at once; if the protocol names no leader, every node does.

The protocol may lose a batch, so any node submits again when its oldest request has waited for a
request time-out. The protocol may also just be slow, and then each retry adds to its work. So the
gaps between retries grow. It is harmless if a request is ordered twice, because the ledger executes
it only once.
"""

from collections.abc import Callable
from typing import Final

from consensus.effects import Compute, Effect, Send, SetTimer
from consensus.limits import request_is_bounded
from consensus.messages import Batch, CoSignature, Request
from consensus.outcomes import Reason
from consensus.protocol import Environment
from consensus.types import Digest, NodeId

BATCH: Final = ("batch",)
RESUBMIT: Final = ("resubmit",)
MAX_RETRY_GAP: Final = 8
"""The most time-outs between two retries; the gap doubles up to this number."""


class Submitter:
    """Groups a validator's waiting requests into batches, and passes each one to ``submit``."""

    def __init__(self, environment: Environment, submit: Callable[[int, Batch], list[Effect]]):
        self._env: Final = environment
        self._pool: Final = environment.pool
        self._parameters: Final = environment.parameters
        self._submit: Final = submit
        self.offset_us = 0
        """Added to block times, so that *twins* (two copies of one validator, which model a
        Byzantine one) make different batches."""
        self.max_retry_gap = MAX_RETRY_GAP
        self.undecided: dict[Digest, Batch] | None = None
        """Request digest -> the submitted batch that contains the request, until it is executed.
        A retry submits that same batch again. If this is None, each retry builds a new batch."""
        self._overdue = 0
        """The number of time-outs in a row after which a client's oldest request still waited."""
        self._leader: NodeId | None = None
        self._in_flight: Final[set[Digest]] = set()
        self._window = self._parameters.window
        """The limit on batches in flight. After a retry it is 1 until that batch is executed, so
        that a slow protocol is not flooded with copies of the waiting requests."""
        self._is_pacing = False
        """Whether the last batch was submitted less than a block interval ago."""
        self._watched: dict[NodeId, int] = {}
        """Client -> the number of its oldest waiting request when the resubmit timer was set. If
        that request still waits at expiry, it is overdue. Empty while the timer is not running."""

    def follow(self, leader: NodeId | None) -> None:
        """Record a new leader or term. The protocol may have lost any undecided batch."""
        self._leader, self._window = leader, self._parameters.window
        self._in_flight.clear()
        self._pool.release_selected()

    def add(self, request: Request) -> list[Effect]:
        """Verify a client's request and add it to the pool, unless it is a duplicate or invalid."""
        return self.admit(request)[1]

    def admit(self, request: Request) -> tuple[Reason, list[Effect]]:
        """Like ``add``, but also return the request's outcome."""
        if request in self._pool:
            return Reason.DUPLICATE, []
        if request.chain != self._env.chain:
            return Reason.WRONG_CHAIN, []
        if not request_is_bounded(request):
            return Reason.MALFORMED, []
        signers: tuple[Request | CoSignature, ...] = (request, *request.cosignatures)
        verify, payload = self._env.verifier.verify, request.signing_bytes
        if all(verify(signer.public_key, payload, signer.signature) for signer in signers):
            reason = Reason.ACCEPTED if self._pool.add(request) else Reason.NOT_ADMITTED
        else:
            self._env.reject("bad-signature")
            reason = Reason.FORGED_REQUEST
        return reason, [Compute(verifications=len(signers)), *self._watch()]

    def executed(self, batch: Batch) -> None:
        """Forget the requests of an executed batch, and make room for further batches."""
        self._pool.remove(batch.requests)
        if self.undecided:
            for request in batch.requests:
                self.undecided.pop(request.digest_bytes, None)
        if batch.digest in self._in_flight or not self._pool.oldest():
            self._window = self._parameters.window
        self._in_flight.discard(batch.digest)
        if not self._pool.oldest():
            self._in_flight.clear()

    def on_timer(self, now_us: int, key: tuple[str, ...]) -> list[Effect]:
        """Handle the expiry of the timer ``BATCH`` or ``RESUBMIT``."""
        if key == BATCH:
            self._is_pacing = False
            return []
        oldest, watched = self._pool.oldest(), self._watched
        self._watched = {}
        effects = self._watch()
        if not any(oldest.get(client) == number for client, number in watched.items()):
            self._overdue = 0
            return effects
        self._overdue += 1
        # Retry after 1, 2, 4, … time-outs, and then after every ``max_retry_gap``.
        is_due = self._overdue.bit_count() == 1 or self._overdue % self.max_retry_gap == 0
        return effects + (self.retry(now_us) if is_due else self.forward())

    def retry(self, now_us: int) -> list[Effect]:
        """Forward and submit the waiting requests again, because one has timed out."""
        self.follow(self._leader)
        self._window = 1
        return self.forward() + self._next_batch(now_us)

    def forward(self) -> list[Effect]:
        """Forward the waiting requests to the leader, in case their clients can't reach it."""
        if self._leader is None or self._leader == self._env.id:
            return []
        waiting = self._pool.unproposed(self._parameters.block_max_txs)
        return [Send(self._leader, request) for request in waiting]

    def submit_due(self, now_us: int) -> list[Effect]:
        """At the leader, submit the batches that the block interval and the window permit."""
        effects: list[Effect] = []
        parameters = self._parameters
        # Within the block interval, only a full block is submitted; after it, one request suffices.
        while (
            self._leader == self._env.id
            and self._pool.fills_block(parameters.block_max_txs if self._is_pacing else 1)
            and len(self._in_flight) < self._window
        ):
            self._is_pacing = True
            effects += (SetTimer(BATCH, parameters.block_interval_us), *self._next_batch(now_us))
        return effects

    def _next_batch(self, now_us: int) -> list[Effect]:
        requests = self._pool.select(self._parameters.block_max_txs)
        effects: list[Effect] = []
        for batch in self._batches_of(now_us, requests):
            self._in_flight.add(batch.digest)
            effects += self._submit(now_us, batch)
        return effects

    def _batches_of(self, now_us: int, requests: tuple[Request, ...]) -> list[Batch]:
        """Batches that cover ``requests``: existing undecided ones, and a new one for the rest."""
        undecided, batches = self.undecided, []
        if undecided:
            earlier = filter(None, (undecided.get(r.digest_bytes) for r in requests))
            batches = list({batch.digest: batch for batch in earlier}.values())
            requests = tuple(r for r in requests if r.digest_bytes not in undecided)
        for batch in batches:
            self._pool.mark_selected(batch.requests)
        if requests:
            batches.append(Batch(max(0, now_us) + self.offset_us, requests, self._env.id))
            if undecided is not None:
                undecided.update((r.digest_bytes, batches[-1]) for r in requests)
        return batches

    def _watch(self) -> list[Effect]:
        """Start the resubmit timer for the requests that wait now, unless it is running."""
        if self._watched or not self._pool.oldest():
            return []
        self._watched = dict(self._pool.oldest())
        return [SetTimer(RESUBMIT, self._parameters.request_timeout_us)]
