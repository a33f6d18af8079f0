"""Lists when a scenario plans its transactions and faults, for the chart of ``chainsim show``.

This module provides the chart's rows (``Load`` and ``Planned``) and the ticks of its time axis;
``timeline_chart`` draws them. Nothing is run. A fault is active either in fixed *windows* of time,
or from a *trigger*, such as "when height 12 at any node".
"""

from collections.abc import Iterable, Iterator
from typing import Any, Final

import msgspec

from chainsim.results.values.money.market import MAX_DETAILED_AUCTIONS
from chainsim.support.text.moments import CLOCK_STEPS_S, Clock, clock_of
from chainsim.support.text.prose import ordinal
from chainsim.support.text.quantities import plural
from scenarios.faults import Fault, NodeFault, When
from scenarios.faults.base import STAGE_ENDED, LineFault, several
from scenarios.faults.network import Partition
from scenarios.faults.windows import Window, active_windows
from scenarios.market.genesis import make_genesis
from scenarios.plan.submissions import workload_plans
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.syntax.toml_writer import to_document
from scenarios.values.units import CLOCK_DAY_US, HOUR_US, show_duration

_TIMING_FIELDS: Final = frozenset({"kind", "at", "for", "until", "every", "when"})
"""The fields of a fault that its row already shows, as label or bar, and so its note omits."""
_TARGET_FIELDS: Final[dict[type[Fault], frozenset[str]]] = {
    NodeFault: frozenset({"node", "nodes"}),
    LineFault: frozenset({"from", "to", "node"}),
    Partition: frozenset({"groups", "asymmetric"}),
}
"""The fields that select a fault's targets."""
_STEPS_US: Final = tuple(
    mantissa * 10**exponent for exponent in range(3, 13) for mantissa in (1, 2, 5)
)
"""The possible tick intervals: 1, 2 and 5 ms, 10, 20 and 50 ms, and so on."""
_CLOCK_STEPS_US: Final = tuple(seconds * 1_000_000 for seconds in CLOCK_STEPS_S)
_COLUMNS_PER_DATE: Final = len("2027-03-29 ")


class Load(msgspec.Struct, frozen=True):
    """One workload: when each of its transactions is submitted, in microseconds."""

    label: str
    times_us: tuple[int, ...]
    note: str


class Planned(msgspec.Struct, frozen=True):
    """The row of one fault. ``note`` lists its targets and settings. ``windows`` are the periods in
    which it is active, and are empty if an event triggers it."""

    label: str
    windows: tuple[Window, ...]
    note: str
    hostile: bool = False
    """Whether the fault makes a node Byzantine."""
    trigger: str = ""
    """A description of the triggering event."""


def workload_rows(scenario: Scenario) -> Iterator[Load]:
    """Yields a row for each workload that submits anything. If there are many auctions, they share
    one row."""
    keys = Keys(scenario.seed, "fast")
    genesis = make_genesis(scenario, keys)
    kinds = [str(workload.__struct_config__.tag) for workload in scenario.workload]
    auctions = kinds.count("auction")
    rows: dict[tuple[str, int], list[int]] = {}
    plans = workload_plans(scenario, genesis, keys)
    for index, kind in enumerate(kinds):
        is_shared = kind == "auction" and auctions > MAX_DETAILED_AUCTIONS
        row = rows.setdefault((f"{auctions} auctions", 0) if is_shared else (kind, index), [])
        row += (submission.at_us for submission in plans[index])
    for (label, _), times in rows.items():
        if times:
            yield Load(label, tuple(sorted(times)), plural(len(times), "transaction"))


def shows_dates(scenario: Scenario) -> bool:
    """Whether the chart has dates and clock times. Durations read better in a run of minutes."""
    return clock_of(scenario).is_real and scenario.duration > HOUR_US


def planned(scenario: Scenario) -> Iterator[Planned]:
    """Yields a row for each fault of a scenario, in file order."""
    clock, is_dated = clock_of(scenario), shows_dates(scenario)
    for fault in scenario.faults:
        periods = tuple(active_windows(fault, scenario.duration)) if fault.when is None else ()
        yield Planned(
            label=fault.kind,
            windows=periods,
            note=_note(fault, _period(periods[0], clock) if periods and is_dated else ""),
            hostile=fault.makes_hostile(),
            trigger="" if fault.when is None else _trigger(fault, fault.when),
        )


