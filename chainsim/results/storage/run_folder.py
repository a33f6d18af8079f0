"""Names the files in the folder that stores a run, and finds such a folder from a user's argument.

A folder is called NAME-SEED-DIGEST8: the scenario's name, its seed, and the start of the trace's
hash.
"""

import json
import os
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from typing import Final

from chainsim._version import __version__
from chainsim.support.exit_codes import Refused
from chainsim.support.output_files import to_valid_unicode
from consensus.declaring.lookup import PROTOCOLS
from scenarios.errors import typo_hint
from scenarios.support.paths import has_folder
from scenarios.support.short_lists import join_capped

RUNS: Final = Path("runs")
"""The default folder for runs, relative to the working directory."""

SCENARIO: Final = "scenario.toml"
"""The runnable scenario, with defaults, ``--set`` and ``--seed`` applied."""
SMALLEST: Final = "smallest.toml"
"""The shrunk scenario of a failure that a search found."""
SUMMARY: Final = "summary.json"
"""The output of ``--json``."""
TRACE: Final = "trace.jsonl.gz"
"""One record per line, in order; absent with ``--trace off``."""
TIMELINE: Final = "timeline.json.gz"
"""Only for a failing run of an external protocol: its input and output, for ``replay --timeline``.
Its ``format`` is 2; a file without that field has format 1, and is converted when read."""
CHAIN: Final = "chain.sqlite"
"""The chain and the run's tables, as an SQLite database."""
GENESIS: Final = "genesis.json"
"""The genesis; only for a deployed network, whose keys don't derive from the seed."""
FORENSICS: Final = "forensics.json"
"""After a fork under PBFT or QBFT: the forks, their proofs and the validators' public keys, so that
later releases name the same culprits. Its ``format`` is 1."""
WORK: Final = "work.msgpack"
"""After over 90 days, or over 1,000 blocks and 60,000 messages, of PBFT or QBFT without faults or
losses: the traffic, CPU work and sampled messages, so that ``report`` needs no replay. TCP, several
cores, limited downlinks and very large blocks still need one."""
EVIDENCE: Final = "evidence"
"""A folder with one proof of misbehaviour for each culprit and kind."""
INPUTS: Final = "inputs"
"""A folder with copies of imported files; their values are also in ``scenario.toml``. Its
``.origins`` has hashes of their paths, so that no export replaces them."""
REPORT: Final = "report.html"
"""Written by ``chainsim report``."""
PERFETTO: Final = "perfetto.json"
"""Written by ``chainsim report --format perfetto``; its times are virtual microseconds."""

LAST: Final = "@last"
PREVIOUS: Final = "@prev"
DIGEST_DIGITS: Final = 8

FORMAT: Final = 1
"""The format version of a run folder, stored in ``summary.json``."""


class RunNotFound(Refused):
    """No run, or more than one, matches the given name."""


def run_name(scenario: str, seed: int, digest: str) -> str:
    """The name of a run's folder, such as ``quick-7-0a1b2c3d``."""
    return f"{scenario}-{seed}-{digest[:DIGEST_DIGITS]}"


def find(argument: str, runs: Path = RUNS, taken: Collection[Path] = ()) -> Path:
    """Finds a run's folder from a user's argument: a path, a prefix of its name, ``@last`` or
    ``@prev``.

    A prefix avoids the folders in ``taken``, which other arguments have selected, if it matches any
    other. If it matches only repetitions of one run, it selects the newest.

    Raises ``RunNotFound``, also for an unreadable folder or an unknown format.
    """
    try:
        folder = _find_run_folder(argument, runs, taken)
    except OSError as error:
        raise RunNotFound(f"can't read {error.filename}: {error.strerror}") from error
    _refuse_newer_format(folder)
    return folder


def means_last_run(argument: str, runs: Path = RUNS) -> bool:
    """Whether an argument stands for the newest run: ``@last``, or ``last`` unless that names a
    file, a folder or a run. The second form exists because PowerShell swallows an unquoted
    ``@last``."""
    if argument != "last":
        return argument == LAST
    with suppress(OSError):  # ``find`` reports it
        if any(name.startswith(argument) for name in finished_run_names(runs)):
            return False
    return not os.path.lexists(argument)


def run_before(folder: Path) -> Path:
    """The run beside ``folder`` that finished just before it. Raises ``RunNotFound``."""
    try:
        end = _finished_at(folder)
        beside = (folder.parent / name for name in finished_run_names(folder.parent))
        earlier = [run for run in beside if _finished_at(run) < end]
        if earlier:
            return max(earlier, key=_finished_at)
    except OSError as error:
        raise RunNotFound(f"can't read {error.filename}: {error.strerror}") from error
    raise RunNotFound(f"there is no run before {folder.as_posix()}")


