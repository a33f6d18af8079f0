"""Says whether the round timer's expiry obliges a QBFT replica to leave its round (rule 10).

The simulator asks before it hands over the timer, and reports a replica that stays all the same.
Later timers and the peers' ROUND-CHANGEs would hide such a bug. This module restates the conditions
of ``rounds.py``, because a user's subclass may have replaced its methods. It changes no state.
Rule numbers refer to ``README.md``, and a round is called ``view``.
"""

from collections.abc import Mapping

from consensus.qbft.core import Core
from consensus.types import NodeId


def reason_to_leave(core: Core, waiting: Mapping[NodeId, int]) -> str:
    """Describe why the round timer ends the round; "" if it needn't. ``waiting`` has each client's
    oldest request that the ledger can still execute."""
    # Leaving takes a ROUND-CHANGE, and the sign guard allows none for a round that it has passed.
    has_signed_later = core.guard.reached > (core.committee.epoch, core.height, core.view)
    if core.halted or not core.may.sign or has_signed_later or not core.agreement.is_undecided:
        return ""
    current = core.agreement.current
    has_block = current.proposal is not None or current.prepared is not None
    has_work = waiting or has_block or core.membership.must_fill or core.schedule.wants_block
    if not has_work or _awaits_quorum_at_cap(core):
        return ""
    return f"block {core.height} was still to be decided (QBFT rule 10)"


def _awaits_quorum_at_cap(core: Core) -> bool:
    """Whether time-outs have stopped growing, and the replica has asked for a round that no quorum
    is known to have reached. If it moved on, the others could never catch up with it."""
    current, options = core.agreement.current, core.options
    if core.request_timeout_us != core.parameters.max_timeout_us:
        return False
    if not (options.early_round_change and options.resend):
        return False
    has_asked = current.own is not None and current.own.view == core.view
    present = [change for change in current.changes.values() if change.view >= core.view]
    return has_asked and current.proposal is None and len(present) < core.committee.quorum
