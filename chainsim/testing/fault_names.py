"""Names a fault in the messages of the kit as the test has written it."""

from __future__ import annotations

from scenarios.faults import Fault
from scenarios.faults.network import Mangle


def kit_name(fault: Fault) -> str:
    """The name by which a test knows a fault: that of a short form of ``mangle``, or its kind."""
    if isinstance(fault, Mangle):
        for name in ("drop", "hold", "delay"):
            if getattr(fault, name):
                return name
    return fault.kind
