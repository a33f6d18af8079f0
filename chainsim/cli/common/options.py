"""Click options, arguments and input checks that several commands share.

``Refused`` is the exception for invalid input; it ends a command with a message and exit code 2.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import rich_click as click

from chainsim.cli.common import output, own_protocol
from chainsim.cli.common.crash_messages import disk_full_message
from chainsim.cli.common.scenario_argument import offered
from chainsim.results.storage import run_folder
from chainsim.support.exit_codes import Refused
from chainsim.support.output_files import require_writable_folder, to_valid_unicode
from chainsim.support.output_kinds import OutputKind, refuse_replacing
from chainsim.support.system.files import require_unlocked, require_valid_name
from scenarios.values.units import UnitError, parse_duration

if TYPE_CHECKING:
    from click.shell_completion import CompletionItem

Decorator = Callable[[Callable[..., Any]], Callable[..., Any]]

FILE: Final = click.Path(dir_okay=False, path_type=Path)
FOLDER: Final = click.Path(file_okay=False, path_type=Path)

_DOCUMENT_SUFFIXES: Final = {
    *(".html", ".pdf", ".docx", ".pptx", ".png", ".svg", ".jpg", ".jpeg", ".gif", ".eps"),
    *(".json", ".xml", ".csv", ".xlsx", ".xls", ".ods", ".zip", ".gz"),
}
"""The extensions by which other programs decide how to open a file."""


def complete_run(_: click.Context, __: click.Parameter, typed: str) -> list[CompletionItem]:
    """Shell completion for RUN: recorded runs, falling back to paths."""
    names = [run_folder.LAST]
    with suppress(OSError):  # the command itself reports the error
        names += run_folder.finished_run_names()
    return offered(names, typed)


recorded_run: Final[Decorator] = click.argument("run", metavar="RUN", shell_complete=complete_run)
_VERBOSE: Final = "chainsim.verbose"
"""The key in click's ``context.meta`` under which ``--verbose`` is stored."""

as_json: Final[Decorator] = click.option(
    "--json", "as_json", is_flag=True, help="Print the result as one JSON object."
)
verbose: Final[Decorator] = click.option(
    "-v",
    "--verbose",
    is_flag=True,
    expose_value=False,
    callback=lambda context, _option, value: context.meta.update({_VERBOSE: value}),
    help="Print the full output instead of a short summary.",
)
speed: Final[Decorator] = click.option(
    "--speed",
    metavar="X",
    help="With --live: virtual seconds per second, or max.  [default: 1; automatic in real days]",
)
junit: Final[Decorator] = click.option(
    "--junit", metavar="FILE", type=FILE, help="Also write the results as JUnit XML, for CI."
)
protocol: Final[Decorator] = click.option("--protocol", metavar="NAME", help="pbft, qbft or raft.")
validators: Final[Decorator] = click.option(
    "--validators", type=int, metavar="N", help="Add or remove validators."
)
jobs: Final[Decorator] = click.option(
    "--jobs", type=click.IntRange(1, 1024), default=1, help="Worker processes.  [default: 1]"
)


def _exec_option(metavar: str, use: Callable[[Sequence[str]], None], help_text: str) -> Decorator:
    return click.option(
        "--exec",
        metavar=metavar,
        multiple=True,
        expose_value=False,
        callback=lambda _context, _option, values: use(values),
        help=help_text,
    )


external: Final = _exec_option(
    "COMMAND",
    own_protocol.select_command,
    "Start this command as the consensus protocol (docs/guides/any-language.md).",
)
external_or_classes: Final = _exec_option(
    "COMMAND",
    own_protocol.trust,
    "Start this command as the consensus protocol (docs/guides/any-language.md).",
)
trusted_code: Final = _exec_option(
    "CODE",
    own_protocol.trust,
    "The code that the files name, if you trust it: a command, or module:Class names with commas.",
)


def jobs_per_core_option(help_text: str) -> Decorator:
    """The ``--jobs`` option of a command that uses all cores unless it is given."""
    help_text += "  [default: one per core]"
    return click.option("--jobs", type=click.IntRange(1, 1024), help=help_text)


def overrides_option(help_text: str) -> Decorator:
    """The repeatable ``--set PATH=VALUE`` option."""
    return click.option("--set", "overrides", metavar="PATH=VALUE", multiple=True, help=help_text)


