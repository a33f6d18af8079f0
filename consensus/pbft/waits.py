"""Explains what a stalled PBFT replica is waiting for, for the report of a run that got stuck.

The text names the first missing item, who could send it, and the rule in ``README.md``, for example
``slot 7 in view 0: 2 more COMMITs, with none yet from v1, v2 (rule 5)``. Replicas that lack the
same item give equal texts. Most helpers return "" if nothing of their kind is missing. As in the
PBFT paper, a VIEW-CHANGE has a checkpoint proof C and prepared certificates P.

To cost nothing during a run, this module keeps no state and reads other components' private tables.
"""

from collections.abc import Iterable, Mapping
from typing import Final

from consensus.certificates import prepared_certificate_flaw
from consensus.common.state_transfer import MANIFEST
from consensus.common.waits import Halted, Idle
from consensus.messages import Vote
from consensus.pbft.core import Core
from consensus.pbft.new_view import view_change_is_valid
from consensus.pbft.slot import Phase, Slot
from consensus.pbft.timeouts import FILL
from consensus.pbft.view_entrance import PendingNewView
from consensus.types import NodeId, Sequence, View

MAX_NAMES: Final = 4
"""Maximum number of members listed by name in a diagnosis; the rest are counted."""


def waits_for(core: Core) -> str:
    """Describe what the replica waits for. If it lacks nothing, the text has the ``str`` subclass
    ``Idle`` or, if it has stopped for good, ``Halted``."""
    if core.halted:
        return Halted(f"nothing: halted, because {core.halted} (rule 33)")
    if core.muted:
        missing = _missing_state(core) or _missing_block(core)
        reason = f"no vote ever again, because {core.muted} (rule 11)"
        return f"{missing}; {reason}" if missing else Halted(f"nothing: {reason}")
    missing = _missing_state(core)
    view = "" if missing else _missing_for_next_view(core)
    if view:  # A replica still executes blocks during a view change, so it may lack both (rule 12).
        behind = _describe_lag(core, core.committee.weak_quorum)
        missing = f"{view}, and for {behind}" if behind else view
    elif not missing:
        missing = _missing_block(core) or _missing_request(core)
        if missing and _has_untimed_requests(core):
            missing += "; no timer watches over open requests (rule 18)"
    if not core.votes:
        return missing or Idle(f"nothing: not in the validator set of epoch {core.committee.epoch}")
    return missing or Idle("nothing: no open request is known here")


# -- a later state (rule 22) -----------------------------------------------------------------


def _missing_state(core: Core) -> str:
    """Describe what an unfinished state transfer lacks."""
    target, store = core.transfer.target, core.store
    if target is None or store is None:
        return "the end of a transfer that fetches nothing (rule 22)" if core.transferring else ""
    missing = [MANIFEST] if target.state is None else list(store.missing())
    if missing:
        return f"{_missing_piece(core, target.sequence, missing)} (rule 22)"
    if not target.proof:
        return f"a quorum of CHECKPOINTs for the state at {target.sequence}, which it has (rule 22)"
    return f"the state at {target.sequence} to be installed; all pieces are there (rule 22)"


def _missing_piece(core: Core, sequence: Sequence, missing: list[str]) -> str:
    """Describe the first missing state piece, the members asked for it, and the wait so far."""
    sources = core.transfer.sources
    asked = sources.asked.get(missing[0], {})
    text = f'piece "{missing[0] or "manifest"}" of the state at {sequence}'
    if len(missing) > 1:
        text += f" and {len(missing) - 1} more"
    if asked:
        waited_us = core.now_us - min(asked.values())
        text += f", which {_names_text(asked)} didn't send in {waited_us / 1_000_000:.1f} s"
    else:
        text += ", which is not requested from any peer"
    without = [id_ for id_ in core.others if id_ in sources.without]
    if without:
        whose = "all others" if without == list(core.others) else _names_text(without)
        text += f"; {whose} say that they have nothing of it"
    if sources.refused:
        text += f"; {_names_text(sources.refused)} sent wrong ones"
    return text


