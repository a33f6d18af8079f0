"""The functions that ``chainsim`` exports for a single run; ``functions`` has those for many.

Invalid input raises ``Refused`` with the command line's message. A failing check is a result, not
an exception. An external protocol's command may run only during the call that names it.
"""

import os
import shutil
import tempfile
import weakref
from collections.abc import Iterable
from contextlib import suppress
from datetime import timedelta
from pathlib import Path
from typing import get_args

import msgspec

from chainsim.api import loading
from chainsim.api.arguments import changes_of, load_with_warnings
from chainsim.api.loading import Source
from chainsim.api.run_outcome import Run
from chainsim.api.values import Settings
from chainsim.results.storage import run_folder
from chainsim.runs.folder_writing.recorded import RunFailed, record, record_steps
from chainsim.support.exit_codes import Refused
from chainsim.support.text.hints import public_function
from chainsim.trace.recorder import Level
from chainsim.users_protocols.external import commands
from consensus.declaring.lookup import without_users_code
from scenarios.errors import did_you_mean
from scenarios.files.summary import FileSummary
from scenarios.schema import Scenario
from scenarios.syntax.changes import SANDBOX


@public_function
def load(
    scenario: Source,
    settings: Settings = (),
    *,
    seed: int | None = None,
    command: str | None = None,
    protocol: str | type | None = None,
    validators: int | None = None,
    faults: str | Iterable[str] = (),
) -> Scenario:
    """Loads and validates a scenario: a shipped name, a file, TOML text, a dict or a ``Scenario``.

    ``settings`` override its values like ``--set``, and ``command`` is ``--exec``. ``protocol``,
    ``validators`` and ``faults=["crash at=5s"]`` act like the options of ``chainsim run``. A table
    is a dict, as in ``{"faults": [{"kind": "crash", "node": "primary", "at": "5s"}]}``.

    Settings are ``{"network.loss": 0.05}`` or ``["network.loss=0.05"]``. A string is read as with
    ``--set``. Numbers, dates, lists, dicts, ``timedelta`` and ``Path`` are values too, and so is
    the class of your own protocol, behaviour or check, as in ``{"expect.checks": [MyCheck]}``.

    A data file that a string names is found relative to the scenario's file. For a ``Path``, or if
    the scenario has no file, the current directory is used. ``Run.warnings`` lists serious doubts
    about its content. A DataFrame can replace any data file: ``{"genesis.balances": frame}``, or
    with options ``{"file": frame, "where": {…}}``. Its index counts as a column, unless it is
    unnamed and holds integers.

    The result is frozen, and the other functions and the test kit accept it. It has already read
    its data files and presets, such as ``besu``; to override these, pass a file or dict instead.
    """
    with commands.temporary_permissions():
        return load_with_warnings(
            scenario,
            changes_of(settings, protocol, validators, faults),
            seed,
            command,
            to_run=False,
        )[0]


@public_function
def run(
    scenario: Source | None = None,
    settings: Settings = (),
    *,
    seed: int | None = None,
    out: str | os.PathLike[str] | None = None,
    trace: Level = "milestones",
    command: str | None = None,
    rate: float | str | None = None,
    duration: str | timedelta | None = None,
    stages: str | Iterable[str] = (),
    protocol: str | type | None = None,
    validators: int | None = None,
    faults: str | Iterable[str] = (),
    limits: str | Iterable[str] = (),
) -> Run:
    """Runs a scenario like ``chainsim run``, and returns a ``Run``.

    The arguments that ``load`` also has mean the same here. With ``out``, the run folder is saved
    in that directory, with a trace of the detail ``trace``. ``rate``, ``duration``,
    ``stages=["20s:100"]`` and ``limits=["p99 < 1s"]`` act like the command's options. Without a
    scenario, it runs ``sandbox``.
    """
    if trace not in get_args(Level):
        raise Refused(f'unknown trace level "{trace}"{did_you_mean(trace, get_args(Level))}')
    scenario = SANDBOX if scenario is None else scenario
    changes = changes_of(
        settings, protocol, validators, faults,
        rate=rate, duration=duration, stages=stages, limits=limits,
    )  # fmt: skip
    with commands.temporary_permissions():
        loaded, inputs = load_with_warnings(scenario, changes, seed, command)
        if out is not None:
            saved = _run(loaded, inputs, Path(out), trace, is_kept=True)
            with suppress(OSError):  # the copies are only for reference
                loading.copy_input_files(Path(saved.summary.run_dir), scenario, changes)
            return saved
        # The result reads its tables from files, so even an unsaved run needs a folder. That folder
        # is deleted when the result is freed.
        scratch = Path(tempfile.mkdtemp(prefix="chainsim-"))
        try:
            unsaved = _run(loaded, inputs, scratch, "off", is_kept=False)
        except BaseException:
            shutil.rmtree(scratch, ignore_errors=True)
            raise
    weakref.finalize(unsaved, shutil.rmtree, scratch, ignore_errors=True)
    return unsaved


def _run(
    scenario: Scenario, inputs: list[FileSummary], out: Path, trace: Level, *, is_kept: bool
) -> Run:
    """Runs a scenario into a new folder under ``out``, and returns its result."""
    try:
        if scenario.schedule is not None:  # a fixed list of events, for the protocol alone
            summary, result = record_steps(scenario, out, trace)
        else:
            summary, played = record(scenario, out, trace)
            played.simulation.discard()
            result = played.result
    except RunFailed as failed:
        # The caller gets the original exception instead of the wrapper.
        cause = failed.__cause__ or failed
        if is_kept:
            cause.add_note(f"Partial output is in {failed.folder}.")
        raise cause from None
    files = Path(summary.run_dir)
    if not is_kept:
        summary = msgspec.structs.replace(summary, run_dir="")
    return Run(scenario, summary, files, result, inputs)


@public_function
def open_run(run: str | os.PathLike[str] = run_folder.LAST, *, trusted_code: str = "") -> Run:
    """Returns a stored ``Run`` without running anything. ``run`` is its folder, a prefix of its
    name in ``runs/``, or ``@last``. ``trusted_code`` is ``--exec``: the ``module:Class`` of its
    contracts, with commas, which ``contract``, ``chain.verify`` and ``chain.at`` need."""
    from chainsim.api.stored_contracts import load_trusted_contracts
    from chainsim.report.replay.observed import read_summary

    folder = run_folder.find(
        run if isinstance(run, str) else run_folder.as_path_argument(Path(run))
    )
    if trusted_code:
        with without_users_code(trusted_code.split(",")):
            load_trusted_contracts(folder)
    with without_users_code():
        summary = msgspec.structs.replace(read_summary(folder), run_dir=folder.as_posix())
        return Run(loading.load_recorded(folder), summary, folder)
