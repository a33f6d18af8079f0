"""Shows the progress of sweeps and of shrinking on standard error.

A *sweep* runs a scenario under random faults, once for each seed, and groups similar failures.
*Shrinking* then looks for a smaller scenario that still fails.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial

from chainsim.api.findings import Observer
from chainsim.cli.common import output
from chainsim.cli.common.progress import LINE_NS, progress_display
from chainsim.explore.shrink.shrinker import ShrinkStep
from chainsim.explore.sweep.failures import Group
from chainsim.explore.sweep.outcome import ALONE
from chainsim.explore.sweep.runner import Sweep, rounded_rate
from chainsim.support.text.quantities import plural

_display = partial(progress_display, line_ns=LINE_NS, estimate=True)


@contextmanager
def watching_sweep(
    title: str, total: int, *, finds: bool = True
) -> Iterator[Callable[[Sweep], None]]:
    """Yields a sweep's progress callback; with ``finds``, it also prints each new failure."""
    printed = 0
    with _display(total) as (show, say):

        def on_progress(sweep: Sweep) -> None:
            nonlocal printed
            if finds:
                for group in sweep.findings.groups[printed:]:
                    say(_failure_text(group))
                    printed += 1
            show(sweep.runs, f"{title}: {_progress_text(sweep, total)}")

        yield on_progress


def _failure_text(group: Group) -> str:
    what = group.category if group.stall else group.detail  # the report describes a stall
    if ALONE in group.faults and group.kind == "safety":
        # The protocol ran without a ledger. The final report describes this failure after
        # shrinking, when its names differ, so the detail is left out here.
        return f"seed {group.seed} violates {group.check} ({group.conditions})"
    return f"seed {group.seed} violates {group.check} ({group.conditions}): {what}"


def _progress_text(sweep: Sweep, total: int) -> str:
    rate = max(0, sweep.runs - sweep.resumed) * 1e9 / max(1, sweep.wall_ns)
    speed = f"{rate:,.0f}" if rate >= 10 else rounded_rate(rate)
    fails = f", {sweep.failures:,} failing" if sweep.failures else ""
    return f"{sweep.runs:,} of {total:,} seeds{fails}, {speed}/s"


@contextmanager
def count_progress_callback(what: str) -> Iterator[Callable[[int, int], None]]:
    """Yields a progress callback that takes (completed, total) counts of ``what``."""
    with _display(100) as (show, _say):

        def on_progress(done: int, total: int) -> None:
            show(done * 100 // max(1, total), f"{done} of {total} {what}")

        yield on_progress


@contextmanager
def watching_calls(title: str) -> Iterator[Callable[[int, int], None]]:
    """Yields a callback that shows the progress of a search of contracts' calls."""
    with _display(100) as (show, _say):

        def on_progress(done: int, planned: int) -> None:
            show(done * 100 // max(1, planned), f"{title}: {done:,} of {planned:,} calls")

        yield on_progress


@contextmanager
def watching_shrink() -> Iterator[Callable[[ShrinkStep], None]]:
    """Yields a callback that shows the progress of minimising a failing scenario."""
    with _display(100) as (show, _say):

        def on_progress(step: ShrinkStep) -> None:
            size = plural(step.steps, "step") if step.steps else plural(step.faults, "fault")
            show(
                int(step.used * 100),
                f"shrinking, {step.name}: {plural(step.runs, 'run')}; the smallest so far has "
                f"{size} and {plural(step.validators, 'validator')}",
            )

        yield on_progress


class Terminal(Observer):
    """Shows a sweep's progress and notes on standard error."""

    note = staticmethod(output.note)
    invocation = staticmethod(output.invocation)
    watching_calls = staticmethod(watching_calls)
    watching_shrink = staticmethod(watching_shrink)
    watching_sweep = staticmethod(watching_sweep)
