"""Runs a scenario with the meters that a table of runs needs, and returns its ``RunRow``.

    row = measure(load("quick", ["network.loss=0.05"]), ("network.loss=0.05",))

Each run is that of ``chainsim run`` with the same ``--set``. A *steady load* is a workload with a
rate, and a *capacity search* looks for the highest rate that meets a limit. A *follow-up* is a
further simulation that measures what the run itself can't tell.
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import product
from typing import Final

import msgspec

from chainsim.report.wording.outcome.complaints import complaints
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.money.valuation import Valuation
from chainsim.results.values.outcome import Outcome
from chainsim.results.values.steady_load import Bottleneck, ServedLoad
from chainsim.results.values.summary import FaultLine
from chainsim.runs.build import build
from chainsim.runs.follow_ups.baseline import shared_baseline
from chainsim.runs.follow_ups.loads.bottleneck import (
    bottleneck_without_trial,
    by_trial,
    with_bottlenecks,
)
from chainsim.runs.follow_ups.loads.joint_load import SteadyLoad, steady_load
from chainsim.runs.follow_ups.loads.utilisation import Utilisation
from chainsim.runs.follow_ups.needs import Needs, for_scenario
from chainsim.runs.schedule_run import ScheduledRun
from chainsim.runs.users_code.users_errors import attach_error_origin
from chainsim.studies.planning.money import money_totals
from chainsim.studies.planning.usage import Meter
from chainsim.studies.planning.variation import Point, RunRow, Verdict
from chainsim.support.stopping import checkpoint, periodic_checkpoints
from chainsim.support.text.quantities import plural
from chainsim.trace.recorder import Recorder
from scenarios.schema import Scenario

OF_TABLES: Final[Needs] = frozenset(("service", "overload"))
"""The follow-ups that a table of runs shows. A row finds its bottlenecks with its own meters."""


def measure(
    scenario: Scenario,
    point: Point,
    steady: SteadyLoad | None = None,
    progress: Callable[[object], None] = checkpoint,
    *,
    needs: Needs = OF_TABLES,
) -> RunRow:
    """Runs and measures a scenario to which the settings in ``point`` are already applied.
    ``steady`` is the load of a capacity search, whose backlog and rates are measured. Without it,
    the backlog is that of the load that stops last, and rates cover the whole run. ``needs`` has
    the follow-ups beyond the scenario's own. Raises ``Abandoned`` after the deadline."""
    if scenario.schedule is not None:
        progress(None)
        return _row_of_schedule(scenario, point)
    with periodic_checkpoints(), attach_error_origin(scenario):
        run = MeteredRun(scenario, needs, steady)
        result = run.simulation.run(progress, baseline=shared_baseline)
    row = run.row(point, result)
    run.simulation.discard()
    return row


def bottleneck_by_trial(scenario: Scenario, load: ServedLoad) -> Bottleneck | None:
    """Finds a load's bottleneck by further test runs; None if it can't. Raises ``Abandoned``."""
    with periodic_checkpoints(), attach_error_origin(scenario):
        return by_trial(scenario, load, checkpoint)


def _row_of_schedule(scenario: Scenario, point: Point) -> RunRow:
    """Replays a scenario's schedule: a fixed list of deliveries and time-outs that runs without
    ledger and clients. So the row has no load, traffic or money."""
    run = ScheduledRun(scenario)
    if run.error is not None:
        raise run.error
    result = run.result(Recorder())
    steps, outcome = result.schedule, outcome_of(result)
    assert steps
    skipped = f"{steps.skipped:,} of {plural(steps.steps, 'step')} (skipped as impossible)"
    return RunRow(
        settings=point,
        seed=scenario.seed,
        exit_code=int(result.exit_code),
        verdict=_verdict(outcome),
        metrics=result.metrics,
        rising=frozenset(),
        idle=(skipped,) if steps.skipped else (),
        offered_per_hour=None,
        sent_per_hour=None,
        final_per_hour=None,
        failures=tuple(complaints(result, scenario.expect)),
        warnings=result.warnings,
        concerns=outcome.concerns,
    )


