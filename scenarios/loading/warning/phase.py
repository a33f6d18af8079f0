"""The last phase of loading: reports whatever a user should know about a valid scenario.

That is: notes on the command's options, a summary of each data file that was read, and the results
of the rules in ``WARNINGS``. A *shipped* scenario is one that comes with chainsim. A ``Valid``
holds the scenario and the results of earlier phases: ``read`` (the file and the command's
overrides) and ``expanded`` (the document with its shorthands and data files expanded).
"""

from collections.abc import Callable, Iterable, Iterator
from typing import Final

from scenarios.derived_facts import is_long_run
from scenarios.faults.network import Link
from scenarios.files.summary import FileSummary, Report
from scenarios.loading.checking.phase import Valid
from scenarios.loading.converting import day_guess, lengthening
from scenarios.loading.cross_field_rules.expect import limit_warnings
from scenarios.loading.programmes.first_week import first_week_warnings
from scenarios.loading.programmes.rollover import rollover_warnings
from scenarios.loading.reading.applied_changes import Note
from scenarios.loading.reading.saved_by import (
    COPY_HEADER,
    STEADY_KINDS,
    looks_saved_by_chainsim,
)
from scenarios.loading.warning.behaviours import behaviour_warnings
from scenarios.loading.warning.calendar_gaps import warn_of_calendar_gaps
from scenarios.loading.warning.closed_days import closed_day_warnings
from scenarios.loading.warning.collateral import collateral_warnings
from scenarios.loading.warning.idle_limits import idle_limit_warnings
from scenarios.loading.warning.issue_rates import rate_warnings, verb_warnings
from scenarios.loading.warning.load_limits import load_limit_warnings
from scenarios.loading.warning.market_warnings import market_warnings
from scenarios.loading.warning.old_rules import upgrade_warnings
from scenarios.loading.warning.opening_holdings import (
    holding_warnings,
    unknown_country_warnings,
)
from scenarios.loading.warning.permissions import permission_warnings
from scenarios.loading.warning.resent_messages import resent_message_warnings
from scenarios.loading.warning.retuning import settings_warnings
from scenarios.plan.context import cheap_context
from scenarios.plan.timetable import timetable_of
from scenarios.schema import Network, Scenario
from scenarios.syntax.party_names import matches_note
from scenarios.syntax.raw import tables_with_paths
from scenarios.workload.log import Log
from scenarios.workload.prices import Prices

WarningRule = Callable[[Valid], Iterable[str]]


def report_scenario_warnings(valid: Valid, slips: list[str], report: Report) -> None:
    """Pass everything that a user should know about a valid scenario to ``report``. ``slips`` are
    the warnings about values that were probably not meant."""
    data_files = valid.expanded.data_files
    _complete_summaries(valid.scenario, data_files.summaries)
    warnings = slips + [warning for rule in WARNINGS for warning in rule(valid)]

    def report_as_written(texts: Iterable[str]) -> None:
        """Report texts, with field paths as the user wrote them before shorthands were expanded."""
        for text in texts:
            report(valid.expanded.short.written_path(text))

    for note in valid.read.applied.notes:  # on options such as ``--validators`` and ``--fault``
        report(Note(note))
    report_as_written(valid.read.lost_cities)  # overrides that discarded the validators' cities
    # Keep each warning about data files in its place between the files' summaries.
    report_as_written(data_files.warnings_after(0))
    for count, summary in enumerate(data_files.summaries, start=1):
        report(summary)
        report_as_written(data_files.warnings_after(count))
    report_as_written(warnings)


def _complete_summaries(scenario: Scenario, summaries: list[FileSummary]) -> None:
    """Add the remarks to the data files' summaries that need the whole scenario: when in the run
    a payment log's rows fall, which holidays a calendar may lack, and warnings about the run's
    dates."""
    if not summaries:
        return
    by_field = {summary.field: summary for summary in summaries}
    for index, workload in enumerate(scenario.workload):
        if isinstance(workload, Log) and (summary := by_field.get(f"workload[{index}].rows")):
            summary.notes += workload.remarks(cheap_context(scenario, index))
    warn_of_calendar_gaps(scenario, summaries)
    timetable = timetable_of(scenario, drawn=False)  # without randomly drawn holidays
    last_day = timetable.date_at(scenario.duration)
    for summary in summaries:
        summary.run_warnings = summary.warnings_between(timetable.first, last_day)


def _loose_match_warnings(valid: Valid) -> Iterator[str]:
    """Warn if a payment log that is written in the scenario has names that match a party only
    approximately. A log from a data file gets this warning in the file's summary."""
    for index, workload in enumerate(valid.scenario.workload):
        path = f"workload[{index}].rows"
        if not isinstance(workload, Log) or path in valid.expanded.data_files.fields:
            continue
        if matched := workload.similar_names(cheap_context(valid.scenario, index)):
            yield f"{path}: {matches_note(matched)}"


