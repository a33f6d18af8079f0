"""Names a fault in errors and warnings as the test has written it.

A test's ``drop``, ``hold`` and ``delay`` all create a fault of the kind ``mangle``, which tampers
with messages. The test's author may never have seen that name.
"""

from scenarios.faults import Fault
from scenarios.faults.network import Mangle


def kit_name(fault: Fault) -> str:
    """Return "drop", "hold" or "delay" for a fault that does so to messages, or else its kind."""
    if isinstance(fault, Mangle):
        for name in ("drop", "hold", "delay"):
            if getattr(fault, name):
                return name
    return fault.kind
