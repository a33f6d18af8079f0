"""Shows a run's progress on standard error, and turns Ctrl-C into a graceful stop.

A terminal gets a progress bar; other streams get a plain line every few seconds. Progress reporting
never affects the run.
"""

from __future__ import annotations

import os
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from types import FrameType
from typing import Final

from chainsim import wall_clock
from chainsim.cli import output
from chainsim.exit_codes import Interrupted
from chainsim.simulation.status import Progress
from consensus.protocol import known
from scenarios.schema import Scenario

REDRAW_NS: Final = 100_000_000
LINE_NS: Final = 2_000_000_000

Show = Callable[[int, str], None]
"""Progress callback: (amount completed, description)."""


@contextmanager
def watching(scenario: Scenario) -> Iterator[Callable[[Progress], None]]:
    """Yields a run's progress callback, which raises ``Interrupted`` after Ctrl-C.

    A second Ctrl-C raises ``KeyboardInterrupt`` immediately. So does a Ctrl-C before the first
    callback, because planning the workload may take minutes and leaves nothing worth saving.
    """
    say = known(scenario.consensus.protocol).say
    interval_ns = REDRAW_NS if output.animated() else LINE_NS
    shown_ns, messages = wall_clock.now_ns(), 0
    if output.animated():
        shown_ns -= REDRAW_NS  # a bar is drawn at once
    with interrupts() as checkpoint, display(scenario.duration) as (show, _):

        def watch(progress: Progress) -> None:
            nonlocal shown_ns, messages
            checkpoint()
            passed_ns = wall_clock.now_ns() - shown_ns
            if progress.messages < messages:  # the run without faults has begun
                messages = 0
            if passed_ns >= interval_ns:
                rate = (progress.messages - messages) * 10**9 // passed_ns
                shown_ns, messages = shown_ns + passed_ns, progress.messages
                show(progress.now_us, say(_progress_text(progress, rate)))

        yield watch


@contextmanager
def interrupts(finishing: str = "") -> Iterator[Callable[[], None]]:
    """Defers Ctrl-C: yields a function that raises ``Interrupted`` if Ctrl-C has been pressed.

    The text ``finishing`` is printed on the first Ctrl-C. A second one raises
    ``KeyboardInterrupt``. Without ``finishing``, so does a Ctrl-C before the yielded function is
    first called.
    """
    polled = requested = False

    def on_sigint(_number: int, _frame: FrameType | None) -> None:
        nonlocal requested
        if requested or not (polled or finishing):
            raise KeyboardInterrupt
        requested = True
        if finishing:
            with suppress(OSError):  # bypass sys.stderr: the signal may have interrupted it
                os.write(2, f"\n{finishing}\n".encode())

    def checkpoint() -> None:
        nonlocal polled
        polled = True
        if requested:
            raise Interrupted

    try:
        before = signal.signal(signal.SIGINT, on_sigint)
    except ValueError:  # only the main thread can handle signals
        yield lambda: None
        return
    try:
        yield checkpoint
    finally:
        signal.signal(signal.SIGINT, before)


@contextmanager
def display(
    total: int, line_ns: int = 0, *, estimate: bool = False
) -> Iterator[tuple[Show, Callable[[str], None]]]:
    """Yields two callbacks: one updates a progress bar, the other prints a line above it.

    Without a terminal, progress is a line every ``line_ns``. ``estimate`` adds the remaining time.
    """
    if not output.animated():
        yield plain_lines(line_ns), output.note
        return
    from rich.progress import BarColumn, SpinnerColumn, TextColumn, TimeRemainingColumn
    from rich.progress import Progress as Bar

    columns = [SpinnerColumn(), BarColumn(bar_width=24), TextColumn("{task.description}")]
    if estimate:
        columns.append(TimeRemainingColumn())
    console = output.console(stderr=True)
    with Bar(*columns, console=console, transient=True) as bar:
        task = bar.add_task("starting", total=total)

        def show(done: int, text: str) -> None:
            bar.update(task, completed=done, description=text)

        yield show, lambda text: console.print(text, soft_wrap=True)


def plain_lines(interval_ns: int) -> Show:
    """A progress callback that prints at most one line per interval, and none in the first."""
    due_ns = wall_clock.now_ns() + interval_ns

    def show(_done: int, text: str) -> None:
        nonlocal due_ns
        if wall_clock.now_ns() >= due_ns:
            due_ns = wall_clock.now_ns() + interval_ns
            output.note(text)

    return show


def _progress_text(progress: Progress, rate: int) -> str:
    tenths = progress.now_us // 100_000
    simulated = " simulated" if progress.world == "simulated" else ""
    return (
        f"{tenths // 10}.{tenths % 10} s{simulated}, height {progress.height}, "
        f"view {progress.view}, {progress.messages:,} messages, {rate:,}/s"
    )
