"""Saves and shrinks what a sweep found: failures, and runs that ended without a verdict.

A *sweep* runs a scenario under random faults, and collects similar failures in a ``Group``. To
*shrink* a failure is to find a smaller scenario that still fails. A failure is saved by running it
again into a *run folder*, which holds its trace and results. Without such a folder, only the
scenario is saved, and ``group.repeat`` holds the command that reproduces the failure. That happens
when time is short, or when the failure came from a ledger without a network (``ledger_only``).

``checkpoint()`` raises ``Abandoned`` once the sweep's time limit is over. Inside ``with grace()``,
it allows a little more time.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext, suppress
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from chainsim.checks.suite import SPECIFICATION
from chainsim.explore.generate.market.ledger import LEDGER, as_script
from chainsim.explore.shrink.listing import as_told, remaining_lines
from chainsim.explore.shrink.shrinker import ShrinkStep, Shrunk, shrink
from chainsim.explore.sweep.failures import Group
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.journal import folder_of
from chainsim.explore.sweep.ledger_run import needed_disturbances, run_on_ledger
from chainsim.explore.sweep.outcome import Found, NothingFails, fault_kinds, run_scenario
from chainsim.explore.sweep.recorded_failures import load_to_rerun, run_again
from chainsim.explore.sweep.runner import Sweep
from chainsim.explore.sweep.strategies import scenario_of
from chainsim.explore.sweep.watchdog import watchdog
from chainsim.results.figures.run_result import RunResult
from chainsim.results.storage.run_folder import SMALLEST, as_path_argument
from chainsim.runs import regressions
from chainsim.runs.build import Simulation
from chainsim.runs.folder_writing.recorded import RunFailed, run_recorded
from chainsim.runs.follow_ups.needs import for_scenario
from chainsim.runs.long_runs.progress_limit import with_progress_limit
from chainsim.simulation.status import Progress
from chainsim.support import wall_clock
from chainsim.support.exit_codes import writing
from chainsim.support.output_files import write_or_refuse
from chainsim.support.output_kinds import SHRUNK, sealed, write_output
from chainsim.support.stopping import Abandoned, checkpoint, grace_period
from chainsim.users_protocols.external import hash_seed
from chainsim.users_protocols.external.commands import exec_flag
from consensus.declaring.lookup import is_external
from scenarios.loader import brief_toml, resolved_toml
from scenarios.schema import Scenario
from scenarios.support import shell
from scenarios.workload.script import Script

STEP_US: Final = 1_000_000
"""Virtual time per script step when a failure of a standalone ledger is rerun on a network."""
SILENT_S: Final = 2.0
"""The seconds after which the user is told that a run is still being saved."""


class Observer:
    """Receives a sweep's progress and notes; this base class shows nothing."""

    def note(self, _text: str, /) -> None:
        """Shows a diagnostic line."""

    def invocation(self) -> str:
        """The name of the program in suggested command lines."""
        return "chainsim"

    def watching_sweep(
        self, _title: str, _total: int, /
    ) -> AbstractContextManager[Callable[[Sweep], None]]:
        """A context manager that yields the progress callback of one sweep."""
        return nullcontext(lambda _found: None)

    def watching_calls(self, _title: str, /) -> AbstractContextManager[Callable[[int, int], None]]:
        """A context manager that yields the callback of a search of calls, for (done, planned)."""
        return nullcontext(lambda _done, _planned: None)

    def watching_shrink(self) -> AbstractContextManager[Callable[[ShrinkStep], None]]:
        """A context manager that yields the progress callback for shrinking one failure."""
        return nullcontext(lambda _step: None)


