"""``clog``: links buffer all messages, then release them at once."""

from __future__ import annotations

from scenarios.faults import primitives
from scenarios.faults.base import LineFault


class Clog(LineFault, frozen=True, kw_only=True, tag="clog"):
    """Messages sent during the fault arrive together when it ends, or at their normal time if that
    is later. Messages already in flight are unaffected."""

    def primitives(self) -> tuple[primitives.Primitive, ...]:
        return (primitives.Clog(sources=self.sources(), targets=self.targets()),)
