"""The third phase of loading a scenario: ``check`` finds errors, and ``accept`` raises them.

Earlier phases have read the file, expanded its shorthands and data files, and converted it to
structs. An error is found in that expanded form, so ``accept`` traces it back to the line or option
that the user wrote. A *stored* scenario is the copy that a run saved in its folder; some errors
don't apply to it.
"""

import tomllib
from collections.abc import Iterator
from functools import cached_property

import msgspec
from msgspec.structs import replace

from scenarios.errors import ScenarioError, ScenarioErrors, escape_unprintable
from scenarios.files.summary import FileSummary
from scenarios.loading.checking.cash_guesses import cash_problems
from scenarios.loading.checking.implied import with_implied_settings
from scenarios.loading.checking.misleading import judge_amounts
from scenarios.loading.checking.root_causes import with_root_cause
from scenarios.loading.checking.small_sets import growth_problems
from scenarios.loading.checking.subjects import subject_problems
from scenarios.loading.converting.phase import Converted, Expanded
from scenarios.loading.converting.written_amounts import with_written_amount
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.loading.reading.phase import Read, is_within
from scenarios.loading.reading.saved_by import looks_saved_by_chainsim, states_defaults
from scenarios.loading.reading.sources import Source
from scenarios.loading.user_notation.notation import Notation
from scenarios.loading.user_notation.scenario_toml import brief_toml
from scenarios.plan import needed_days
from scenarios.plan.context import cheap_context
from scenarios.schema import Scenario
from scenarios.syntax.raw import tables
from scenarios.workload.base import Context


class Checked(msgspec.Struct, frozen=True):
    """A scenario with the errors of all phases so far."""

    converted: Converted
    scenario: Scenario
    errors: tuple[ScenarioError, ...]
    conflicts: frozenset[ScenarioError]
    """The errors that span several fields."""
    needs_day: str
    """The path of a workload or step that needs a business day, if the scenario opens none."""


class Valid(msgspec.Struct, frozen=True, dict=True):
    """A scenario without errors, and what its warnings need to know about its file."""

    expanded: Expanded
    notation: Notation
    scenario: Scenario
    needs_day: str
    misleading_amounts: tuple[str, ...]
    """Warnings about amounts that a later version of the file format would refuse."""

    @property
    def read(self) -> Read:
        return self.expanded.read

    @cached_property
    def context(self) -> Context:
        """The context in which all warnings read the plan, so that it is made only once."""
        return cheap_context(self.scenario)


def check(converted: Converted) -> Checked:
    """Apply the rules that span several fields, and the defaults that need a valid scenario."""
    read, scenario = converted.expanded.read, converted.scenario
    conflicts = problems(scenario, {error.path for error in converted.errors})
    errors = [*converted.errors, *conflicts]
    if not errors:
        scenario, errors = with_implied_settings(scenario)
    needs_day = ""
    # Finding a step that needs a business day means planning all steps, which is slow. Do it only
    # if the answer is used: to add the days automatically, or to warn the caller.
    is_wanted = read.newest_schema >= 6 or read.request.report is not None
    if is_wanted and not read.request.is_stored:
        needs_day = needed_days.unmet_need(read.document, scenario, is_valid=not errors)
    # A stored scenario must repeat what happened, even if that is no longer accepted as input.
    if not errors and not read.request.is_stored:
        errors = _problems_of_new_input(converted.expanded, scenario)
    return Checked(converted, scenario, tuple(errors), frozenset(conflicts), needs_day)


def _problems_of_new_input(expanded: Expanded, scenario: Scenario) -> list[ScenarioError]:
    """Errors for steps that would have no effect, need a guess of their account, or surely fail. A
    file that chainsim saved is exempt so as to repeat its run, but its overrides are not."""
    read, source = expanded.read, expanded.read.source
    errors = [*subject_problems(scenario), *cash_problems(scenario), *growth_problems(scenario)]
    # chainsim never saves a top-level ``steps``. So a user has written or edited such a file.
    if not errors or "steps" in source.top_level:
        return errors
    if source.names_release or is_saved_run(source, scenario):
        written_path = expanded.short.written_path
        return [error for error in errors if read.is_changed_at(written_path(error.path))]
    return errors


