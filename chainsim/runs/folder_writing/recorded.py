"""Executes a scenario and writes its *run folder*, from which it can be inspected and replayed.

The folder gets the resolved scenario, the trace, the chain's database, evidence against Byzantine
validators, and the summary. Start reading at ``record``. Its steps are ordered so that a failure
leaves something useful, and nothing misleading:

1. Work in a hidden folder, because the final name contains the trace's digest.
2. Write the scenario first, so that even a run that crashes can be repeated.
3. Run, while the recorder writes the trace.
4. Write evidence and chain, and rename the folder.
5. Write the summary last, because it contains the folder's final path.
"""

from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import NamedTuple

import msgspec

from chainsim._version import __version__
from chainsim.results.figures.highlights.collect import highlights_of
from chainsim.results.figures.highlights.fault_lines import fault_lines
from chainsim.results.figures.money.market import settlement
from chainsim.results.figures.run_result import RunResult
from chainsim.results.figures.validators import seats
from chainsim.results.history.evidence import write_evidence
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.storage import run_folder
from chainsim.results.values.summary import Messages, MisbehaviourLine, RunSummary, to_json
from chainsim.runs.assembly.memory_limit import require_memory
from chainsim.runs.build import Simulation, build
from chainsim.runs.folder_writing import new_folder
from chainsim.runs.folder_writing.chain_forks import store_forks
from chainsim.runs.folder_writing.check_lines import check_line, first_violation
from chainsim.runs.folder_writing.run_database import write_database
from chainsim.runs.folder_writing.stored_work import log_work, store_work
from chainsim.runs.follow_ups.needs import Needs, for_summary
from chainsim.runs.users_code.digest_guard import ForeignDigest
from chainsim.runs.users_code.recorded_code import code_fingerprints
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import Progress
from chainsim.support import wall_clock
from chainsim.support.exit_codes import Interrupted
from chainsim.support.output_files import write_file
from chainsim.support.stopping import raise_if_terminated
from chainsim.trace.recorder import Level, Recorder
from chainsim.trace.unsafe_quorum import unsafe_quorum
from chainsim.users_protocols.external import hash_seed
from chainsim.users_protocols.timeline.collector import Collector
from consensus.declaring.external import command_of
from scenarios.loader import resolved_toml
from scenarios.market.committee import listed_leaders
from scenarios.market.genesis import rules_version
from scenarios.market.genesis_merge import merged_genesis
from scenarios.schema import Scenario
from scenarios.syntax.party_names import obscured_names


class RunFailed(Exception):
    """An unexpected exception (the chained cause) ended a run; ``folder`` has partial output."""

    def __init__(self, folder: Path) -> None:
        super().__init__("the run failed")
        self.folder = folder


class Played(NamedTuple):
    """A finished run; ``scenario`` includes the faults injected from the dashboard."""

    scenario: Scenario
    simulation: Simulation
    result: RunResult


Player = Callable[[Scenario, Callable[[], Recorder]], Played]
"""A function that drives a run, as the dashboard does. Whenever it builds a simulation, it calls
its second argument for a new recorder."""

Run = Callable[[Simulation, Callable[[Progress], None] | None], RunResult]
"""A function that runs a simulation to its end, and reports to a progress callback."""


def run_recorded(
    scenario: Scenario,
    runs: Path,
    level: Level,
    progress: Callable[[Progress], None] | None = None,
    player: Player | None = None,
    *,
    further: tuple[str, ...] = (),
    run: Run | None = None,
    needs: Needs | None = None,
) -> RunSummary:
    """Like ``record``, but returns only the summary, and also accepts a scenario with a
    schedule."""
    if scenario.schedule is not None and player is None:
        return record_steps(scenario, runs, level)[0]
    return record(scenario, runs, level, progress, player, further=further, run=run, needs=needs)[0]


def record_steps(scenario: Scenario, runs: Path, level: Level) -> tuple[RunSummary, RunResult]:
    """Like ``record``, for a scenario with a *schedule*: a fixed list of events for the protocol
    alone, without ledger or clients. The trace is written after the run."""
    from chainsim.runs.schedule_run import ScheduledRun

    code = code_fingerprints(scenario)
    run = ScheduledRun(scenario)
    with new_folder.unfinished(runs, scenario.name, scenario.seed) as folder:
        try:
            _write_scenario(folder, scenario)
            trace = folder / run_folder.TRACE
            with closing(Recorder(level, trace if level != "off" else None)) as recorder:
                collector = Collector()
                if command_of(scenario.consensus.protocol) is not None and run.exit_code:
                    collector.listen(recorder)
                result = run.result(recorder)
            collector.save(folder / run_folder.TIMELINE)
            write_database(folder / run_folder.CHAIN, scenario, None, result)
            name = run_folder.run_name(scenario.name, scenario.seed, result.digest)
            final = new_folder.finish(folder, name)
            with new_folder.remove_if_interrupted(final):
                summary = summarise(scenario, result, run.wall_s, final.as_posix(), code=code)
                _write_summary(final, summary)
        except OSError as error:
            raise new_folder.Unwritable(f"can't write to {runs}: {error.strerror}") from error
    # Raise only now, so that the folder is complete and can be used to debug the protocol.
    if run.error is not None:
        raise RunFailed(final) from run.error
    return summary, result