def out(help_text: str) -> Decorator:
    """The ``--out DIR`` option: the parent directory of run folders."""
    return click.option(
        "--out",
        metavar="DIR",
        type=FOLDER,
        default=run_folder.RUNS,
        callback=_warn_of_undecodable_name,
        help=f"{help_text}  [default: runs]",
    )


def _warn_of_undecodable_name(_: click.Context, __: click.Parameter, folder: Path) -> Path:
    if to_valid_unicode(str(folder)) != str(folder):
        output.note(
            "warning: the name of --out is not in the encoding of your locale, so printed paths "
            "may differ from it. Rename the folder before you use them."
        )
    return folder


def executor(work: str) -> Decorator:
    """The ``--executor`` option, passed to the command as ``where``."""
    return click.option(
        "--executor",
        "where",
        metavar="local|dask:ADDRESS",
        default="local",
        help=f"Where {work} run: processes here, or a dask.distributed cluster.  [default: local]",
    )


def written_file(help_text: str) -> Decorator:
    """The ``-o FILE`` output option, passed to the command as ``target``."""
    return click.option("-o", "target", metavar="FILE", type=FILE, help=help_text)


def file(name: str, help_text: str) -> Decorator:
    """An option whose value is the path of a file."""
    return click.option(name, metavar="FILE", type=FILE, help=help_text)


def seconds(option: str, text: str) -> float:
    """Parses a duration such as ``5m`` into seconds. Raises ``Refused``."""
    try:
        return parse_duration(text) / 1e6
    except UnitError as error:
        raise Refused(f'{option}: {error}, got "{text}"') from None


def refuse_unwritable(target: Path, kind: OutputKind, inputs: Iterable[Path] = ()) -> None:
    """Raises ``Refused`` if an output of this kind can't or must not be written to ``target``; call
    this before slow work. ``inputs`` are the files that the scenario was read from."""
    with output.writing(target):
        require_valid_name(target)
        require_unlocked(target)
    refuse_replacing(target, kind, inputs)
    new = not target.exists()
    if not new and not target.is_file():
        return  # opening and closing a pipe would signal EOF to its reader
    with output.writing(target):
        with target.open("ab"):
            pass
        if new:
            target.resolve().unlink()  # if ``target`` is a symbolic link, the link itself stays


def refuse_unwritable_folder(folder: Path) -> None:
    """Raises ``Refused`` if no file can be made in ``folder``; call this before slow work. A
    folder that doesn't exist yet is removed again."""
    missing = [path for path in (folder, *folder.parents) if not os.path.lexists(path)]
    try:
        require_valid_name(folder)
        folder.mkdir(parents=True, exist_ok=True)
        require_writable_folder(folder)
    except OSError as error:
        raise Refused(f"can't write to {folder}: {error.strerror}") from None
    finally:
        for path in missing:
            with suppress(OSError):  # it wasn't made, or another command now uses it
                path.rmdir()


def refuse_other_format(target: Path, suffix: str) -> None:
    """Raises ``Refused`` if the name ``target`` promises another format than that of ``suffix``."""
    if target.suffix.lower() in _DOCUMENT_SUFFIXES - {suffix}:
        raise Refused(
            f"-o {target}: the output would be in the format {suffix}, not {target.suffix}; "
            "choose another name"
        )


@contextmanager
def refuse_file_errors(remedy: str = "Free some space, or write elsewhere") -> Iterator[None]:
    """Context for deployment commands: turns file errors and a full disk into ``Refused``.

    ``remedy`` is the advice for a full disk. Also makes a custom protocol in the current folder
    importable.
    """

    from nodes.ledger.request_checks.unknown_rules import UnknownRules

    own_protocol.allow_local_imports()
    try:
        yield
    except UnknownRules as error:
        raise Refused(str(error)) from None
    except Exception as error:
        if disk_full_message(error):
            raise Refused(f"no space is left on the disk. {remedy}") from None
        if not isinstance(error, OSError) or error.filename is None:
            raise
        raise Refused(f"{error.filename}: {error.strerror}") from None


def duration(_context: click.Context, _option: click.Parameter, text: str) -> int:
    """Click callback that parses a duration into microseconds."""

    try:
        return parse_duration(text)
    except UnitError as error:
        raise click.BadParameter(str(error)) from None


def is_verbose() -> bool:
    """Whether the running command was given ``--verbose``."""
    context = click.get_current_context(silent=True)
    return context is not None and bool(context.meta.get(_VERBOSE))
