"""``chainsim shrink``: finds the smallest scenario that fails like a recorded run."""

from __future__ import annotations

from contextlib import suppress
from math import inf
from pathlib import Path
from typing import TYPE_CHECKING

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.scenario_argument import as_path_argument, load_run_or_file
from chainsim.results.storage import run_folder
from chainsim.results.storage.run_folder import RUNS
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.support.output_kinds import SHRUNK
from chainsim.support.stopping import Abandoned, is_interrupted, time_limit
from chainsim.users_protocols.external.commands import exec_flag
from scenarios.support import shell

if TYPE_CHECKING:
    from chainsim.explore.shrink.shrinker import Shrunk


@click.command("shrink")
@options.recorded_run
@click.option("--check", metavar="NAME", default="", help="The check, or group, to keep violated.")
@click.option(
    "--limit",
    "--time",
    metavar="60s",
    help="Stop after this time; exits with 2 if the first run outlasts it.  "
    "[default: after a million simulated events]",
)
@options.written_file("Where the scenario goes.  [default: smallest.toml in the run's folder]")
@click.option(
    "--save-regressions", is_flag=True, help="Also copy it to regressions/, which the tests run."
)
@options.as_json
@options.trusted_code
def command(
    run: str,
    check: str,
    limit: str | None,
    target: Path | None,
    save_regressions: bool,
    as_json: bool,
) -> int:
    """Make the scenario of a failing run smaller while the same property stays violated.

    RUN is a path (a run's folder or a scenario file), a unique prefix of a name in runs/, or @last.
    The kind of failure stays the same, too: a livelock stays a livelock. The result is a scenario
    file that needs no strategy.
    """
    from chainsim.api.findings import keep_regression, run_into_folder, write_shrunk
    from chainsim.api.loading import scenario_files
    from chainsim.cli.common.progress import interruptible
    from chainsim.cli.common.sweep_progress import Terminal, watching_shrink
    from chainsim.explore.shrink.budget import MAX_EVENTS
    from chainsim.explore.shrink.shrinker import shrink
    from chainsim.explore.sweep.outcome import NothingFails

    source, scenario = load_run_or_file(run)
    limit_s, max_events = inf, float(MAX_EVENTS)
    if limit is not None:
        limit_s, max_events = options.seconds("--limit", limit), inf
    target = target or source.parent / run_folder.SMALLEST
    # Shrinking continues in the file that it wrote before, so only that file's bases are kept.
    options.refuse_unwritable(target, SHRUNK, scenario_files(source)[1:])
    with interruptible(), time_limit(limit_s):
        try:
            with watching_shrink() as on_step:
                small = shrink(
                    scenario, check, limit_s=limit_s, max_events=max_events, tell=on_step
                )
        except NothingFails as error:
            raise Refused(f"{source} can't be shrunk: {error}") from None
        except Abandoned:
            if is_interrupted():
                raise
            raise Refused(f"--limit: one run of {source} takes over {limit}; allow more") from None
        write_shrunk(small, target, Terminal())
        if save_regressions:
            origin = f"shrink {source.as_posix()}: {_violation_detail(small)}"
            keep_regression(Terminal(), small.described(), small.check, origin)
        before = len(scenario.faults), len(scenario.validators)
        _show(small, target, before, as_json=as_json)
        # For a user's own protocol, which an option such as --exec selects, also save a run,
        # so that the user can replay its timeline.
        if exec_flag(scenario.consensus.protocol):
            out = RUNS if run.endswith(".toml") else source.parent
            with suppress(Abandoned):
                folder = shell.quote(run_into_folder(small.described(), out))
                output.note(f"Its timeline: {output.invocation()} replay {folder} --timeline")
        return ExitCode.INTERRUPTED if is_interrupted() else ExitCode.OK


def _violation_detail(small: Shrunk) -> str:
    """The description of the violation in the shrunk scenario."""
    from chainsim.explore.shrink.listing import as_told

    failure = next(violation for violation in small.outcome.found if violation.check == small.check)
    return as_told(failure, small.scenario).detail


def _show(small: Shrunk, target: Path, before: tuple[int, int], *, as_json: bool) -> None:
    """Prints the result. ``before`` is the original's numbers of faults and of validators."""
    faults, validators = len(small.scenario.faults), len(small.scenario.validators)
    if as_json:
        result = {
            "file": target.as_posix(),
            "check": small.check,
            "size_before": small.size_before,
            "size_after": small.size_after,
            "faults": faults,
            "validators": validators,
            "runs": small.runs,
            "wall_s": small.wall_s,
            "complete": small.complete,
            "digest": small.outcome.digest,
            "category": small.category,
        }
        output.write_json(result)
        return
    from chainsim.checks.suite import SPECIFICATION
    from chainsim.explore.shrink.listing import remaining_lines

    ended = "" if small.complete else "; unfinished; a longer --limit may find a smaller one"
    if not small.complete and is_interrupted():
        ended = "; interrupted; shrinking it again may find a smaller one"
    shown = shell.quote(as_path_argument(target)) + exec_flag(small.scenario.consensus.protocol)
    if small.check == SPECIFICATION:
        shown += " --spec"
    remaining = "".join(f"{line}\n" for line in remaining_lines(small.scenario))
    sizes = f"validators {before[1]} -> {validators}"
    # A schedule is a fixed list of steps for the protocol alone, and has no faults.
    if small.scenario.schedule is None:
        sizes = f"faults {before[0]} -> {faults}, {sizes}, size"
    else:
        sizes += ", steps"
    background = "".join(f"{line}\n" for line in small.outcome.failure(small.check).background)
    output.write(
        f"{small.check} stays violated: {_violation_detail(small)}\n{background}"
        f"{sizes} {small.size_before} -> {small.size_after} "
        f"({small.runs} runs in {small.wall_s:.1f} s{ended})\n"
        f"{remaining}Run it: {output.invocation()} run {shown}\n"
    )
