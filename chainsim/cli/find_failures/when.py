"""``chainsim when``: estimates the time at which a run's failure became likely."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Final

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.scenario_argument import load_run_or_file
from chainsim.support.exit_codes import ExitCode, Refused

if TYPE_CHECKING:
    from rich.console import RenderableType

    from chainsim.explore.shrink.likelihood import Likelihood

WIDTH: Final = 30
"""Width of a full bar, in characters."""


@click.command("when")
@options.recorded_run
@click.option("--check", metavar="NAME", default="", help="The violated check, or its group.")
@click.option(
    "--points",
    type=click.IntRange(2, 1000),
    default=11,
    help="Points in time to test.  [default: 11, plus 5 to refine]",
)
@click.option(
    "--tries",
    type=click.IntRange(1, 10_000),
    default=20,
    help="Runs per point in time.  [default: 20]",
)
@options.jobs
@options.as_json
@options.trusted_code
def command(
    run: str,
    check: str,
    points: int,
    tries: int,
    jobs: int,
    as_json: bool,
) -> int:
    """Estimate the time at which a run's failure became likely.

    RUN is a run folder, a scenario file, a unique prefix of a name in runs/, or @last. The run is
    replayed up to each of several points in time, then continued with new random draws for the
    network, disks and Byzantine nodes. The share of runs that fail rises at the decisive event.
    """
    from chainsim.cli.common.progress import interruptible
    from chainsim.cli.common.sweep_progress import count_progress_callback
    from chainsim.explore.shrink.likelihood import failure_likelihood
    from chainsim.explore.sweep.outcome import NothingFails
    from chainsim.explore.sweep.pools import executor_for

    source, scenario = load_run_or_file(run)
    try:
        with (
            interruptible(),
            count_progress_callback("moments") as on_progress,
            executor_for(jobs) as executor,
        ):
            estimate = failure_likelihood(
                scenario, check, executor, points=points, tries=tries, tell=on_progress
            )
    except NothingFails as error:
        raise Refused(f"{source} doesn't fail: {error}") from None
    _print_estimate(estimate, source, as_json=as_json)
    return ExitCode.INTERRUPTED if estimate.interrupted else ExitCode.OK


def _print_estimate(estimate: Likelihood, source: Path, *, as_json: bool) -> None:
    if as_json:
        result = {
            "run": source.as_posix(),
            "check": estimate.check,
            "detail": estimate.detail,
            "failed_us": estimate.failed_us,
            "points": [
                {
                    "at_us": point.at_us,
                    "runs": point.runs,
                    "fails": point.fails,
                    "share": round(point.share, 4),
                    "interval": [round(bound, 4) for bound in point.interval],
                }
                for point in estimate.points
            ],
            "rise_us": [point.at_us for point in estimate.rise] if estimate.rises else [],
            "events": list(estimate.events),
            "interrupted": estimate.interrupted,
        }
        output.write_json(result)
        return
    output.console().print(render(estimate))


def render(estimate: Likelihood) -> RenderableType:
    """Renders the failure rate over time, and the events during its steepest rise."""
    from rich.console import Group
    from rich.table import Table
    from rich.text import Text

    table = Table(box=None, header_style="dim", pad_edge=False)
    table.add_column("reseeded at", justify="right")
    table.add_column("runs that still fail", min_width=WIDTH)
    table.add_column("share", justify="right")
    table.add_column("95 %", style="dim", justify="right")
    for point in estimate.points:
        low, high = point.interval
        bar = round(point.share * WIDTH)
        table.add_row(
            f"{point.at_us / 1e6:.3f} s",
            Text("━" * bar, style="red") + Text("─" * (WIDTH - bar), style="dim"),
            f"{point.share:.0%}",
            f"{low:.0%} to {high:.0%}",
        )
    head = f"{estimate.check} at {estimate.failed_us / 1e6:.3f} s: {estimate.detail}"
    lines: list[RenderableType] = [Text(head, style="bold"), table]
    if estimate.rises:
        first, last = estimate.rise
        span = f"{first.at_us / 1e6:.3f} s and {last.at_us / 1e6:.3f} s"
        lines.append(
            Text(
                f"The failure rate rises most between {span}, from {first.share:.0%} to "
                f"{last.share:.0%}:"
            )
        )
        lines += [Text(f"  {event}") for event in estimate.events or ("no recorded event",)]
    elif not estimate.interrupted:
        lines.append(
            Text("The failure rate never rises: the run fails regardless of random draws.")
        )
    return Group(*lines)