class Saver:
    """Writes the run folders and shrunk scenarios of one sweep."""

    def __init__(self, job: Job, out: Path, observer: Observer) -> None:
        self._job: Final = job
        self._out: Final = out
        self._observer: Final = observer

    def scenario_of(self, group: Group) -> Scenario:
        """The scenario of the first run in a group of similar failures."""
        return scenario_of(self._job, group.seed, group.scenario)

    def run_folder(self, scenario: Scenario) -> str:
        """Run a scenario again to write its run folder, and return the folder's path. A stuck run
        is stopped at the same point as in the sweep. Raises ``Abandoned``."""
        start_ns, is_announced = wall_clock.now_ns(), False

        def progress(_so_far: Progress) -> None:
            nonlocal is_announced
            checkpoint()
            if not is_announced and wall_clock.seconds_since(start_ns) >= SILENT_S:
                is_announced = True
                self._observer.note(f"Saving seed {scenario.seed}, which runs again for its trace.")

        return run_into_folder(scenario, self._out, self._job.further, progress, gives_up=True)

    def confirm(self, group: Group) -> None:
        """Check whether a failure that an earlier chainsim version found still occurs.

        Such failures are known from the journal of a resumed sweep, and have ``recorded_by`` set.
        If the failure repeats, that field is cleared, so that ``record`` will save the group.
        """
        scenario = load_to_rerun(self._job, group.scenario, group.recorded_by)
        if scenario is None:
            scenario = scenario_of(self._job, group.seed)
            if not group.ledger_only and fault_kinds(scenario) != group.faults:
                return  # this version draws different faults from the seed
        failure = Found(group.check, group.kind, "", group.category, exception=group.exception)
        with suppress(Abandoned), grace_period():
            checkpoint()
            if run_again(self._job, scenario, ledger_only=group.ledger_only).fails_like(failure):
                group.scenario, group.recorded_by = resolved_toml(scenario), ""

    def record(self, group: Group) -> None:
        """Save the first run of a group of similar failures, unless it is already saved or only
        known from an earlier version. If there is no time to run it again, save its scenario."""
        if group.run_dir or group.repeat or group.recorded_by:
            return
        scenario = self.scenario_of(group)
        if not group.ledger_only:
            with suppress(Abandoned):
                group.run_dir = self.run_folder(scenario)
                failure = Found(group.check, group.kind, group.detail)
                group.detail = as_told(failure, scenario).detail
                return
        file = self._file(group, scenario, ".toml")
        write_or_refuse(file, hash_seed.header(scenario.consensus.protocol) + brief_toml(scenario))
        group.repeat = self._command(group, file, scenario)

    def shrink(self, group: Group, limit_s: float) -> None:
        """Shrink the first run of a failure group. If the failure occurred on a standalone ledger
        and the shrunk scenario also fails on a network, save it as an ordinary run. Raises
        ``Abandoned`` if no time is left to begin."""
        checkpoint()
        scenario, observer = self.scenario_of(group), self._observer
        run = run_on_ledger if group.ledger_only else None
        with observer.watching_shrink() as on_step:
            try:
                start = as_script(scenario) if group.ledger_only else scenario
                small = shrink(start, group.check, limit_s=limit_s, run=run, tell=on_step)
            except NothingFails:
                if is_external(scenario.consensus.protocol):
                    observer.note(
                        f"The violation of {group.check} did not repeat, so it is not shrunk. The "
                        "protocol may depend on the order of a set; explore with --twice to check."
                    )
                return
        failure = small.outcome.failure(small.check)
        needs: list[str] = []
        if group.ledger_only:
            small = replace(small, scenario=_with_time_for_steps(small.scenario))
            with suppress(Abandoned):
                if run_scenario(small.scenario).fails_like(failure):
                    group.run_dir, group.repeat = self.run_folder(small.scenario), ""
                else:
                    needs = needed_disturbances(failure, small.scenario)
        target = Path(group.run_dir) / SMALLEST
        if group.repeat:
            target = self._file(group, scenario, f"-{SMALLEST}")
            copy = 1
            while target.exists() and not SHRUNK.recognises(target):  # The user has edited it.
                copy += 1
                target = self._file(group, scenario, f".{copy}-{SMALLEST}")
            group.repeat = self._command(group, target, small.scenario)
        ledger_command = group.repeat if group.ledger_only else ""
        resume_command = ledger_command or _shrink_command(small, target, observer)
        _write_scenario_file(small, target, resume_command)
        group.shrunk, group.shrunk_failure = target.as_posix(), as_told(failure, small.scenario)
        lines = [f"Shrunk the violation of {group.check}.", *remaining_lines(small.scenario)]
        lines += (f"It also needs {condition}." for condition in needs)
        extra_lines = []
        for finding in small.outcome.found:  # the sweep's report shows the failure itself
            texts = finding.others if finding is failure else (finding.detail, *finding.others)
            extra_lines += [f"  {finding.check}: {text}" for text in texts]
        if extra_lines:
            lines += "Further findings:", *extra_lines
        observer.note("\n".join(lines))
        if not small.complete:
            observer.note(f"Shrinking reached its limit. Continue with: {resume_command}")

    def _file(self, group: Group, scenario: Scenario, ending: str) -> Path:
        """The path for a scenario of a failure group that has no run folder."""
        stem = f"ledger-{scenario.seed}" if group.ledger_only else f"seed-{group.seed}"
        return folder_of(self._out, self._job) / (stem + ending)

    def _command(self, group: Group, file: Path, scenario: Scenario) -> str:
        """The command that repeats a failure from its saved scenario."""
        verb, options = "run", " --spec" if group.check == SPECIFICATION else ""
        if group.ledger_only:
            verb = "explore"
            options = f" --strategy {LEDGER} --seeds {scenario.seed}:{scenario.seed + 1}"
        options += exec_flag(scenario.consensus.protocol)
        return (
            f"{self._observer.invocation()} {verb} {shell.quote(as_path_argument(file))}{options}"
        )


