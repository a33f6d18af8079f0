"""Saves the run of a failed or killed test, with the command to replay it."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import TYPE_CHECKING, Final, Protocol

from chainsim.results.storage import run_folder
from chainsim.support import wall_clock
from chainsim.support.exit_codes import Interrupted
from chainsim.support.output_files import write_file
from chainsim.support.text.quantities import seconds
from chainsim.users_protocols.external import hash_seed
from chainsim.users_protocols.external.child import ChildFailure
from chainsim.users_protocols.external.commands import flag
from scenarios.loader import resolved_toml
from scenarios.schema import Scenario
from scenarios.support import shell

if TYPE_CHECKING:
    from chainsim.results.values.summary import ExpectationLine, RunSummary
    from chainsim.simulation.status import Progress
    from scenarios.tables.expect_spec import ExpectMetric

LONGEST_S: Final = 60.0
"""The wall-clock limit for re-running a failed test's cluster; a longer run is saved in part."""
SETTLING_US: Final = 10_000_000
"""The virtual time after a test's end in which its saved run may settle. Under a fault that the
test never healed, a verdict on liveness could take hours."""


class Savable(Protocol):
    """The members of ``Cluster`` that saving its run needs."""

    cut_short: bool
    has_ended: bool
    failed_invariants: list[str]
    unmet_limits: dict[ExpectMetric, ExpectationLine]

    @property
    def scenario(self) -> Scenario: ...
    def reproduces(self) -> bool: ...


def kept(cluster: Savable) -> str:
    """Re-run a cluster into a run folder, and return the replay instructions. Never raises, so that
    the test's own failure stays visible."""
    try:
        scenario = cluster.scenario
        code = code_of(scenario.consensus.protocol)
        return cut_short(scenario, code) if cluster.cut_short else _recorded(cluster, code)
    except Exception as error:
        return f"The run couldn't be saved: {type(error).__name__}: {error}"


def cut_short(scenario: Scenario, code: str) -> str:
    """Save an interrupted test's scenario without running it, because it might hang."""
    from chainsim.runs.folder_writing import new_folder

    with new_folder.unfinished(run_folder.RUNS, scenario.name, scenario.seed) as folder:
        write_file(folder / run_folder.SCENARIO, resolved_toml(scenario))
        kept = new_folder.finish(folder, f"{scenario.name}-{scenario.seed}-cut-short")
    command = _replay_command(kept, scenario, code)
    return f"{command}\nSeed {scenario.seed}: cut short, so nothing was judged."


def _recorded(cluster: Savable, code: str) -> str:
    from chainsim.runs.folder_writing.recorded import RunFailed, run_recorded

    start_ns, end_us = wall_clock.now_ns(), cluster.scenario.duration

    def enforce_limit(progress: Progress) -> None:
        is_past_test = not cluster.has_ended and progress.now_us > end_us + SETTLING_US
        if is_past_test or wall_clock.seconds_since(start_ns) > LONGEST_S:
            raise Interrupted

    try:
        summary = run_recorded(cluster.scenario, run_folder.RUNS, "milestones", enforce_limit)
    except RunFailed as failure:
        command = _replay_command(failure.folder, cluster.scenario, code)
        error = failure.__cause__
        if isinstance(error, ChildFailure):  # it wraps the exception of a ``Node``
            error = error.__cause__ or error
        return f"{command}\nIt ends in {error!r}."
    # A run that ends here may measure otherwise, or excuse a limit that later steps could meet.
    missed = [line.shown for line in summary.expectations if not line.ok]
    if any(line.shown not in missed for line in cluster.unmet_limits.values()):
        return f"The run is in {summary.run_dir}, but its replay would judge the limit differently."
    warning = _divergence_warning(cluster, summary)
    command = _replay_command(summary.run_dir, cluster.scenario, code)
    return f"{command}\n{_verdict(summary, cluster.failed_invariants)}{warning}"


def _replay_command(folder: str | Path, scenario: Scenario, code: str) -> str:
    variables = hash_seed.prefix(scenario.consensus.protocol) + _path_of(code)
    run = shell.quote(Path(folder).as_posix())
    return f"{variables}python -m chainsim replay {run}{flag(scenario.consensus.protocol)}"


def _verdict(summary: RunSummary, failed_invariants: list[str]) -> str:
    length = seconds(summary.virtual_time_us)
    head = f"Seed {summary.seed}, {length}, digest {summary.digest[:16]}: "
    # Bare, the name of the check `sometimes` would read as "now and then".
    names = {"sometimes": "the check `sometimes`"}
    broken = [names.get(check.name, check.name) for check in summary.checks if not check.ok]
    broken += [
        expected.title
        for expected in summary.expectations
        if not expected.ok and expected.subject == "metric"
    ]
    for name in dict.fromkeys(failed_invariants):
        broken.append(f"the invariant {name}, which only the test checks")
    found = f"breaks {', '.join(broken)}." if broken else "no property is broken."
    return head + found + (" It was stopped with work left." * (summary.ended == "interrupted"))


def _divergence_warning(cluster: Savable, summary: RunSummary) -> str:
    if summary.ended == "interrupted" or cluster.reproduces():
        return ""
    return "\nWarning: the saved run differs, because the test made changes outside the kit."


def code_of(protocol: str) -> str:
    """The import root of a custom protocol's module; empty for a built-in protocol."""
    module, colon, _ = protocol.partition(":")
    file = getattr(sys.modules.get(module), "__file__", None)
    return str(Path(file).parents[module.count(".")]) if colon and file is not None else ""


def _path_of(code: str) -> str:
    """The ``PYTHONPATH=… `` prefix of the replay command; empty if none is needed."""
    folder, here = Path(code), Path.cwd()
    if not code or folder == here:
        return ""
    inside = folder.is_relative_to(here)
    return shell.assignment("PYTHONPATH", str(folder.relative_to(here) if inside else folder))