def _ended_prices_warnings(valid: Valid) -> Iterator[str]:
    """Warn of each series of prices that ends before the run does."""
    for workload in valid.scenario.workload:
        if isinstance(workload, Prices) and (warning := workload.end_warning(valid.context)):
            yield warning


def _idle_time_warnings(valid: Valid) -> Iterator[str]:
    """Warn if a long run skips its idle time although its links are unreliable. No message is lost
    during the skipped time, so the results are an estimate."""
    scenario = valid.scenario
    links: list[Network | Link] = [fault for fault in scenario.faults if isinstance(fault, Link)]
    links.append(scenario.network)
    is_unreliable = any(link.loss or link.duplicate or link.reorder for link in links)
    if is_unreliable and scenario.skip_idle is not False and is_long_run(scenario):
        yield (
            "idle time on unreliable links is an estimate: no message is lost while it is skipped; "
            "skip_idle = false simulates every message"
        )


def _missing_day_warnings(valid: Valid) -> Iterator[str]:
    """Warn if a transaction needs an open business day, but the scenario never opens one."""
    if valid.needs_day:
        problem = f"{valid.needs_day} needs a business day, but none is opened"
        yield f'{problem}; add a workload of kind = "days"'


def _holding_warnings(valid: Valid) -> Iterator[str]:
    """Warn of doubtful opening holdings, unless they are from an unchanged shipped scenario."""
    is_changed = any(path.startswith("genesis") for path in valid.read.overridden)
    if is_changed or not valid.read.source.is_shipped:
        yield from holding_warnings(valid)
        yield from unknown_country_warnings(valid)
        yield from idle_limit_warnings(valid)


def _short_days_warnings(valid: Valid) -> Iterable[str]:
    """Warn if the user writes clock times, but doesn't set ``calendar.day``. In older versions of
    the file format, a simulated day is then much shorter than 24 hours."""
    if valid.expanded.migration.settings.get("calendar.day") != day_guess.SHORT_DAY:
        return ()
    read = valid.read
    clock_paths = map(valid.expanded.short.written_path, valid.notation.times.times_of_day())
    typed = (path for path in clock_paths if (read.origin(path) or read.source).is_by_user)
    return day_guess.short_days_warnings(typed)


def _old_arrivals_warnings(valid: Valid) -> Iterator[str]:
    """Warn if a saved file, such as that of a failure, gets other arrivals than it ran with. Only
    releases before 0.20.0 left ``arrivals`` out, and this file doesn't name its release."""
    for path, workload in tables_with_paths(valid.read.document, "workload"):
        if workload.get("kind") not in STEADY_KINDS or "arrivals" in workload:
            continue
        written = valid.expanded.short.written_path(path)
        source = valid.read.origin(written)
        if source and looks_saved_by_chainsim(source.text) and COPY_HEADER not in source.text:
            yield (
                f'{written} arrives at random; add arrivals = "even" to repeat a run or failure '
                "that a release before 0.20.0 saved"
            )


def _unless_stored(rule: WarningRule) -> WarningRule:
    """Wrap a rule so that it skips the copy of a scenario that a run has saved."""
    return lambda valid: () if valid.read.request.is_stored else rule(valid)


WARNINGS: Final[tuple[WarningRule, ...]] = (
    _loose_match_warnings,
    _idle_time_warnings,
    _ended_prices_warnings,
    lambda valid: valid.misleading_amounts,
    _missing_day_warnings,
    _unless_stored(lambda valid: limit_warnings(valid.scenario)),
    _unless_stored(lambda valid: load_limit_warnings(valid.scenario)),
    _unless_stored(_holding_warnings),
    _unless_stored(_short_days_warnings),
    lambda valid: valid.read.source.warnings,
    _old_arrivals_warnings,
    lambda valid: rate_warnings(valid.scenario, valid.context),
    lambda valid: upgrade_warnings(valid.scenario),
    market_warnings,
    lambda valid: lengthening.dilution_warnings(valid.scenario, valid.read.applied),
    lambda valid: collateral_warnings(valid.scenario),
    permission_warnings,
    lambda valid: rollover_warnings(valid.scenario, valid.expanded.programmes.auctions),
    lambda valid: first_week_warnings(valid.scenario, valid.expanded.programmes.auctions),
    lambda valid: behaviour_warnings(valid.scenario),
    verb_warnings,
    lambda valid: closed_day_warnings(valid.scenario, timetable_of(valid.scenario, drawn=False)),
    _unless_stored(lambda valid: map(": ".join, settings_warnings(valid.scenario))),
    _unless_stored(lambda valid: resent_message_warnings(valid.scenario)),
)
"""The rules, in the order in which their warnings are reported."""
