"""Invariants of the components that PBFT and QBFT share, and helpers for each protocol's own.

The simulator evaluates these on a replica's ``Core`` between any two events. They must hold
whatever peers send. Each function yields a description of every violation, and changes no state.

Most invariants say that the replica has taken every step whose condition holds. Resends and view
changes make up for a missed step, so such a bug would otherwise only slow the chain down, and go
unnoticed. Some functions *rehearse* a step on a copy of a component, to see what it would send.

A STATUS is the periodic message in which a replica says what it has, so that peers resend the rest.
Rule numbers refer to consensus/pbft/README.md.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from copy import copy
from functools import partial
from typing import Any, Final

from msgspec.structs import replace

from consensus.accountability.evidence import Rules, verify
from consensus.certificates import mask_to_bytes
from consensus.common.ballot import Ballot
from consensus.common.catch_up import STATUS
from consensus.common.core import Core
from consensus.common.requests import FORWARD
from consensus.common.self_checks.rehearsals import wrong_answers
from consensus.common.state_transfer import TRANSFER
from consensus.common.states import illegal_combinations
from consensus.effects import Broadcast, Effect, Send, SetTimer, SupplyBlocks, TimerKey
from consensus.messages import Message, Proposal, SlotStatus, StateProof, Status
from consensus.misbehaviour import Misbehaviour
from consensus.replica_state.promises import Promises
from consensus.types import Digest

Timers = Collection[TimerKey]
"""The keys of a replica's running timers."""
REHEARSAL_ODDS: Final = 8
"""The costlier invariants are evaluated at one in this many opportunities."""
CONVERSATION_ODDS: Final = 61
"""Invariants that simulate a whole exchange with a peer run at one in this many opportunities.

The sample is chosen by the time modulo this number. A prime keeps it out of step with all timers.
"""
_CHOICES: Final = 1009
"""The time modulo this prime selects which exchange ``wrong_answers`` simulates."""


def promises(core: Core, **agreement: Any) -> Promises:
    """The state that a replica must restore after a crash. ``agreement`` has the protocol's own
    fields of ``Promises``, such as ``settled``, the slot up to which it signs no more votes."""
    own = core.checkpoints.own
    if not core.votes:  # without a member's key, it signs nothing more in this epoch
        agreement["settled"] = max(agreement["settled"], core.executed + core.parameters.window)
    return Promises(
        epoch=core.committee.epoch,
        stable=core.stable,
        executed=core.executed,
        boundary=core.boundary,
        halted=bool(core.halted or core.muted),
        checkpoints={sequence: core.guard.digest_under(own[sequence]) for sequence in own},
        **agreement,
    )


def is_sampled(core: Core) -> bool:
    """Whether to evaluate the costliest invariants at this opportunity."""
    return core.now_us % CONVERSATION_ODDS == 0


def violations(core: Core, timers: Timers) -> Iterator[str]:
    """Describe each broken invariant of the replica's modes, timers, catch-up and checkpoints."""
    yield from illegal_combinations(core)
    is_fetching = core.transferring or core.transfer.backlog is not None
    if is_fetching:
        yield from _missed_transfer_steps(core)
    yield from timer_defects(timers, {STATUS: True, TRANSFER: is_fetching})
    if (core.requests._due_us is not None) != (FORWARD in timers):
        yield "is wrong about whether its forward timer runs"
    if not core.may.sign:
        return
    if core.now_us % REHEARSAL_ODDS == 0:
        checkpoints = core.checkpoints
        tables = (checkpoints._ahead, *checkpoints._votes.values())
        yield from signature_defects(core, (vote for table in tables for vote in table.values()))
        yield from _status_answer_defects(core)
        yield from _forwarding_defects(core)
    if is_sampled(core):
        yield from wrong_answers(core, core.now_us % _CHOICES)
    interval = core.parameters.checkpoint_interval
    for sequence in range(core.stable + interval, core.executed + 1, interval):
        if sequence not in core.checkpoints.own:
            yield f"executed block {sequence} and signed no CHECKPOINT for it"
        digests = [vote.digest for vote in core.checkpoints._votes.get(sequence, {}).values()]
        if max(map(digests.count, digests), default=0) >= core.committee.quorum:
            yield f"has a quorum of CHECKPOINTs for {sequence}, which is not stable"


def _capture_effects(core: Core, step: Callable[[], None]) -> list[Effect]:
    """Run ``step`` and return its effects, without adding them to the replica's output."""
    pending, core.out = core.out, []
    step()
    effects, core.out = core.out, pending
    return effects


