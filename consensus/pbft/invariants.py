"""Self-checks of a PBFT replica, which the simulator runs between events to find bugs early.

``violations`` describes each way in which the replica's state is inconsistent, such as a quorum of
votes that it has not acted on. ``promises`` lists what the replica has committed itself to, and so
must still know after a crash. Both read the components' private tables and change nothing. The
checks that all protocols share are in ``consensus.common.self_checks.invariants`` (``common``).

A *slot* is the state of one sequence number. ``current_view.began`` has the NEW-VIEW with which the
replica last entered a view, and ``current_view.left`` its pending VIEW-CHANGE. ``entrance.entries``
has the NEW-VIEWs that it is still checking, by sender. Rule numbers are those of ``README.md``.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from itertools import islice
from typing import Final

from consensus.certificates import signed_by_member
from consensus.common.self_checks import invariants as common
from consensus.common.self_checks.invariants import Timers, support
from consensus.messages import NULL_DIGEST, Message, NewView, PrePrepare, ViewChange
from consensus.pbft.core import Core
from consensus.pbft.new_view import new_view_is_well_formed, select
from consensus.pbft.normal_case import HELD
from consensus.pbft.proposing import BATCH, PACE
from consensus.pbft.slot import Phase, Slot
from consensus.pbft.timeouts import FILL, NEW_VIEW, REQUEST
from consensus.pbft.view_entrance import PendingNewView
from consensus.records import AcceptedRecord
from consensus.replica_state.promises import Promises

_SLOTS_TRIED: Final = 4
"""The number of slots whose COMMITs ``_evidence`` examines."""


def promises(core: Core) -> Promises:
    """The view, votes and prepared certificates that a boot must restore."""
    votes = core.guard.signed_at((core.committee.epoch, core.view))
    # The view counts as entered once its NEW-VIEW is logged, even if a batch is still missing.
    entered = core.slot_view == core.view
    locks = {}
    for sequence, slot in core.slots.items():
        if entered and slot.pre_prepare is not None:
            votes["accepted PRE-PREPARE", sequence] = slot.pre_prepare.digest
        if slot.certificate is not None:
            batch = slot.known_batch(slot.certificate.digest)
            locks[sequence] = slot.certificate.view, batch and batch.digest
    began, left = core.current_view.began, core.current_view.left
    if entered:
        votes.pop(("signed VIEW-CHANGE", 0), None)  # the view's NEW-VIEW replaces it
        if began is not None:
            votes["NEW-VIEW to resend", 0] = began.new_view.digest_bytes
    elif left is not None and core.id not in core.entrance.entries:
        votes["VIEW-CHANGE to resend", 0] = left.view_change.digest_bytes
    turn = 0, core.view, entered  # The 0 is a height, which only QBFT's rounds need.
    return common.promises(core, turn=turn, votes=votes, locks=locks, settled=core.stable)


def violations(core: Core, timers: Timers) -> Iterator[str]:
    """Describe each invariant that the replica breaks."""
    yield from common.violations(core, timers)
    # Timer -> whether the replica believes that it is running.
    awaited = {
        HELD: bool(core.normal._held),
        BATCH: core.proposer._batch_armed,
        REQUEST: core.timeouts._armed,
        NEW_VIEW: core.timeouts._new_view_running,
    }
    yield from common.unset(timers, awaited)
    yield from _buffers(core)
    yield from _new_views(core)
    yield from _prepared_batches(core)
    low, high, executed = core.stable, core.stable + core.parameters.window, core.executed
    for sequence, slot in core.slots.items():
        if not low < sequence <= high:
            yield f"keeps slot {sequence} outside its window"
        if sequence > executed and slot.pre_prepare is not None:
            yield from _slot(core, slot)
    if not core.may.sign:
        return
    if common.is_sampled(core):
        yield from _evidence(core)
    asked_views = [change.view for change in core.views.received.values()]
    if asked_views and sum(view > core.view for view in asked_views) > core.committee.f:
        yield "has not joined f+1 others that ask for a later view (rule 19)"
    if core.active:
        yield from _deadlines(core, timers)
        yield from _active_view(core, timers)
        return
    quorum, is_leader = core.committee.quorum, core.leader == core.id
    if sum(view >= core.view for view in asked_views) >= quorum and NEW_VIEW not in timers:
        yield f"has a quorum for view {core.view}, and no timer for it (rule 20)"
    if (
        is_leader
        and asked_views.count(core.view) >= quorum
        and core.id not in core.entrance.entries
    ):
        yield f"has a quorum for its own view {core.view}, and sent no NEW-VIEW (rule 14)"
    if core.current_view.left is not None:
        yield from common.withheld(core, [core.current_view.left.view_change], core.catch_up.resend)


def _buffers(core: Core) -> Iterator[str]:
    """Check that buffered messages are authentic, and that none is overdue for handling."""
    early = [vote for kept in core.normal.future._kept.values() for vote in kept.values()]
    yield from common.forged(core, early)
    for message in early:
        if core.active and message.view == core.view and message.sequence <= core.high:
            yield f"still buffers a {message.TYPE.upper()} of its view and window (rule 12)"
    for entry in core.entrance.entries.values():
        if (entry.new_view.view, False) < (core.view, core.active):
            yield f"still examines the NEW-VIEW of the past view {entry.new_view.view} (rule 12)"


def _new_views(core: Core) -> Iterator[str]:
    """Check that a valid NEW-VIEW is kept until complete, then entered with all its proposals."""
    entries, offered = core.entrance.entries, core.entrance.offered
    for entry in entries.values():
        if _is_complete(core, entry):
            yield f"has all it needs for view {entry.new_view.view}, and has not entered (rule 15)"
    if offered is not None and offered.sender not in entries and _is_acceptable(core, offered):
        yield f"has dropped the valid NEW-VIEW of view {offered.view} (rule 15)"
    if core.active and core.current_view.began is not None:
        for proposal in core.current_view.began.new_view.pre_prepares:
            slot = core.slots.get(proposal.sequence)
            if core.stable < proposal.sequence <= core.high and not (slot and slot.pre_prepare):
                yield f"entered view {core.view} without its slot {proposal.sequence} (rule 15)"


def _named_changes(core: Core, new_view: NewView) -> list[ViewChange]:
    """The valid VIEW-CHANGEs at hand that ``new_view`` names."""
    received = core.views.received.values()
    return [vc for vc in received if (vc.sender, vc.digest_bytes) in new_view.view_changes]


def _is_complete(core: Core, entry: PendingNewView) -> bool:
    """Whether the VIEW-CHANGEs, the checkpoint and the batches of a NEW-VIEW are all at hand."""
    # The replica doesn't look up its own VIEW-CHANGE if it signed it only after the NEW-VIEW came.
    # It fetches it like any other, so count it only if ``entry`` has it.
    voters = {vc.sender: vc for vc in _named_changes(core, entry.new_view) if vc.sender != core.id}
    voters.update(entry.view_changes)
    if len(voters) < core.committee.quorum:
        return False
    # A replica whose state is wrong can't adopt a checkpoint, although it has executed that far.
    reached = core.stable if core.suspect else max(core.stable, core.executed)
    if any(change.stable > reached for change in voters.values()):
        return False
    return all(_has_batch(core, entry, proposal) for proposal in entry.new_view.pre_prepares)


def _has_batch(core: Core, entry: PendingNewView, proposal: PrePrepare) -> bool:
    """Whether a proposal in a NEW-VIEW needs no batch, or the replica should have found the
    batch."""
    if proposal.sequence <= core.stable or proposal.digest in (NULL_DIGEST, *entry.batches):
        return True
    slot = core.slots.get(proposal.sequence)
    if slot is None or slot.known_batch(proposal.digest) is None or core.execution.running:
        return False
    # If the batch came after the NEW-VIEW, in a late proposal of an earlier view, the replica finds
    # it only at the next status timer. Until then it is right to wait.
    return entry.received_us is None or slot.accepted_us < entry.received_us


def _is_acceptable(core: Core, new_view: NewView) -> bool:
    """Whether the VIEW-CHANGEs at hand prove ``new_view`` valid, and its view is still to come."""
    view, committee = new_view.view, core.committee
    # ``uncovered`` is data that the signature doesn't cover; a replica ignores such a message.
    if (view, False) < (core.view, core.active) or new_view.uncovered:
        return False
    if new_view.sender != committee.primary(view) or new_view.sender == core.id:
        return False
    voters = [change for change in _named_changes(core, new_view) if change.view == view]
    if len(voters) < committee.quorum or new_view.epoch != core.configurations.newest.epoch:
        return False
    # Unlike ``core.authentic``, this doesn't add to the replica's CPU work.
    authentic = partial(signed_by_member, core.chain, committee, core._verify)
    return (
        select(voters).proposals == tuple((p.sequence, p.digest) for p in new_view.pre_prepares)
        and authentic(new_view)
        and new_view_is_well_formed(new_view, committee, core.parameters.window, authentic)
    )


def _prepared_batches(core: Core) -> Iterator[str]:
    """Check that the batch of each prepared certificate is kept, in memory and in the vote log.

    A later view may have to propose that batch again, and perhaps no peer has it.
    """
    for sequence, slot in core.slots.items():
        certificate, proposal = slot.certificate, slot.pre_prepare
        if certificate is None or certificate.digest == NULL_DIGEST:
            continue
        batch = slot.known_batch(certificate.digest)
        if batch is None:
            yield f"has lost the batch that it prepared for slot {sequence} (rule 13)"
        elif sequence > core.executed and (proposal is None or proposal.batch is not batch):
            # The vote log has this batch only in the proposal of an earlier view.
            logged = (r.pre_prepare.batch for r in core.records() if type(r) is AcceptedRecord)
            if batch not in logged:
                yield f"would drop the prepared batch of slot {sequence} from its log (rule 23)"


def _evidence(core: Core) -> Iterator[str]:
    """Check that no pair of this honest replica's messages passes as proof of misbehaviour."""
    began, left = core.current_view.began, core.current_view.left
    changes = (*(began.view_changes if began else ()), *([left.view_change] if left else ()))
    for change in (change for change in changes if change.sender == core.id):
        for slot in islice(core.slots.values(), _SLOTS_TRIED):
            votes = slot.decision.commits if slot.decision else slot.commits.votes.values()
            yield from common.framed(core, votes, change)
    if began is not None:
        for proofs in began.view_changes, began.view_changes[:1]:
            yield from common.framed(core, [began.new_view], began.new_view, proofs)


