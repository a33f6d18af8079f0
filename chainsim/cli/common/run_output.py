"""Prints the summary of a run, and suggests the commands that the user may run next."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from chainsim.cli.common import options, output
from chainsim.support.exit_codes import ExitCode
from chainsim.users_protocols.external.commands import exec_flag
from scenarios.support import shell

if TYPE_CHECKING:
    from chainsim.results.values.summary import RunSummary
    from scenarios.schema import Scenario

MAX_COMMANDS: Final = 3
"""The number of commands that the short summary suggests besides ``chainsim show``."""


def show(summary: RunSummary, scenario: Scenario | None = None, *, as_json: bool) -> None:
    """Prints the summary to standard output, as JSON or as text."""
    if as_json:
        from chainsim.results.values.summary import summary_with_fork_first

        output.write_json(summary_with_fork_first(summary))
        return
    from chainsim.report.terminal.summary import print_summary
    from chainsim.report.wording.network.quorum import has_only_short_certificates
    from chainsim.trace.unsafe_quorum import FORKING_RUN

    brief = not options.is_verbose()
    steps = _suggested_commands(summary, MAX_COMMANDS if brief else 0)
    if has_only_short_certificates(summary):
        # The quorum was set too low for safety, but no fork happened: suggest a run that has one.
        steps.append(("see a fork", f"{output.invocation()} {FORKING_RUN}"))
    print_summary(output.console(), summary, steps, brief=brief, scenario=scenario)


def _suggested_commands(summary: RunSummary, limit: int) -> list[tuple[str, str]]:
    """The commands to suggest: ``show``, then the ``limit`` most important others (0 means all)."""
    steps = next_steps(summary)
    # A run with a ``schedule`` is one of the protocol alone, which has no chain to browse.
    if not steps or summary.schedule:
        return steps[-limit:]
    folder = shell.quote(summary.run_dir)
    if not limit:
        steps.insert(0, ("verify", f"{output.invocation()} verify {folder}"))
    elif summary.ok:  # a short summary suggests a replay only after a failure
        del steps[0]  # the replay
    return [("browse", f"{output.invocation()} show {folder}"), *steps[-limit:]]


def next_steps(summary: RunSummary) -> list[tuple[str, str]]:
    """Suggested follow-up commands for a run, as (label, command line), the main ones last."""
    if not summary.run_dir:
        return []
    folder = shell.quote(summary.run_dir)
    if summary.world == "processes":  # only simulated runs can be replayed
        return [("report", f"{output.invocation()} report {folder}")]
    timeline = f"{output.invocation()} replay {folder} --timeline"
    folder += exec_flag(summary.protocol)  # an external protocol needs its ``--exec`` again
    steps = [("replay", f"{output.invocation()} replay {folder} --verify")]
    if summary.fork and summary.fork.proofs:
        proof = shell.quote(f"{summary.run_dir}/{summary.fork.proofs[0].evidence}")
        steps.append(("check a proof", f"{output.invocation()} verify {proof}"))
    if summary.exit_code in (ExitCode.SAFETY, ExitCode.LIVENESS):
        steps.append(("timeline", timeline))
        steps.append(("shrink", f"{output.invocation()} shrink {folder}"))
    if summary.exit_code in (ExitCode.EXPECTATION, ExitCode.SAFETY, ExitCode.LIVENESS):
        steps.append(("report", f"{output.invocation()} report {folder}"))
    return steps
