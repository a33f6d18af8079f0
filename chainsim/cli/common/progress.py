"""Shows a run's progress on standard error, and turns Ctrl-C into a graceful stop.

A terminal gets a progress bar; other streams get a plain line every 30 seconds. Progress reporting
never affects the run. Some runs also simulate a *baseline*, the same scenario without faults,
either alongside or afterwards; the bar covers both.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from signal import SIGINT, Signals, signal
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from chainsim.cli.common import output, own_protocol
from chainsim.runs.build import Simulation
from chainsim.runs.long_runs.forecast import Forecast
from chainsim.simulation.status import Progress
from chainsim.support import stopping, wall_clock
from chainsim.support.exit_codes import ExitCode, Interrupted
from chainsim.support.text.moments import Clock, clock_of
from consensus.declaring.lookup import known
from scenarios.schema import Scenario

if TYPE_CHECKING:
    from concurrent.futures import BrokenExecutor

REDRAW_NS: Final = 100_000_000
"""Interval between redraws of the progress bar."""
LINE_NS: Final = 30_000_000_000
"""Interval between progress lines when there is no terminal."""
ECHO_NS: Final = 20_000_000
"""Signals this close together count as one Ctrl-C. The Unix command ``timeout`` signals the
process, and then its group."""
STOPPING: Final = "Interrupted: keeping what was found. Ctrl-C again stops at once."

Show = Callable[[int, str], None]
"""Progress callback: (amount completed, description)."""


@contextmanager
def run_progress_callback(
    scenario: Scenario, busy_us: int | None = None
) -> Iterator[Callable[[Progress], None]]:
    """Yields a run's progress callback, which raises ``Interrupted`` after Ctrl-C. The bar is full
    at the simulated time ``busy_us``, by default at the end of the run.

    A second Ctrl-C raises ``KeyboardInterrupt`` immediately. So does a Ctrl-C before the first
    callback, because planning the workload may take minutes and leaves nothing worth saving. If no
    callback follows the Ctrl-C, as while a contract's calls are repeated or the folder is written,
    the end of the block raises ``KeyboardInterrupt``.
    """
    # `say` translates PBFT's terms, such as "view", into those of the scenario's protocol.
    in_protocol_terms, clock = known(scenario.consensus.protocol).say, clock_of(scenario)
    interval_ns = REDRAW_NS if output.can_redraw_progress() else LINE_NS
    shown_ns, messages = wall_clock.now_ns(), 0
    counted_ns = shown_ns  # the time at which the count ``messages`` was taken
    if output.can_redraw_progress():
        shown_ns -= REDRAW_NS  # a bar is drawn at once
    has_begun = is_interrupted = has_raised = shows_baseline = False
    total_us = busy_us or scenario.duration

    def on_sigint() -> None:
        nonlocal is_interrupted
        if is_interrupted or not has_begun:
            raise KeyboardInterrupt
        is_interrupted = True

    with _with_signal_handler(SIGINT, on_sigint), progress_display(total_us) as (show, _):

        def watch(progress: Progress) -> None:
            nonlocal shown_ns, counted_ns, messages, has_begun, has_raised, shows_baseline
            has_begun = True
            if is_interrupted:
                has_raised = True
                raise Interrupted
            now_ns = wall_clock.now_ns()
            if _is_of_baseline(progress) != shows_baseline:  # the counters are now another run's
                shows_baseline = not shows_baseline
                counted_ns, messages = now_ns, progress.messages
            elif now_ns - shown_ns >= interval_ns:
                sent = max(0, progress.messages - messages)
                rate = sent * 10**9 // max(1, now_ns - counted_ns)
                shown_ns = counted_ns = now_ns
                messages = progress.messages
                text = in_protocol_terms(_progress_text(progress, rate, clock))
                show(_bar_position_us(progress, total_us), text)

        yield watch
    if is_interrupted and not has_raised:
        raise KeyboardInterrupt


def estimating(watch: Callable[[Progress], None], run: Simulation) -> Callable[[Progress], None]:
    """Extends ``run_progress_callback`` to name a violation as soon as a check finds it, and to
    say once how long a long run will take, and why."""
    forecast, warning, violated = Forecast(run), "", ""

    def on_progress(progress: Progress) -> None:
        nonlocal warning, violated
        check = run.suite.worst_so_far()
        # A progress line may be 30 s away, so each graver violation gets a line of its own.
        if check is not None and check.name != violated:
            violated = check.name
            when = clock_of(run.scenario).at(check.findings[0].at_us)
            meaning = f" ({check.phrase})" if check.phrase else ""
            output.note(f"{violated} violated at {when}{meaning}")
        watch(replace(progress, violated=violated))
        if not (warning or progress.is_follow_up) and (
            warning := forecast.warning(progress.baseline)
        ):
            output.note(warning)

    return on_progress


@contextmanager
def interruptible() -> Iterator[None]:
    """Makes the first Ctrl-C end the block's work gracefully, so that it can save its results.

    The work polls the deadline of the module ``stopping``, which Ctrl-C moves to the present. A
    second Ctrl-C raises ``KeyboardInterrupt``, as does an ``Abandoned`` that the block lets out.
    """
    first_ns = 0

    def on_sigint() -> None:
        nonlocal first_ns
        if not stopping.is_interrupted():
            first_ns = wall_clock.now_ns()
            stopping.interrupt()
            with suppress(OSError):  # bypass sys.stderr: the signal may have interrupted it
                os.write(2, f"\n{STOPPING}\n".encode())
        elif wall_clock.now_ns() - first_ns >= ECHO_NS:
            raise KeyboardInterrupt

    try:
        with stopping.interrupt_scope(), _with_signal_handler(SIGINT, on_sigint):
            yield
    except stopping.Abandoned:
        raise KeyboardInterrupt from None


def run_until_stopped(work: Callable[[], None], jobs: int) -> int:
    """Calls ``work``, which keeps its partial results, until it ends, a signal stops it, or one of
    its ``jobs`` worker processes dies. Returns the exit code: 0 only if the work ended."""
    from concurrent.futures import BrokenExecutor

    stopped_by = SIGINT

    def stop_like_ctrl_c(number: Signals) -> None:
        nonlocal stopped_by
        # A closing terminal sends SIGHUP twice, which must not count as a second Ctrl-C.
        if not stopping.is_interrupted():
            stopped_by = number
            stopping.interrupt()

    with interruptible(), ExitStack() as handlers:
        for number in stopping.termination_signals():
            handlers.enter_context(_with_signal_handler(number, partial(stop_like_ctrl_c, number)))
        try:
            work()
        except stopping.Abandoned:
            pass
        except BrokenExecutor as error:
            # A signal to the whole process group also ends the workers; that is no error.
            if not stopping.is_interrupted():
                output.note(_lost_worker_message(error, jobs))
                return ExitCode.INTERNAL
        else:
            return ExitCode.OK
    return 128 + stopped_by  # the shell's convention for an exit caused by a signal


def _lost_worker_message(error: BrokenExecutor, jobs: int) -> str:
    from concurrent.futures import BrokenExecutor

    if type(error) is BrokenExecutor:  # from remote workers, with a message of its own
        return f"Error: {error}"
    remedy = "Lower --jobs." if jobs > 1 else "Free some memory, or use a smaller scenario."
    return f"Error: a worker was killed, perhaps for lack of memory. {remedy}"


@contextmanager
def _with_signal_handler(number: int, handler: Callable[[], None]) -> Iterator[None]:
    """Calls ``handler`` for the signal ``number`` while the block runs."""

    def on_signal(*_: object) -> None:
        own_protocol.print_user_line_on_signal()  # shows where a user's protocol hangs
        handler()

    try:
        before = signal(number, on_signal)
    except ValueError:  # only the main thread can handle signals
        yield
        return
    try:
        yield
    finally:
        signal(number, before)


@contextmanager
def progress_display(
    total: int, line_ns: int = 0, *, estimate: bool = False
) -> Iterator[tuple[Show, Callable[[str], None]]]:
    """Yields two callbacks: one updates a progress bar, the other prints a line above it.

    Without a terminal, progress is a line every ``line_ns``. ``estimate`` adds the remaining time.
    """
    if not output.can_redraw_progress():
        yield output.throttled_progress_lines(line_ns), output.note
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


def _is_of_baseline(progress: Progress) -> bool:
    """Whether the progress is that of a baseline that runs after the scenario itself."""
    return progress.baseline is not None and progress.baseline.turn == "last"


def _bar_position_us(progress: Progress, duration_us: int) -> int:
    """The position of the bar, from 0 to ``duration_us``, counting the run and its baseline."""
    baseline = progress.baseline
    if baseline is None:
        return progress.now_us
    # Until the first fault (``from_us``), the two runs are equal, so the baseline skips that part.
    own_us = duration_us if _is_of_baseline(progress) else min(progress.now_us, duration_us)
    done_us = own_us + min(baseline.now_us, duration_us) - baseline.from_us
    return duration_us * done_us // max(1, 2 * duration_us - baseline.from_us)


def _progress_text(progress: Progress, rate: int, clock: Clock) -> str:
    time = _time_text(progress.now_us, clock)
    if progress.world == "simulated":
        time += " simulated"
    baseline = progress.baseline
    if _is_of_baseline(progress):
        time = f"run without faults: {time}"
    elif baseline is not None and baseline.now_us > baseline.from_us:
        time += f" ({_time_text(baseline.now_us, clock)} without faults)"
    # A violation comes first, because a narrow terminal cuts off the end of the line.
    alarm = f"{progress.violated} violated; " if progress.violated else ""
    return (
        f"{alarm}{time}, height {progress.height}, "
        f"view {progress.view}, {progress.messages:,} messages, {rate:,}/s"
    )


def _time_text(at_us: int, clock: Clock) -> str:
    """Formats a simulated time: as a date and time if the scenario has dates, else in seconds."""
    tenths = at_us // 100_000
    return clock.at(at_us) if clock.first else f"{tenths // 10}.{tenths % 10} s"
