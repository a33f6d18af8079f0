"""Loads a scenario from a path or by shipped name, reporting all errors at once.

The stages are: parse the TOML with its bases (``sources``), apply ``--set`` overrides, expand
shorthands and data files, convert each field (see ``converting.notation`` for dates), expand
repeated auctions, and validate across fields. After parsing, each stage continues with the parts
that are still valid.
"""

from __future__ import annotations

import gc
import tomllib
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

import msgspec

from nodes.ledger.versions import RULES_V1
from scenarios.calendar import default_times
from scenarios.calendar.calendar_gaps import warn_of_calendar_gaps
from scenarios.calendar.timetable import timetable_of
from scenarios.converting import lengthening, older_schemas
from scenarios.converting.limits import expand_limits
from scenarios.converting.notation import Notation, rewrite_early
from scenarios.converting.short_forms import ShortForms
from scenarios.converting.written_amounts import with_written_amount, written_texts
from scenarios.errors import Advisory, ScenarioError, ScenarioErrors, printable
from scenarios.faults import FAULTS, Fault
from scenarios.faults.network import Link
from scenarios.files import expand
from scenarios.files.references import named_files
from scenarios.files.summary import FileSummary, Report
from scenarios.market.genesis import first_business_day
from scenarios.market.genesis_merge import merged
from scenarios.market.implied import with_implied
from scenarios.market.market_warnings import market_warnings
from scenarios.market.party_names import matches_note
from scenarios.market.raw_genesis import RawGenesis
from scenarios.places.city_names import unify_cities
from scenarios.plan import needed_days
from scenarios.plan.context import cheap_context
from scenarios.plan.node_names import resolve_nodes
from scenarios.plan.selectors import with_owners_resolved
from scenarios.programmes.expansion import Programmes
from scenarios.programmes.first_week import first_week_warnings
from scenarios.programmes.rollover import rollover_warnings
from scenarios.reading.by_hand import FAULT, OPEN_ENDED, HandChanges, Note
from scenarios.reading.saved_by import is_saved, states_defaults
from scenarios.reading.sources import Source, check_depth, read_text
from scenarios.schema import Calendar, Network, Scenario, declared, is_long
from scenarios.support.data_files import shipped, shipped_text
from scenarios.syntax import shorthands
from scenarios.syntax.conversion import Converter, Families, struct_type
from scenarios.syntax.earlier_amounts import EarlierReading
from scenarios.syntax.field_remedies import Homes, homes_of
from scenarios.syntax.minor_units import from_minor, minor_codes
from scenarios.syntax.overrides import Setting, apply, parse_setting, undecodable
from scenarios.syntax.raw import Raw, table_at, tables
from scenarios.tables.meanings import Meanings
from scenarios.tables.qbft_spec import expand_preset
from scenarios.validation.expect import limit_warnings, placement_warnings
from scenarios.validation.placement import city_warnings
from scenarios.validation.rules import problems
from scenarios.values.units import show_duration
from scenarios.warning.backlog import backlog_warnings
from scenarios.warning.behaviours import behaviour_warnings
from scenarios.warning.closed_days import closed_day_warnings
from scenarios.warning.collateral import collateral_warnings
from scenarios.warning.country_codes import code_warnings
from scenarios.warning.even_load import lock_warnings
from scenarios.warning.issue_rates import rate_warnings, verb_warnings
from scenarios.warning.misleading import Origin, judge_amounts, price_warnings
from scenarios.warning.old_rules import upgrade_warnings
from scenarios.warning.opening_holdings import holding_warnings
from scenarios.warning.overridden import lost_city_warnings, override_warnings
from scenarios.warning.permissions import permission_warnings
from scenarios.warning.replaced_keys import replaced_key_warnings
from scenarios.warning.scripted_rates import scripted_rate_warnings
from scenarios.workload import WORKLOADS, Workload
from scenarios.workload.log import Log
from scenarios.writing.scenario_toml import brief_toml, resolved_toml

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

MAX_USUAL_LOSS_PPM: Final = 200_000

FAMILIES: Final[Families] = {Fault: FAULTS, Workload: WORKLOADS}

_HOMES: Final[Homes] = {
    **homes_of(struct_type(Scenario)),
    "extends": [""],
    "replace": [""],
    "steps": ["", "schedule"],
}


