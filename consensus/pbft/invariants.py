"""Self-checks of a PBFT replica, which the simulator runs between events to find bugs early.

Most checks say that the replica has taken every step that it could take. For example, a prepared
replica that holds a quorum of COMMITs must have committed. Resends and view changes would hide such
a missed step, and the chain would merely be slow. ``violations`` runs all checks. ``promises``
lists what the replica must still know after a crash. Neither function changes the replica.

``core`` is the replica's state, and a *slot* is its state for one sequence number. ``core.stable``
is the sequence number of the stable checkpoint, and ``core.high`` is the high watermark.
``core.active`` is false during a view change; ``core.view`` is then the view being asked for.
``core.suspect`` means that the replica's state differs from a quorum's.

``current_view.began`` has the NEW-VIEW of the last view entered (None in view 0), and ``left`` has
the replica's own VIEW-CHANGE during a view change. ``entrance.entries`` has, by sender, the pending
NEW-VIEWs whose views the replica has yet to enter, including its own.

Rule numbers refer to ``README.md``. The module ``common`` has the checks that QBFT uses too.
"""

from collections.abc import Iterator
from functools import partial
from itertools import islice
from typing import Final

from consensus.certificates import signed_by_member
from consensus.common.self_checks import invariants as common
from consensus.common.self_checks.invariants import Timers, support
from consensus.messages import NULL_DIGEST, Message, NewView, PrePrepare, ViewChange
from consensus.pbft.core import Core
from consensus.pbft.new_view import new_view_flaw, select
from consensus.pbft.normal_case import HELD
from consensus.pbft.proposing import BATCH, PACE
from consensus.pbft.slot import Phase, Slot
from consensus.pbft.timeouts import FILL, NEW_VIEW, REQUEST
from consensus.pbft.view_entrance import PendingNewView
from consensus.records import AcceptedRecord
from consensus.replica_state.promises import Promises

_EVIDENCE_SLOT_COUNT: Final = 4


def promises(core: Core) -> Promises:
    """Return the view, votes and prepared certificates that the replica must restore after a crash.

    The simulator compares this snapshot with the restarted replica. ``votes`` maps (label, sequence
    number) to a digest, as in ``("signed PREPARE", 7)``. Messages about a whole view have the
    number 0. ``locks`` maps each prepared slot to (view of its certificate, digest of its batch).
    """
    # The guard, which prevents conflicting votes, knows all that the replica signed in this view.
    votes = core.guard.signed_at((core.committee.epoch, core.view))
    # ``slot_view`` is the last view whose NEW-VIEW the replica wrote to disk. That view counts as
    # entered here, even if the replica is still fetching a batch for it.
    entered = core.slot_view == core.view
    locks = {}
    for sequence, slot in core.slots.items():
        if entered and slot.pre_prepare is not None:
            votes["accepted PRE-PREPARE", sequence] = slot.pre_prepare.digest
        if slot.certificate is not None:
            batch = slot.known_batch(slot.certificate.digest)
            locks[sequence] = slot.certificate.view, batch.digest if batch else None
    began, left = core.current_view.began, core.current_view.left
    if entered:
        votes.pop(("signed VIEW-CHANGE", 0), None)  # the view's NEW-VIEW replaces it
        if began is not None:
            votes["NEW-VIEW to resend", 0] = began.new_view.digest_bytes
    # A new primary that has made its NEW-VIEW needn't resend its VIEW-CHANGE.
    elif left is not None and core.id not in core.entrance.entries:
        votes["VIEW-CHANGE to resend", 0] = left.view_change.digest_bytes
    turn = 0, core.view, entered  # (block height, view, is entered); only QBFT uses the height
    return common.promises(core, turn=turn, votes=votes, locks=locks, settled=core.stable)