def horizon_us(workloads: Iterable[Load], faults: Iterable[Planned], duration_us: int) -> int:
    """The chart's end time: shortly after the last event, and at most the duration."""
    last = [load.times_us[-1] for load in workloads]
    for fault in faults:
        for window in fault.windows:
            last += [window.from_us, window.until_us or 0]
    latest_us = max(last, default=0)
    return min(duration_us, max(latest_us + latest_us // 8, 1))


def tick_us(horizon: int, max_ticks: int) -> int:
    """Returns the smallest round interval that fits at most ``max_ticks`` times in ``horizon``."""
    return next((step for step in _STEPS_US if horizon // step <= max_ticks), horizon)


def dated_ticks(horizon: int, columns: int, clock: Clock) -> dict[int, str]:
    """Returns time -> label for the axis of a run with 24-hour days, ``columns`` characters wide.
    A tick at midnight shows the date, and any other the clock time."""
    # Ticks must be at least one label apart. Take the next round step, or else a whole number of
    # days. (`-(-a // b)` divides and rounds up.)
    least_us = -(-horizon * _COLUMNS_PER_DATE // columns)
    whole_days_us = -(-least_us // CLOCK_DAY_US) * CLOCK_DAY_US
    step_us = next((step for step in _CLOCK_STEPS_US if step >= least_us), whole_days_us)
    start_us = clock.timetable.span_us(0)[0] % CLOCK_DAY_US
    return {
        at_us: clock.time(at_us) if (at_us - start_us) % CLOCK_DAY_US else str(clock.date(at_us))
        for at_us in range(start_us, horizon + 1, step_us)
    }


def _period(window: Window, clock: Clock) -> str:
    return clock.span(window.from_us, window.from_us if window.is_moment else window.until_us)


def _note(fault: Fault, period: str) -> str:
    parts = [_targets(fault), *_details(fault), period]
    if fault.every is not None:
        parts.append(f"every {show_duration(fault.every)}")
    return ", ".join(part for part in parts if part)


def _targets(fault: Fault) -> str:
    """Formats the nodes or links that a fault hits: "v1 v2", "v1 -> v2" or "v1 | v2 v3 v4"."""
    if isinstance(fault, Partition):
        # Smallest group first, so that it stays visible in a truncated line.
        between = " -> " if fault.asymmetric else " | "
        groups = fault.groups if fault.asymmetric else sorted(fault.groups, key=len)
        return between.join(" ".join(group) for group in groups)
    if isinstance(fault, LineFault) and not fault.node:
        sources, targets = (" ".join(several(ends)) for ends in (fault.from_, fault.to))
        return f"{sources or 'others'} -> {targets or 'others'}" if sources or targets else ""
    return " ".join(fault.selectors()) if isinstance(fault, NodeFault | LineFault) else ""


def _details(fault: Fault) -> Iterator[str]:
    """Describes a fault's non-default fields, except targets and timing."""
    document = to_document(fault)
    target_fields = next(
        (names for base, names in _TARGET_FIELDS.items() if isinstance(fault, base)), frozenset()
    )
    for field in msgspec.structs.fields(type(fault)):
        name = field.encode_name
        if name in _TIMING_FIELDS | target_fields or name not in document:
            continue
        if getattr(fault, field.name) == field.default:
            continue
        value = document[name]
        if value is True:
            yield name
        elif isinstance(value, list):
            yield f"{name} {' '.join(map(_format_field_value, value))}"
        else:
            yield value if name == "behaviour" else f"{name} {value}"


def _format_field_value(value: Any) -> str:
    return "+".join(map(str, value)) if isinstance(value, list) else str(value)


def _trigger(fault: Fault, when: When) -> str:
    """Describes the event that starts a fault, as in "when height 12 at any node". A fault with
    ``ENDS_THEN`` is active from time 0 and ends at the event, so its text begins with "until"."""
    if when.event == STAGE_ENDED:
        return f"after the previous stage{_duration_suffix(fault)}"
    words = [when.event.replace("-", " ")]
    if when.event == "height" and when.sequence is not None:
        words = [f"height {when.sequence}"]
    words += [when.type] if when.type else []
    words.append(f"at {when.node}" if when.node else "at any node")
    if when.view is not None:
        words.append(f"in view {when.view}")
    if when.sequence is not None and when.event != "height":
        words.append(f"of slot {when.sequence}")
    if when.count > 1:
        words.append(f"for the {ordinal(when.count)} time")
    return f"{'until' if fault.ENDS_THEN else 'when'} {' '.join(words)}{_duration_suffix(fault)}"


def _duration_suffix(fault: Fault) -> str:
    """Describes how long a triggered fault lasts, like ", for 8s"; empty if no time is set."""
    if fault.ENDS_THEN:
        return ""
    length_us = fault.length_us()
    if length_us is not None:
        return f", for {show_duration(length_us)}"
    return "" if fault.until is None else f", until {show_duration(fault.until)}"
