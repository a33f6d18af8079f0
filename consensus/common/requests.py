"""Admits clients' requests to the pool, and forwards them to the primary (rules 3 and 21).

A backup that holds a request starts a deadline for it, and votes to replace the primary if the
deadline passes. A client may have sent the request to that backup alone. So the backup forwards it,
and a working primary is not blamed for a request that it never got.

Rule numbers are those of ``consensus/pbft/README.md``.
"""

from typing import Final

from consensus.common.core import Core
from consensus.common.pacing import LARGE_LOAD
from consensus.effects import TimerKey
from consensus.limits import request_is_bounded
from consensus.messages import Request
from consensus.outcomes import Reason
from consensus.types import Digest, NodeId

FORWARD: Final[TimerKey] = ("forward",)
"""The timer after which requests that no proposal contains are forwarded again."""


class Requests:
    """Accepts clients' requests, checks their signatures, and forwards them."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self._forwarded: dict[Digest, int] = {}
        """When each recently forwarded request was sent, oldest first."""
        self._repeated: set[Digest] = set()
        """The unproposed requests that ``forward_waiting`` has already sent in this view."""
        self._next_spare_us = 0
        """During a backlog, only each client's oldest request is forwarded freely. This is the
        earliest time at which any other may be."""
        self._due_us: int | None = None
        """When the timer that forwards waiting requests expires; None if it is not armed."""

    def on_request(self, request: Request) -> Reason:
        """Queue a client's request, set its deadline, and make sure that the primary has it."""
        core = self.core
        reason = Reason.DUPLICATE
        if request not in core.pool:
            if flaw := self.flaw_of(request):
                return flaw
            if not core.pool.add(request):
                return Reason.NOT_ADMITTED
            core.request_waiting(request)
            reason = Reason.ACCEPTED
        if core.is_primary:
            core.propose_soon()
        else:
            self.pass_on(request)
        return reason

    @property
    def passes_on(self) -> bool:
        """Whether the arrival of a request may make this replica forward it at once."""
        return self.core.active and not self.core.is_primary

    def pass_on(self, request: Request) -> None:
        """Forward a request to the leader. While there is a backlog, rate-limit the forwarding of
        all but each client's oldest request."""
        core = self.core
        if self._has_backlog and core.pool.oldest().get(request.sender) != request.number:
            if core.now_us < self._next_spare_us:
                self.watch()
                return
            self._next_spare_us = core.now_us + core.parameters.status_interval_us // 2
        self.forward(request)

    @property
    def _has_backlog(self) -> bool:
        """Whether blocks are being executed, and many requests are in no proposal yet."""
        core = self.core
        is_moving = core.now_us - core.pacer.executed_us < core.parameters.request_timeout_us
        return core.active and is_moving and core.executed > 0 and len(core.pool) > LARGE_LOAD

    def forward(self, request: Request) -> None:
        """Forward a client's request to the primary (rule 21), at most once per interval. Without
        this limit, two replicas that each take the other for the primary would send it back and
        forth."""
        core = self.core
        if not core.active:
            return
        while self._forwarded:
            digest, at_us = next(iter(self._forwarded.items()))
            if core.now_us - at_us < core.parameters.status_interval_us:
                break
            del self._forwarded[digest]
        has_room = len(self._forwarded) < core.limits.forwards_kept
        if has_room and request.digest not in self._forwarded:
            self._forwarded[request.digest] = core.now_us
            self.send(request)
        self.watch()

    def send(self, request: Request) -> None:
        self.core.send(self.core.leader, request)

    @property
    def wait_us(self) -> int:
        """The time after which requests that no proposal contains are forwarded."""
        return self.core.request_timeout_us // 2

    def watch(self) -> None:
        """Arm the timer that forwards waiting requests, for at most half a request time-out."""
        wait_us = self.wait_us
        due_us = self.core.now_us + wait_us
        if self._due_us is None or due_us < self._due_us:
            self._due_us = due_us
            self.core.set_timer(FORWARD, wait_us)

    def forward_waiting(self) -> None:
        """Forward the requests that are in no proposal: each client's oldest, and up to a batch
        more.

        This runs on entering a view, and then every half request time-out, which leaves the primary
        the other half to propose them. Only each client's oldest request has a deadline, so only
        that one is repeated. The others are sent once per view, because repeating a whole backlog
        would load the links when they are busiest.
        """
        core = self.core
        if core.active and core.leader != core.id:
            self._forwarded.clear()
            waiting = core.pool.unproposed(core.parameters.block_max_txs)
            clients: set[NodeId] = set()
            for request in waiting:
                if request.sender not in clients or request.digest not in self._repeated:
                    self.forward(request)
                clients.add(request.sender)
            self._repeated = {request.digest for request in waiting}

    def timer_fired(self) -> None:
        """Forward the unproposed requests again, after half a request time-out."""
        self._due_us = None
        self.forward_waiting()

    def executed(self) -> None:
        """After a block, re-arm the forwarding timer, or cancel it if no request waits."""
        if self._due_us is None:
            return
        if len(self.core.pool):
            self.watch()
        else:
            self._disarm()

    def skip(self, moved_us: int) -> None:
        """Adjust the forwarding timer's due time after the simulator has skipped idle time."""
        if self._due_us is not None:
            self._due_us += moved_us

    def _disarm(self) -> None:
        self._due_us = None
        self.core.cancel_timer(FORWARD)

    def flaw_of(self, request: Request) -> Reason | None:
        """Check that the request is within limits, and signed by the keys that it carries (rule
        3)."""
        if request.chain != self.core.chain:
            return Reason.WRONG_CHAIN
        # A request always names epoch 0, so that it stays valid when the committee changes.
        if request.epoch != 0 or not request_is_bounded(request):
            return Reason.MALFORMED
        payload = request.signing_bytes
        if not self.core.verify(request.public_key, payload, request.signature):
            return Reason.FORGED_REQUEST
        for cosigned in request.cosignatures:
            if not self.core.verify(cosigned.public_key, payload, cosigned.signature):
                return Reason.FORGED_REQUEST
        return None

    def known_authentic(self, request: Request) -> bool:
        """Whether the request is in the pool, hence already verified, or verifies now."""
        return request in self.core.pool or self.flaw_of(request) is None

    def view_left(self) -> None:
        """Reset forwarding at a view change, so that the next primary gets all waiting requests."""
        self._forwarded.clear()
        self._repeated.clear()
        if self._due_us is not None:
            self._disarm()