def violations(core: Core, timers: Timers) -> Iterator[str]:
    """Yield a description of each invariant that the replica breaks; nothing if all is well."""
    yield from common.violations(core, timers)
    # HELD wakes proposals that are dated in the future, BATCH ends the wait for a fuller batch, and
    # REQUEST and NEW_VIEW are the time-outs that start a view change.
    believed_running = {
        HELD: bool(core.normal._held),
        BATCH: core.proposer._batch_armed,
        REQUEST: core.timeouts._armed,
        NEW_VIEW: core.timeouts._new_view_running,
    }
    yield from common.timer_defects(timers, believed_running)
    yield from _check_buffers(core)
    yield from _check_new_views(core)
    yield from _check_prepared_batches(core)
    low, high, executed = core.stable, core.stable + core.parameters.window, core.executed
    for sequence, slot in core.slots.items():
        if not low < sequence <= high:
            yield f"keeps slot {sequence} outside its window"
        if sequence > executed and slot.pre_prepare is not None:
            yield from _check_slot_steps(core, slot)
    if not core.may.sign:
        return
    if common.is_sampled(core):  # true only now and then, because this check is slow
        yield from _check_false_evidence(core)
    asked_views = [change.view for change in core.views.received.values()]
    if asked_views and sum(view > core.view for view in asked_views) > core.committee.f:
        yield "has not joined f+1 others that ask for a later view (rule 19)"
    if core.active:
        yield from _check_deadlines(core, timers)
        yield from _check_active_view(core, timers)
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


def _check_buffers(core: Core) -> Iterator[str]:
    """Check the messages that the replica keeps for later.

    A message for a later view, or above the high watermark, waits in a buffer. It must have a valid
    signature, and must leave the buffer as soon as the replica can handle it.
    """
    early = [vote for kept in core.normal.future._kept.values() for vote in kept.values()]
    yield from common.signature_defects(core, early)
    for message in early:
        if core.active and message.view == core.view and message.sequence <= core.high:
            yield f"still buffers a {message.TYPE.upper()} of its view and window (rule 12)"
    for entry in core.entrance.entries.values():
        if entry.new_view.view < core.view or (entry.new_view.view == core.view and core.active):
            yield f"still examines the NEW-VIEW of the past view {entry.new_view.view} (rule 12)"


def _check_new_views(core: Core) -> Iterator[str]:
    """Check that the replica acts on a valid NEW-VIEW.

    A NEW-VIEW has only the digests of its VIEW-CHANGEs and batches, so the replica may have to
    fetch some of them. Meanwhile it must keep the NEW-VIEW. Once it has everything, it must enter
    the view and accept all the NEW-VIEW's proposals.
    """
    pending, last_received = core.entrance.entries, core.entrance.offered
    for entry in pending.values():
        if _can_enter_view(core, entry):
            yield f"has all it needs for view {entry.new_view.view}, and has not entered (rule 15)"
    if (
        last_received is not None
        and last_received.sender not in pending
        and _is_acceptable(core, last_received)
    ):
        yield f"has dropped the valid NEW-VIEW of view {last_received.view} (rule 15)"
    if core.active and core.current_view.began is not None:
        for proposal in core.current_view.began.new_view.pre_prepares:
            slot = core.slots.get(proposal.sequence)
            if core.stable < proposal.sequence <= core.high and not (slot and slot.pre_prepare):
                yield f"entered view {core.view} without its slot {proposal.sequence} (rule 15)"


def _cited_changes(core: Core, new_view: NewView) -> list[ViewChange]:
    """Return the valid VIEW-CHANGEs that the replica has received and ``new_view`` refers to."""
    received = core.views.received.values()
    return [vc for vc in received if (vc.sender, vc.digest_bytes) in new_view.view_changes]


def _can_enter_view(core: Core, entry: PendingNewView) -> bool:
    """Whether the replica has all that it needs to enter the view of the NEW-VIEW in ``entry``.

    It needs a quorum of the VIEW-CHANGEs that the NEW-VIEW refers to, the state at their highest
    checkpoint, and the batch of each proposal.
    """
    # The replica may have signed its own VIEW-CHANGE after the NEW-VIEW came. It then doesn't look
    # that message up, but fetches it from peers. So its own counts only once ``entry`` has it.
    voters = {vc.sender: vc for vc in _cited_changes(core, entry.new_view) if vc.sender != core.id}
    voters.update(entry.view_changes)
    if len(voters) < core.committee.quorum:
        return False
    has_state_up_to = core.stable if core.suspect else max(core.stable, core.executed)
    if any(change.stable > has_state_up_to for change in voters.values()):
        return False
    return all(_has_batch(core, entry, proposal) for proposal in entry.new_view.pre_prepares)


