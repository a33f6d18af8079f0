"""Loads a scenario from any kind of source, for the API, the command line and the test kit.

A scenario may name an *external protocol*: a command that chainsim starts as a process. A file
alone must never start one, so such a scenario runs only if the user names the command too.
"""

import os
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from pathlib import Path
from typing import Any, Final

import msgspec

from chainsim.api.values import plain
from chainsim.results.storage import run_folder
from chainsim.results.storage.run_folder import as_path_argument
from chainsim.runs.assembly.vote_times import timeout_warning
from chainsim.runs.long_runs.idle_cost import long_run_warning
from chainsim.support.exit_codes import Refused
from chainsim.users_protocols.external import commands
from consensus.declaring.lookup import without_users_code
from scenarios import loader
from scenarios.errors import ScenarioErrors
from scenarios.files.summary import Report
from scenarios.schema import Scenario
from scenarios.syntax.changes import Changes, Overrides, Purpose
from scenarios.syntax.toml_writer import to_toml
from scenarios.user_code.users_code import withheld_code

PLAIN_BASE: Final = "explore-protocol"
"""The built-in scenario whose simple workload suits any protocol."""

type Source = str | os.PathLike[str] | Mapping[str, object] | Scenario
"""A shipped scenario's name, a file, TOML text, the same fields as a dict, or a loaded scenario."""


def load(
    source: Source,
    overrides: Overrides = (),
    seed: int | None = None,
    *,
    purpose: Purpose = Purpose.RUN,
    command: str | None = None,
    to_run: bool = False,
    is_watched: bool = False,
    report: Report | None = None,
    stored: bool = False,
    new_network: bool = False,
    on_migration: loader.OnMigration | None = None,
) -> Scenario:
    """Loads and validates a scenario. Raises ``Refused``, listing all its errors.

    - ``command`` and ``overrides`` must come from the user, since they may start a process.
    - ``to_run`` says that the scenario will be run. That refuses an external protocol which the
      user hasn't named, and a duration too long for any run to finish, and warns of a long run.
    - ``is_watched`` allows any duration, because the user watches the run and can end it.
    - ``report`` receives a summary of each data file, and warnings.
    - ``stored`` says that the file is the scenario saved in a run's folder.
    - ``purpose``, ``new_network`` and ``on_migration`` are those of ``scenarios.loader.load``.
    """
    command_setting = Changes.of([] if command is None else [commands.setting(command)]).settings
    changes = Changes.of(overrides)
    settings = (*command_setting, *commands.resolved(changes.all_settings()))
    to_end = to_run and not is_watched
    try:
        scenario = _load_source(
            source,
            stored=stored,
            overrides=msgspec.structs.replace(changes, protocol=None, settings=settings),
            purpose=purpose,
            seed=seed,
            report=report,
            to_end=to_end,
            new_network=new_network,
            on_migration=on_migration,
        )
    except ScenarioErrors as errors:
        raise Refused(format_scenario_errors(errors)) from None
    if to_run:
        commands.require_allowed(scenario.consensus.protocol)
    if report is not None and (warning := timeout_warning(scenario)):
        report(warning)
    if report is not None and to_run and (warning := long_run_warning(scenario)):
        report(warning)
    return scenario


def _load_source(source: Source, *, stored: bool, **options: Any) -> Scenario:
    """Passes any kind of source to the loader, with the loader's keyword arguments ``options``."""
    load_file: Callable[..., Scenario] = partial(loader.load, **options)
    load_text: Callable[..., Scenario] = partial(loader.load_text, **options)
    if isinstance(source, Scenario):
        return _generated(load_text, loader.resolved_toml(source), source.name)
    if isinstance(source, Mapping):
        return _generated(load_text, to_toml(plain(source, "")), "scenario")
    if isinstance(source, os.PathLike):
        return load_file(as_path_argument(Path(source)), stored=stored)
    if not isinstance(source, str):
        raise Refused(
            f"expected a scenario's name, path, text or dict, got {type(source).__name__}"
        )
    if "\n" in source:
        return load_text(source, "scenario")
    return load_file(source)


def _generated(load_text: Callable[[str, str], Scenario], text: str, name: str) -> Scenario:
    """Loads generated scenario text; errors omit line numbers, since the user never saw it."""
    try:
        return load_text(text, name)
    except ScenarioErrors as invalid:
        errors = (msgspec.structs.replace(error, line=None) for error in invalid.errors)
        raise ScenarioErrors(name, errors, invalid.examples) from None


def guard_if_stored(source: Source, trusted_code: str) -> AbstractContextManager[None]:
    """A block that imports only ``trusted_code`` (``module:Class`` names with commas) if ``source``
    is a file of a stored folder, which may come from anybody."""
    if run_folder.is_stored_scenario(Path(argument_for(source))):
        return without_users_code(trusted_code.split(","))
    return nullcontext()


def require_code(scenario: Scenario, name: str) -> None:
    """Raises ``Refused`` if the scenario from the file ``name`` has code that is withheld."""
    if refusal := withheld_code(scenario):
        raise Refused(f"{name} {refusal}")


def load_recorded(folder: Path, *, command: str | None = None, to_run: bool = False) -> Scenario:
    """The scenario of the run in ``folder``, under the ledger rules that it ran with."""
    from chainsim.runs.replay import with_recorded_settings

    settings = loader.stored_chain_overrides(run_folder.rules_version(folder))
    scenario = load(
        folder / run_folder.SCENARIO, settings, command=command, to_run=to_run, stored=True
    )
    return with_recorded_settings(scenario, folder)


def adapt_for_full_runs(scenario: Scenario, say: Callable[[str], None]) -> Scenario:
    """Adapts a scenario for full runs, which have a ledger and clients. Raises ``Refused``.

    A scenario with a *schedule* lists events for the consensus protocol alone, and has no workload.
    The result keeps its network, drops the schedule and gets a simple workload; ``say`` gets a note
    on that. Any other scenario is returned unchanged.
    """
    if scenario.schedule is None:
        return scenario
    say(
        f"this uses the network of {scenario.name} and leaves out the steps of its [schedule]; "
        f"the workload is that of {PLAIN_BASE}"
    )
    base = load(PLAIN_BASE)
    network = msgspec.structs.replace(
        scenario,
        schedule=None,
        title="",  # the title and the description are about the schedule
        description="",
        workload=base.workload,
        duration=max(scenario.duration, base.duration),
    )
    return load(network)


def copy_input_files(folder: Path, source: Source, changes: Changes) -> None:
    """Copies a scenario file's data files into a run folder, for reference. Raises ``OSError``."""
    from chainsim.results.storage.inputs import keep_inputs

    if argument := argument_for(source):
        keep_inputs(folder, loader.data_files_of(argument, changes))


def scenario_files(source: Source) -> list[Path]:
    """The user's files that a valid scenario is written in: its own, and those that it extends."""
    argument = argument_for(source)
    return loader.scenario_files_of(argument) if argument else []


def argument_for(source: Source) -> str:
    """The name or path by which a command loads a scenario; empty if it exists only in memory."""
    if isinstance(source, os.PathLike):
        return as_path_argument(Path(source))
    return source if isinstance(source, str) and "\n" not in source else ""


def format_scenario_errors(errors: ScenarioErrors) -> str:
    """Formats scenario errors as ``source: n errors``, followed by one line per error, and
    by any examples."""
    count = len(errors.errors)
    lines = [f"{errors.source}: {count} error{'s' if count != 1 else ''}"]
    lines += (f"  {error}" for error in errors.errors)
    return "\n\n".join(["\n".join(lines), *errors.examples])