def run_into_folder(
    scenario: Scenario,
    out: Path,
    further: tuple[str, ...] = (),
    progress: Callable[[Progress], None] = checkpoint,
    *,
    gives_up: bool = False,
) -> str:
    """Run a failing scenario into a run folder under ``out``, and return that folder's path.

    ``further`` names optional checks to enable. With ``gives_up``, a run that makes no progress is
    stopped. Raises ``Abandoned`` if the time limit and its grace period run out.
    """
    built: list[Simulation] = []  # gives the watchdog the simulation's clock, once there is one

    def run(simulation: Simulation, _progress: object) -> RunResult:
        built.append(simulation)
        return simulation.run(with_progress_limit(simulation, progress) if gives_up else progress)

    # Faulty code could fail in a further simulation too, and the find would then be lost.
    needs = for_scenario(scenario)
    try:
        with grace_period(), watchdog(lambda: built[0].world.now_us if built else None):
            summary = run_recorded(
                scenario, out, "milestones", further=further, run=run, needs=needs
            )
            return summary.run_dir
    except RunFailed as failed:
        return failed.folder.as_posix()


def _with_time_for_steps(scenario: Scenario) -> Scenario:
    """Lengthen the scenario so that a network has time for every step of its scripts."""
    steps = sum(len(load.steps) for load in scenario.workload if isinstance(load, Script))
    return replace(scenario, duration=scenario.duration + steps * STEP_US)


def write_shrunk(small: Shrunk, target: Path, observer: Observer) -> None:
    """Writes a shrunk scenario; if shrinking is unfinished, a comment says how to resume it."""
    _write_scenario_file(small, target, _shrink_command(small, target, observer))


def _write_scenario_file(small: Shrunk, target: Path, continuation: str) -> None:
    lines = ["Unfinished: shrinking reached its limit. Continue with:", *continuation.splitlines()]
    header = "" if small.complete else "".join(f"# {line}\n" for line in lines) + "\n"
    header = hash_seed.header(small.scenario.consensus.protocol) + header
    write_output(target, SHRUNK, sealed(header + brief_toml(small.described()), SHRUNK))


def _shrink_command(small: Shrunk, target: Path, observer: Observer) -> str:
    """The command that resumes shrinking the scenario in ``target``."""
    file = shell.quote(as_path_argument(target))
    options = f"--check {small.check}" + ("" if target.name == SMALLEST else f" -o {file}")
    options += exec_flag(small.scenario.consensus.protocol)
    return f"{observer.invocation()} shrink {file} {options}"


def keep_regression(observer: Observer, scenario: Scenario, check: str, origin: str) -> None:
    """Saves a failing scenario in ``regressions/`` and notes its path."""
    with writing(f"to {regressions.FOLDER}"):
        path = regressions.keep(scenario, check, origin)
    observer.note(f"kept: {path.as_posix()}")