def _has_batch(core: Core, entry: PendingNewView, proposal: PrePrepare) -> bool:
    """Whether the replica can be expected to have the batch for one proposal of a NEW-VIEW."""
    if proposal.sequence <= core.stable or proposal.digest in (NULL_DIGEST, *entry.batches):
        return True
    # The slot may still hold the batch from an earlier view. A replica that is in the middle of
    # executing a block isn't yet expected to use it.
    slot = core.slots.get(proposal.sequence)
    if slot is None or slot.known_batch(proposal.digest) is None or core.execution.running:
        return False
    # The replica looks into the slot when the NEW-VIEW arrives. A batch that reaches the slot later
    # is noticed only at the next periodic retry, so waiting is no bug then. ``received_us`` is None
    # if the replica made the NEW-VIEW itself, or read it from disk.
    return entry.received_us is None or slot.accepted_us < entry.received_us


def _is_acceptable(core: Core, new_view: NewView) -> bool:
    """Whether a correct replica would have to keep ``new_view``."""
    view, committee = new_view.view, core.committee
    # ``uncovered`` is data that the signature doesn't cover; a replica ignores such a message.
    if view < core.view or (view == core.view and core.active) or new_view.uncovered:
        return False
    if new_view.sender != committee.primary(view) or new_view.sender == core.id:
        return False
    voters = [change for change in _cited_changes(core, new_view) if change.view == view]
    # An epoch is the term of one set of validators. The NEW-VIEW must belong to the newest epoch.
    if len(voters) < committee.quorum or new_view.epoch != core.configurations.newest.epoch:
        return False
    # Signatures are checked directly, because ``core.authentic`` would cost the replica CPU time.
    authentic = partial(signed_by_member, core.chain, committee, core._verify)
    return (
        select(voters).proposals == tuple((p.sequence, p.digest) for p in new_view.pre_prepares)
        and authentic(new_view)
        and not new_view_flaw(new_view, committee, core.parameters.window, authentic)
    )


def _check_prepared_batches(core: Core) -> Iterator[str]:
    """Check that the replica keeps each batch that it has prepared, in memory and on disk.

    A later view may have to propose that batch again, and this replica may have the only copy.
    """
    for sequence, slot in core.slots.items():
        certificate, proposal = slot.certificate, slot.pre_prepare
        if certificate is None or certificate.digest == NULL_DIGEST:
            continue
        batch = slot.known_batch(certificate.digest)
        if batch is None:
            yield f"has lost the batch that it prepared for slot {sequence} (rule 13)"
        elif sequence > core.executed and (proposal is None or proposal.batch is not batch):
            # The batch was prepared in an earlier view, and isn't the slot's current proposal. The
            # log on disk is compacted to ``core.records()``, which must still include the batch.
            logged = (r.pre_prepare.batch for r in core.records() if type(r) is AcceptedRecord)
            if batch not in logged:
                yield f"would drop the prepared batch of slot {sequence} from its log (rule 23)"


def _check_false_evidence(core: Core) -> Iterator[str]:
    """Check that this honest replica can't be framed with its own signed messages.

    Anyone may submit two messages of a replica as proof that it misbehaved.
    ``common.framing_defects`` submits such pairs, and reports each pair that would be accepted as
    proof.
    """
    began, left = core.current_view.began, core.current_view.left
    changes = (*(began.view_changes if began else ()), *([left.view_change] if left else ()))
    for change in (change for change in changes if change.sender == core.id):
        for slot in islice(core.slots.values(), _EVIDENCE_SLOT_COUNT):
            votes = slot.decision.commits if slot.decision else slot.commits.votes.values()
            yield from common.framing_defects(core, votes, change)
    # Then accuse its NEW-VIEW of being invalid, citing all its VIEW-CHANGEs or only the first. That
    # accusation needs just one message, which is given twice.
    if began is not None:
        for proofs in began.view_changes, began.view_changes[:1]:
            yield from common.framing_defects(core, [began.new_view], began.new_view, proofs)