# -- another view (rules 12 to 20) -----------------------------------------------------------


def _missing_for_next_view(core: Core) -> str:
    """Describe what is missing to enter the pending view, or the view that peers are in."""
    view, peers = _view_of_others(core)
    is_confirmed = len(peers) >= core.committee.weak_quorum
    for entry in core.entrance.entries.values():
        if entry.new_view.view == (view if is_confirmed else core.view):
            return _missing_entry(core, entry)
    if is_confirmed:
        return f"the NEW-VIEW of view {view}, in which {_names_text(peers)} are (rule 16)"
    received = core.views.received
    left = {
        id_: received[id_].view
        for id_ in core.committee.ids
        if id_ in received and received[id_].view > core.view
    }
    if len(left) >= core.committee.weak_quorum:
        return f"a VIEW-CHANGE to follow {_names_text(left)} to view {min(left.values())} (rule 19)"
    return "" if core.active else _pending_view(core)


def _pending_view(core: Core) -> str:
    """Describe what is missing for the pending view's NEW-VIEW."""
    requested = {s: change.view for s, change in core.views.received.items()}
    lacking = [id_ for id_ in core.committee.ids if requested.get(id_, -1) < core.view]
    more = core.committee.quorum - (core.committee.n - len(lacking))
    if more > 0:
        votes = _votes_text(core, more, "VIEW-CHANGE", lacking)
        return f"view {core.view}: {votes}{_describe_peer_views(core, lacking)} (rule 20)"
    primary = core.committee.primary(core.view)
    watched = "" if core.timeouts._new_view_running else ", and no timer runs (rule 20)"
    exact = [id_ for id_, view in requested.items() if view == core.view]
    if len(exact) < core.committee.quorum:
        others = [id_ for id_ in core.committee.ids if id_ not in exact]
        votes = _votes_text(core, core.committee.quorum - len(exact), "VIEW-CHANGE", others)
        return f"view {core.view}: {votes} for just this view (rule 14){watched}"
    return f"the NEW-VIEW of view {core.view} from its primary {primary} (rule 14){watched}"


def _describe_peer_views(core: Core, lacking: list[NodeId]) -> str:
    """Describe where the members whose VIEW-CHANGE is missing are, according to their last STATUS:
    in the pending view, or still in a lower one."""
    statuses = core.catch_up._previous
    known = [statuses[id_] for id_ in lacking if id_ in statuses]
    left = [status.sender for status in known if not status.active and status.view >= core.view]
    stay = [status.sender for status in known if status.active and status.view < core.view]
    if left:
        flaw = _own_view_change_flaw(core)
        why = f"refused, as even its own {flaw}" if flaw else "not sent again, or refused"
        return f" ({len(left)} of them left for it too: {why})"
    return f" ({len(stay)} of them still in a lower view)" if stay else ""


def _own_view_change_flaw(core: Core) -> str:
    """Why rule 13 refuses this replica's own VIEW-CHANGE; empty if it is valid."""
    left = core.current_view.left
    if left is None:
        return ""
    own, window = left.view_change, core.parameters.window
    if view_change_is_valid(own, core.committee, window, core.authentic, core.valid_stable_proof):
        return ""
    if not core.valid_stable_proof(own.checkpoints, own.stable):
        return "has a C that doesn't prove its checkpoint"
    for certificate in own.prepared:
        if prepared_certificate_flaw(certificate, core.committee, core.authentic):
            return f"has no valid certificate for slot {certificate.sequence} in P"
    return "has a P beyond its window or its view"


