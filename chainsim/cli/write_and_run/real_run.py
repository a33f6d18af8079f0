"""``chainsim run --real``: runs a scenario as real processes on this machine.

Such a run follows the wall clock, so this module also says how long it will take. With
``expect.beside``, a scenario is followed by its *baseline*, the same run without faults.
"""

from collections.abc import Callable
from contextlib import suppress
from math import ceil
from pathlib import Path
from typing import Final

from click.exceptions import Exit

from chainsim.api import loading
from chainsim.cli.common import dashboard, output
from chainsim.cli.common.crash_messages import save_traceback
from chainsim.cli.common.progress import run_progress_callback
from chainsim.processes.local.child import ProcessFailed
from chainsim.processes.local.feasibility import ignored_hardware_note, simulated_only
from chainsim.processes.local.feasibility import possible as playable
from chainsim.processes.local.run import started
from chainsim.results.values.summary import RunSummary
from chainsim.runs.build import Simulation
from chainsim.runs.folder_writing.recorded import Played, RunFailed, run_recorded
from chainsim.support.exit_codes import ExitCode, Refused, require_real_nodes
from chainsim.support.text.moments import clock_of
from chainsim.support.text.quantities import long_duration, plural, seconds
from chainsim.trace.recorder import Level, Recorder
from scenarios.schema import Scenario
from scenarios.syntax.changes import Changes, Purpose
from scenarios.tables.expect_spec import Expect

LONG_US: Final = 600_000_000
"""A run that may take longer than this gets advice on shortening it."""
SHORT_DAYS: Final = "calendar.day=1m"
"""The setting that compresses each day of the scenario into a minute."""


def possible(scenario: Scenario, *, skip_faults: bool) -> Scenario:
    """Returns the scenario without what only a simulation can do, and tells the user what was left
    out. Raises ``Refused`` if that includes faults, unless ``skip_faults`` is set."""
    require_real_nodes()
    real = playable(scenario, skip_faults=skip_faults)
    if left_out := simulated_only(scenario):
        output.note(f"Left out: {'; '.join(left_out)}; and the expectations that depend on faults.")
    if note := ignored_hardware_note(scenario, models_links=True):
        output.note(note)
    return real


def length_note(scenario: Scenario, source: str, changes: Changes, purpose: Purpose) -> str:
    """Says how long a real run will take and, if that is long, how to shorten it."""
    length_us = _length_us(scenario)
    note = f"This run follows the wall clock, and takes up to about {long_duration(length_us)}."
    if scenario.expect.compares:
        note += " Half of that is a second run without faults, to compare with."
    if length_us <= LONG_US:
        return note
    # Shorter days move only the times that are written as dates. So load the scenario with each
    # piece of advice, and give the first that really shortens the run.
    scaled = f"duration={ceil(60 * scenario.duration / scenario.calendar.day)}s"
    for settings in ([SHORT_DAYS], [SHORT_DAYS, scaled]):
        with suppress(Refused):
            shorter = loading.load(source, changes.with_settings(settings), purpose=purpose)
            shorter_us = _length_us(shorter)
            if shorter_us < length_us:
                flags = " ".join(f"--set {setting}" for setting in settings)
                return (
                    f"{note}\nTo shorten it to {long_duration(shorter_us)}, add {flags}. Rates, "
                    'time-outs and the "for" of faults are not scaled, so results may differ.'
                    f"{_unscaled_fault_warning(shorter)}"
                )
    return f"{note}\nTo shorten it, lower duration, and move the workloads and faults before it."


def _unscaled_fault_warning(shorter: Scenario) -> str:
    """Warns if a fault would span whole days of the scenario once these are shortened, since its
    length stays the same. Returns "" otherwise."""
    longest_us = max((fault.for_ or 0 for fault in shorter.faults), default=0)
    days = longest_us // shorter.calendar.day
    if not days:
        return ""
    return (
        f" A fault of {long_duration(longest_us)} would then span {plural(days, 'day')}, "
        'unless you write its end as "until" with a date and time.'
    )


def _length_us(scenario: Scenario) -> int:
    """The duration of a run and of its baseline, which follows it."""
    return 2 * scenario.duration if scenario.expect.compares else scenario.duration


def first_transaction_note(simulation: Simulation) -> str:
    """Says when the first transaction is due, apart from the daily openings and exchange rates."""
    scenario = simulation.scenario
    times_us = (step.at_us for step in simulation.plan if step.type not in ("DAY_OPEN", "FX_FIX"))
    first_us = min(times_us, default=None)
    if first_us is None or first_us > scenario.duration:
        return "No business is planned."
    clock = clock_of(scenario)
    moment = f", at {clock.at(first_us)} in the scenario" if clock.is_real else ""
    return f"Business begins after {long_duration(first_us)}{moment}."


def recorded(
    scenario: Scenario,
    out: Path,
    level: Level,
    *,
    live: bool,
    as_json: bool,
    own_expect: Expect | None = None,
) -> RunSummary:
    """Runs the scenario with real processes and writes its run folder."""

    def play(scenario: Scenario, new_recorder: Callable[[], Recorder]) -> Played:
        with started(scenario, new_recorder()) as run:
            output.note(first_transaction_note(run.simulation))
            if live and dashboard.can_show_dashboard(as_json=as_json):
                scenario = dashboard.watch_real_network(run, own_expect)
                result = run.leave()
            else:
                if live:
                    dashboard.print_events(run.simulation)
                with run_progress_callback(scenario) as progress:
                    result = run.finish(progress)
        if stalled_us := run.world.processes.stood_us:
            output.note(
                f"Processes were stalled for {seconds(stalled_us)}: this machine slept or was too "
                "busy. Faults may have been late, which can make expectations fail."
            )
        return Played(scenario, run.simulation, result)

    try:
        return run_recorded(scenario, out, level, player=play)
    except RunFailed as error:
        failure = error.__cause__
        if not isinstance(failure, ProcessFailed):
            raise
        output.note(f"Error: {failure}\nPartial output is in {error.folder}.")
        if failure.trace:
            output.note(save_traceback(error.folder, failure.trace))
        raise Exit(ExitCode.INTERNAL) from None
