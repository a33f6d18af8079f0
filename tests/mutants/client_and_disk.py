"""Mutants of durability, execution and clients (rules 23, 30 and 31)."""

from contextlib import AbstractContextManager
from typing import Any

from chainsim.simulation.devices.disk import Disk
from chainsim.simulation.patching import swapped
from consensus.common.core import Core
from consensus.effects import Broadcast, Effect, Persist
from consensus.messages import Commit, Message
from consensus.records import PreparedRecord
from nodes.client import Client
from nodes.ledger.values.replies import ReplyScope

Patch = AbstractContextManager[None]


def written_late(kind: type[Any], vote: type[Message]) -> Patch:
    """Records of type ``kind`` are persisted only after the ``vote`` that they protect is sent."""

    def finish(self: Core) -> list[Effect]:
        effects = original(self)
        if not any(isinstance(e, Broadcast) and isinstance(e.message, vote) for e in effects):
            return effects
        late = [e for e in effects if isinstance(e, Persist) and isinstance(e.record, kind)]
        return [e for e in effects if e not in late] + late

    original = Core.finish
    return swapped((Core, "finish", finish))


def commit_before_durable() -> Patch:
    """The prepared certificate is written after everything that the event sends."""
    return written_late(PreparedRecord, Commit)


def fsync_skipped() -> Patch:
    """The disk acknowledges an fsync but keeps the writes in its volatile cache."""

    def complete(self: Disk, mark: int) -> int:
        count = mark - self.synced
        self.synced = mark
        return count

    def crash(self: Disk, survival: Any) -> int:
        if survival == "synced":
            self._pending.clear()
        return original(self, survival)

    original = Disk.crash
    return swapped((Disk, "complete", complete), (Disk, "crash", crash))


def executed_again() -> Patch:
    """Execution doesn't look whether a request number was used."""
    return swapped((ReplyScope, "is_stale", lambda self, party, number: False))


def one_reply() -> Patch:
    """Clients accept the first REPLY."""
    real: Any = vars(Client)["committee"]
    believed = property(lambda self: _OneIsEnough(real.fget(self)))
    return swapped((Client, "committee", believed))


class _OneIsEnough:
    weak_quorum = 1

    def __init__(self, committee: Any) -> None:
        self._real = committee

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)

    def __contains__(self, id_: object) -> bool:
        return id_ in self._real
