"""Self-checks of the answers that a replica would give to a peer that has fallen behind.

Such a peer reports its progress in a STATUS message once per *status interval*, and other members
send it the blocks or the state that it lacks. A wrong answer would go unnoticed in a run, because f
other members answer too and the peer asks again. So these checks let an imagined peer question a
copy of the replica (the *source*), in whatever state the run has brought it to.

Each function in ``_CONVERSATIONS`` plays one exchange with a peer at ``height``. Its docstring
states the right behaviour, and it yields a description of each wrong answer. Rule numbers refer to
consensus/pbft/README.md.
"""

from collections.abc import Iterator
from copy import copy
from typing import Any, Final

from msgspec.structs import replace

from consensus.common.back_off import CONFIRMED_TICKS, VALID_INTERVALS
from consensus.common.backlog import BLOCK, TIP
from consensus.common.block_feed import FEED_INTERVALS
from consensus.common.catch_up import SILENCE
from consensus.common.core import Core
from consensus.common.leases import LEASE_INTERVALS
from consensus.common.state_transfer import MANIFEST, StateTransfer, Target
from consensus.effects import Broadcast, Send, SupplyBlocks
from consensus.messages import Checkpoint, FetchState, Message, State, StateProof, Status
from consensus.types import NodeId, Sequence

_SIGNED: Final = b"signed"
"""A dummy signature. The messages go straight to handlers that come after the signature check."""


class _Peer:
    """An imagined member, and a copy of the replica that has not heard from it yet."""

    def __init__(self, core: Core) -> None:
        # Copy the parts that answering would change, so that the real replica is not affected.
        source: Any = copy(core)
        source.catch_up, source.transfer = type(core.catch_up)(source), StateTransfer(source)
        source.catch_up.resend = source.catch_up.fetch_missing = lambda *_statuses: None
        source.membership = copy(core.membership)
        source.membership.core, source.membership.asker_flaw = source, lambda _message: None
        source.now_us += core.pacer.target_us  # no block is in transit any more
        self.source: Final[Core] = source
        self._origin: Final = core.chain, core.committee.epoch, core.others[0]

    def wait(self, intervals: int) -> None:
        """Let status intervals pass, and forget the answers so far."""
        self.source.now_us += intervals * self.source.parameters.status_interval_us
        self.source.out = []

    def report(self, executed: Sequence, *, after: int = 1, **fields: Any) -> None:
        """Wait ``after`` status intervals, then send the source a STATUS. Unless ``fields`` say
        otherwise, the peer's view and stable checkpoint are the same as the source's."""
        self.wait(after)
        source = self.source
        head = *self._origin, source.view, source.active, source.stable, executed
        status = Status(*head, b"", b"", (), signature=_SIGNED)
        source.catch_up.on_status(replace(status, **fields))

    def fetch(self, sequence: Sequence, path: str, *, after: int = 1) -> None:
        """Wait ``after`` status intervals, then ask the source for the piece of state ``path``."""
        self.wait(after)
        self.source.transfer.on_fetch_state(FetchState(*self._origin, sequence, path, _SIGNED))

    def await_block(self, *, after: int) -> None:
        """Wait ``after`` status intervals, then let the source execute another block."""
        self.wait(after)
        self.source.executed += 1
        self.source.catch_up.feed.executed()

    def await_status(self) -> set[NodeId]:
        """Let the source's status timer expire, and return the receivers of its STATUS."""
        self.wait(1)
        self.source.catch_up.status_timer_fired()
        return {to for sent in self.source.out if type(sent) is Broadcast for to in sent.to}

    @property
    def blocks(self) -> list[Sequence]:
        """The heights of the blocks in the last answer."""
        orders = (effect for effect in self.source.out if type(effect) is SupplyBlocks)
        return [height for order in orders for height in range(order.first, order.last + 1)]

    def got(self, kind: type[Message]) -> bool:
        """Whether the last answer has a message of this type."""
        return any(type(sent) is Send and type(sent.message) is kind for sent in self.source.out)


def wrong_answers(core: Core, choice: int) -> Iterator[str]:
    """Play one conversation, and yield its wrong answers. ``choice`` is an arbitrary number, from
    which the conversation and the peer's height are derived."""
    if core.others and core.store is not None:
        choice, index = divmod(choice, len(_CONVERSATIONS))
        lowest = max(0, core.stable - core.parameters.window)
        if lowest <= core.executed:
            height = lowest + choice % (core.executed - lowest + 1)
            peer = _Peer(core)
            yield from _CONVERSATIONS[index](core, peer, height)
            # Break the copy's reference cycles, because the garbage collector is off during a run.
            vars(peer.source).clear()


def _stuck(core: Core, peer: _Peer, height: Sequence, signature: bytes = _SIGNED) -> Iterator[str]:
    """A peer stuck at ``height`` gets what it lacks in exactly f+1 of n status intervals, since the
    members take turns to answer."""
    stable = min(core.stable, height)
    peer.report(height, stable=stable, signature=signature)
    blocks = proofs = 0
    for _ in core.committee.ids:
        peer.report(height, stable=stable, signature=signature)
        if peer.blocks[:1] == [height + 1]:
            blocks += 1
        proofs += peer.got(StateProof)
        peer.report(height, after=0, stable=stable, signature=signature)
        if peer.source.out:
            yield "would answer a STATUS that is repeated at once"
    for what, times, is_missing in (
        ("the next block", blocks, height < core.executed),
        ("its stable checkpoint", proofs, stable < core.stable),
    ):
        if times != (expected := core.committee.weak_quorum if is_missing else 0):
            yield (
                f"would send {what} to a peer at height {height} in {times} of "
                f"{core.committee.n} intervals, instead of {expected} (rule 17)"
            )