def load(
    argument: str,
    overrides: Iterable[str] = (),
    seed: int | None = None,
    *,
    report: Report | None = None,
    stored: bool = False,
) -> Scenario:
    """Load a shipped scenario, or a file if ``argument`` contains "/" or ends in ".toml".

    ``overrides`` are ``PATH=VALUE`` strings applied in order, followed by ``seed``. Any invalid
    input raises ``ScenarioErrors``. ``report`` receives a summary of each data file, and warnings.
    ``stored`` is for the scenario of a run folder.
    """
    folder = None if argument in shipped() else Path(argument).parent
    return load_text(
        read_text(argument), argument, overrides, seed, folder, report=report, stored=stored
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
) -> Scenario:
    """Load a scenario from TOML text. ``source`` names it in errors; data files are resolved
    against ``folder``, by default the current directory."""
    settings = [parse_setting(override) for override in overrides]
    if seed is not None:
        settings.append(parse_setting(f"seed={seed}"))
    attempt = partial(_load, text, source, settings, folder or Path(), report, stored)
    return older_schemas.load_guessing_days(attempt)


def _load(
    text: str,
    source: str,
    settings: list[Setting],
    folder: Path,
    report: Report | None,
    stored: bool,
    days: older_schemas.DayGuess,
    added_days: Raw | None = None,
) -> Scenario:
    parsed = Source(text, source, folder)
    document = parsed.document
    errors: list[ScenarioError] = []
    by_hand = HandChanges(document)
    lost_cities: list[str] = []
    changed = [setting.field for setting in settings]
    for override in settings:
        lost_cities += lost_city_warnings(document, override)
        if not by_hand.apply(override):
            errors += apply(document, [override])
        shorthands.expand_validators(document)
        shorthands.expand_latency(document)
    by_hand.read_fault_lines()
    errors += expand_preset(document)
    short = ShortForms(document)
    short.move_steps()
    short.name_commodities()

    def origin(path: str) -> Source | None:
        return _origin(parsed, settings, by_hand.written_path(path))

    is_day_stated = "day" in table_at(document, "calendar")
    _state_clock(parsed, short, origin)
    if added_days:  # last, so that the other workloads keep their random numbers
        document["workload"].append(added_days)
    if short.days_implied_by:
        days.try_real_days(document)
    if not stored:
        short.note_origins(parsed)
    shorthands.default_to_clients(document)
    if settings:
        check_depth(document, source)
    earlier = EarlierReading(document)
    wrong_limits = expand_limits(document)
    texts = {} if stored else written_texts(document)
    rewrite_early(document)
    placement = shorthands.CityPlacement(document)
    programmes = Programmes(document)
    programmes.declare_series()
    # Older stored scenarios are in minor units, even where a release kept a decimal point.
    in_minor = stored and not Meanings.of(document).explicit_amounts
    places = {} if in_minor else RawGenesis(document).series_places()
    errors += from_minor(document, minor_codes(document.get("genesis")), places)
    read: list[FileSummary | str] = [*lost_cities]
    unread, located = expand(document, folder, read.append, earlier)
    unread += wrong_limits
    errors += unread
    if not_text := undecodable(document, settings):
        raise ScenarioErrors(source, [*errors, *not_text])
    short.complete_validators()
    resolve_nodes(document, cities=unify_cities(document))
    files = [it for it in read if isinstance(it, FileSummary)]
    imported = tuple(it.field for it in files)
    # Data files can add scripts that define series.
    notation = Notation(
        document, {} if in_minor else RawGenesis(document).series_places(), imported
    )
    errors += notation.rewrite_bodies()
    errors += notation.rewrite_verbs()
    notation.add_default_times()
    # A top-level key that the file already has there was not misplaced.
    homes = {key: it for key, it in _HOMES.items() if it[0] or key not in parsed.top_level}
    converter = Converter(FAMILIES, notation.plain, homes)
    scenario = converter.struct(Scenario, document)
    paths = [f"{error.path}." for error in unread]
    errors += [e for e in converter.errors if not any(t.startswith(f"{e.path}.") for t in paths)]
    conflicts: list[ScenarioError] = []
    needs_day = ""
    if isinstance(scenario, Scenario):
        days.keep_if_long(scenario)
        scenario = short.with_long_genesis(scenario, programmes.declared)
        errors += short.errors
        scenario = programmes.expand(scenario, is_sound=not errors)
        errors += (*programmes.errors, *notation.problems(scenario))
        errors += notation.bare_clock_problems(scenario, short.written_path)
        scenario = scenario if errors else with_owners_resolved(scenario)
        if not errors:
            is_timed = "duration" in changed
            scenario = lengthening.fit(
                scenario, by_hand, is_open_ended=source in OPEN_ENDED, may_extend=not is_timed
            )
            by_hand.note_fault_budget(scenario)
            errors += by_hand.problems(scenario)
        conflicts = problems(scenario, {error.path for error in errors})
        errors += conflicts
        if not errors:
            scenario, errors = with_implied(scenario)
        may_add_days = Meanings.of(document).implied_days
        if not stored and (may_add_days or report is not None):
            needs_day = needed_days.unmet_need(document, scenario, is_valid=not errors)
        if needs_day and may_add_days:
            table = needed_days.days_to_add(document, scenario)
            if table and (errors or not _is_saved_run(parsed, scenario)):
                # Times and plans depend on the days, so the file is read again with them.
                return _load(text, source, settings, folder, report, stored, days, table)
    in_cells = {it.field: it.amount_doubt for it in files if it.amount_doubt}
    refused, misleading = judge_amounts(
        {} if stored else notation.doubts | in_cells, document, origin
    )
    errors += refused
    errors = located([with_written_amount(error, texts) for error in programmes.located(errors)])
    errors = [placement.located(it) for it in errors if not (stored and it.only_new_runs)]
    days.confirm(document, has_errors=bool(errors))
    if errors:
        errors = [msgspec.structs.replace(it, path=short.written_path(it.path)) for it in errors]
        errors = [msgspec.structs.replace(it, path=by_hand.written_path(it.path)) for it in errors]
        errors = [*_likely_causes(errors, read), *errors]
        errors = _with_lines(errors, parsed, [*changed, *by_hand.lines], set(conflicts))
        if conflicts:
            errors += (ScenarioError("--set", likely_cause) for likely_cause in lost_cities)
        raise ScenarioErrors(source, by_hand.located(errors))
    assert isinstance(scenario, Scenario)
    if report is not None:
        _add_remarks(scenario, read)
        warn_of_calendar_gaps(scenario, read)
        found = earlier.warning(), _loss_warning(document, scenario), _idle_warning(scenario)
        read += filter(None, found)
        read += misleading
        if needs_day:
            problem = f"{needs_day} needs a business day, but none is opened"
            read.append(Advisory(f'{problem}; add a workload of kind = "days"'))
        if not stored:
            read += price_warnings(document, imported, origin)
            read += limit_warnings(scenario)
            # A user can't act on advice about a shipped genesis.
            if not parsed.is_shipped or any(path.startswith("genesis") for path in changed):
                read += holding_warnings(scenario)
        if not (stored or is_day_stated) and scenario.calendar.day == Calendar().day:
            clock_paths = map(short.written_path, notation.times_of_day())
            typed = (path for path in clock_paths if (origin(path) or parsed).is_by_user)
            read += older_schemas.short_days_warnings(typed)
        read += (*notation.warnings(), *code_warnings(document))
        read += (*parsed.warnings, *override_warnings(scenario, parsed))
        read += (*lock_warnings(scenario), *rate_warnings(scenario), *upgrade_warnings(scenario))
        read += (*market_warnings(scenario), *placement_warnings(scenario))
        read += city_warnings(scenario)
        read += lengthening.dilution_warnings(scenario, by_hand)
        if not _is_shipped_business(parsed, settings):
            read += backlog_warnings(scenario)
        read += (*collateral_warnings(scenario), *permission_warnings(scenario))
        read += scripted_rate_warnings(scenario)
        read += replaced_key_warnings(scenario)
        read += rollover_warnings(scenario, programmes.auctions)
        read += first_week_warnings(scenario, programmes.auctions)
        read += (*behaviour_warnings(scenario), *verb_warnings(scenario))
        timetable = timetable_of(scenario, drawn=False)
        read += closed_day_warnings(scenario, timetable)
        for note in by_hand.notes:
            report(Note(note))
        for item in read:
            if isinstance(item, FileSummary):
                last = timetable.date_at(scenario.duration)
                item.run_warnings = item.warnings_between(timetable.first, last)
            report(short.written_path(item) if isinstance(item, str) else item)
    first = first_business_day(scenario, merged(scenario))
    calendar = msgspec.structs.replace(scenario.calendar, start=first)
    protocol = declared(scenario)
    faults = tuple(fault.meant_for(protocol) for fault in scenario.faults)
    doubts = [text for item in read if isinstance(item, FileSummary) for text in _doubts(item)]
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