def record(
    scenario: Scenario,
    runs: Path,
    level: Level,
    progress: Callable[[Progress], None] | None = None,
    player: Player | None = None,
    *,
    further: tuple[str, ...] = (),
    run: Run | None = None,
    needs: Needs | None = None,
) -> tuple[RunSummary, Played]:
    """Runs ``scenario`` and writes its run folder under ``runs``; ``level`` is the trace's detail.

    ``player``, if given, drives the run. Otherwise the run goes to its end with the optional checks
    in ``further``, reporting to ``progress``. ``run``, if given, replaces ``Simulation.run``, and
    may subscribe to the simulation first. ``needs`` has the follow-ups; by default all that a
    summary shows.

    Raises ``new_folder.Unwritable``, or ``RunFailed`` for any unexpected error. A run that is
    ``Abandoned``, or that a signal cuts off without a result, leaves no folder.
    """
    # Refuse before creating the folder, or the refusal would be saved as a failed run.
    require_memory(scenario)
    # Hash the user's code now, because a file may be edited during the run. A replay compares
    # these hashes to explain why it differs.
    code = code_fingerprints(scenario)
    with new_folder.unfinished(runs, scenario.name, scenario.seed) as folder:
        recorder, collector = Recorder(), Collector()

        def new_recorder() -> Recorder:
            """Closes the current recorder and opens one that overwrites the trace file."""
            nonlocal recorder, collector
            recorder.close()
            recorder = Recorder(level, folder / run_folder.TRACE if level != "off" else None)
            collector = Collector()
            # The collector builds a timeline of events for debugging. Only an external program
            # needs it saved; any other protocol's timeline can be rebuilt by a replay.
            if command_of(scenario.consensus.protocol) is not None:
                collector.listen(recorder)
            return recorder

        try:
            _write_scenario(folder, scenario)
            new_recorder()
        except OSError as error:
            raise new_folder.Unwritable(f"can't write to {folder}: {error.strerror}") from error
        try:
            if player is not None:
                start_ns = wall_clock.now_ns()
                played = player(scenario, new_recorder)
                wall_s = wall_clock.seconds_since(start_ns)
            else:
                needs = for_summary(scenario) if needs is None else needs
                simulation = build(scenario, recorder, memoise=True, further=further, needs=needs)
                simulation.repeat_calls_at_end()
                # A full timeline drops its older half, which must not lose the first violation.
                collector.has_enough = lambda _at_us: bool(simulation.suite.violations())
                if level == "milestones":  # a report needs the trace, and prefers its messages
                    log_work(simulation)
                result, wall_s = run_timed(simulation, progress, run=run)
                store_work(folder, simulation, result)
                played = Played(scenario, simulation, result)
            # Flush the trace. Windows also can't rename a folder that has an open file.
            recorder.close()
            if played.result.exit_code:
                collector.save(folder / run_folder.TIMELINE)
            # The player may have added faults, without which a replay would be a different run.
            if played.scenario is not scenario:
                _write_scenario(folder, played.scenario)
            with gc_disabled():
                summary = _save(folder, played, wall_s, code)
        except RunFailed, new_folder.Unwritable:
            raise  # The handler below would rename a folder that is renamed already, or can't be.
        except BaseException as error:
            # A crash is when the output matters most, so keep it. A full disk must not hide the
            # original error.
            with suppress(OSError):
                recorder.close()
                collector.save(folder / run_folder.TIMELINE)
            # Other code may have turned a termination signal into another exception. Restore it, or
            # a killed run would be reported as a bug.
            raise_if_terminated()
            if isinstance(error, new_folder.CUTS):
                raise  # A signal or the deadline: ``unfinished`` removes the folder.
            name = run_folder.run_name(scenario.name, scenario.seed, recorder.digest())
            partial_folder = new_folder.finish(folder, name)
            # Running out of memory, or a user's protocol deciding an unknown digest, is no internal
            # error. Callers need to see those exceptions as they are.
            if isinstance(error, Exception) and not isinstance(error, MemoryError | ForeignDigest):
                raise RunFailed(partial_folder) from error
            raise
    return summary, played


def run_timed(
    simulation: Simulation,
    progress: Callable[[Progress], None] | None = None,
    until_us: int | None = None,
    *,
    run: Run | None = None,
) -> tuple[RunResult, float]:
    """Runs a simulation; returns its result and the elapsed wall-clock seconds.

    The run ends as interrupted at ``until_us``, or when ``progress`` raises ``Interrupted``.
    """
    start_ns = wall_clock.now_ns()
    try:
        if until_us is not None:
            simulation.world.run(until_us, progress=progress)
            raise Interrupted  # Share the handler below, which evaluates an unfinished run.
        result = simulation.run(progress) if run is None else run(simulation, progress)
    except Interrupted:
        result = simulation.finish("interrupted")
    return result, wall_clock.seconds_since(start_ns)


