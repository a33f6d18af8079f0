"""Loads a scenario from a path or by shipped name, reporting all errors at once.

``_load`` lists the stages. Each is in the ``stage.py`` of its folder, and takes the value that the
one before it returns. After parsing, each stage continues with the parts that are still valid.
"""

from __future__ import annotations

import gc
import tomllib
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

import msgspec

from nodes.ledger.versions import RULES_V1
from scenarios.derived_facts import declared
from scenarios.errors import ScenarioError, ScenarioErrors, printable
from scenarios.files.references import named_files
from scenarios.files.summary import FileSummary, Report
from scenarios.loading.stage1_read.saved_by import is_saved, states_defaults
from scenarios.loading.stage1_read.sources import Source, read_text
from scenarios.loading.stage1_read.stage import LoadRequest, read_file
from scenarios.loading.stage2_convert import older_schemas
from scenarios.loading.stage2_convert.stage import convert, expand
from scenarios.loading.stage3_check.stage import Checked, Valid, accept, check
from scenarios.loading.stage4_warn.stage import warn
from scenarios.loading.user_notation.scenario_toml import brief_toml, resolved_toml
from scenarios.market.genesis import first_business_day
from scenarios.market.genesis_merge import merged
from scenarios.plan import needed_days
from scenarios.schema import Scenario
from scenarios.support.data_files import shipped, shipped_text
from scenarios.syntax.overrides import apply, parse_setting
from scenarios.syntax.raw import Raw, tables
from scenarios.tables.meanings import Meanings

__all__ = [
    "ScenarioError",
    "ScenarioErrors",
    "brief_toml",
    "files_of",
    "load",
    "load_text",
    "resolved_toml",
    "shipped",
    "shipped_text",
    "stored_settings",
]


def load(
    argument: str,
    overrides: Iterable[str] = (),
    seed: int | None = None,
    *,
    report: Report | None = None,
    stored: bool = False,
    to_end: bool = False,
) -> Scenario:
    """Load a shipped scenario, or a file if ``argument`` contains "/" or ends in ".toml".

    ``overrides`` are ``PATH=VALUE`` strings applied in order, followed by ``seed``. Any invalid
    input raises ``ScenarioErrors``. ``report`` receives a summary of each data file, and warnings.
    ``stored`` is for the scenario of a run folder. ``to_end`` says that the caller will simulate
    the whole duration, and refuses one that is too long for that.
    """
    folder = None if argument in shipped() else Path(argument).parent
    text = read_text(argument)
    return load_text(
        text, argument, overrides, seed, folder, report=report, stored=stored, to_end=to_end
    )


@contextmanager
def _without_gc() -> Iterator[None]:
    """Pause the garbage collector, which would scan the rows of a large file again and again."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


@_without_gc()
def load_text(
    text: str,
    source: str = "text",
    overrides: Iterable[str] = (),
    seed: int | None = None,
    folder: Path | None = None,
    *,
    report: Report | None = None,
    stored: bool = False,
    to_end: bool = False,
) -> Scenario:
    """Load a scenario from TOML text. ``source`` names it in errors; data files are resolved
    against ``folder``, by default the current directory."""
    settings = [parse_setting(override) for override in overrides]
    if seed is not None:
        settings.append(parse_setting(f"seed={seed}"))
    request = LoadRequest(text, source, tuple(settings), folder or Path(), report, stored, to_end)
    return older_schemas.load_guessing_days(partial(_load, request))


def _load(request: LoadRequest, guess: older_schemas.DayGuess) -> Scenario:
    checked = _read_and_check(request, guess, added_days=None)
    if days := _days_to_add(checked):
        # Times and plans depend on the days, so the file is read again with them.
        checked = _read_and_check(request, guess, added_days=days)
    valid = accept(checked)
    if request.report is not None:
        warn(valid, request.report)
    return _finish(valid)


def _read_and_check(
    request: LoadRequest, guess: older_schemas.DayGuess, added_days: Raw | None
) -> Checked:
    read = read_file(request)
    expanded = expand(read, guess, added_days, _load_base)
    converted = convert(expanded)
    return check(converted)


def _load_base(base: Source) -> Scenario:
    return load_text(base.text, base.name, folder=base.folder)


def _days_to_add(checked: Checked) -> Raw | None:
    """The workload of business days that a file lacks, if its schema implies one."""
    read = checked.converted.expanded.read
    if not checked.needs_day or not Meanings.of(read.document).implied_days:
        return None
    days = needed_days.days_to_add(read.document, checked.scenario)
    if days and not checked.errors and _is_saved_run(read.source, checked.scenario):
        return None
    return days


def _finish(valid: Valid) -> Scenario:
    """State the first day, the faults as the protocol means them, and the data files' warnings."""
    scenario = valid.scenario
    first = first_business_day(scenario, merged(scenario))
    calendar = msgspec.structs.replace(scenario.calendar, start=first)
    protocol = declared(scenario)
    faults = tuple(fault.meant_for(protocol) for fault in scenario.faults)
    doubts = [text for summary in valid.expanded.data_files.summaries for text in _doubts(summary)]
    warnings = (*(scenario.warnings or ()), *map(printable, doubts)) or None
    return msgspec.structs.replace(scenario, calendar=calendar, faults=faults, warnings=warnings)


def _is_saved_run(parsed: Source, scenario: Scenario) -> bool:
    """Whether chainsim wrote the file of a valid scenario, which must then repeat as it ran."""
    if not is_saved(parsed.text):
        return False
    if states_defaults(parsed.text):
        return True
    # A user's file can begin like a brief one, but it won't state its market as chainsim does.
    own, brief = tomllib.loads(parsed.text), tomllib.loads(brief_toml(scenario))
    for workload in (*tables(own, "workload"), *tables(brief, "workload")):
        for step in tables(workload, "steps"):
            step.pop("origin", None)  # Loading adds it.
    return all(own.get(key) == brief.get(key) for key in ("calendar", "genesis", "workload"))


def _doubts(summary: FileSummary) -> list[str]:
    """A data file's warnings as a run folder stores them: without an absolute path."""
    path = Path(summary.file)
    name = path.name if path.is_absolute() else summary.file
    return [f"{name}: {warning}" for warning in summary.warnings]


def stored_settings(rules_version: int | None) -> list[str]:
    """The ``--set`` overrides for loading a stored chain's scenario. A scenario of rules version 1
    needs one, because it doesn't state the version that its amounts depend on."""
    return [f"genesis.rules_version={RULES_V1}"] if rules_version == RULES_V1 else []


def files_of(argument: str, overrides: Iterable[str] = ()) -> list[Path]:
    """The data files that loading this scenario would read."""
    folder = Path() if argument in shipped() else Path(argument).parent
    document = Source(read_text(argument), argument, folder).document
    apply(document, map(parse_setting, overrides))
    return named_files(document, folder)
