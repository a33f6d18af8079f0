"""Checks that every event listed in a scenario's ``expect.sometimes`` happened at least once.

A scenario about view changes proves nothing if none occurs. An event is a general one, a step that
the protocol reports (such as "prepared"), or a kind of fault that had an effect.
"""

from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from chainsim.checks.base import Check, CheckResult
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.trace.records import (
    Accused,
    Executed,
    FaultTouched,
    NodeChanged,
    Reached,
    Record,
    Signed,
    TimerExpired,
)
from consensus.declaration import LEADER_ELECTED, Declaration
from consensus.types import NodeId
from scenarios.tables.expect_spec import SOMETIMES

_MILESTONES: Final = {"checkpoint-stable": "checkpoint", "state-transferred": "state-transfer"}
_TIMEOUT_KEYS: Final = ("request", "new-view")

HIDDEN: Final = (
    "checkpoint",
    "checkpoint-stable",
    "pre-prepare-accepted",
    "prepared",
    "state-transfer",
    "timeout",
)
"""Events that can't be required of an opaque protocol, whose messages the checks can't read."""
NOT_APPLICABLE: Final = "not applicable to this protocol"


class Events:
    """Recognises coverage events, such as a view change, in the trace of one run."""

    def __init__(self) -> None:
        self._elections = 0
        self._crashed: set[NodeId] = set()
        self._requests: set[tuple[NodeId, int]] = set()

    def name_of(self, record: Record) -> str:
        """The coverage event that ``record`` represents, or "". Call in trace order."""
        if type(record) is Reached:
            changed = record.event == "new-view-entered" and record.view > 0
            if record.event == LEADER_ELECTED:
                self._elections += 1
                changed = self._elections > 1
            return "view-change" if changed else _MILESTONES.get(record.event, "")
        if type(record) is Executed:
            return "block" if record.transactions else "null-request"
        if type(record) is TimerExpired:
            return "timeout" if record.key.startswith(_TIMEOUT_KEYS) else ""
        if type(record) is NodeChanged:
            if record.state == "down":
                self._crashed.add(record.node)
                return "crash"
            return "restart" if record.state == "up" and record.node in self._crashed else ""
        if type(record) is Signed and record.type == "request":
            if (record.node, record.sequence) in self._requests:
                return "retransmission"
            self._requests.add((record.node, record.sequence))
        return "misbehaviour" if type(record) is Accused else ""


class Sometimes(Check):
    """Checks that each event that the scenario requires, such as a view change, occurred."""

    name = "sometimes"
    kind = "coverage"
    needs_honest = False
    subscribes: tuple[type[Record], ...] = (
        Reached,
        Executed,
        Signed,
        TimerExpired,
        NodeChanged,
        FaultTouched,
        Accused,
    )

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._hidden: Final = unobservable_events(context.sometimes, context.protocol)
        names = tuple(name for name in context.sometimes if name not in self._hidden)
        self._is_applicable: Final = bool(names) or not self._hidden
        self._events: Final = Events()
        self._missing = {name for name in names if name in SOMETIMES}
        self._missing_names = {name for name in names if name not in SOMETIMES}
        """The milestones and fault kinds not seen yet; ``_missing`` has the general events."""
        self._idle: dict[str, str] = {}
        """Fault kind -> the reason why the fault had no effect."""
        self._seen: list[str] = []
        self._unseen: tuple[str, ...] = ()
        self._awaited: list[str] = []
        """The events that an unfinished run had not shown yet."""
        self._stopped = ""
        if not names:
            self.subscribes = ()

    def on_record(self, record: Record) -> None:
        # Recognising a retransmission costs memory for each request, so do it only if required.
        if self._missing and (type(record) is not Signed or "retransmission" in self._missing):
            name = self._events.name_of(record)
            if name in self._missing:
                self._missing.remove(name)
                self._seen.append(name)
        if self._missing_names:
            name = _milestone_or_fault(record)
            if type(record) is FaultTouched and not record.touched:
                self._idle[record.kind] = record.nothing
            if name in self._missing_names:
                self._missing_names.remove(name)
                self._seen.append(name)

    def at_end(self, end: RunEnd) -> None:
        missing = self._missing | self._missing_names
        self._awaited, self._unseen = [], ()  # The test kit judges a run more than once.
        is_unfinished = end.interrupted or end.has_plan_ahead
        if is_unfinished:
            self._awaited = sorted(missing)
            self._stopped = "was interrupted" if end.interrupted else "is judged"
            return
        self._unseen = tuple(name for name in self.context.sometimes if name in missing)
        for name in self._unseen:
            idle = f" (it did nothing: {self._idle[name]})" if name in self._idle else ""
            what = f"never saw {name}{idle}: the run doesn't show what it should"
            self.fail(end.at_us, "", 0, what)

    def result(self) -> CheckResult:
        return replace(super().result(), applicable=self._is_applicable, unseen=self._unseen)

    def empty(self) -> str:
        """Return the reason why the check can give no verdict, or "" if it can."""
        if not self._is_applicable:
            return f"the protocol shows no {', '.join(self._hidden)}"
        if self._awaited:
            return f"the run {self._stopped} before any {', '.join(self._awaited)}"
        return "" if self.context.sometimes else "the scenario names no event that must happen"

    def held(self) -> str:
        """Describe what was seen, for the report of a check that passed."""
        parts = (("seen", self._seen), (NOT_APPLICABLE, self._hidden))
        return "; ".join(f"{label}: {', '.join(names)}" for label, names in parts if names)


def unobservable_events(names: Iterable[str], protocol: Declaration) -> list[str]:
    """The coverage events among ``names`` that can't be observed under ``protocol``."""
    return [name for name in names if name in HIDDEN and protocol.opaque]


def _milestone_or_fault(record: Record) -> str:
    """The milestone that a record reports, or the kind of a fault that had an effect, or ""."""
    if type(record) is Reached:
        return record.event
    if type(record) is FaultTouched and record.touched:
        return record.kind
    return ""
