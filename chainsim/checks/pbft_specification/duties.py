"""Checks PBFT's liveness rules: a validator that is asked again and again must finally act.

For example, a peer's STATUS (its periodic heartbeat) may keep saying that it lacks a NEW-VIEW. Each
such message is a *reminder*, and sending the NEW-VIEW is the validator's *duty*. A duty is missed
after ``REMINDERS`` reminders without the action. Counting reminders, not time, means that pauses,
queues and slow machines can't cause a false alarm.

A reminder must come intact from an honest node, and the validator must have processed it. After one
has counted, the next counts only once the validator could have answered:

- Half a STATUS interval has passed on its own clock, since rule 32 limits the rate of answers.
- The writes that were pending at the last reminder are durable, since answers wait for that (rule
  23).

Each ``owes_`` function takes one reminder, and describes the missed duty or returns "". No duty
applies during state transfer, or with more than f Byzantine validators; a restart resets the
counts. ``chainsim.checks.conformance.reminders`` finds the reminders in the trace.

Rule numbers refer to consensus/pbft/README.md. A validator's ``place`` is (epoch, view, whether the
view is active), ``left`` is the (epoch, view) of its last VIEW-CHANGE, and an *era* is an epoch's
validator set.
"""

from typing import Final

from chainsim.checks.pbft_specification.facts import (
    NEW_VIEW,
    VIEW_CHANGE,
    Duty,
    Facts,
    Moment,
    Validator,
    ViewChange,
)

EXECUTE: Final = "execute"
FORWARD: Final = "forward"
JOIN: Final = "join"
OPEN: Final = "open"

REMINDERS: Final = 6
"""The number of reminders after which a duty is missed. Six span more than two status intervals:
the rules let a validator wait for a second STATUS, and forward a request only once per interval."""


def discharge_duty(node: Validator, action: str, peer: str | None = None) -> None:
    """Note that a validator has done the required ``action`` for ``peer`` (None: for all peers)."""
    if not node.owes:
        return
    for duty in [duty for duty in node.owes if duty.action == action and peer in (None, duty.peer)]:
        del node.owes[duty]


def _count_reminder(facts: Facts, node: Validator, duty: Duty, now: Moment) -> int:
    """Count a peer's repeated request for ``duty``, unless too soon; return the count so far."""
    if node.stopped or facts.beyond_f:
        node.owes.clear()
        return 0
    count, last = node.owes.get(duty, (0, now))
    spaced = now.clock_us - last.clock_us >= facts.status_us // 2
    if not count or (spaced and now.durable >= last.written):
        count += 1
        node.owes[duty] = (count, now)
    return count


def owes_execution(facts: Facts, node: Validator, sequence: int, now: Moment) -> str:
    """Rule 12: a certified batch that is next in order must be executed, in any view, once the
    validator has entered the batch's epoch (rule 27)."""
    if node.executed != sequence - 1 or (facts.era_at(sequence).epoch, 0) not in node.entered:
        return ""
    if _count_reminder(facts, node, Duty(EXECUTE, "", (sequence,)), now) < REMINDERS:
        return ""
    return f"rule 12: did not execute {sequence} after {REMINDERS} valid certificates"


def owes_view_change(facts: Facts, node: Validator, asker: str, view: int, now: Moment) -> str:
    """Rule 17: a validator that waits for ``view`` must resend its VIEW-CHANGE to a peer whose
    STATUS reports it missing."""
    if node.place != (*node.left, False) or node.left[1] != view:
        return ""
    if _count_reminder(facts, node, Duty(VIEW_CHANGE, asker, node.left), now) < REMINDERS:
        return ""
    return f"rule 17: did not resend its VIEW-CHANGE for {view}, which {asker} keeps asking for"


def owes_new_view(
    facts: Facts, node: Validator, asker: str, view: int, executed: int, now: Moment
) -> str:
    """Rule 16: a validator in an active view must send the NEW-VIEW to a peer that is stuck at
    ``executed``, waiting for ``view``. Only f+1 members answer each STATUS, in turns (rule 17), so
    n-f-1 more reminders are allowed."""
    place = node.place
    if place is None or not place[2] or not 0 < view <= place[1]:
        return ""
    era = facts.eras[place[0]]
    turns = len(era.members) - era.weak_quorum
    duty = Duty(NEW_VIEW, asker, (*place, view, executed))
    if _count_reminder(facts, node, duty, now) < REMINDERS + turns:
        return ""
    return f"rule 16: did not send the NEW-VIEW for {place[1]}, which {asker} keeps asking for"


def owes_joining(facts: Facts, node: Validator, message: ViewChange, now: Moment) -> str:
    """Rule 19: a validator must join a view change once f+1 others request a higher view."""
    place = node.place
    if place is None or message.epoch != place[0] or message.view <= place[1]:
        return ""
    era = facts.eras[message.epoch]
    peers = _ignored_peers(facts, node, Duty(JOIN, message.sender, place), now)
    if node.name not in era.names or len(peers) < era.weak_quorum:
        return ""
    return f"rule 19: did not join {len(peers)} others that keep requesting a higher view"


def owes_opening(facts: Facts, node: Validator, message: ViewChange, now: Moment) -> str:
    """Rule 14: a view's primary must send NEW-VIEW once a quorum, itself included, keeps requesting
    that view."""
    epoch, view = message.epoch, message.view
    if _epoch_view_active(facts, node) != (epoch, view, False):
        return ""
    era = facts.eras[epoch]
    if era.primary(view) != node.name or (NEW_VIEW, epoch, view, 0) in node.signed_digests:
        return ""
    peers = _ignored_peers(facts, node, Duty(OPEN, message.sender, (epoch, view)), now)
    waiting = sum(node.wanted.get(epoch, {}).get(peer) == view for peer in peers)
    if waiting + 1 < era.quorum:
        return ""
    return f"rule 14: did not open view {view}, which {waiting} others keep requesting"


def owes_forwarding(facts: Facts, node: Validator, client: str, now: Moment) -> str:
    """Rule 21: a backup must answer a client's valid request or forward it to the primary."""
    place = node.place
    if place is None or not place[2]:
        return ""
    era = facts.eras[place[0]]
    if node.name not in era.names or era.primary(place[1]) == node.name:
        return ""
    if _count_reminder(facts, node, Duty(FORWARD, client, place), now) < REMINDERS:
        return ""
    return f"rule 21: neither answered nor forwarded {REMINDERS} requests of {client}"


def _epoch_view_active(facts: Facts, node: Validator) -> tuple[int, int, bool] | None:
    """The validator's (epoch, view, active). After a restart, ``place`` is None. The validator then
    still waits for the view of its last VIEW-CHANGE, which is on disk (rule 16), unless a later
    view or epoch has begun."""
    if node.place is None and node.left > max(node.entered):
        return (*node.left, False) if node.left[0] == facts.eras[-1].epoch else None
    return node.place


def _ignored_peers(facts: Facts, node: Validator, duty: Duty, now: Moment) -> list[str]:
    """Count one request for ``duty``; return the peers whose repeated requests went unanswered."""
    _count_reminder(facts, node, duty, now)
    return [
        other.peer
        for other, (count, _) in node.owes.items()
        if (other.action, other.scope) == (duty.action, duty.scope) and count >= REMINDERS
    ]