def is_saved_run(parsed: Source, scenario: Scenario) -> bool:
    """Whether chainsim itself wrote the file of this valid scenario, as a record of a run."""
    # Saved files carry no mark, so they are recognised by their layout. There are two: a full one
    # that states every default, and a brief one.
    if not looks_saved_by_chainsim(parsed.text):
        return False
    if states_defaults(parsed.text):
        return True
    # A user's file can begin like a brief one. So the scenario is written out again, and the file
    # counts as saved only if it states its calendar, genesis and workload in exactly that way.
    given, rewritten = tomllib.loads(parsed.text), tomllib.loads(brief_toml(scenario))
    for workload in (*tables(given, "workload"), *tables(rewritten, "workload")):
        workload.pop("arrivals", None)  # Releases before 0.20.0 left it out.
        for step in tables(workload, "steps"):
            step.pop("origin", None)  # Loading adds the step's place in the file, which may differ.
    return all(given.get(key) == rewritten.get(key) for key in ("calendar", "genesis", "workload"))


def accept(checked: Checked) -> Valid:
    """Return the valid scenario, or raise ``ScenarioErrors`` with all errors, each located where
    the user wrote its cause."""
    expanded, notation = checked.converted.expanded, checked.converted.notation
    read = expanded.read
    refused, misleading = judge_amounts(_misleading_amounts(checked), read.document, read.origin)
    errors = restate_as_written([*checked.errors, *refused], expanded)
    if read.request.is_stored:
        errors = [error for error in errors if not error.only_new_runs]
    expanded.guess.confirm(read.document, has_errors=bool(errors))
    if errors:
        raise ScenarioErrors(read.request.name, locate_errors(errors, expanded, checked.conflicts))
    return Valid(expanded, notation, checked.scenario, checked.needs_day, tuple(misleading))


def _misleading_amounts(checked: Checked) -> dict[str, str]:
    """Returns path -> explanation for each amount that may not mean what the user thinks, whether
    in the scenario file or in a data file."""
    expanded = checked.converted.expanded
    if expanded.read.request.is_stored:
        return {}
    summaries = expanded.data_files.summaries
    in_cells = {
        summary.field: summary.amount_doubt for summary in summaries if summary.amount_doubt
    }
    return checked.converted.notation.amounts.doubts | in_cells


def restate_as_written(errors: list[ScenarioError], expanded: Expanded) -> list[ScenarioError]:
    """Restate, in the user's terms, the errors about what the loader generated: copies of a
    repeated auction, rewritten amounts, and rows from data files."""
    errors = expanded.programmes.located(errors)
    errors = [with_written_amount(error, expanded.written_texts) for error in errors]
    return expanded.located_in_files(errors)


def locate_errors(
    errors: list[ScenarioError],
    expanded: Expanded,
    conflicts: frozenset[ScenarioError] = frozenset(),
) -> Iterator[ScenarioError]:
    """Point each error at the line or option that the user wrote, and add likely causes."""
    read, applied = expanded.read, expanded.read.applied
    errors = with_root_cause(errors, read.document)
    # Each step undoes one rewriting of the loader. `applied` is what the command's options added.
    errors = [expanded.placement.located(error) for error in errors]
    errors = [replace(error, path=expanded.short.written_path(error.path)) for error in errors]
    errors = [*_likely_causes(errors, expanded.data_files.summaries), *errors]
    errors = _with_lines(errors, read.source, [*read.overridden, *applied.lines], conflicts)
    if conflicts:
        errors += (
            ScenarioError(applied.wording.setting, likely_cause)
            for likely_cause in read.lost_cities
        )
    return applied.located(errors)


def _likely_causes(
    errors: list[ScenarioError], summaries: list[FileSummary]
) -> Iterator[ScenarioError]:
    """Yield an extra error for each data file whose dates may be misread, if ``errors`` concern
    that file."""
    for summary in summaries:
        if summary.date_doubt and any(error.path.startswith(summary.field) for error in errors):
            text = escape_unprintable(f"{summary.file}: {summary.date_doubt}")
            yield ScenarioError(summary.field, text)


def _with_lines(
    errors: list[ScenarioError],
    source: Source,
    changed: list[str],
    conflicts: frozenset[ScenarioError],
) -> list[ScenarioError]:
    """Deduplicate errors, add their line numbers and sort them in file order.

    ``changed`` has the paths that options have overridden, which have no line. ``conflicts`` are
    the errors that span several fields. If one points into a base file that the user's file
    extends, the base may be fine in itself, so the message says how to override the field.
    """
    located = []
    for error in dict.fromkeys(errors):
        from_file = not is_within(error.path, changed)
        placed = source.located(error) if from_file and error.line is None else error
        if placed.file and error in conflicts:
            field = error.path.partition("[")[0]
            text = (
                f"{placed.message} It" if placed.message.endswith("?") else f"{placed.message}; it"
            )
            text += f' is inherited: override it, or drop it with replace = ["{field}"]'
            placed = replace(placed, message=text)
        located.append(placed)
    return sorted(located, key=lambda error: (error.file, error.line or 0))
