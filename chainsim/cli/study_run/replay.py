"""``chainsim replay``: re-executes a recorded run and compares it with the recording.

A simulation is deterministic, so a replay must give the same trace. It can be watched in the
dashboard (``--live``), or listed event by event (``--timeline``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import rich_click as click

from chainsim.cli.common import dashboard, options, output
from chainsim.cli.common.run_output import show
from chainsim.cli.common.scenario_argument import load_recorded
from chainsim.results.storage import run_folder
from chainsim.support.exit_codes import ExitCode, Refused, decisive_exit_code

if TYPE_CHECKING:
    from chainsim.results.values.summary import RunSummary


@click.command("replay")
@options.recorded_run
@click.option(
    "--verify",
    is_flag=True,
    help="Only compare the trace, the stored tables and the verdicts; show the first difference.",
)
@options.as_json
@options.verbose
@click.option("--live", is_flag=True, help="Show the replay in the dashboard.")
@click.option(
    "--at", metavar="T", help="With --live: the time to start at, like 12.5s or 2027-03-29T10:15."
)
@options.speed
@click.option("--timeline", is_flag=True, help="List the events that lead to the violation.")
@click.option("--node", multiple=True, metavar="ID", help="Timeline: only this node; repeatable.")
@click.option("--index", type=click.IntRange(1), metavar="N", help="Timeline: about this index.")
@click.option("--since", metavar="T", help="Timeline: from this time on.")
@click.option("--until", metavar="T", help="Timeline: up to this time.")
@click.option("--all", "everything", is_flag=True, help="Timeline: fold and shorten nothing.")
@options.trusted_code
def command(
    run: str,
    verify: bool,
    as_json: bool,
    live: bool,
    at: str | None,
    speed: str | None,
    timeline: bool,
    node: tuple[str, ...],
    index: int | None,
    since: str | None,
    until: str | None,
    everything: bool,
) -> int:
    """Replay a recorded run. Exits with 5 if it differs from the recording.

    RUN is a path, a unique prefix of a name in runs/, or @last. Nothing is written.

    The filters of a timeline can be combined. They leave out heartbeats and other repetitions,
    which --all shows. With a filter or --all, a run of the protocol alone also gets a timeline. A
    long timeline keeps only the period before the violation; for an earlier one, add --until, and
    --exec for an external protocol.
    """
    from chainsim.cli.common.progress import run_progress_callback
    from chainsim.runs.follow_ups.needs import NOTHING, for_summary
    from chainsim.runs.replay import REAL, read_recorded_summary, replay

    folder = run_folder.find(run)

    recorded = read_recorded_summary(folder)
    if recorded is not None and recorded.real:
        raise Refused(f"{folder}: {REAL}. Its summary and its trace are in the folder.")
    if timeline or node or index or since or until or everything:
        from chainsim.cli.study_run.timeline import show_timeline

        if verify or live or as_json:
            raise Refused("--timeline options can't be used with --verify, --live or --json")
        return show_timeline(folder, node, index, (since, until), everything=everything)
    scenario = load_recorded(folder, to_run=True)
    pace, at_us = dashboard.speed_of(speed, live=live), dashboard.time_of(at, scenario, live=live)
    if live and not verify and dashboard.can_show_dashboard(as_json=as_json):
        exit_code, message = dashboard.replay_live(scenario, folder, at_us, pace)
        output.note(f"{folder}: {message}")
        return exit_code

    with run_progress_callback(scenario) as progress:
        replayed = replay(
            scenario,
            folder,
            progress,
            verify_own=verify,  # also check the signatures that the simulation itself made
            needs=NOTHING if verify else for_summary(scenario),  # --verify prints no summary
            compares_results=verify,
        )
    if replayed.interrupted:
        output.note("Interrupted before the end of the run: there is no result.")
        return ExitCode.INTERRUPTED
    if verify and not replayed.comparable:
        raise Refused(f"{folder} contains neither a summary nor a trace to compare with")
    if not verify:
        show(replayed.summary, scenario, as_json=as_json)
        if not replayed.equal:
            output.note(str(replayed))
        elif replayed.code_notes:
            output.note("\n".join(replayed.code_notes))
    elif as_json:
        output.write_json(replayed.verdict(folder.as_posix()))
    else:
        output.write(f"{folder}: {replayed}\n")
    if not replayed.equal:
        return ExitCode.DIVERGED
    return ExitCode.OK if verify else _replay_exit_code(replayed.summary)


def _replay_exit_code(summary: RunSummary) -> int:
    """The exit code of a complete replay: usually that of the recorded run.

    If that run was interrupted, the code reflects only the violations in its recorded part.
    """
    outcome = summary.outcome
    if summary.exit_code != ExitCode.INTERRUPTED or outcome is None:
        return summary.exit_code
    codes = {"safety": ExitCode.SAFETY, "liveness": ExitCode.LIVENESS}
    return decisive_exit_code(
        codes[kind] for kind in outcome.violated if kind not in outcome.ignored
    )
