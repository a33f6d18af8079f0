"""``lost-fsync``: a disk that reports an fsync as done and has written nothing."""

from __future__ import annotations

from scenarios.faults.base import NodeFault
from scenarios.faults.primitives import LyingDisk, Primitive


class LostFsync(NodeFault, frozen=True, kw_only=True, tag="lost-fsync"):
    """The disk acknowledges fsyncs but only caches the data, which is lost if the machine crashes
    before the next real fsync. The validator cannot detect the loss, because its durable mark is in
    the same cache, so it counts as Byzantine."""

    def makes_hostile(self) -> bool:
        return True

    def primitives(self) -> tuple[Primitive, ...]:
        return (LyingDisk(nodes=self.selectors()),)
