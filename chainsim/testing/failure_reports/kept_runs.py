"""Saves the simulation of a failed or killed test, and words the command that replays it.

A test drives a ``Cluster`` of the test kit, which records the test's actions as a scenario. The
pytest plugin runs that scenario again into a run folder, and adds the command to the test's report.
"""

from __future__ import annotations

import sys
from pathlib import Path
from typing import TYPE_CHECKING, Final, Protocol

from chainsim.checks.liveness.diagnosis import Failure
from chainsim.checks.safety.client_history import ClientHistory
from chainsim.results.storage import run_folder
from chainsim.support import wall_clock
from chainsim.support.exit_codes import Interrupted
from chainsim.support.output_files import write_file
from chainsim.support.text.quantities import seconds
from chainsim.testing.errors import WrongUse
from chainsim.users_protocols.external import hash_seed
from chainsim.users_protocols.external.child import ChildFailure
from chainsim.users_protocols.external.commands import exec_flag
from scenarios.faults.network import Mangle
from scenarios.loader import resolved_toml
from scenarios.schema import Scenario
from scenarios.support import shell

if TYPE_CHECKING:
    from chainsim.results.values.checks import CheckLine
    from chainsim.results.values.summary import ExpectationLine, RunSummary
    from chainsim.simulation.status import Progress
    from scenarios.tables.expect_spec import ExpectMetric

LONGEST_S: Final = 60.0
"""The wall-clock limit for re-running a failed test's cluster; a longer run is saved in part."""
SETTLING_US: Final = 10_000_000
"""How much virtual time the saved run may go on after the point where the test ended. If the test
left a fault active, the run could otherwise wait for hours for the verdict on liveness."""
_MISTAKES: Final = (AttributeError, LookupError, NameError, TypeError, WrongUse)
"""The exceptions that show a mistake in the test's own code."""
_CAUSED_BY_FAULTS: Final = frozenset((Failure.NO_QUORUM, Failure.NO_LEADER, Failure.CLIENT_CUT_OFF))
"""The categories of stalls that no protocol could avoid."""


class Savable(Protocol):
    """The members of ``Cluster`` that saving its run needs."""

    cut_short: bool  # the test was interrupted while the simulation ran
    has_ended: bool  # the test ran the scenario to its end
    has_failed_liveness: bool  # the test's own check found a violation of liveness
    has_deceived_client: bool  # the test's own check failed, as a client believed a false result
    failed_invariants: list[str]  # the names of the test's own predicates that failed
    unmet_limits: dict[ExpectMetric, ExpectationLine]  # limits on metrics that the test saw missed

    @property
    def scenario(self) -> Scenario: ...
    def reproduces(self) -> bool: ...  # whether ``scenario`` repeats the test's run exactly


def kept(cluster: Savable, failure: BaseException | None = None) -> str:
    """Re-run a cluster into a run folder, and return the replay instructions. Never raises, so that
    the test's own ``failure`` stays visible."""
    try:
        scenario = cluster.scenario
        root = protocol_code_folder(scenario.consensus.protocol)
        if cluster.cut_short:
            return save_interrupted(scenario, root)
        return _run_again(cluster, root, has_mistake=isinstance(failure, _MISTAKES))
    except Exception as error:
        return f"The run couldn't be saved: {type(error).__name__}: {error}"


def save_interrupted(scenario: Scenario, code: str) -> str:
    """Save an interrupted test's scenario without running it, because it might hang. Return the
    replay instructions. ``code`` is the folder from ``protocol_code_folder``."""
    from chainsim.runs.folder_writing import new_folder

    with new_folder.unfinished(run_folder.RUNS, scenario.name, scenario.seed) as folder:
        write_file(folder / run_folder.SCENARIO, resolved_toml(scenario))
        saved = new_folder.finish(folder, f"{scenario.name}-{scenario.seed}-cut-short")
    command = _replay_command(saved, scenario, code)
    return f"{command}\nSeed {scenario.seed}: cut short, so nothing was judged."


