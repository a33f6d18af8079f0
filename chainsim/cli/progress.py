"""Shows on standard error how far a run is, and turns Ctrl-C into an orderly end.

On a terminal one line redraws itself; elsewhere a plain line comes every few seconds.
Watching reads ``Progress`` values and can't change the run (law 4).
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
from chainsim.simulation.standing import Progress
from consensus.protocol import known
from scenarios.schema import Scenario

REDRAW_NS: Final = 100_000_000
LINE_NS: Final = 2_000_000_000

Show = Callable[[int, str], None]
"""Takes how much is done, and words for it."""


@contextmanager
def watching(scenario: Scenario) -> Iterator[Callable[[Progress], None]]:
    """What to call with each ``Progress``; it raises ``Interrupted`` after a Ctrl-C.

    A second Ctrl-C is a ``KeyboardInterrupt`` at once, and so is one before the first
    ``Progress``: a plan is made then, which may take minutes, and there is nothing to keep.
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
            if passed_ns >= interval_ns:
                rate = (progress.messages - messages) * 10**9 // passed_ns
                shown_ns, messages = shown_ns + passed_ns, progress.messages
                show(progress.now_us, say(_words(progress, rate)))

        yield watch


@contextmanager
def interrupts(finishing: str = "") -> Iterator[Callable[[], None]]:
    """A function that raises ``Interrupted`` after Ctrl-C; a second one is a ``KeyboardInterrupt``.

    ``finishing`` is said at once, where it takes a while until somebody asks. Without it, Ctrl-C
    is a ``KeyboardInterrupt`` also as long as nobody has asked yet.
    """
    asked = wanted = False

    def remember(_number: int, _frame: FrameType | None) -> None:
        nonlocal wanted
        if wanted or not (asked or finishing):
            raise KeyboardInterrupt
        wanted = True
        if finishing:
            with suppress(
                OSError
            ):  # not by sys.stderr: the signal may have come amid a write to it
                os.write(2, f"\n{finishing}\n".encode())

    def checkpoint() -> None:
        nonlocal asked
        asked = True
        if wanted:
            raise Interrupted

    try:
        before = signal.signal(signal.SIGINT, remember)
    except ValueError:  # not in the main thread: Ctrl-C isn't ours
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
    """A bar, and what prints a line above it; without a terminal a line every ``line_ns``.

    ``estimate``: the bar shows the time that is left.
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

        def show(done: int, words: str) -> None:
            bar.update(task, completed=done, description=words)

        yield show, lambda words: console.print(words, soft_wrap=True)


def plain_lines(interval_ns: int) -> Show:
    """Prints at most one line an interval, the first one after an interval."""
    due_ns = wall_clock.now_ns() + interval_ns

    def show(_done: int, words: str) -> None:
        nonlocal due_ns
        if wall_clock.now_ns() >= due_ns:
            due_ns = wall_clock.now_ns() + interval_ns
            output.note(words)

    return show


def _words(progress: Progress, rate: int) -> str:
    tenths = progress.now_us // 100_000
    simulated = " simulated" if progress.world == "simulated" else ""
    return (
        f"{tenths // 10}.{tenths % 10} s{simulated}, height {progress.height}, "
        f"view {progress.view}, {progress.messages:,} messages, {rate:,}/s"
    )
