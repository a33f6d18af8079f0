"""Prints a shrunk scenario for the user: its remaining faults and transactions, one line each.

Shrinking removes from a failing scenario all that the failure doesn't need. A *step* is one planned
transaction or action, such as a payment.

Some scenarios test the consensus protocol alone, without ledger or clients. They have no steps, but
a ``schedule`` of message deliveries and time-outs, which is shown as a narrative of what each node
did.
"""

import shutil
from collections.abc import Iterator, Mapping
from operator import itemgetter
from typing import Any, Final

from msgspec import inspect
from msgspec.structs import replace

from chainsim.explore.sweep.outcome import Found
from chainsim.report.terminal.account import account_lines, is_brief
from chainsim.runs.schedule_run import ScheduledRun
from chainsim.support.text.amounts import Units, scenario_units
from chainsim.support.text.columns import align_columns
from nodes.ledger.transactions import BODIES
from scenarios.schema import Scenario
from scenarios.syntax.toml_writer import to_document, to_inline_toml
from scenarios.values.money import Amount, parse_amount
from scenarios.values.units import show_duration
from scenarios.verbs.spec import Verb
from scenarios.workload.bodies import convert_fields, unit_of
from scenarios.workload.script import Script, Step
from scenarios.workload.verbs import Verbs

MAX_LINES: Final = 20
"""The maximum number of faults that are listed, and likewise of steps."""
ACCOUNT_WIDTH: Final = 100
"""The width in columns of a run's narrative if the output is not a terminal."""
MAX_ITEMS: Final = 3
"""The maximum number of items that are shown of a list inside a transaction."""


def remaining_lines(scenario: Scenario) -> list[str]:
    """List the faults and the steps, each under a heading. For a run of the protocol alone, return
    its narrative instead, or nothing if that is too long."""
    if scenario.schedule is not None:
        width = shutil.get_terminal_size((ACCOUNT_WIDTH, 0)).columns
        run = ScheduledRun(scenario).steps()
        return account_lines(run, width) if is_brief(run) else []
    lines = []
    for title, rows in (("faults", fault_lines(scenario)), ("steps", step_lines(scenario))):
        if rows:
            lines += [f"Remaining {title}:", *(f"  {row}" for row in rows)]
    return lines


def as_told(failure: Found, scenario: Scenario) -> Found:
    """Return the failure, worded so that it uses the same names as the printed narrative. Only
    safety failures of a scenario with a schedule are reworded."""
    if scenario.schedule is not None and failure.kind == "safety":
        for check in ScheduledRun(scenario).checks:
            if check.name == failure.check and not check.ok:
                return replace(failure, detail=check.detail)
    return failure


def fault_lines(scenario: Scenario) -> list[str]:
    """The first ``MAX_LINES`` faults in file order: the kind, and the fields that are set."""
    tables = [to_document(fault, brief=True) for fault in scenario.faults[:MAX_LINES]]
    rows = []
    for table in tables:
        fields = (
            f"{name}={to_inline_toml(value)}" for name, value in table.items() if name != "kind"
        )
        rows.append((table["kind"], ", ".join(fields)))
    return [line.rstrip() for line in align_columns(rows)] + _omitted_line(len(scenario.faults))


def _verbs_in_order(scenario: Scenario) -> list[Verb]:
    """The verbs of all lists, by time. One without a time stays behind its predecessor."""
    timed = []
    for workload in scenario.workload:
        if isinstance(workload, Verbs):
            at_us = 0
            for verb in workload.steps:
                at_us = at_us if verb.at is None else verb.at
                timed.append((at_us, verb))
    return [verb for _, verb in sorted(timed, key=itemgetter(0))]


def step_lines(scenario: Scenario) -> list[str]:
    """Time, sender, type and main fields of the first ``MAX_LINES`` steps, in time order."""
    scripts = [workload for workload in scenario.workload if isinstance(workload, Script)]
    steps = sorted((step for script in scripts for step in script.steps), key=lambda step: step.at)
    units = scenario_units(scenario)
    # Auction id -> the series of bonds on sale, which gives a bid's amount its unit.
    auctioned = {
        step.body.get("id"): step.body.get("series") for step in steps if step.tx == "AUCTION_OPEN"
    }
    rows = [
        (
            show_duration(step.at),
            "+".join((step.from_, *step.cosigners)),
            step.tx,
            _format_step_fields(step, units, auctioned),
        )
        for step in steps[:MAX_LINES]
    ]
    time_width = max((len(time) for time, *_ in rows), default=0)
    lines = [
        line.rstrip()
        for line in align_columns([(time.rjust(time_width), *rest) for time, *rest in rows])
    ]
    # Verbs are actions such as ``pay``, which stand for one or more transactions.
    verbs = _verbs_in_order(scenario)
    for verb in verbs[: MAX_LINES - len(lines)]:
        time = "next" if verb.at is None else show_duration(verb.at)
        caller = f" by {verb.by}" if verb.call else ""
        lines.append(f"{time:>{time_width}}  {verb}{caller}")
    return lines + _omitted_line(len(steps) + len(verbs))


def _omitted_line(count: int) -> list[str]:
    return [f"and {count - MAX_LINES} more"] if count > MAX_LINES else []


def _format_step_fields(step: Step, units: Units, auctioned: Mapping[Any, Any]) -> str:
    """Format a step's fields as ``name=value, …``, with amounts in readable units."""
    # A bare number is an amount of the bond series that the step names, defines or bids for.
    named = (step.body.get(name) for name in ("series", "scope"))
    defined = step.body.get("id") if step.tx == "SERIES_DEFINE" else None
    series = next(filter(None, (*named, defined, auctioned.get(step.body.get("auction")))), "")

    def readable(_key: str, name: str, type_: inspect.Type, value: Any) -> Any:
        if unit_of(type_, name) != "money":
            return value
        stated = parse_amount(value) if isinstance(value, str) else Amount(value, series)
        return units.text(stated.minor, stated.asset)

    # The envelope is the part of a transaction that all types share.
    envelope: dict[str, Any] = {"expiry_height": step.expiry_height or None, "units": step.units}
    approvals = step.approvals and to_document(step.approvals, brief=True)
    envelope |= {"step_reference": step.reference, "approvals": approvals}
    body = convert_fields(BODIES[step.tx], step.body, readable)
    return ", ".join(_format_fields(body | envelope))


def _format_fields(table: dict[str, Any]) -> Iterator[str]:
    """Each field as ``name=value``, except unset ones, keys and hashes."""
    for name, value in table.items():
        if value is None or value is False or value in ("", {}) or name.endswith(("_key", "_hash")):
            continue
        if name.endswith("_us") and isinstance(value, int) and value >= 0:
            yield f"{name.removesuffix('_us')}={show_duration(value)}"
        else:
            # The suffix ``_e4`` marks a fixed-point number with four decimals, such as a price.
            yield f"{name.removesuffix('_e4')}={_format_value(value)}"


def _format_value(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(_format_fields(value)) + "}"
    if isinstance(value, list | tuple):
        items = [_format_value(item) for item in value[:MAX_ITEMS]]
        return "[" + ", ".join([*items, "…"] if len(value) > MAX_ITEMS else items) + "]"
    return "true" if value is True else str(value)
