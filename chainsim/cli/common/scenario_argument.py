"""Loads the scenario that a command's argument names, and prints the warnings about it.

The argument is a built-in scenario's name, a file, or a recorded run. A user's own protocol may
depend on Python's hash seed, so a command may restart itself under the seed that a file records.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Literal

import rich_click as click

from chainsim.cli.common import output, own_protocol
from chainsim.results.storage import run_folder
from chainsim.results.storage.run_folder import as_path_argument as as_path_argument  # noqa: PLC0414

if TYPE_CHECKING:
    from click.shell_completion import CompletionItem

    from scenarios.files.summary import FileSummary
    from scenarios.loader import OnMigration
    from scenarios.schema import Scenario
    from scenarios.syntax.changes import Overrides, Purpose

type Imports = Literal["unless-stored", "if-named", "optional"]
"""When the Python code of a scenario is imported, in a command that isn't in ``group.RUN_CODE``.

- "unless-stored": the user chose the file, so its code is trusted. A file of a stored folder is
  treated as under "if-named".
- "if-named": the scenario is refused unless ``--exec`` names its code.
- "optional": the scenario loads without the code that ``--exec`` doesn't name. The rules that need
  such code are then not checked.
"""


def load(
    argument: str,
    overrides: Overrides = (),
    seed: int | None = None,
    *,
    purpose: Purpose | None = None,
    to_run: bool = False,
    is_watched: bool = False,
    imports: Imports = "unless-stored",
    files: Callable[[str], None] | None = None,
    preview: bool = False,
    new_network: bool = False,
    on_migration: OnMigration | None = None,
) -> Scenario:
    """Loads a scenario by name or path. Raises ``Refused`` listing all its errors.

    An *external protocol* is a program that the scenario starts. A file alone must not be able to
    run a program, so the user has to name it on the command line.

    - ``overrides`` may name such a program, and so must come from the command line.
    - ``to_run`` says that the scenario will be run. It is then refused if its program wasn't named,
      or if it is too long to finish, unless it ``is_watched`` in the dashboard.
    - ``files`` is called with a summary of each data file that the scenario reads. Without it, only
      the files' warnings are printed. ``preview`` adds first rows and totals to the summaries.
    - ``purpose``, ``new_network`` and ``on_migration`` are those of ``scenarios.loader.load``.
    """
    from chainsim.api import loading
    from consensus.declaring.lookup import allow_users_code, is_withheld
    from scenarios.loading.reading.applied_changes import Note
    from scenarios.syntax.changes import Purpose

    if imports == "unless-stored" and not run_folder.is_stored_scenario(Path(argument)):
        allow_users_code()
    own_protocol.allow_local_imports()
    if to_run:
        _adopt_hash_seed(Path(argument), replaces_fixed=False)
    command = own_protocol.COMMAND.get()
    # The loader reports a summary of each data file, and a string for any other remark.
    read: list[FileSummary | str] = []
    scenario = loading.load(
        argument,
        overrides,
        seed,
        purpose=purpose or Purpose.RUN,
        command=command,
        to_run=to_run,
        is_watched=is_watched,
        report=read.append,
        new_network=new_network,
        on_migration=on_migration,
    )
    if imports != "optional":
        loading.require_code(scenario, argument)
    previews = _previews(scenario, read) if preview else {}
    for index, item in enumerate(read):
        if isinstance(item, Note):
            _warn_once(item)
        elif isinstance(item, str):
            _warn_once(f"warning: {argument}: {item}")
        elif files is not None:
            files("\n".join((str(item), *previews.get(index, ()))))
        else:
            for warning in item.run_warnings:
                _warn_once(f"warning: {warning}")
    protocol = scenario.consensus.protocol
    if ":" in protocol and not is_withheld(protocol):  # a user's own, such as "module:Class"
        from chainsim.explore.generate.budget import Usage
        from chainsim.runs.users_code.lost_checks import lost_checks_note
        from scenarios.derived_facts import protocol_declaration

        for index, fault in enumerate(scenario.faults):
            if not protocol_declaration(scenario).has_disk and Usage(scenario).revives(fault):
                _warn_once(
                    f"warning: faults[{index}] restarts a validator, but the protocol declares "
                    "that it has no disk. The validator forgets its votes, which may break safety."
                )
        if note := lost_checks_note(protocol):
            _warn_once(f"warning: {note}")
    own_protocol.remember_user_code(scenario)
    return scenario


def _previews(scenario: Scenario, read: list[FileSummary | str]) -> dict[int, Iterable[str]]:
    """Returns the preview of each scenario field that is filled from files. Its key is the index in
    ``read`` of the field's last file, after whose summary the preview is printed."""
    last = {item.field: index for index, item in enumerate(read) if not isinstance(item, str)}
    if not last:
        return {}
    from chainsim.report.terminal.data_files import Preview

    preview = Preview(scenario)
    return {index: preview.of(field) for field, index in last.items()}