def _slot(core: Core, slot: Slot) -> Iterator[str]:
    """Check that the replica has taken every step that a slot's votes allow."""
    proposal, quorum = slot.pre_prepare, core.committee.quorum
    assert proposal is not None
    yield from common.invalid(core, proposal)
    where = f"slot {slot.sequence} in view {proposal.view}"
    if slot.phase is Phase.PREPARED and support(slot.commits, proposal.digest) >= quorum:
        yield f"has a quorum of COMMITs for {where}, which is not committed (rule 5)"
    if slot.decision is not None and slot.sequence == core.executed + 1 and not core.suspect:
        yield f"has decided the next {where}, and not executed it (rule 6)"
    if not core.active or not core.may.sign:
        return
    if slot.phase is Phase.PRE_PREPARED and support(slot.prepares, proposal.digest) >= quorum - 1:
        yield f"has enough PREPAREs for {where}, which is not prepared (rule 4)"
    if proposal.sender != core.id and core.position not in slot.prepares.votes:
        yield f"accepted {where} without a PREPARE (rule 3)"
    if slot.phase is Phase.PREPARED and core.position not in slot.commits.votes:
        yield f"prepared {where} without a COMMIT (rule 4)"


def _deadlines(core: Core, timers: Timers) -> Iterator[str]:
    """Check that all waiting work has a deadline, so that a silent primary gets replaced."""
    deadlines = core.timeouts._deadlines
    for client in (*core.pool.oldest(), *((FILL,) if core.membership.must_fill else ())):
        due_us = deadlines[client][1] if client in deadlines and REQUEST in timers else None
        if due_us is None or due_us > core.now_us + core.request_timeout_us:
            work = f"the request of {client}" if client else "the last slots of the epoch"
            yield f"has no deadline within one time-out for {work} (rule 18)"


def _active_view(core: Core, timers: Timers) -> Iterator[str]:
    """Check that a primary with work proposes, and that no request or vote can get stuck."""
    slots = [slot for slot in core.slots.values() if slot.pre_prepare is not None]
    running = [slot for slot in slots if slot.sequence > core.executed]
    has_work = len(core.pool) or core.membership.must_fill
    is_free = not running and core.proposer._next <= core.high
    if core.leader == core.id and has_work and is_free and not (BATCH in timers or PACE in timers):
        yield "is the primary with work and a free slot, and doesn't propose (rule 7)"
    began = core.current_view.began
    if began is not None and core.stable == max(change.stable for change in began.view_changes):
        # No checkpoint has discarded proposals of this view yet, so each request that is marked as
        # proposed must be in one of the slots.
        yield from common.stranded(core, (slot.pre_prepare for slot in slots))
    sent: list[Message | None] = []
    for slot in running:
        sent += slot.prepares.votes.get(core.position), slot.commits.votes.get(core.position)
        if core.leader == core.id and not core.pacer.is_limiting:
            sent.append(slot.pre_prepare)
    yield from common.withheld(core, list(filter(None, sent)), core.catch_up.resend)