def _check_slot_steps(core: Core, slot: Slot) -> Iterator[str]:
    """Check that the replica has taken every step that the votes in one slot allow.

    With a quorum of 3, an accepted proposal and 2 PREPAREs must make the slot prepared, and the
    replica must then send its COMMIT. With 3 COMMITs, the slot must be committed.
    """
    proposal, quorum = slot.pre_prepare, core.committee.quorum
    assert proposal is not None
    yield from common.batch_defects(core, proposal)
    where = f"slot {slot.sequence} in view {proposal.view}"
    if slot.phase is Phase.PREPARED and support(slot.commits, proposal.digest) >= quorum:
        yield f"has a quorum of COMMITs for {where}, which is not committed (rule 5)"
    if slot.decision is not None and slot.sequence == core.executed + 1 and not core.suspect:
        yield f"has decided the next {where}, and not executed it (rule 6)"
    if not core.active or not core.may.sign:
        return
    # The primary sends no PREPARE, so one less than a quorum is enough.
    if slot.phase is Phase.PRE_PREPARED and support(slot.prepares, proposal.digest) >= quorum - 1:
        yield f"has enough PREPAREs for {where}, which is not prepared (rule 4)"
    # Votes are stored by the voter's position among the validators; ``core.position`` is our own.
    if proposal.sender != core.id and core.position not in slot.prepares.votes:
        yield f"accepted {where} without a PREPARE (rule 3)"
    if slot.phase is Phase.PREPARED and core.position not in slot.commits.votes:
        yield f"prepared {where} without a COMMIT (rule 4)"


def _check_deadlines(core: Core, timers: Timers) -> Iterator[str]:
    """Check that all waiting work has a deadline, so that a silent primary gets replaced."""
    # Client -> (number of its oldest waiting request, time at which that request is due).
    deadlines = core.timeouts._deadlines
    # Before the validators change, the remaining slots of their epoch must be filled, if need be
    # with empty blocks. That work has a deadline too, under the pseudo client FILL, whose id is "".
    fillers = [FILL] if core.membership.must_fill else []
    for client in (*core.pool.oldest(), *fillers):
        # A deadline counts only while the timer that enforces it is running.
        due_us = deadlines[client][1] if client in deadlines and REQUEST in timers else None
        if due_us is None or due_us > core.now_us + core.request_timeout_us:
            work = f"the request of {client}" if client else "the last slots of the epoch"
            yield f"has no deadline within one time-out for {work} (rule 18)"


def _check_active_view(core: Core, timers: Timers) -> Iterator[str]:
    """Check that nothing can get stuck while no view change is under way."""
    slots = [slot for slot in core.slots.values() if slot.pre_prepare is not None]
    in_flight = [slot for slot in slots if slot.sequence > core.executed]
    has_work = len(core.pool) or core.membership.must_fill
    is_free = not in_flight and core.proposer._next <= core.high
    # The primary may wait for a fuller batch (BATCH), or for its CPU to finish a block (PACE).
    if core.leader == core.id and has_work and is_free and not (BATCH in timers or PACE in timers):
        yield "is the primary with work and a free slot, and doesn't propose (rule 7)"
    # A request that the pool marks as proposed won't be picked again, so it must be in a slot.
    # That can be checked only until a checkpoint after the view's start discards slots.
    began = core.current_view.began
    if began is not None and core.stable == max(change.stable for change in began.view_changes):
        yield from common.stranded_request_defects(core, (slot.pre_prepare for slot in slots))
    # A peer that has missed one of the replica's messages must be able to get it again.
    sent: list[Message | None] = []
    for slot in in_flight:
        sent += slot.prepares.votes.get(core.position), slot.commits.votes.get(core.position)
        # An overloaded primary (``is_limiting``) may put off resending its proposal.
        if core.leader == core.id and not core.pacer.is_limiting:
            sent.append(slot.pre_prepare)
    yield from common.withheld(core, list(filter(None, sent)), core.catch_up.resend)
