"""Prints the summary of a run, with the commands that may follow it."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING

from chainsim.cli import options, output
from chainsim.exit_codes import ExitCode
from chainsim.external.commands import flag

if TYPE_CHECKING:
    from chainsim.results.summary import RunSummary
    from scenarios.schema import Scenario


def show(summary: RunSummary, scenario: Scenario | None = None, *, as_json: bool) -> None:
    """Prints the summary to standard output, as JSON or as text."""
    if as_json:
        from chainsim.results.summary import fork_first

        output.write_json(fork_first(summary))
        return
    from chainsim.terminal.summary import print_summary

    brief = output.on_terminal() and not options.is_verbose()
    print_summary(output.console(), summary, next_steps(summary), brief=brief, scenario=scenario)


def next_steps(summary: RunSummary) -> list[tuple[str, str]]:
    """Suggested follow-up commands for a run, as (label, command line)."""
    if not summary.run_dir:
        return []
    folder = shlex.quote(summary.run_dir)
    if summary.world == "processes":  # only simulated runs can be replayed
        return [("report", f"{output.invocation()} report {folder}")]
    timeline = f"{output.invocation()} replay {folder} --timeline"
    folder += flag(summary.protocol)
    steps = [("replay", f"{output.invocation()} replay {folder} --verify")]
    if summary.fork and summary.fork.proofs:
        proof = shlex.quote(f"{summary.run_dir}/{summary.fork.proofs[0].evidence}")
        steps.append(("check a proof", f"{output.invocation()} verify {proof}"))
    if summary.exit_code in (ExitCode.SAFETY, ExitCode.LIVENESS):
        steps.append(("timeline", timeline))
        steps.append(("shrink", f"{output.invocation()} shrink {folder}"))
    if summary.exit_code in (ExitCode.EXPECTATION, ExitCode.SAFETY, ExitCode.LIVENESS):
        steps.append(("report", f"{output.invocation()} report {folder}"))
    return steps
