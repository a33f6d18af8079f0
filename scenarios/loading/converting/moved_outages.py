"""Changes the targets and times of a loaded scenario's outages, such as crashes.

This is a fast path for trying many outages on one scenario: it gives the result of loading the file
with overrides such as ``faults[0].at=5s``, without reading its data files and workloads again.
"""

from collections.abc import Sequence
from typing import Any

from msgspec.structs import replace

from nodes.ledger.conventions.calendar import is_business_day
from scenarios.faults import FAULTS, Fault
from scenarios.loading.cross_field_rules.rules import outage_problems
from scenarios.plan.selectors import with_owners_resolved
from scenarios.plan.timetable import timetable_of
from scenarios.schema import Scenario
from scenarios.syntax.conversion import Converter
from scenarios.syntax.overrides import Setting, parse_path, parse_value
from scenarios.syntax.toml_writer import to_document
from scenarios.values.units import parse_moment, show_duration


def with_moved_outages(scenario: Scenario, settings: Sequence[Setting]) -> Scenario | None:
    """Apply overrides of the faults' ``node``, ``nodes``, ``at`` and ``for`` to a scenario.

    Returns None if the caller must load the file in full instead, which also reports any errors.
    That is so if there are other overrides, faults that aren't outages, times on days when the
    market is closed, or invalid values.
    """
    if not all(fault.OUTAGE for fault in scenario.faults):
        return None
    tables = [to_document(fault, brief=True) for fault in scenario.faults]
    for setting in settings:
        match parse_path(setting.path):
            case "faults", int(index), "node" | "nodes" | "at" | "for" as field:
                if field.startswith("node"):
                    # Loading may have turned `node`, if it named an owner, into `nodes`.
                    tables[index].pop("node", None)
                    tables[index].pop("nodes", None)
                tables[index][field] = parse_value(setting.value)
            case _:
                return None
    timetable = timetable_of(scenario, drawn=False)

    def elapsed_time(unit: str, value: Any, _path: str) -> Any:
        """Convert a date and time on a business day to the time since the run's start."""
        moment = parse_moment(value) if unit == "time" else None
        if moment is None or not is_business_day(moment.date(), timetable.closed):
            return value
        return show_duration(timetable.time_of(moment))

    converter = Converter({Fault: FAULTS}, elapsed_time)
    faults = tuple(converter.struct(Fault, table) for table in tables)
    if converter.errors:
        return None
    moved = with_owners_resolved(replace(scenario, faults=faults))
    return None if outage_problems(moved) else moved