def _state_clock(parsed: Source, short: ShortForms, origin: Origin) -> None:
    """Write the length of a day and the first day's start into the document, as schema 6 means
    them. What a variant inherits keeps the meaning that it has in its base."""
    document = parsed.document

    def has_real_clock(source: Source | None) -> bool:
        meanings = source.meanings if source and source.depth else Meanings.of(document)
        return meanings.real_clock

    def starts_at_zero(path: str) -> bool:
        is_implied = short.written_path(path) == "steps"
        return has_real_clock(origin(short.days_implied_by if is_implied else path))

    default_times.start_at_zero(document, starts_at_zero)
    calendar = document.get("calendar", {})
    if not isinstance(calendar, dict) or "day" in calendar:
        return
    base = parsed.defaulting("calendar.day")
    if has_real_clock(base):
        document["calendar"] = calendar | {"day": "24h"}
    elif Meanings.of(document).real_clock:
        # A base that is incomplete by itself has no length of day, so the older guess applies.
        with suppress(ScenarioErrors):
            day_us = load_text(base.text, base.name, folder=base.folder).calendar.day
            document["calendar"] = calendar | {"day": show_duration(day_us)}


def _is_shipped_business(parsed: Source, settings: list[Setting]) -> bool:
    """Whether a shipped scenario runs with its own schema, workloads and faults. Its user can't
    act on advice about its schema."""
    changes = ("schema", "workload", "faults", FAULT)
    return parsed.is_shipped and not any(setting.field.startswith(changes) for setting in settings)