def is_node_folder(path: Path) -> bool:
    """Whether ``path`` is the folder of a deployed node, and not of a run."""
    return (path / "settings.toml").is_file()


def is_stored_scenario(file: Path) -> bool:
    """Whether ``file`` is a scenario that chainsim saved in the folder of a run or of a node."""
    if file.name not in (SCENARIO, SMALLEST):
        return False
    # A user's own file may have such a name too, but has none of these beside it.
    return any(file.with_name(name).exists() for name in (SUMMARY, TRACE, CHAIN, GENESIS))


def as_path_argument(file: Path) -> str:
    """Formats ``file`` with a slash, so that it can't be mistaken for a shipped scenario's name."""
    return file.as_posix() if "/" in file.as_posix() else f"./{file}"


def portable_path(folder: Path) -> str:
    """The path of a run folder, for use in files that may be shared. An absolute path, or one that
    is not valid Unicode, is reduced to the folder's name."""
    path = folder.as_posix()
    return folder.name if folder.anchor or to_valid_unicode(path) != path else path


def rules_version(folder: Path) -> int | None:
    """The version of the ledger's rules with which a run began; None without a summary."""
    return _version(folder, "rules_version")


def _version(folder: Path, field: str) -> int | None:
    """Reads a version field from a run's summary: 1 if absent, None if the file is unreadable."""
    try:
        summary = json.loads((folder / SUMMARY).read_bytes())
    except OSError, ValueError, RecursionError:
        return None
    version = summary.get(field, 1) if isinstance(summary, dict) else None
    return version if isinstance(version, int) else None


def _refuse_newer_format(folder: Path) -> None:
    """Rejects a newer folder format, which gives exit code 2; ignores a missing or damaged
    summary."""
    version = _version(folder, "format")
    if version is not None and version > FORMAT:
        raise RunNotFound(
            f"{folder} has format {version}, which needs a later chainsim: this is {__version__}, "
            f"which reads formats up to {FORMAT}"
        )


def _find_run_folder(argument: str, runs: Path, taken: Collection[Path]) -> Path:
    if means_last_run(argument, runs):
        return _newest_run(runs)
    if argument == PREVIOUS:
        return run_before(_newest_run(runs))
    as_path = Path(argument)
    if as_path.is_dir() and (as_path / SCENARIO).is_file():
        return as_path
    if has_folder(argument):
        what = (
            "is not a run folder: it has no scenario.toml" if as_path.is_dir() else "does not exist"
        )
        if results := sorted([*as_path.glob("*.html"), *as_path.glob("*.csv")]):
            # The folder of a stress test or an attack test has its results ready.
            what += f". Open its {' or '.join(file.name for file in results[:2])} instead"
        raise RunNotFound(f"{argument} {what}")
    names = finished_run_names(runs)
    if argument in names:
        return runs / argument
    matching = [name for name in names if argument and name.startswith(argument)]
    matching = [name for name in matching if runs / name not in taken] or matching
    if len({_strip_repeat_suffix(name) for name in matching}) == 1:
        return max((runs / name for name in matching), key=_finished_at)
    if matching:
        shown = join_capped(matching, 5, " …")
        raise RunNotFound(f'"{argument}" is ambiguous; it matches {len(matching)} runs: {shown}')
    hint = typo_hint(argument, names) or f"; {runs}/ holds {len(names)} runs"
    if argument.lower() in PROTOCOLS:
        hint = "; to compare protocols, use chainsim run SCENARIO --protocol pbft,qbft,raft"
    raise RunNotFound(f'run "{argument}" was not found{hint}')


def _strip_repeat_suffix(name: str) -> str:
    """Strips the suffix, such as ".2", that the folder of a repeated run has after its digest."""
    stem, _, number = name.rpartition(".")
    return stem if number.isdigit() and len(stem.rpartition("-")[2]) == DIGEST_DIGITS else name


def finished_run_names(runs: Path = RUNS) -> list[str]:
    """The names of all runs in a folder, sorted; unfinished ones are hidden. Raises ``OSError``."""
    if not runs.is_dir():
        return []
    folders = (path for path in runs.iterdir() if (path / SCENARIO).is_file())
    return sorted(path.name for path in folders if not path.name.startswith("."))


def _newest_run(runs: Path) -> Path:
    names = finished_run_names(runs)
    if not names:
        raise RunNotFound(f"no runs yet in {runs}/")
    return max((runs / name for name in names), key=_finished_at)


def _finished_at(folder: Path) -> tuple[int, str]:
    """Sort key: the modification time of a run's summary, or else of its scenario."""
    summary = folder / SUMMARY
    written = summary if summary.exists() else folder / SCENARIO
    return written.stat().st_mtime_ns, folder.name
