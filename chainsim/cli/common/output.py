"""Console output: results go to standard output, progress and diagnostics to standard error.

rich honours NO_COLOR, FORCE_COLOR and TERM=dumb. No information is conveyed by colour alone.
No write fails, because the entry point has called ``standard_streams.protect``. Text may come from
untrusted files, so ``sanitise_text`` strips the control characters that could steer a terminal.
"""

from __future__ import annotations

import os
import shutil
import sys
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Final

from chainsim.cli.common import own_protocol
from chainsim.support.exit_codes import writing as writing  # noqa: PLC0414
from chainsim.support.output_files import to_valid_unicode
from chainsim.support.text.foreign import sanitise_text

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from contextlib import AbstractContextManager

    from rich.console import Console, ConsoleOptions, RenderableType
    from rich.segment import Segment

PROGRESS_NS: Final = 5_000_000_000
"""Interval between the progress lines of a verification."""


def tolerate_narrow_encodings() -> None:
    """Makes the standard streams print "?" for characters that they can't encode."""
    for stream in (sys.stdout, sys.stderr):
        reconfigure = getattr(stream, "reconfigure", None)
        if reconfigure is not None:
            reconfigure(errors="replace")


@cache
def _console_class() -> type[Console]:
    """Defines the console class on first use, so that rich is imported only when needed."""
    from rich.console import Console
    from rich.segment import Segment

    class SafeConsole(Console):
        """Console that is safe for untrusted text."""

        def render(
            self, renderable: RenderableType, options: ConsoleOptions | None = None
        ) -> Iterable[Segment]:
            """Strips control characters from all rendered text."""
            for segment in super().render(renderable, options):
                text = segment.text if segment.control else sanitise_text(segment.text)
                yield segment if text is segment.text else Segment(text, segment.style)

    return SafeConsole


def console(*, stderr: bool = False) -> Console:
    """A rich console on the current standard output, or on standard error."""
    stream = sys.stderr if stderr else sys.stdout
    # On Windows, rich would take a pipe or a file for an old console, and narrow its tables.
    is_legacy = None if stream.isatty() else False
    return _console_class()(
        stderr=stderr, highlight=False, markup=False, emoji=False, legacy_windows=is_legacy
    )


def can_redraw_progress() -> bool:
    """Whether standard error is a terminal that can redraw a progress line."""
    return sys.stderr.isatty() and os.environ.get("TERM") not in ("dumb", "unknown")


def write(text: str) -> None:
    """Writes and flushes plain text to standard output."""
    sys.stdout.write(sanitise_text(text) if sys.stdout.isatty() else text)
    sys.stdout.flush()


def write_utf8_to_stdout(text: str) -> None:
    """Writes the content of a file to standard output, in UTF-8 whatever the locale says."""
    reconfigure = getattr(sys.stdout, "reconfigure", None)
    if reconfigure is not None:
        reconfigure(encoding="utf-8", errors="replace")
    write(text)


def line(text: str) -> None:
    """Writes a line of plain text to standard output."""
    write(text + "\n")


def print_resolved_run(folder: Path, argument: str) -> None:
    """Prints the run's name if ``argument`` was @last or a prefix, as the user may mean another."""
    path = Path(argument)
    if folder not in (path, path.parent) and folder.name != argument:
        line(f"\nThis is the run {folder.name}.")


def write_json(value: object) -> None:
    """Writes ``value`` to standard output as one line of JSON, in UTF-8 (RFC 8259, 8.1)."""
    import msgspec

    try:
        encoded = msgspec.json.encode(value)
    except UnicodeEncodeError:  # a path or an argument has bytes that the locale can't decode
        encoded = msgspec.json.encode(_with_valid_strings(msgspec.to_builtins(value)))
    write_utf8_to_stdout(encoded.decode() + "\n")


def _with_valid_strings(value: object) -> object:
    """Applies ``to_valid_unicode`` to all strings in nested lists and dictionaries."""
    if isinstance(value, str):
        return to_valid_unicode(value)
    if isinstance(value, dict):
        return {_with_valid_strings(key): _with_valid_strings(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [_with_valid_strings(item) for item in value]
    return value


def note(text: str) -> None:
    """Writes a diagnostic line to standard error."""
    sys.stderr.write(sanitise_text(text) + "\n")
    sys.stderr.flush()


def drawing() -> AbstractContextManager[None]:
    """Context for drawing charts: notes once which characters no installed font has."""
    from chainsim.report.drawing.chart_fonts import reporting_missing_glyphs

    return reporting_missing_glyphs(note)


def invocation() -> str:
    """The command that started chainsim, for use in suggested command lines."""
    prefix = own_protocol.PREFIX.get()
    program = sys.argv[0]
    if program.endswith("__main__.py"):
        return f"{prefix}{_local_program(sys.executable) or 'python'} -m chainsim"
    is_script = Path(program).stem == "chainsim"
    if is_script and not shutil.which("chainsim"):  # its environment is not activated
        return prefix + (_local_program(program) or "chainsim")
    return f"{prefix}chainsim"


def _local_program(program: str) -> str | None:
    """A program's quoted path, if it is under the working directory."""
    from scenarios.support import shell  # a user's file may hide the package when this module loads

    try:
        path = os.path.relpath(program)
    except ValueError:  # it is on another drive
        return None
    return None if path.startswith(os.pardir) else shell.program(path)


def throttled_progress_lines(interval_ns: int) -> Callable[[int, str], None]:
    """A progress callback that prints at most one line per interval, and none in the first one."""
    # This module must load even if a user's file hides one of chainsim's packages.
    from chainsim.support import wall_clock

    due_ns = wall_clock.now_ns() + interval_ns

    def show(_done: int, text: str) -> None:
        nonlocal due_ns
        if wall_clock.now_ns() >= due_ns:
            due_ns = wall_clock.now_ns() + interval_ns
            note(text)

    return show


def verification_progress() -> Callable[[int, int], None]:
    """A progress callback for the verification of a chain."""
    show = throttled_progress_lines(PROGRESS_NS)
    return lambda height, last: show(height, f"verified {height:,} of {last:,} blocks")