def _check_stuck_observer(core: Core, peer: _Peer, height: Sequence) -> Iterator[str]:
    """A non-member, which cannot sign its STATUS, is served like a member."""
    return _stuck(core, peer, height, signature=b"")


def _check_checkpoint_resend(core: Core, peer: _Peer, height: Sequence) -> Iterator[str]:
    """The source resends its vote for a pending CHECKPOINT only if two consecutive STATUS messages
    show that the peer lacks it."""
    if core.checkpoints.next_boundary() in core.checkpoints.own:
        # A mask with a bit for every member; the division rounds up.
        everyone = b"\xff" * -(-core.committee.n // 8)
        for mask, expects_resend in (everyone, False), (b"", False), (b"", True), (everyone, False):
            peer.report(height, checkpoints=mask)
            if peer.got(Checkpoint) != expects_resend:
                yield "would not resend its CHECKPOINT exactly when a peer lacks it (rule 17)"


def _check_state_serving(core: Core, peer: _Peer, height: Sequence) -> Iterator[str]:
    """The source serves a piece of its state at most once per interval. It then keeps that state
    for ``LEASE_INTERVALS`` (a *lease*), so that the peer can finish its download."""
    assert core.store is not None
    if core.store.piece(core.stable, MANIFEST) is None:
        return
    for after in (1, 0, 1):
        peer.fetch(core.stable, MANIFEST, after=after)
        if peer.got(State) != bool(after):
            yield "would not serve a piece of its state once per status interval (rule 32)"
    peer.fetch(height, f"{BLOCK}{height + 1}")
    if height < core.executed and peer.blocks != [height + 1]:
        yield f"would not serve block {height + 1} after a state transfer (rule 22)"
    for intervals, leased in (LEASE_INTERVALS - 1, (max(core.stable, height),)), (2, ()):
        peer.wait(intervals)
        if peer.source.catch_up.leases.heights(peer.source.now_us) != leased:
            yield f"would not lease a fetched state for {LEASE_INTERVALS} intervals (rule 22)"


def _check_tip_feed(core: Core, peer: _Peer, height: Sequence) -> Iterator[str]:
    """A peer that asks for the newest blocks (``TIP``) gets each of them once. It also gets those
    that are executed later, until it has been silent for ``FEED_INTERVALS``."""
    if core.executed + 3 - height > min(core.limits.blocks_per_resend, core.limits.batches_ahead):
        return
    peer.fetch(height, TIP)
    received = peer.blocks
    if received:
        peer.fetch(received[0], TIP)
        received += peer.blocks
    for after in (0, 1, FEED_INTERVALS):
        peer.await_block(after=after)
        received += peer.blocks
    if received != list(range(height + 1, core.executed + 3)):
        yield f"would not send each block after {height} once while a peer asks for them (rule 17)"


def _check_replays(core: Core, peer: _Peer, height: Sequence) -> Iterator[str]:
    """A replayed STATUS gets no answer, and a replayed checkpoint costs no signature check."""
    source, certified = peer.source, core.checkpoints.certified
    peer.report(height + 1)
    for _ in range(SILENCE - 1):
        peer.report(height)
        if source.out:
            yield "would answer a STATUS that is older than its sender's last (rule 32)"
    if certified is not None:
        cost = source.finish()[-1:]  # the last effect counts the signatures verified so far
        source.membership.on_state_proof(StateProof(*core.origin, (certified,)))
        if source.finish()[-1:] != cost:
            yield "would verify the proof of its stable checkpoint again (rule 32)"


def _check_idle_back_off(core: Core, peer: _Peer, height: Sequence) -> Iterator[str]:
    """An idle source stops sending its STATUS to a quorum of peers that have confirmed its state,
    but keeps sending it to the other peers.

    It sends to everyone again once a peer is ahead, or the confirmations have expired.
    """
    if peer.source.catch_up.is_missing_something():
        return
    confirming, slots = core.others[: core.committee.quorum - 1], core.catch_up.slots()
    for _ in range(CONFIRMED_TICKS + 2):
        peer.await_status()
        for member in confirming:
            peer.report(core.executed, after=0, sender=member, slots=slots)
    if peer.await_status() != set(core.others).difference(confirming):
        yield "would not send its idle STATUS to just the peers that haven't confirmed it (rule 17)"
    if height % 2:  # a coin toss between the two reasons to send again
        peer.wait(VALID_INTERVALS)
    else:
        peer.report(core.executed + 1)
    if not all(peer.await_status().issuperset(core.others) for _ in range(2)):
        yield "would not ask all peers again when it may have been left behind (rule 17)"


def _check_bad_source(core: Core, peer: _Peer, height: Sequence) -> Iterator[str]:
    """When the replica itself downloads a state, it stops asking a member that lacks the state or
    forges a piece of it."""
    transfer, sources = peer.source.transfer, peer.source.transfer.sources
    transfer.target = Target(height, core.chain)
    for piece, avoided in (b"", sources.without), (b"forged", sources.refused):
        peer.wait(1)
        # The replica plays the bad member too, because it can sign only with its own key.
        sources.asked[MANIFEST] = {core.id: core.now_us}
        if answer := peer.source.sign(State(*core.origin, height, MANIFEST, piece)):
            transfer.on_state(answer)
            if core.id not in avoided:
                yield "would keep asking a source that cannot supply a state (rule 22)"


_CONVERSATIONS: Final = (
    _check_bad_source,
    _stuck,
    _check_stuck_observer,
    _check_checkpoint_resend,
    _check_state_serving,
    _check_tip_feed,
    _check_replays,
    _check_idle_back_off,
)