def _trial_copy(component: Any) -> Any:
    """Copy a component with its dicts and sets, so that a trial step can't alter the original."""
    trial = copy(component)
    vars(trial).update({k: copy(v) for k, v in vars(component).items() if type(v) in (dict, set)})
    return trial


def _missed_transfer_steps(core: Core) -> Iterator[str]:
    """Describe each action of a state transfer that is possible now, but was left for a
    time-out."""
    sources, target = core.transfer.sources, core.transfer.target
    for source in sources.open.values():
        if source in sources.refused or source in sources.without:
            yield f"waits for a piece from {source}, which cannot supply it (rule 22)"
    # After a change of the committee has been proven, its members are asked only at the next step.
    if target is not None and not core.configurations.boundaries:
        trial = _trial_copy(sources)
        trial.asked.clear()  # the copy is shallow, so don't share the original's inner tables
        if _capture_effects(core, partial(trial.ask, target.sequence, core.transfer._missing())):
            yield "has not asked a free source for a missing piece (rule 22)"


def _status_answer_defects(core: Core) -> Iterator[str]:
    """Simulate a repeated STATUS of a peer, and describe any defect of the answer: the replica must
    send what the peer lacks, only once, and notice if the peer is ahead (rules 17 and 32)."""
    stored = list(core.catch_up._previous.values())
    if not stored:
        return
    status, trial = stored[core.executed % len(stored)], _trial_copy(core.catch_up)
    # Remove every reason for the copy to stay silent: back-off, turn-taking and rate limit.
    trial.back_off = copy(trial.back_off)
    trial.back_off.end()
    trial.feed, trial.leases = _trial_copy(trial.feed), _trial_copy(trial.leases)
    trial.feed.note(status)  # the peer may have reported another height since, in a FETCH-STATE
    trial.is_my_turn, trial.resend = lambda _now: True, lambda _before, _now: None
    trial._heard_us[status.sender] = core.now_us - core.parameters.status_interval_us
    effects = _capture_effects(core, lambda: trial.on_status(status))
    is_near = core.stable - status.executed <= core.parameters.window
    supplied = [e.first for e in effects if type(e) is SupplyBlocks and e.first <= e.last]
    if is_near and status.executed + 1 < core.executed and supplied != [status.executed + 1]:
        yield f"would not send block {status.executed + 1} to {status.sender}, which lacks it"
    sent = [type(e.message) for e in effects if type(e) is Send]
    if status.stable < core.stable and StateProof not in sent:
        yield f"would not prove its stable checkpoint to {status.sender}, which lacks it"
    if status.executed > core.executed >= trial._target:
        yield f"would not notice that {status.sender} is ahead"
    if _capture_effects(core, lambda: trial.on_status(status)):
        yield "would answer a STATUS that is repeated at once"


def _forwarding_defects(core: Core) -> Iterator[str]:
    """Simulate the forward timer; describe each client's oldest request that isn't forwarded."""
    oldest = core.pool.unproposed(0)[: core.limits.forwards_kept]
    if oldest and core.active and core.leader != core.id:
        effects = _capture_effects(core, _trial_copy(core.requests).timer_fired)
        sent = [effect.message for effect in effects if isinstance(effect, Send | Broadcast)]
        for request in oldest:
            if request not in sent:
                yield f"would not forward request {request.number} of {request.sender}"
        if not any(type(effect) is SetTimer for effect in effects):
            yield "would forward waiting requests only once"


def timer_defects(timers: Timers, awaited: Mapping[TimerKey, bool]) -> Iterator[str]:
    """Describe each timer in ``awaited`` that the replica relies on but has not started."""
    for key, is_awaited in awaited.items():
        if is_awaited and key not in timers:
            yield f"relies on its {key[-1]} timer, which is not running"


def batch_defects(core: Core, proposal: Proposal) -> Iterator[str]:
    """Describe the defects of the batch in an accepted proposal."""
    batch, what = proposal.batch, f"accepted a proposal for height {proposal.sequence}"
    if batch is None or batch.digest != proposal.digest:
        yield f"{what} without the batch of its digest"
    elif len(batch.requests) > core.parameters.block_max_txs:
        yield f"{what} with too many requests"
    elif not all(map(core.requests.known_authentic, batch.requests)):
        yield f"{what} with a forged request"


def support(ballot: Ballot[Any], digest: Digest) -> int:
    """The number of votes in ``ballot`` for ``digest``."""
    return [vote.digest for vote in ballot.votes.values()].count(digest)


