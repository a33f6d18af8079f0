"""Explains what a stalled QBFT replica is waiting for, for the report of a run that got stuck.

An example is ``height 7, round 1: PREPAREs, with none yet from v1, v2 (rule 5)``. The numbers refer
to the rules in this package's README.md.
"""

from typing import Any

from consensus.common.ballot import Ballot
from consensus.common.waits import Halted, Idle
from consensus.qbft.core import Core
from consensus.types import NodeId


def waits_for(core: Core) -> str:
    """Describe what the replica waits for. ``Idle`` and ``Halted`` are subclasses of ``str`` that
    mark a replica which has nothing to do, or has stopped for good."""
    if core.halted:
        return Halted(f"nothing: halted, because {core.halted} (rule 15)")
    missing = _awaited_state(core) or _awaited_at_height(core)
    if core.muted:
        reason = f"no vote ever again, because {core.muted}"
        return f"{missing}; {reason}" if missing else Halted(f"nothing: {reason}")
    if not core.votes:
        return missing or Idle(f"nothing: not in the validator set of epoch {core.committee.epoch}")
    return missing or Idle("nothing: no open request is known here")


def _awaited_state(core: Core) -> str:
    target = core.transfer.target
    return "" if target is None else f"the state at {target.sequence}, which it fetches"


def _awaited_at_height(core: Core) -> str:
    """Describe what delays the current height; empty if there is nothing to decide."""
    # ``passed`` is the highest height known to be decided; a crash may have lost its block.
    if core.executed < core.passed:
        return f"the blocks up to {core.passed}, which it had before"
    # No height is open if the window is full or the epoch has ended; both need a checkpoint.
    if not core.is_open:
        end = core.checkpoints.next_boundary() if core.boundary is None else core.boundary
        return f"the stable checkpoint {end}"
    current, quorum = core.agreement.current, core.committee.quorum
    where = f"height {core.height}, round {core.view}"
    if current.proposal is None:
        if core.view and len(_requesters(core)) < quorum:
            names = ", ".join(id_ for id_ in core.committee.ids if id_ not in _requesters(core))
            return f"{where}: ROUND-CHANGEs, with none yet from {names} (rule 9)"
        if core.view or core.rounds.something_waits:
            return f"{where}: the proposal of {core.leader} (rule 4)"
        return ""
    if current.prepared is None or current.prepared.view != core.view:
        names = _missing_voters_text(core, current.prepares)
        return f"{where}: PREPAREs, with none yet from {names} (rule 5)"
    names = _missing_voters_text(core, current.commits[core.view])
    return f"{where}: COMMITs, with none yet from {names} (rule 6)"


def _requesters(core: Core) -> list[NodeId]:
    """The members whose ROUND-CHANGE for exactly the current round has arrived."""
    return list(core.agreement.current.changes_for(core.view))


def _missing_voters_text(core: Core, ballot: Ballot[Any]) -> str:
    ids = core.committee.ids
    return ", ".join(id_ for index, id_ in enumerate(ids) if index not in ballot.votes)