def _run_again(cluster: Savable, code: str, *, has_mistake: bool) -> str:
    """Run the cluster's scenario into a run folder; return the replay command and the verdict."""
    from chainsim.runs.folder_writing.recorded import RunFailed, run_recorded
    from chainsim.runs.follow_ups.needs import for_scenario

    start_ns, end_us = wall_clock.now_ns(), cluster.scenario.duration

    def enforce_limit(progress: Progress) -> None:
        is_past_test = not cluster.has_ended and progress.now_us > end_us + SETTLING_US
        if is_past_test or wall_clock.seconds_since(start_ns) > LONGEST_S:
            raise Interrupted

    try:
        scenario, needs = cluster.scenario, for_scenario(cluster.scenario)
        summary = run_recorded(scenario, run_folder.RUNS, "milestones", enforce_limit, needs=needs)
    except RunFailed as failure:
        command = _replay_command(failure.folder, cluster.scenario, code)
        error = failure.__cause__
        if isinstance(error, ChildFailure):  # it wraps the exception of a ``Node``
            error = error.__cause__ or error
        return f"{command}\nIt ends in {error!r}."
    # The test checked its limits in mid-run. The finished run may have other values, or may excuse
    # a missed limit. Its replay then wouldn't show the test's failure, so offer no command.
    missed = [line.shown for line in summary.expectations if not line.ok]
    if any(line.shown not in missed for line in cluster.unmet_limits.values()):
        return f"The run is in {summary.run_dir}, but its replay would judge the limit differently."
    warning = _divergence_warning(cluster, summary)
    command = _replay_command(summary.run_dir, cluster.scenario, code)
    verdict = _verdict(summary, cluster, has_mistake=has_mistake)
    return f"{command}\n{verdict}{warning}"


def _replay_command(folder: str | Path, scenario: Scenario, code: str) -> str:
    variables = hash_seed.prefix(scenario.consensus.protocol) + _pythonpath_prefix(code)
    run = shell.quote(Path(folder).as_posix())
    return f"{variables}python -m chainsim replay {run}{exec_flag(scenario.consensus.protocol)}"


def _verdict(summary: RunSummary, cluster: Savable, *, has_mistake: bool) -> str:
    length = seconds(summary.virtual_time_us)
    head = f"Seed {summary.seed}, {length}, digest {summary.digest[:16]}: "
    # Without quotes, the name of the check `sometimes` would read as the ordinary word.
    names = {"sometimes": "the check `sometimes`"}
    failed = [check for check in summary.checks if not check.ok]
    if has_mistake:  # The test never came to heal its faults, so a stall says nothing.
        failed = [check for check in failed if check.kind != "liveness"]
    excused = [check for check in failed if _is_stall_under_own_faults(check, cluster)]
    failed = [check for check in failed if check not in excused]
    broken = [names.get(check.name, check.name) for check in failed]
    broken += [
        expected.title
        for expected in summary.expectations
        if not expected.ok and expected.subject == "metric"
    ]
    for name in dict.fromkeys(cluster.failed_invariants):
        broken.append(f"the invariant {name}, which only the test checks")
    otherwise = "an error ended the test early." if has_mistake else "no property is broken."
    clauses = [f"breaks {', '.join(broken)}"] if broken else []
    if cluster.has_deceived_client and ClientHistory.name not in broken:
        # No check of a run compares the values that contracts return.
        clauses.append("a client was deceived, which only the test checks")
    verdict = f"{'; '.join(clauses)}." if clauses else otherwise
    if excused:
        verdict += " The replay stalls under faults that the test ended without healing."
    stopped = " It was stopped with work left." if summary.ended == "interrupted" else ""
    return head + verdict + stopped


def _is_stall_under_own_faults(check: CheckLine, cluster: Savable) -> bool:
    """Whether a check may have failed only because the saved run goes on for good under faults
    that the test would have healed later. If the test has asked for the verdict, it stands."""
    if check.kind != "liveness" or cluster.has_ended or cluster.has_failed_liveness:
        return False
    # The check can't see through the filters of ``hold`` or ``drop``, and may blame the protocol.
    rules = (fault for fault in cluster.scenario.faults if isinstance(fault, Mangle))
    has_open_rule = any(rule.until is None and rule.length_us() is None for rule in rules)
    return has_open_rule or _CAUSED_BY_FAULTS.issuperset(check.categories)


def _divergence_warning(cluster: Savable, summary: RunSummary) -> str:
    if summary.ended == "interrupted" or cluster.reproduces():
        return ""
    return "\nWarning: the saved run differs, because the test made changes outside the kit."


def protocol_code_folder(protocol: str) -> str:
    """The folder from which a user's protocol (``module:Class``) was imported; empty for a
    built-in protocol."""
    module, colon, _ = protocol.partition(":")
    file = getattr(sys.modules.get(module), "__file__", None)
    return str(Path(file).parents[module.count(".")]) if colon and file is not None else ""


def _pythonpath_prefix(code: str) -> str:
    """The ``PYTHONPATH=… `` prefix of the replay command; empty if none is needed."""
    folder, here = Path(code), Path.cwd()
    if not code or folder == here:
        return ""
    inside = folder.is_relative_to(here)
    return shell.assignment("PYTHONPATH", str(folder.relative_to(here) if inside else folder))
