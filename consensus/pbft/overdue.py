"""Says whether a timer's expiry obliges a PBFT replica to leave its view (rules 18 and 20).

The simulator asks before it hands over the timer, and reports a replica that stays all the same.
Later timers and the peers' VIEW-CHANGEs would hide such a bug. This module restates the conditions
of ``timeouts.py`` without calling it, because a user's subclass may have replaced its methods. It
changes no state. Rule numbers refer to ``README.md``.
"""

from collections.abc import Mapping

from consensus.common.timeouts import CROWD
from consensus.events import TimerFired
from consensus.pbft.core import Core
from consensus.pbft.timeouts import FILL, REQUEST
from consensus.types import NodeId


def reason_to_leave(
    core: Core, timer: TimerFired, waiting: Mapping[NodeId, int], waived: tuple[int, ...]
) -> str:
    """Describe why ``timer``, the request or new-view timer, ends the view; "" if it needn't.
    ``waiting`` has each client's oldest request that the ledger can still execute."""
    # Leaving takes a VIEW-CHANGE, and the sign guard allows only one for each view.
    has_signed_later = core.guard.reached > (core.committee.epoch, core.view)
    if core.halted or not core.may.sign or has_signed_later:
        return ""
    if timer.key == REQUEST:
        rule, reason = 18, _missed_deadline(core, timer, waiting)
    else:
        rule, reason = 20, _failed_new_view(core, waiting)
    return f"{reason} (rule {rule})" if reason and rule not in waived else ""


def _missed_deadline(core: Core, timer: TimerFired, waiting: Mapping[NodeId, int]) -> str:
    """Describe the work whose deadline has passed, and can't be extended."""
    if not core.active:
        return ""
    deadlines, now_us = core.timeouts._deadlines, core.elapsed.peek(timer.now_us)
    if timer.forced:  # the earliest deadline counts as passed
        overdue = list(deadlines)[:1]
    else:
        overdue = [client for client, (_, due_us) in deadlines.items() if due_us <= now_us]
    # The deadline of a request that has become invalid is dropped first. The timer then starts
    # again for the others.
    if any(client != FILL and waiting.get(client) != deadlines[client][0] for client in overdue):
        return ""
    for client in overdue:
        if client == FILL:
            return "the next slot of its ending epoch was due"
        if timer.forced or not _may_extend(core, client, now_us):
            return f"request {deadlines[client][0]} of {client} was due"
    return ""


def _may_extend(core: Core, client: NodeId, now_us: int) -> bool:
    """Whether a client's deadline may be extended: a block was executed within the last time-out,
    and this replica is the primary, or has seen the primary serve a crowd of other clients."""
    timeouts, timeout_us = core.timeouts, core.request_timeout_us
    if core.pacer.executed_us + timeout_us <= now_us:
        return False
    _, due_us = timeouts._deadlines[client]
    began_us, counted = timeouts._extended.get(client, (due_us - timeout_us, 0))
    served = len([at_us for at_us in timeouts._served_us.values() if at_us > began_us])
    return core.is_primary or served >= counted + CROWD


def _failed_new_view(core: Core, waiting: Mapping[NodeId, int]) -> str:
    """Describe how the new view has failed. One that has begun fails only if it has work to do."""
    if not core.active:
        return "the view had not begun"
    proposals = (slot.pre_prepare for slot in core.slots.values() if slot.sequence > core.executed)
    has_open_batch = any(p and p.batch and p.batch.requests for p in proposals)
    if waiting or core.membership.must_fill or has_open_batch:
        return "the view had executed none of the waiting work"
    return ""
