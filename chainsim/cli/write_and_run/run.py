"""``chainsim run``: runs a scenario, prints its summary and writes its run folder.

The command turns its options into a ``Request``, which has the ``Changes`` to the scenario, and
picks a mode: ``vary`` compares settings, ``batch`` makes several runs, and a single run is made
here. Most imports are inside the functions, so that the command starts quickly.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import msgspec
import rich_click as click
from click import get_current_context
from click.core import ParameterSource

from chainsim.cli.common import dashboard, options, output
from chainsim.cli.common.run_output import show
from chainsim.cli.common.scenario_argument import complete, load
from chainsim.cli.write_and_run.run_request import Request
from chainsim.runs.folder_writing.new_folder import remove_if_interrupted
from chainsim.support.exit_codes import Refused
from chainsim.users_protocols.external.commands import require_internal
from scenarios.syntax.changes import SANDBOX, Purpose
from scenarios.syntax.overrides import parse_setting

if TYPE_CHECKING:
    from chainsim.results.figures.run_result import RunResult
    from chainsim.results.values.summary import RunSummary
    from chainsim.runs.build import Simulation
    from chainsim.simulation.status import Progress
    from scenarios.schema import Scenario
    from scenarios.tables.expect_spec import Expect

LEVELS = ("off", "milestones", "messages")
LIVE_MARKETS = (SANDBOX, "programme")
"""The shipped scenarios whose random business can be kept going for the dashboard."""

FIRST_STEPS = """Without a scenario, this is the small market "sandbox". Also try:
  {chainsim} run --validators 10 --fault "crash node=primary at=5s for=10s"
  {chainsim} run --rate 200/s --duration 20s
  {chainsim} run programme --live    (a state's tokenised debt, gold and wheat)
  {chainsim} run quick    (`list` shows all shipped scenarios)"""


@click.command("run")
@click.option_panel("Test throughput and latency", options=["--rate", "--duration", "--stage"])
@click.option_panel(
    "Change the scenario",
    options=["--validators", "--fault", "--protocol", "--set", "--seed", "--seeds", "--exec"],
)
@click.option_panel(
    "Choose the output", options=["--verbose", "--json", "--junit", "--out", "--trace", "--help"]
)
@click.option_panel(
    "Choose how it runs", options=["--live", "--speed", "--spec", "--real", "--skip-faults"]
)
@click.option_panel(
    "Compare settings", options=["--vary", "--rank", "--screen", "--csv", "--chart", "--jobs"]
)
@click.option_panel("Find capacity", options=["--limit", "--burst", "--time"])
@click.argument("scenario", metavar="[NAME|FILE]...", nargs=-1, shell_complete=complete)
@click.option(
    "--rate",
    metavar="200/s",
    help="Offer this steady load, and print the rate served and the latency. 200,1000,3000 "
    'compares rates. 500..5000 with --limit "p99 < 1s" finds the highest that is sustained. '
    "A bare number is per second; 30/m is per minute.",
)
@click.option(
    "--duration",
    metavar="20s",
    help="Length of the steady load: at least 2s, and at most 10 million transactions.  "
    "[default: that of the scenario's load; with --rate and no scenario, 10s]",
)
@click.option(
    "--stage",
    "stages",
    metavar="20s:100",
    multiple=True,
    help="In place of --rate: move evenly to this rate within this time. Repeat it for a ramp or a "
    "spike; the first stage is level.",
)
@click.option("--validators", metavar="N", help="Add or remove validators. 4,7,10 compares sizes.")
@click.option(
    "--fault",
    "faults",
    metavar="FAULT",
    multiple=True,
    help='Add a fault, as "KIND FIELD=VALUE ...". Repeatable. --fault help lists kinds and nodes.',
)
@click.option("--protocol", metavar="NAME", help="pbft, qbft or raft. pbft,raft compares them.")
@click.option("--seed", type=int, metavar="N", help="Use this seed instead of the scenario's.")
@options.overrides_option(
    "Override a scenario value, such as faults[0].at=3s. Repeatable; the last wins."
)
@options.out("Parent directory of the run folder.")
@options.as_json
@options.verbose
@click.option(
    "--trace",
    "level",
    type=click.Choice(LEVELS),
    default="milestones",
    help="Trace detail to record; does not affect the run.  [default: milestones]",
)
@click.option("--spec", is_flag=True, help="Also check the run against the specification of PBFT.")
@click.option("--real", is_flag=True, help="Run real processes on this machine, over TCP and TLS.")
@click.option(
    "--skip-faults",
    is_flag=True,
    help="With --real: skip faults that need a simulated network.",
)
@click.option(
    "--live", is_flag=True, help="Watch the run and inject faults in a full-screen dashboard."
)
@options.speed
@click.option(
    "--vary",
    metavar="PATH=A,B,C",
    multiple=True,
    help="Run once for each value, or for each combination, and print a table. LOW..HIGH: search "
    "for the highest value at which --limit holds. To find the worst outage, use chainsim "
    "stress. To move a fault of your own, vary faults[0].node=every:party and "
    "faults[0].at=every:2h.",
)
@click.option(
    "--screen",
    is_flag=True,
    help="In a stress test: run the market without consensus, and only the worst outages in full.",
)
@click.option(
    "--rank",
    metavar="FIGURE",
    help="With --vary: list the runs in which this figure is worst.  [default: in a stress test, "
    "value_failed_or_late, or longest_wait without assets]",
)
@click.option(
    "--limit",
    "limits",
    metavar="LIMIT",
    multiple=True,
    help='Fail unless a limit like "longest outage <= 3s" holds. Repeatable. With --vary '
    "PATH=LOW..HIGH, only find the highest value at which all hold without a growing backlog.",
)
@click.option(
    "--burst",
    is_flag=True,
    help="With --limit: find the largest burst that queues absorb. The load stays as short as the "
    "scenario has it, and the backlog may grow. Varying start, stop or duration implies it.",
)
@click.option(
    "--time",
    metavar="5m",
    help="With --limit: stop after this time, with the bounds. Exits with 0, or with 2 if no value "
    "was fully tested.",
)
@click.option(
    "--seeds",
    type=click.IntRange(1, 1000),
    default=1,
    help="Number of consecutive seeds for each scenario or value.  [default: 1]",
)
@click.option("--csv", "as_csv", is_flag=True, help="With --vary: print one CSV row per run.")
@options.file(
    "--chart", "With --vary or stages: also draw a .svg, .png or .pdf, or a stress test's .html."
)
@options.jobs_per_core_option("With --vary: worker processes.")
@options.junit
@options.external
def command(
    scenario: tuple[str, ...],
    validators: str | None,
    faults: tuple[str, ...],
    protocol: str | None,
    rate: str | None,
    duration: str | None,
    stages: tuple[str, ...],
    overrides: tuple[str, ...],
    limits: tuple[str, ...],
    vary: tuple[str, ...],
    **given: Any,
) -> int:
    """Run a scenario and print a summary.

    NAME is a shipped scenario; an argument with a / or ending in .toml is a file. A folder
    stands for its .toml files. Several scenarios or seeds print one line per run.
    Without a scenario, it runs the small market "sandbox":

    \b
    chainsim run --rate 200/s --duration 20s
    chainsim run --rate 200,1000,3000 --validators 4,16 --duration 2s
    chainsim run --stage 5s:100 --stage 20s:2000
    chainsim run --rate 500..5000 --limit "p99 < 1s"
    chainsim run --validators 10 --fault "crash node=primary at=5s for=10s"
    chainsim run --validators 10 --fault "crash nodes=v8,v9"
    chainsim run --fault "partition groups=ministry,exchange-a for=10s"
    chainsim run --fault "byzantine node=primary behaviour=equivocate"
    chainsim run --live

    To watch the issue and trading of a state's tokenised debt, gold and wheat:

    \b
    chainsim run programme --live
    """
    from chainsim.api.arguments import changes_of
    from chainsim.api.junit import suite_of_run
    from chainsim.cli.common.junit_file import collect_junit_suites
    from chainsim.cli.write_and_run import batch, fault_options, rate_options, stage_chart

    sources = scenario or (SANDBOX,)
    with collect_junit_suites(given["junit"], " ".join(sources)) as suites:
        sizes = () if validators is None else fault_options.parse_validator_counts(validators)
        size = sizes[0] if sizes else None
        fault_options.refuse_unquoted_fault(sources, faults)
        # A list of protocols or of network sizes is shorthand for --vary.
        if protocol and "," in protocol:
            vary = (f"consensus.protocol={protocol}", *vary)
            protocol = None
        if len(sizes) > 1:
            vary = (f"validators={validators}", *vary)
        changes = changes_of(
            overrides, protocol or None, size, faults,
            rate=rate, duration=duration, stages=stages, limits=limits,
        )  # fmt: skip
        if {"help", "list"}.intersection(faults):
            fault_options.print_fault_help(sources[0], changes)
            return 0
        request = Request(sources=sources, changes=changes, vary=vary, sizes=sizes, **given)
        request = rate_options.with_rates(_fitted_to_real_time(request))
        several = len(sources) > 1 or batch.is_folder(sources[0])
        if (request.burst or request.time is not None) and not (limits and request.vary):
            if request.burst:
                raise Refused("--burst requires --limit and --vary")
            raise Refused("--time requires --limit and --vary; --duration is the length of a load")
        if request.vary:
            from chainsim.cli.write_and_run import vary as varying

            _check_vary_options(request, several=several)
            return varying.command(request, suites)
        _check_single_run_options(request)
        if several or request.seeds > 1:
            if request.live or request.chart is not None:
                option = "--live" if request.live else "--chart"
                raise Refused(f"{option} shows one run: name one scenario, and leave out --seeds")
            return batch.command(request, partial(_load, request), partial(_run, request), suites)
        loaded = _load(request, sources[0])
        if request.chart is not None:
            stage_chart.check(request.chart, loaded)
        summary = _run(request, sources[0], loaded)
        suites.append(suite_of_run(batch.suite_name(sources[0], loaded), summary, loaded.expect))
    show(summary, loaded, as_json=request.as_json)
    if request.chart is not None:
        stage_chart.draw(request.chart, summary)
    if _has_no_arguments():
        output.note("\n" + FIRST_STEPS.format(chainsim=output.invocation()))
    return summary.exit_code


def _fitted_to_real_time(request: Request) -> Request:
    """Lengthens a shipped market in the dashboard, so that the user has time to try things, and
    shortens the sandbox on real processes. The user's own settings win."""
    changes = request.changes
    if (
        request.live
        and request.sources[0] in LIVE_MARKETS
        and not (request.as_json or changes.load)
    ):
        from chainsim.dashboard.drawing import terminal

        if not terminal.usable() or any(it.field == "duration" for it in changes.settings):
            return request
        request = replace(request, purpose=Purpose.LIVE)
        default = "workload[0].stop=40m"
    elif request.real and request.sources == (SANDBOX,):
        # A simulation skips the idle time at the sandbox's end; real processes would sit it out.
        default = "stop_early=true"
    else:
        return request
    settings = (parse_setting(default), *changes.settings)
    return replace(request, changes=msgspec.structs.replace(changes, settings=settings))


def _has_no_arguments() -> bool:
    """Whether the command line has neither a scenario nor an option."""
    context = get_current_context()
    return ParameterSource.COMMANDLINE not in map(context.get_parameter_source, context.params)


def _check_vary_options(request: Request, *, several: bool) -> None:
    """Raises ``Refused`` for options that don't go with ``--vary``."""
    if several:
        problem = f"--vary takes only one scenario, but got {' and '.join(request.sources)}"
        if request.as_csv or request.as_json:
            problem += ". To save --csv or --json in a file, redirect the output with > FILE"
        raise Refused(problem)
    if request.live or request.spec or request.real:
        raise Refused(
            "--vary can't be combined with --live, --spec or --real, and nor can "
            "several values of --rate, --validators or --protocol"
        )
    if request.as_json and request.as_csv:
        raise Refused("--json and --csv exclude each other")


def _check_single_run_options(request: Request) -> None:
    """Raises ``Refused`` for options that need ``--vary``, or that contradict each other."""
    if request.as_csv:
        raise Refused("--csv requires --vary, or a list such as --rate 200,1000")
    if request.rank is not None or request.screen:
        raise Refused(f"{'--screen' if request.screen else '--rank'} requires --vary")
    if request.jobs is not None and request.jobs > 1:
        output.note("warning: --jobs has no effect without --vary")
    if request.skip_faults and not request.real:
        raise Refused("--skip-faults requires --real")
    if request.real and (request.spec or request.level == "messages" or request.speed is not None):
        raise Refused("--spec, --speed and --trace messages need a simulation: leave out --real")
    if request.spec and request.live:
        raise Refused("--spec doesn't work with --live")


def _load(request: Request, source: str) -> Scenario:
    """Loads a scenario. Raises ``Refused`` if it is invalid or conflicts with the options."""
    is_watched = request.live and not request.as_json and dashboard.has_terminal()
    loaded = load(
        source,
        request.changes,
        request.seed,
        purpose=request.purpose,
        to_run=not request.real,
        is_watched=is_watched,
    )
    _spec_checks(request, loaded)  # refuses --spec for a protocol without a specification
    if not request.real:
        return loaded
    from chainsim.cli.write_and_run import real_run

    require_internal(loaded.consensus.protocol, "--real")
    return real_run.possible(loaded, skip_faults=request.skip_faults)


def _run(request: Request, source: str, loaded: Scenario) -> RunSummary:
    """Runs a scenario from ``_load``, and writes its run folder."""
    from chainsim.api.loading import copy_input_files

    try:
        summary = _run_and_record(request, source, loaded)
    except SystemExit:  # from SIGTERM or SIGHUP
        output.note("The run was stopped, and nothing of it was kept.")
        raise
    folder = Path(summary.run_dir)
    try:
        with remove_if_interrupted(folder):
            copy_input_files(folder, source, request.changes)
    except OSError as error:
        output.note(f"{error.filename} was not copied into the run folder: {error.strerror}")
    return summary


def _spec_checks(request: Request, loaded: Scenario) -> tuple[str, ...]:
    """Returns the names of the optional checks that ``--spec`` turns on."""
    if not request.spec:
        return ()
    from chainsim.api.sweep_plan import specified

    return specified(loaded)


def _own_expectations(request: Request, source: str) -> Expect | None:
    """The expectations that remain once the user types a command into the dashboard."""
    from scenarios import loader

    purpose = request.purpose | Purpose.TYPED
    try:
        return loader.load(source, request.changes, request.seed, purpose=purpose).expect
    except loader.ScenarioErrors:  # A pipe can't be read twice, so its expectations all stay.
        return None


def _run_and_record(request: Request, source: str, loaded: Scenario) -> RunSummary:
    """Makes the run as real processes, in the dashboard, or with a progress bar."""
    from chainsim.cli.common.progress import estimating, run_progress_callback
    from chainsim.cli.write_and_run import rate_options
    from chainsim.runs.folder_writing.recorded import record, run_recorded
    from chainsim.runs.follow_ups.needs import may_need_baseline
    from scenarios.loading.converting.load_change import load_end_us

    out, level, live = request.out, request.level, request.live
    pace = dashboard.speed_of(request.speed, live=live)
    # For a load test that will take long, ``announce_large_load`` tells the user so, and returns
    # True.
    is_long = bool(request.changes.load) and rate_options.announce_large_load([loaded])
    own_expect = _own_expectations(request, source) if live else None
    if request.real:
        from chainsim.cli.write_and_run import real_run

        output.note(real_run.length_note(loaded, source, request.changes, request.purpose))
        return real_run.recorded(
            loaded, out, level, live=live, as_json=request.as_json, own_expect=own_expect
        )
    if live and dashboard.can_show_dashboard(as_json=request.as_json):
        player = dashboard.dashboard_player(
            pace, is_lengthened=Purpose.LIVE in request.purpose, own_expect=own_expect
        )
        return run_recorded(loaded, out, level, player=player)
    if loaded.schedule is not None:  # a fixed list of events for the protocol alone
        return run_recorded(loaded, out, level)
    checks = _spec_checks(request, loaded)
    cores = None
    # The second run without faults may use another core.
    if may_need_baseline(loaded):  # other runs needn't import multiprocessing
        from chainsim.runs.paired_runs.paired_run import run_paired, usable_cores

        cores = usable_cores()  # must be called before the progress bar starts its thread

    def run(simulation: Simulation, _progress: object) -> RunResult:
        progress = estimating(announcing, simulation)
        if live:
            dashboard.print_events(simulation)
        if cores is None:
            return simulation.run(progress)
        return run_paired(simulation, progress, cores=cores)

    def announcing(progress: Progress) -> None:
        """Shows progress, and says once why it starts again after a long load."""
        nonlocal is_long
        if is_long and progress.is_follow_up:
            is_long = False
            output.note("The network is simulated again, for its uptime, verdict or bottleneck.")
        watch(progress)

    # The idle time after a load takes no real time, so the bar leaves it out.
    busy_us = load_end_us(loaded) if request.changes.load else loaded.duration
    with run_progress_callback(loaded, busy_us) as watch:
        summary, played = record(loaded, out, level, further=checks, run=run)
    played.simulation.discard()
    return summary
