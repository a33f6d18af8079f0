"""Changes of the committee: VALIDATOR_UPDATE, and the end of an epoch (PBFT rules 27 and 28).

Only one change is scheduled at a time. It takes effect after the last slot that the old committee
may have in progress. The ledger only decides who the members are; consensus handles the switch.

A firm whose licence is revoked leaves the committee. Its removal is queued and needs no votes,
because PVARA has decided it. The ledger schedules it at the end of the first block in which no
other change is in progress and at least four members remain. If a quorum orders another change in
the same block, that goes first.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from consensus.configurations import boundary_after
from consensus.types import Member, ScheduledChange, quorum_size
from nodes.ledger.codes import (
    E_DUP,
    E_KEY,
    E_LICENCE,
    E_QUORUM,
    E_ROLE,
    E_STATE,
    E_UNVERIFIED,
    Refused,
)
from nodes.ledger.context import Act
from nodes.ledger.records import Configuration, Removals
from nodes.ledger.state import CONFIGURATION, REMOVALS
from nodes.ledger.transactions import Body, ValidatorUpdate

FEWEST: Final = 4
"""A smaller committee tolerates no Byzantine member (PBFT rule 28)."""


def configuration(act: Act) -> Configuration:
    """The committee in force in this block."""
    found: Configuration = act.get(CONFIGURATION)
    return found


def is_member(act: Act, id_: str) -> bool:
    """Whether ``id_`` is a member of the committee in this block."""
    return any(member.id == id_ for member in configuration(act).members)


def check_carried(act: Act, body: Body) -> None:
    """Raise E_ROLE or E_QUORUM unless a validator proposed the change and a quorum signed it."""
    if not is_member(act, act.sender.id):
        raise Refused(E_ROLE, f"{act.sender.id} is no validator")
    signers = {act.sender.id, *(p.id for p in act.cosigners if is_member(act, p.id))}
    wanted = quorum_size(len(configuration(act).members))
    if len(signers) < wanted:
        raise Refused(E_QUORUM, f"{len(signers)} validators signed, {wanted} are needed")


def update(act: Act, body: ValidatorUpdate) -> None:
    """VALIDATOR_UPDATE: schedule the next committee."""
    current = configuration(act)
    if current.scheduled is not None:
        raise Refused(E_STATE, f"a change takes effect after block {current.scheduled.effective}")
    members = _changed(act, current.members, body)
    if len(members) < FEWEST:
        raise Refused(E_QUORUM, f"{len(members)} validators would remain, {FEWEST} are needed")
    _schedule(act, current, members)


def _schedule(act: Act, current: Configuration, members: tuple[Member, ...]) -> None:
    effective = boundary_after(
        act.block.height, act.genesis.checkpoint_interval, act.genesis.window
    )
    act.put(CONFIGURATION, replace(current, scheduled=ScheduledChange(effective, members)))
    act.note("effective", effective)


def queue_removal(act: Act, id_: str) -> bool:
    """Queue a validator's removal. False if it is in neither the current nor the next committee."""
    current = configuration(act)
    coming = () if current.scheduled is None else current.scheduled.members
    if all(member.id != id_ for member in (*current.members, *coming)):
        return False
    queue: Removals = act.get(REMOVALS) or Removals(())
    act.put(REMOVALS, Removals((*queue.validators, id_)))
    return True


def remove_queued(act: Act) -> bool:
    """Schedule the first queued removal. False if there is none, or if it must wait. Don't call
    this in the last block of an epoch: the new committee's first block is the earliest in which it
    can change again."""
    queue: Removals | None = act.get(REMOVALS)
    if queue is None:
        return False
    current = configuration(act)
    if current.scheduled is not None or len(current.members) <= FEWEST:
        return False
    first, *rest = queue.validators
    act.note("validator", first)
    _schedule(act, current, tuple(m for m in current.members if m.id != first))
    act.put(REMOVALS, Removals(tuple(rest)) if rest else None)
    return True


def _changed(act: Act, members: tuple[Member, ...], body: ValidatorUpdate) -> tuple[Member, ...]:
    """The members after the change. A validator with a new key keeps its place in the order of
    primaries."""
    known = any(member.id == body.validator for member in members)
    if known and body.change == "add":
        raise Refused(E_DUP, f"{body.validator} validates already")
    if not known and body.change != "add":
        raise Refused(E_STATE, f"{body.validator} is no validator")
    if body.change == "remove":
        if body.public_key is not None:
            raise Refused(E_KEY, "who is removed gets no key")
        return tuple(member for member in members if member.id != body.validator)
    party = act.party(body.validator)
    if party is None:
        raise Refused(E_UNVERIFIED, f"{body.validator} is not a registered party")
    if body.change == "add" and party.licence == "REVOKED":
        raise Refused(E_LICENCE, f"{body.validator}'s licence is revoked: it gets no seat again")
    new = Member(body.validator, _fresh_key(act, body))
    if body.change == "add":
        return (*members, new)
    return tuple(new if member.id == body.validator else member for member in members)


def _fresh_key(act: Act, body: ValidatorUpdate) -> bytes:
    """The new key, which must never have voted before: an erased key must not return (PBFT rule
    29)."""
    key = body.public_key
    if key is None:
        raise Refused(E_KEY, "the new key is missing")
    place: tuple[str, ...] = ("validator-key", key.hex())
    if act.get(place) is not None:
        raise Refused(E_KEY, "that key was a validator's before")
    act.put(place, body.validator)
    return key


def end_epoch(act: Act) -> bool:
    """If this block ends the epoch, activate the scheduled committee and return True. Queued
    removals of validators that are no longer members are dropped."""
    current = configuration(act)
    scheduled = current.scheduled
    if scheduled is None or scheduled.effective != act.block.height:
        return False
    epoch = current.epoch + 1
    new = Configuration(epoch=epoch, members=scheduled.members)
    act.put(CONFIGURATION, new)
    act.put(("committee", str(epoch)), new)
    act.note("epoch", epoch)
    for member in scheduled.members:
        act.note(member.id, member.public_key.hex())
    queue: Removals | None = act.get(REMOVALS)
    if queue is not None:
        member_ids = {member.id for member in new.members}
        left = tuple(id_ for id_ in queue.validators if id_ in member_ids)
        act.put(REMOVALS, Removals(left) if left else None)
    return True
