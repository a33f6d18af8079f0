"""``proactive-recovery``: validators are rebooted with new keys in turn (PBFT rule 26)."""

from __future__ import annotations

from scenarios.faults.base import Fault
from scenarios.faults.membership import MOMENT_US
from scenarios.faults.primitives import Primitive, RecoverNext


class ProactiveRecovery(Fault, frozen=True, kw_only=True, tag="proactive-recovery"):
    """From ``at`` on, at each interval ``every``, the next validator in order of id boots from its
    disk, checked against the last stable checkpoint, and the others order a new key for it. So
    an unnoticed intruder holds a useless key.

    A turn waits while as many validators are down as the network can spare, or while another change
    of the committee is in progress.
    """

    def length_us(self) -> int | None:
        return MOMENT_US

    def check(self) -> None:
        if self.at is None or self.every is None:
            raise ValueError("proactive-recovery requires at (first reboot) and every (interval)")
        if self.for_ is not None:
            raise ValueError("proactive-recovery has no duration: remove for")

    def selectors(self) -> tuple[str, ...]:
        return ()

    def primitives(self) -> tuple[Primitive, ...]:
        return (RecoverNext(),)