def _warn_once(warning: str) -> None:
    """Prints a warning only once, even if the command loads its scenario repeatedly."""
    context = click.get_current_context(silent=True)
    printed = context.meta.setdefault("chainsim.warnings", set()) if context else set()
    if warning not in printed:
        printed.add(warning)
        output.note(warning)


def load_recorded(folder: Path, *, to_run: bool = False) -> Scenario:
    """The scenario of the run in ``folder``, under the ledger rules that it ran with. Its
    Python code is imported only if it is ``to_run``, or if ``--exec`` names that code."""
    from chainsim.api import loading
    from consensus.declaring.lookup import allow_users_code

    if to_run:
        allow_users_code()
    own_protocol.allow_local_imports()
    _adopt_hash_seed(folder / run_folder.SCENARIO, replaces_fixed=True)
    scenario = loading.load_recorded(folder, command=own_protocol.COMMAND.get(), to_run=to_run)
    own_protocol.remember_user_code(scenario)
    return scenario


@contextmanager
def open_recorded_scenario(folder: Path) -> Iterator[tuple[Scenario, str]]:
    """Yields a recorded run's scenario, and a text that says which of the user's code prevents a
    replay, if any. Such code isn't imported inside the block.

    A run's folder may come from anybody, and importing a module executes it. So only the classes
    that the user has named with ``--exec`` are imported.
    """
    from chainsim.runs.replay import read_recorded_summary
    from chainsim.runs.users_code.recorded_code import compare_code
    from consensus.declaring.lookup import without_users_code
    from scenarios.user_code.users_code import users_code, withheld_code

    with without_users_code(()):  # A class that --exec names may be missing by now.
        scenario = load_recorded(folder)
    if refusal := withheld_code(scenario):
        yield scenario, f"the run {refusal}"
        return
    recorded = read_recorded_summary(folder)
    compared = compare_code(scenario, recorded.code if recorded else {})
    lost = [code for code in compared if code.state in ("changed", "missing")]
    # A changed protocol is imported all the same: it describes the run's messages and leaders
    # better than the generic stand-in would.
    withheld = [code.name for code in lost if (code.kind, code.state) != ("protocol", "changed")]
    with without_users_code([name for name in users_code(scenario) if name not in withheld]):
        if compared and not lost:
            # All code is intact. Load again with it, so that its classes are validated for a
            # replay.
            scenario = load_recorded(folder)
        yield scenario, "; ".join(map(str, lost))


def load_trusted_contracts(folder: Path) -> None:
    """Loads those contracts of a stored run that ``--exec`` names, to execute its blocks."""
    from chainsim.api import stored_contracts

    loaded = stored_contracts.load_trusted_contracts(folder)
    own_protocol.LOADED.set(dict.fromkeys(loaded, "contract"))


def _adopt_hash_seed(file: Path, *, replaces_fixed: bool) -> None:
    """Starts the command again under a scenario's hash seed, which Python reads only at its start.

    It only warns if that is impossible, or if the user has set PYTHONHASHSEED and
    ``replaces_fixed`` is false.
    """
    from chainsim.users_protocols.external import hash_seed

    seed = hash_seed.recorded_in(file)
    if seed in (None, hash_seed.fixed()):
        return
    # Under -E or -I, Python would ignore the variable, and the command would restart for ever.
    may_restart = own_protocol.MAY_RESTART.get() and not sys.flags.ignore_environment
    if may_restart and (replaces_fixed or hash_seed.fixed() is None):
        output.note(f"Using PYTHONHASHSEED={seed}, as recorded in {file}.")
        from chainsim.support.system.children import restart

        restart(os.environ | {hash_seed.VARIABLE: str(seed)})
    _warn_once(f"warning: {file} was saved with PYTHONHASHSEED={seed}, so this run may differ")


def load_run_or_file(run: str) -> tuple[Path, Scenario]:
    """Loads a ``.toml`` file or a recorded run's scenario; returns the path and the scenario."""
    if run.endswith(".toml"):
        return Path(run), load(as_path_argument(Path(run)), to_run=True)
    folder = run_folder.find(run)
    return folder / run_folder.SCENARIO, load_recorded(folder, to_run=True)


def complete(_: click.Context, __: click.Parameter, typed: str) -> list[CompletionItem]:
    """Shell completion for NAME|FILE: shipped scenarios, falling back to paths."""
    from scenarios import loader

    return offered(loader.shipped(), typed)


def offered(names: Iterable[str], typed: str) -> list[CompletionItem]:
    """Shell completions: the ``names`` that start with ``typed``, or else file names."""
    from click.shell_completion import CompletionItem

    matches = [CompletionItem(name) for name in names if name.startswith(typed)]
    return matches or [CompletionItem(typed, type="file")]