def _save(folder: Path, played: Played, wall_s: float, code: dict[str, str]) -> RunSummary:
    """Writes evidence, chain and summary, and gives the run folder its final name."""
    scenario, simulation, result = played
    logs = simulation.measurement.forks.logs
    misbehaviour = write_evidence(folder, result.measures.evidence, logs.origin())
    fork = store_forks(folder, logs, result)
    write_database(folder / run_folder.CHAIN, scenario, simulation, result)
    name = run_folder.run_name(scenario.name, scenario.seed, result.digest)
    final = new_folder.finish(folder, name)
    try:
        # The folder is visible now, so a signal must not leave it there without a summary.
        with new_folder.remove_if_interrupted(final):
            summary = summarise(scenario, result, wall_s, final.as_posix(), misbehaviour, code)
            summary = msgspec.structs.replace(summary, fork=fork)
            _write_summary(final, summary)
    except Exception as error:
        raise RunFailed(final) from error
    return summary


def _write_scenario(folder: Path, scenario: Scenario) -> None:
    # The header notes Python's hash seed, if the protocol's behaviour may depend on it.
    header = hash_seed.header(scenario.consensus.protocol)
    write_file(folder / run_folder.SCENARIO, header + resolved_toml(scenario))


def _write_summary(folder: Path, summary: RunSummary) -> None:
    # Run folders get shared, so don't store an absolute path of this machine.
    stored = msgspec.structs.replace(summary, run_dir=run_folder.portable_path(folder))
    write_file(folder / run_folder.SUMMARY, to_json(stored, indent=2))


def summarise(
    scenario: Scenario,
    result: RunResult,
    wall_s: float,
    run_dir: str = "",
    misbehaviour: tuple[MisbehaviourLine, ...] = (),
    code: dict[str, str] | None = None,
) -> RunSummary:
    """Converts a run's result into the summary that is printed and saved."""
    measures, messages = result.measures, result.messages
    validators, observers = seats.lines(scenario, result.epochs, result.end)
    warnings = (*(scenario.warnings or ()), result.nondeterminism, *result.warnings)
    fixed_seed = hash_seed.of(scenario.consensus.protocol)
    return RunSummary(
        scenario=scenario.name,
        title=scenario.title,
        seed=scenario.seed,
        hash_seed=msgspec.UNSET if fixed_seed is None else fixed_seed,
        version=__version__,
        digest=result.digest,
        ok=result.ok,
        exit_code=int(result.exit_code),
        ended=result.ended,
        protocol=scenario.consensus.protocol,
        virtual_time_us=result.virtual_time_us,
        wall_s=wall_s,
        height=result.height,
        views={id_: node.view for id_, node in result.end.nodes.items()},
        view_changes=measures.view_changes,
        messages=Messages(
            sent=sum(messages.sent.values()),
            delivered=sum(messages.delivered.values()),
            dropped=sum(messages.dropped.values()),
            by_type=messages.sent,
        ),
        transactions=measures.transactions,
        finality_us=measures.finality,
        finality_stages_us=measures.stages_us(),
        checks=tuple(map(check_line, result.checks)),
        expectations=result.expectations,
        misbehaviour=misbehaviour,
        state_root=result.state_root.hex(),
        settlement=msgspec.structs.replace(
            settlement(scenario, result.chain, measures.tables),
            log=result.log_delays or msgspec.UNSET,
            market=result.market,
            obligations=result.obligations,
            value_date=result.value_date,
        ),
        run_dir=run_dir,
        nodes=validators,
        faults=fault_lines(scenario, measures.tables.requests, measures.faults),
        first_violation=first_violation(result.checks),
        watchers=result.watchers,
        beside=result.beside,
        settling_us=result.settling_us,
        load=measures.load,
        clients=measures.clients(),
        finality_over=measures.finality_over,
        world=result.world,
        resources=result.resources,
        rejected=result.rejected,
        unsafe_quorum=unsafe_quorum(committee for _, committee in result.epochs),
        leaders=listed_leaders(scenario) or msgspec.UNSET,
        notes=(*(note for check in result.checks for note in check.notes),),
        service=result.service,
        view_changes_attempted=measures.history.views_attempted,
        rules_version=rules_version(scenario),
        figures=measures.values,
        contract_figures=result.contract_figures or msgspec.UNSET,
        at_least=tuple(name for name, figure in measures.figures.items() if figure.at_least),
        observers=observers,
        clock=result.clock,
        outcome=outcome_of(result),
        warnings=tuple(filter(None, warnings)),
        has_assets=any(check.kind == "money" for check in result.checks),
        settlements=result.money,
        party_names=obscured_names(merged_genesis(scenario).parties),
        highlights=highlights_of(result),
        schedule=result.schedule,
        fork=msgspec.UNSET if result.schedule else result.fork,
        code=code or msgspec.UNSET,
    )