def _origin(parsed: Source, settings: list[Setting], path: str) -> Source | None:
    """The file that states the value at ``path``; None if an override does."""
    if any(_touches(path, setting.field) for setting in settings):
        return None
    return parsed.defining(path)


def _likely_causes(
    errors: list[ScenarioError], read: list[FileSummary | str]
) -> Iterator[ScenarioError]:
    """The doubts about files' encodings, if the errors quote letters that a wrong guess changes,
    and about the dates of a file with errors. The errors' own advice, such as adding a party, would
    otherwise hide that cause."""
    has_letters = any(it.isalpha() and not it.isascii() for error in errors for it in error.message)
    for summary in (it for it in read if isinstance(it, FileSummary)):
        doubts = [summary.encoding_doubt] if has_letters else []
        if any(error.path.startswith(summary.field) for error in errors):
            doubts.append(summary.date_doubt)
        for doubt in filter(None, doubts):
            yield ScenarioError(summary.field, printable(f"{summary.file}: {doubt}"))


def _doubts(summary: FileSummary) -> list[str]:
    """A data file's warnings as a run folder stores them: without an absolute path."""
    path = Path(summary.file)
    name = path.name if path.is_absolute() else summary.file
    return [f"{name}: {warning}" for warning in summary.warnings]


def _loss_warning(document: dict[str, Any], scenario: Scenario) -> str:
    """A warning if ``network.loss`` is a number so high that it was probably meant as percent."""
    if scenario.network.loss <= MAX_USUAL_LOSS_PPM:
        return ""
    loss = document["network"]["loss"]
    if isinstance(loss, str):
        return ""
    percent = f"{scenario.network.loss / 10_000:g}"
    return (
        f'network.loss = {loss} loses {percent} % of the traffic; write "{loss}%" if you '
        f'meant percent, or "{percent}%" to confirm it'
    )


def _idle_warning(scenario: Scenario) -> str:
    """A warning if unreliable links make the skipped idle time of a long run an estimate."""
    links: list[Network | Link] = [it for it in scenario.faults if isinstance(it, Link)]
    links.append(scenario.network)
    is_unreliable = any(it.loss or it.duplicate or it.reorder for it in links)
    if not is_unreliable or scenario.skip_idle is False or not is_long(scenario):
        return ""
    return (
        "idle time on unreliable links is an estimate: no message is lost while it is skipped; "
        "skip_idle = false simulates every message"
    )


def _add_remarks(scenario: Scenario, summaries: list[FileSummary | str]) -> None:
    """Add to each log file's summary the notes on how its rows are placed in the run. For rows in
    the scenario itself, add a warning about names that match only loosely."""
    by_field = {it.field: it for it in summaries if isinstance(it, FileSummary)}
    for index, workload in enumerate(scenario.workload):
        summary = by_field.get(f"workload[{index}].rows")
        if isinstance(workload, Log):
            context = cheap_context(scenario, index)
            if summary is not None:
                summary.notes += workload.remarks(context)
            elif matched := workload.similar_names(context):
                summaries.append(f"workload[{index}].rows: {matches_note(matched)}")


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


def _with_lines(
    errors: list[ScenarioError], parsed: Source, changed: list[str], conflicts: set[ScenarioError]
) -> list[ScenarioError]:
    """Deduplicate errors, add their line numbers and sort them in file order. ``conflicts`` are
    the errors across fields, which a variant can cause in a base that is valid by itself."""
    located = []
    for error in dict.fromkeys(errors):
        from_file = not any(_touches(error.path, path) for path in changed)
        found = parsed.located(error) if from_file and error.line is None else error
        if found.file and error in conflicts:
            field = error.path.partition("[")[0]
            text = f"{found.message} It" if found.message.endswith("?") else f"{found.message}; it"
            text += f' is inherited: override it, or drop it with replace = ["{field}"]'
            found = msgspec.structs.replace(found, message=text)
        located.append(found)
    return sorted(located, key=lambda error: (error.file, error.line or 0))


def _touches(path: str, changed: str) -> bool:
    """Whether an error's path equals the overridden path ``changed`` or lies below it."""
    return path == changed or path.startswith((changed + ".", changed + "["))