class MeteredRun:
    """A simulation with the meters that its row needs. ``searched`` is the load under test, if the
    run is part of a capacity search."""

    def __init__(
        self, scenario: Scenario, needs: Needs, searched: SteadyLoad | None = None
    ) -> None:
        self._searched: Final = searched
        self._steady: Final = searched or steady_load(scenario)
        self._meter: Final = Meter(scenario)
        needs |= for_scenario(scenario)
        if searched is not None:  # A capacity search lengthens its loads itself.
            needs -= {"longer-load", "overload"}
        self.simulation: Final = build(scenario, self._meter.recorder, memoise=True, needs=needs)
        period = (0, scenario.duration) if self._steady is None else self._steady.second_half
        self._utilisation: Final = Utilisation(self.simulation, *period)

    def row(self, point: Point, result: RunResult) -> RunRow:
        """The row of the finished simulation."""
        scenario, meter, steady = self.simulation.scenario, self._meter, self._steady
        figures, outcome = result.measures.figures, outcome_of(result)
        metrics = result.metrics | (
            self._searched.rates(result.measures.tables) if self._searched else {}
        )
        ledger_links = list(product(meter.work, meter.work))
        halt = result.measures.tables.service.measured.of_network.longest_outage()
        bottleneck = bottleneck_without_trial(self._utilisation)
        loads = result.measures.tables.loads
        # Pass on the bottleneck of the measured period, so that it isn't identified again.
        known = {(self._utilisation.since_us, self._utilisation.until_us): bottleneck}
        row = RunRow(
            settings=point,
            seed=scenario.seed,
            exit_code=int(result.exit_code),
            verdict=_verdict(outcome),
            metrics=metrics,
            rising=frozenset(name for name, figure in figures.items() if figure.at_least),
            idle=tuple(_describe_idle_faults(result.measures.faults)),
            offered_per_hour=metrics.get("offered_rate"),
            sent_per_hour=metrics.get("sent_rate"),
            final_per_hour=metrics.get("final_rate"),
            bytes_sent=meter.bytes.total(),
            agreement_messages=sum(meter.messages[link] for link in ledger_links),
            agreement_bytes=sum(meter.bytes[link] for link in ledger_links),
            signatures=sum(work.signatures for work in meter.work.values()),
            verifications=sum(work.verifications for work in meter.work.values()),
            load_us=None if steady is None else steady.length_us,
            backlog=None if steady is None else steady.backlog(result.measures.tables.requests),
            bottleneck=bottleneck,
            failures=tuple(complaints(result, scenario.expect)),
            undecided=outcome.undecided,
            at_most={
                name: figure.at_most
                for name, figure in figures.items()
                if figure.at_most is not None
            },
            money=money_totals(result, Valuation(scenario, self.simulation.genesis)),
            halt_us=halt.length_us if halt else 0,
            loads=with_bottlenecks(scenario, loads, known, checkpoint, may_try=not self._searched),
            limited=scenario.expect.limited_figures,
            contract_figures={
                name: msgspec.structs.replace(figure, history=())
                for name, figure in result.contract_figures.items()
            },
            concerns=outcome.concerns,
        )
        # If an extra, longer run judged the load, report the bottleneck of that run too.
        if row.load and row.load.bottleneck:
            return msgspec.structs.replace(row, bottleneck=row.load.bottleneck)
        return row


def _verdict(outcome: Outcome) -> Verdict:
    """The word for the outcome from which a run alone takes its closing line."""
    if outcome.tone == "good":
        return "holds"
    if outcome.violated:
        return "UNSAFE" if "safety" in outcome.violated else "STALLS"
    if outcome.tone == "bad":
        return "unmet"
    # "stuck": some honest validator never decided again, so a fork could have gone unnoticed.
    return "warning" if outcome.judged and "stuck" not in outcome.concerns else "not judged"


def _describe_idle_faults(faults: Iterable[FaultLine]) -> Iterator[str]:
    """Describes each fault that had no effect, with the reason."""
    for fault in faults:
        if fault.no_effect:
            yield f"{' '.join((fault.kind, *fault.nodes))} ({fault.no_effect})"
