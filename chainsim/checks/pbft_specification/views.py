"""The PBFT specification's rules for view changes (rules 12 to 20 of consensus/pbft/README.md).

Each ``…_violation`` function judges a validator's step or message against ``Facts``, the known
state of the run. It returns the reason why the step or message is forbidden, or "" if it is
allowed. Most are written as generators of all reasons. The decorator ``first_unwaived`` makes them
return the first reason whose rule the protocol under test has not *waived* (opted out of).

Q is the size of a quorum. An *epoch* is a period with one validator set, which an ``era``
describes. ``facts.real`` says whether a node can have signed a statement. A validator's ``place``
is the tuple (epoch, view, whether the view is active). The place is None after a restart, and then
every epoch is tried. ``node.wanted`` holds the view that each peer has asked for, by epoch.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from chainsim.checks.pbft_specification.facts import (
    CHECKPOINT,
    PREPARE,
    PROPOSAL,
    Certificate,
    Era,
    Facts,
    NewView,
    Validator,
    ViewChange,
)
from chainsim.checks.pbft_specification.waivers import first_unwaived, unless_waived


@first_unwaived
def leave_view_violation(facts: Facts, node: Validator, view: int) -> Iterator[str]:
    """Rules 15 and 18 to 20: a validator may leave for the next view after a time-out or an invalid
    NEW-VIEW, and for any higher view that f+1 others request or exceed."""
    place = node.place
    if place is not None and view <= place[1]:
        yield f"rule 12: sent a VIEW-CHANGE for view {view} while in view {place[1]}"
    if node.timer and (place is None or view == place[1] + 1):
        return
    eras = facts.eras if place is None else facts.eras[place[0] : place[0] + 1]
    for era in eras:
        epoch, wanted = era.epoch, node.wanted.get(era.epoch, {})
        others = [v for name, v in wanted.items() if name != node.name and name in era.members]
        if sum(v >= view for v in others) >= era.weak_quorum:
            return
        # A validator that awaits a view may move on if that view's primary is Byzantine (not among
        # the honest ``facts.validators``) and has sent a NEW-VIEW, which may have been invalid.
        pending = place is None or (not place[2] and view == place[1] + 1)
        invalid = (
            era.primary(view - 1) not in facts.validators and (epoch, view - 1) in node.new_views
        )
        if pending and invalid:
            return
    yield (
        f"rules 18 to 20: left for view {view}, though no timer ran out, fewer than f+1 others "
        "want it, and no NEW-VIEW was invalid"
    )


def certificate_violation(facts: Facts, era: Era, entry: Certificate) -> str:
    """Rule 13: a prepared certificate needs the primary's proposal and Q-1 backups' PREPAREs."""
    where = (era.epoch, entry.view, entry.sequence, entry.digest)
    primary = era.primary(entry.view)
    if entry.proposer != primary or not facts.real(primary, (PROPOSAL, *where)):
        return f"{primary}, the primary of view {entry.view}, never proposed it"
    vote = (PREPARE, *where)
    backups = {
        name
        for name, statement in entry.votes
        if statement == vote and name != primary and name in era.members and facts.real(name, vote)
    }
    if len(backups) < era.quorum - 1:
        return f"{len(backups)} distinct backups prepared it, {era.quorum - 1} are needed"
    return ""


@first_unwaived
def view_change_violation(facts: Facts, message: ViewChange) -> Iterator[str]:
    """Rule 13: a VIEW-CHANGE must come from a member, with valid certificates and checkpoint."""
    if message.name in facts.validated:
        return
    era = facts.era(message.epoch)
    if era is None or message.sender not in era.members:
        yield f"rule 13: {message.sender} is not a member in epoch {message.epoch}"
        return
    last = message.stable
    for entry in message.prepared:
        if not last < entry.sequence <= message.stable + facts.window:
            yield f"rule 13: prepared entry {entry.sequence} is out of order or out of range"
        last = entry.sequence
        if not 0 <= entry.view < message.view:
            yield f"rule 13: a prepared certificate has the invalid view {entry.view}"
        fault = certificate_violation(facts, era, entry)
        if fault:
            yield f"rule 13: invalid prepared certificate at sequence {entry.sequence}: {fault}"
    yield from _stable_proof_faults(facts, message)


def _stable_proof_faults(facts: Facts, message: ViewChange) -> Iterator[str]:
    """Rule 13: a VIEW-CHANGE must prove its stable checkpoint with a quorum of CHECKPOINTs."""
    if message.stable == 0:
        if message.proof:
            yield "rule 13: a CHECKPOINT is listed for the genesis"
        return
    # The checkpoint that began this epoch was signed by the previous epoch's validators (rule 27).
    era = facts.era_at(message.stable)
    signers = {
        signer
        for signer, sequence, digest in message.proof
        if sequence == message.stable
        and digest == message.proof[0][2]
        and signer in era.members
        and facts.real(signer, (CHECKPOINT, era.epoch, 0, sequence, digest))
    }
    if len(signers) < era.quorum:
        yield (
            f"rule 13: the VIEW-CHANGE has {len(signers)} CHECKPOINTs for {message.stable}, "
            f"{era.quorum} are needed"
        )


@first_unwaived
def send_view_change_violation(facts: Facts, node: Validator, message: ViewChange) -> Iterator[str]:
    """Rules 13 and 23: a VIEW-CHANGE must hold a certificate for each COMMIT that its sender sent
    above the stable checkpoint."""
    if fault := view_change_violation(facts, message):
        yield fault
    shown = {entry.sequence: entry for entry in message.prepared}
    for sequence, (epoch, view, digest) in node.committed_out.items():
        if epoch != message.epoch or sequence <= message.stable:
            continue
        entry = shown.get(sequence)
        if entry is None or entry.view < view:
            yield f"rule 13: its VIEW-CHANGE omits {sequence}, which it committed in view {view}"
        elif entry.view == view and entry.digest != digest:
            yield f"rule 13: its VIEW-CHANGE contradicts its COMMIT at sequence {sequence}"


def reproposable_digests(
    facts: Facts, view_changes: Iterable[ViewChange]
) -> dict[int, frozenset[bytes]]:
    """Rule 14: map each sequence number to the digests that a NEW-VIEW may re-propose for it: those
    of the certificates with the highest view, or else the null digest."""
    messages = tuple(view_changes)
    low = max((message.stable for message in messages), default=0)
    entries = [e for message in messages for e in message.prepared if e.sequence > low]
    high = max((entry.sequence for entry in entries), default=low)
    order = {}
    for sequence in range(low + 1, high + 1):
        here = [entry for entry in entries if entry.sequence == sequence]
        highest = max((entry.view for entry in here), default=-1)
        digests = frozenset(entry.digest for entry in here if entry.view == highest)
        order[sequence] = digests or frozenset((facts.null,))
    return order


@first_unwaived
def new_view_violation(
    facts: Facts, message: NewView, known: Mapping[tuple[str, bytes], ViewChange]
) -> Iterator[str]:
    """Rules 14 and 15: a NEW-VIEW must come from the primary, cite a quorum of valid VIEW-CHANGEs
    among those in ``known``, and propose the batches that they determine."""
    era = facts.era(message.epoch)
    if era is None or message.sender != era.primary(message.view):
        yield f"rule 15: NEW-VIEW {message.view} is from {message.sender}, not its primary"
    voters: dict[str, ViewChange] = {}
    for sender, name in message.named:
        view_change = known.get((sender, name))
        if view_change is None:
            yield f"rule 15: the NEW-VIEW names a VIEW-CHANGE of {sender} that never arrived"
            return  # the right batches are unknown without it
        if (view_change.epoch, view_change.view) != (message.epoch, message.view):
            yield f"rule 15: the NEW-VIEW has a VIEW-CHANGE of {sender} for view {view_change.view}"
        if fault := view_change_violation(facts, view_change):
            yield f"rule 15: the VIEW-CHANGE of {sender} is invalid: {fault}"
        voters[sender] = view_change
    if era is not None and len(voters) < era.quorum:
        yield f"rule 15: the NEW-VIEW has {len(voters)} of {era.quorum} needed VIEW-CHANGEs"
    order = reproposable_digests(facts, voters.values())
    if [sequence for _, _, sequence, _ in message.proposals] != list(order):
        yield "rule 14: the NEW-VIEW's sequence numbers don't follow from its VIEW-CHANGEs"
    for _, _, sequence, digest in message.proposals:
        if digest not in order.get(sequence, ()):
            yield f"rule 14: the NEW-VIEW has a wrong digest at slot {sequence}"


def prescribed_by(message: NewView) -> dict[int, frozenset[bytes]]:
    """The digest that a valid NEW-VIEW proposes again at each sequence number."""
    return {sequence: frozenset((digest,)) for _, _, sequence, digest in message.proposals}


class ViewEntry(NamedTuple):
    """A view that may be entered, with the digests that its NEW-VIEW prescribes (rule 14)."""

    epoch: int
    view: int
    order: dict[int, frozenset[bytes]] | None
    """Sequence number -> the allowed digests. None if the validator is the view's primary, whose
    NEW-VIEW is validated when it is sent, or if only a waiver allows the step."""


def check_view_entry(facts: Facts, node: Validator, view: int) -> tuple[str, list[ViewEntry]]:
    """Rule 15: entering a view needs a valid NEW-VIEW, and no own VIEW-CHANGE for a higher view.

    Returns the reason why the step is forbidden, or "", and a ``ViewEntry`` for each NEW-VIEW that
    allows the step.
    """
    place = node.place
    entered = place is not None and view == place[1] and place[2] and not node.resuming
    if place is not None and (view < place[1] or entered) and 15 not in facts.waived:
        return f"rule 15: entered view {view} while in view {place[1]}", []
    entries: list[ViewEntry] = []
    why = f"rule 15: entered view {view} without a NEW-VIEW for it"
    eras = facts.eras if place is None else facts.eras[place[0] : place[0] + 1]
    for era in eras:
        here = (era.epoch, view)
        # ``node.left`` is the (epoch, view) of its latest VIEW-CHANGE.
        if here < node.left and 15 not in facts.waived:
            why = f"rule 15: entered view {view} after its VIEW-CHANGE for {node.left[1]}"
        elif era.primary(view) == node.name:
            wanted = node.wanted.get(era.epoch, {})
            others = {name for name, v in wanted.items() if v >= view and name in era.members}
            if len(others | {node.name}) >= era.quorum or here in node.entered:
                entries.append(ViewEntry(*here, None))
            else:
                why = f"rule 14: opened view {view} on {len(others | {node.name})} VIEW-CHANGEs"
        else:
            for message in node.new_views.get(here, {}).values():
                fault = new_view_violation(facts, message, node.view_changes)
                why = fault or why
                if not fault:
                    entries.append(ViewEntry(*here, prescribed_by(message)))
    if entries:
        return "", entries
    if unless_waived(facts, why):
        return why, []
    return "", [ViewEntry(era.epoch, view, None) for era in eras]
