"""The method ``invariant`` of a ``chainsim.Node`` class holds after every event at an honest node.

A protocol without that method doesn't list this property.
"""

# Users who write their own protocol as a ``chainsim.Node`` can define that method. The simulator
# calls it, and puts each result into the trace as an ``InvariantTested`` record.

from chainsim.checks.base import Check
from chainsim.checks.context import CheckContext
from chainsim.support.text.quantities import plural
from chainsim.trace.records import InvariantTested, Record


class Invariant(Check):
    """Reports the event after which the invariant first failed, in its author's words."""

    name = "invariant"
    phrase = "the validators reached a state that their protocol rules out"
    subscribes = (InvariantTested,)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._tests = 0

    def on_record(self, record: Record) -> None:
        assert type(record) is InvariantTested
        self._tests += 1
        if record.violation:
            self.fail(record.at_us, record.node, 0, record.violation)

    def is_listed(self) -> bool:
        return self._tests > 0

    def empty(self) -> str:
        return "" if self._tests else "the protocol states no invariant"

    def held(self) -> str:
        return f"held after {plural(self._tests, 'event')}"