def _view_of_others(core: Core) -> tuple[View, list[NodeId]]:
    """The view that most peers are active in and this replica has not entered, and those peers."""
    lowest = core.view + 1 if core.active else core.view
    seen: dict[View, set[NodeId]] = {}
    for sender, votes in core.normal.future._kept.items():
        for vote in votes.values():
            if vote.view >= lowest:
                seen.setdefault(vote.view, set()).add(sender)
    for status in core.catch_up._previous.values():
        if status.epoch == core.committee.epoch and status.active and status.view >= lowest:
            seen.setdefault(status.view, set()).add(status.sender)
    view = max(seen, key=lambda view: (len(seen[view]), view), default=0)
    return view, [id_ for id_ in core.committee.ids if id_ in seen.get(view, ())]


def _missing_entry(core: Core, entry: PendingNewView) -> str:
    """Describe the missing data that a pending NEW-VIEW references (rule 15)."""
    new_view = entry.new_view
    named = f"the NEW-VIEW of view {new_view.view} by {new_view.sender}"
    unknown = [sender for sender, _ in new_view.view_changes if sender not in entry.view_changes]
    if unknown:
        return f"the VIEW-CHANGE of {_names_text(unknown)} that {named} counts (rule 15)"
    selection = entry.selection
    if selection is None:
        return f"{named} to be checked (rule 15)"
    if selection.min_sequence > core.stable:
        return f"the checkpoint at {selection.min_sequence}, from which {named} goes on (rule 15)"
    batches = core.entrance._missing_batches(entry, selection)
    if batches:
        slots = _slots_text([sequence for sequence, _ in batches])
        return f"the batch of {slots}, which {named} proposes again (rule 15)"
    return f"{named} to be entered; nothing of it is missing (rule 15)"


# -- the next block (rules 3 to 10, 17 and 27) -----------------------------------------------


def _missing_block(core: Core) -> str:
    """Describe what delays the next block; empty if no block is in progress."""
    sequence = core.executed + 1
    slot = core.slots.get(sequence)
    if slot is not None and slot.decision is not None and not core.suspect:
        return f"block {sequence} to be executed, which is decided here (rule 6)"
    proposed = slot is not None and slot.pre_prepare is not None
    behind = _describe_lag(core, core.committee.weak_quorum if proposed else 1)
    if behind:
        return behind
    if core.boundary is not None and sequence > core.boundary:
        return _missing_checkpoint(core, core.boundary, f"the end of epoch {core.committee.epoch}")
    if sequence > core.high:
        return _missing_checkpoint(core, core.checkpoints.next_boundary(), "as its window is full")
    if slot is not None and proposed:
        return _missing_votes(core, slot)
    return _missing_proposal(core, sequence)


def _describe_lag(core: Core, least: int) -> str:
    """Describe the missing next block, if at least ``least`` peers report having executed it."""
    statuses = core.catch_up._previous
    members = core.configurations.newest.ids
    ahead = [id_ for id_ in members if id_ in statuses and statuses[id_].executed > core.executed]
    if len(ahead) < least:
        return ""
    epoch = max(statuses[id_].epoch for id_ in ahead)
    later = f" in epoch {epoch}, as here it is {core.committee.epoch}"
    done = f"which {_names_text(ahead)} executed{later if epoch > core.committee.epoch else ''}"
    return f"the certified batch {core.executed + 1}, {done}: not sent, or refused (rule 17)"


def _missing_checkpoint(core: Core, sequence: Sequence, why: str) -> str:
    """Describe the missing votes for a checkpoint that blocks further ordering."""
    mask = core.checkpoints.voters_mask(sequence)
    lacking = [id_ for position, id_ in enumerate(core.committee.ids) if not mask >> position & 1]
    more = core.committee.quorum - (core.committee.n - len(lacking))
    votes = (
        _votes_text(core, more, "CHECKPOINT", lacking)
        if more > 0
        else "the CHECKPOINTs that it has differ"
    )
    return f"the stable checkpoint {sequence}, {why}: {votes} (rule 10)"