def signature_defects(core: Core, stored: Iterable[Message]) -> Iterator[str]:
    """Describe each message in ``stored`` that lacks a member's valid signature."""
    for message in stored:
        if message.sender not in core.committee or not core.carries_signature(message):
            yield f"stores a {message.TYPE.upper()} that {message.sender} did not sign"


def stranded_request_defects(core: Core, proposed: Iterable[Proposal | None]) -> Iterator[str]:
    """Describe each client's oldest request that the pool marks as proposed, although none of the
    proposals in ``proposed`` contains it."""
    if oldest := core.pool.oldest():
        batches = (p.batch.requests for p in proposed if p is not None and p.batch is not None)
        groups = core.pool.unproposed(0), *batches
        known = {(request.sender, request.number) for group in groups for request in group}
        for client, number in sorted(oldest.items() - known):
            yield f"would neither propose nor forward request {number} of {client}"


def withheld(
    core: Core, owed: Collection[Message], resend: Callable[[Status, Status], None]
) -> Iterator[str]:
    """Describe each message in ``owed`` that the replica would fail to resend to a peer that lacks
    it. ``resend`` is the replica's handler; it takes the peer's previous and current STATUS."""
    if not owed or not core.others:
        return
    peer, slots = core.others[0], (SlotStatus(core.executed + 1, False, b"", b""),)
    progress = core.view, core.active, core.stable, core.executed
    status = Status(core.chain, core.committee.epoch, peer, *progress, b"", b"", slots)
    effects = _capture_effects(core, lambda: resend(status, status))
    resent = [effect.message for effect in effects if type(effect) is Send]
    for message in owed:
        if message.sender != peer and message not in resent:
            yield f"would not resend {message.sender}'s {message.TYPE.upper()} if {peer} lacked it"
    if is_sampled(core):
        current = [m for m in owed if m.sender != peer and m.slot()[0] == core.view]
        yield from _wrong_resends(core, current, resend, status)


def _wrong_resends(
    core: Core, owed: list[Message], resend: Callable[[Status, Status], None], empty: Status
) -> Iterator[str]:
    """Check that a replica resends exactly the kind of message that a peer lacks, and only if two
    STATUS in a row say so. ``empty`` is a STATUS that reports no message at all."""
    changes, slots = mask_to_bytes(core.catch_up.view_changes()), core.catch_up.slots()
    full = replace(empty, view_changes=changes, slots=slots)
    # A case is (the field that shows a gap, or "" if nothing may be resent; previous; current).
    cases = [("", full, empty), ("", empty, full)]
    for field in dict.fromkeys(map(_status_field_for, owed)):
        if field == "view_changes":
            status = replace(full, view_changes=b"")
        else:
            blank = {field: getattr(empty.slots[0], field)}
            status = replace(full, slots=tuple(replace(slot, **blank) for slot in slots))
        cases.append((field, status, status))
    for field, before, now in cases:
        effects = _capture_effects(core, partial(resend, before, now))
        resent = [effect.message for effect in effects if type(effect) is Send]
        for message in owed:
            what = f"{message.sender}'s {message.TYPE.upper()}"
            if _status_field_for(message) == field and message not in resent:
                yield f"would not resend {what} to a peer that lacks only that (rule 17)"
            elif _status_field_for(message) != field and message in resent:
                yield f"would resend {what} to a peer that has it (rule 17)"


def _status_field_for(message: Message) -> str:
    """The field of a STATUS, or of its slots, that says whether ``message`` has arrived."""
    if isinstance(message, Proposal):
        return "has_pre_prepare"
    return {"prepare": "prepares", "commit": "commits"}.get(message.TYPE, "view_changes")


def framing_defects(
    core: Core, firsts: Iterable[Message], second: Message, proofs: tuple[Message, ...] = ()
) -> Iterator[str]:
    """Check that an honest replica can't be framed: none of its messages in ``firsts``, paired with
    ``second``, may pass as evidence of misbehaviour. Anyone can submit such a pair (rule 33)."""
    window, kinds = core.parameters.window, core._kinds
    rules = Rules(core.committee, window, core.authentic, core.valid_stable_proof, kinds)
    for first in (message for message in firsts if message.sender == core.id):
        for kind in kinds:
            if verify(Misbehaviour(kind, core.id, first, second, proofs), rules).holds:
                yield f"could be convicted of {kind} by its own {second.TYPE.upper()} (rule 33)"