def _missing_votes(core: Core, slot: Slot) -> str:
    """Describe the missing votes for the slot's proposal."""
    proposal, committee = slot.pre_prepare, core.committee
    assert proposal is not None
    place = f"slot {slot.sequence} in view {slot.view}"
    voters = committee.ids
    if slot.phase is Phase.PRE_PREPARED:
        name, rule, needed = "PREPARE", "rule 4", committee.quorum - 1
        votes: Mapping[int, Vote] = slot.prepares.votes
        voters = committee.others(committee.primary(proposal.view))
    else:
        name, rule, needed = "COMMIT", "rule 5", committee.quorum
        votes = slot.commits.votes
    lacking = [id_ for id_ in voters if committee.index(id_) not in votes]
    agreeing = sum(vote.digest == proposal.digest for vote in votes.values())
    others = [vote.sender for _, vote in sorted(votes.items()) if vote.digest != proposal.digest]
    if agreeing >= needed:
        return f"{place}: it has its {name}s and makes nothing of them ({rule})"
    differ = f"; {_names_text(others)} voted for another batch" if others else ""
    return f"{place}: {_votes_text(core, needed - agreeing, name, lacking)}{differ} ({rule})"


def _missing_proposal(core: Core, sequence: Sequence) -> str:
    """Describe the missing proposal for ``sequence`` and why it is due; empty if none is due."""
    primary = core.committee.primary(core.view)
    place = f"slot {sequence} in view {core.view}"
    if sequence in core.normal._held:
        return f"{place}: the clock to reach the time of the proposal (rule 8)"
    slot = core.slots.get(sequence)
    voters = {} if slot is None else {**slot.prepares.votes, **slot.commits.votes}
    later = [n for n, other in core.slots.items() if n > sequence and other.pre_prepare]
    if voters:
        named = _names_text(voters[position].sender for position in sorted(voters))
        return f"{place}: the proposal from {primary}, for which {named} voted (rule 3)"
    if later:
        return f"{place}: the proposal from {primary}, who proposed {_slots_text(later)} (rule 6)"
    if core.membership.must_fill:
        return f"{place}: a null batch from {primary}; the epoch ends at {core.boundary} (rule 27)"
    return ""


# -- a request (rules 7, 18 and 21) ----------------------------------------------------------


def _missing_request(core: Core) -> str:
    """Describe the oldest request that is in no proposal."""
    oldest = core.pool.oldest()
    if not oldest:
        return ""
    client, number = next(iter(oldest.items()))
    if not len(core.pool):
        return f"request {number} of {client}, which counts as proposed and is in no slot (rule 18)"
    primary = core.committee.primary(core.view)
    more = f" and those of {len(oldest) - 1} other clients" if len(oldest) > 1 else ""
    return f"{primary} to propose request {number} of {client}{more} in view {core.view} (rule 7)"


def _has_untimed_requests(core: Core) -> bool:
    """Whether requests are pending without any timer that could start a view change."""
    timeouts = core.timeouts
    watched = timeouts._new_view_running or (
        timeouts._armed and any(client != FILL for client in timeouts._deadlines)
    )
    return core.votes and bool(core.pool.oldest()) and not watched


# -- formatting ------------------------------------------------------------------------


def _votes_text(core: Core, more: int, name: str, lacking: list[NodeId]) -> str:
    """Format missing votes for a stall report: ``2 more COMMITs, with none yet from v1, v2``.

    Replicas that have only their own vote all give the same text.
    """
    needed = f"{more} more {name}{'s' if more > 1 else ''}"
    if not lacking:
        return f"{needed}, but every member has voted"
    senders = "any peer" if lacking == list(core.others) else _names_text(lacking)
    return f"{needed}, with none yet from {senders}"


def _names_text(ids: Iterable[NodeId]) -> str:
    names = list(ids)
    more = len(names) - MAX_NAMES
    return ", ".join(names[:MAX_NAMES]) + (f" and {more} more" if more > 0 else "")


def _slots_text(slots: list[Sequence]) -> str:
    more = f" and {len(slots) - 1} more" if len(slots) > 1 else ""
    return f"slot {slots[0]}{more}"
