"""Derives the ``Findings`` of a stress test, such as its largest failure, from its ranked runs.

A stress test simulates many outages, such as "Lagos is down from 10:00", and ranks their harm.

- Each run (*row*) takes one *target*, such as a city or a bank, down from some start time. Its
  *point* is the combination of values that the test gave to the scenario's fields.
- The test may repeat all outages under several *settings* (or *remedies*), such as with and without
  a standby site, and on several *samples*, each of which is one day and seed.
- A row is *screened* (a quick estimate) unless a full run has *confirmed* it.
- A *hold-up* is the most value that waits at one moment because of the outage, and a *halt* is a
  stop of the whole network.
- A full run also has a *story*: its account of what happened. That lists *setbacks*, which are
  groups of settlements that were delayed or failed for one reason.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import datetime
from typing import Final

from msgspec.structs import replace

from chainsim.results.figures.harm.queued import mean_queued
from chainsim.results.values.money.obligations import FAILURES
from chainsim.results.values.money.setbacks import Setback
from chainsim.studies.planning.variation import Point, RunRow, texts_of
from chainsim.studies.stress.findings.labels import labels_by_point
from chainsim.studies.stress.findings.remedies import (
    HALT_US,
    baseline_rows,
    compare_settings,
    favours_redundancy,
    mean_baseline_harm,
)
from chainsim.studies.stress.findings.values import (
    Findings,
    LargestFailure,
    LargestHoldUp,
    LateFinish,
    Limit,
    LimitVerdict,
    Outage,
    Quorum,
    Remedy,
    Scope,
    Section,
)
from chainsim.studies.stress.limits import WorstCase, other_expectations, worst_cases
from chainsim.studies.stress.outages.key_times import auction_times
from chainsim.studies.stress.outages.targets import used_entry_nodes
from chainsim.studies.stress.outages.variants import market_settings
from chainsim.studies.stress.ranking import HELD_UP, MAX_ASSETS, Ranking
from chainsim.studies.stress.selection import by_sample, group_by_setting, quoted, round_to_minutes
from chainsim.support.text.moments import Clock, clock_of
from chainsim.support.text.prose import first_few, join_with_and
from scenarios.derived_facts import seats
from scenarios.faults.base import Fault
from scenarios.faults.process import Crash
from scenarios.market.committee import keyless_committee
from scenarios.market.node_groups import group_selectors
from scenarios.places.sites import stated_standbys
from scenarios.schema import Scenario
from scenarios.values.units import MINUTE_US


class Analysis:
    """Computes ``findings`` from a ranking, and gives access to the runs behind them."""

    def __init__(
        self, ranking: Ranking, scenarios: Mapping[Point, Scenario], *, is_strict: bool = True
    ) -> None:
        """``is_strict`` says whether every expectation counts, and not just the limits on money."""
        self.scenarios: Final = scenarios
        self.scenario: Final = scenarios[ranking.rows[0].settings]
        self.ranking: Final = ranking.with_names({seat.id for seat in seats(self.scenario)})
        self._entry_nodes: Final = {(node,) for node in used_entry_nodes(self.scenario)}
        self._cases: Final = labels_by_point(self.ranking)
        """The labels of each combination's target, start and other settings."""
        self._clocks: Final[dict[Point, Clock]] = {}
        self._settings: Final = group_by_setting(ranking)
        self.rows: Final = self._settings[0]
        """The runs that the findings describe: those of the first setting."""
        has_seeds = len({row.seed for row in self.rows}) > 1
        self._has_seeds: Final = has_seeds and not ranking.background.has_equal_seeds
        self._names_remedy: Final = len({ranking.outage(row).remedy for row in self.rows}) > 1
        """Whether the runs differ in their remedy, so that a target's name must include it."""
        self._scope: Final = self._scope_of(self.rows)
        # Find each target's longest halt. An estimate can overstate a halt, because it assumes that
        # the worst possible validator leads. So the longest confirmed halt caps all others.
        confirmed = [row for row in self.rows if not row.is_screened and ranking.is_complete]
        longest_us = max(row.halt_us for row in confirmed or self.rows)
        halts_us: dict[str, int] = {}
        for row in sorted(self.rows, key=lambda row: -round_to_minutes(row.halt_us)):
            if row.halt_us >= HALT_US:
                target = self.target(row)
                halts_us[target] = max(min(row.halt_us, longest_us), halts_us.get(target, 0))
        has_money = any(row.money.totals for row in self.rows)
        self.findings: Final = Findings(
            ranked_by=ranking.figure,
            is_complete=ranking.is_complete,
            scope=self._scope,
            without_outage=mean_baseline_harm(ranking, self.rows) if has_money else (),
            halted_by=tuple(halts_us),
            halts_us=tuple(halts_us.values()),
            longest_halt_us=longest_us,
            sections=tuple(map(self._section, ranking.assets[:MAX_ASSETS])),
            remedies=tuple(self._remedies()),
            queued_without_outage=mean_queued(
                [row.money.baseline_queued for row in baseline_rows(ranking, self.rows)]
            ),
            limits=tuple(map(self._limit, worst_cases(scenarios, ranking))),
            not_judged=() if is_strict else other_expectations(scenarios.values()),
        )

    def row(self, outage: Outage) -> RunRow:
        key = outage.point, outage.seed
        return next(row for row in self.ranking.rows if (row.point, row.seed) == key)

    def clock(self, row: RunRow) -> Clock:
        market = market_settings(row.settings)
        if market not in self._clocks:
            self._clocks[market] = clock_of(self.scenarios[row.settings])
        return self._clocks[market]

    def start_us(self, row: RunRow) -> int:
        fault = self._varied_fault(row)
        return (fault.at or 0) if fault else 0

    def outage(self, row: RunRow, asset: str) -> Outage:
        """Describe a run by its target, its start and its harm in one asset."""
        start = self._start(row)
        when = self._cases[row.settings].start
        if start:
            when = self.clock(row).time(self.start_us(row))
            if self._scope.days > 1:
                when = f"{start:%a} {start.day} {start:%b} {when}"
        if self._scope.samples > 1:
            when = f"{when} ({self._sample_label(row)})"
        story = row.money.story
        doubled = story.recovery.doubled if story else None
        return Outage(
            target=self.target(row),
            is_city=self.ranking.outage(row).is_city,
            start=start,
            when=when,
            point=row.point,
            seed=row.seed,
            is_confirmed=not row.is_screened,
            value=self.ranking.value(row, asset),
            at_least=self.ranking.is_lower_bound(row, asset),
            hold_up=row.money.settlements.hold_up(asset),
            value_failed=row.money.amount(asset, "value_failed"),
            value_late=row.money.amount(asset, "value_late"),
            halt_us=row.halt_us,
            is_pair=self.ranking.outage(row).is_pair,
            is_software=self.ranking.outage(row).is_software,
            is_beyond_budget=self.ranking.is_beyond_budget(row),
            is_brief=row.money.is_briefly_held_up(asset),
            is_entry_node=self.ranking.outage(row).target in self._entry_nodes,
            cut_off_by=story.cut_off_by if story else "",
            has_moves=bool(story and story.moves),
            move_ends_halt=bool(story and story.recovery.restored_by == "move"),
            doubled_us=doubled.length_us if doubled else 0,
        )

    def _varied_fault(self, row: RunRow) -> Fault | None:
        """The first fault that the test varies, or else the scenario's first."""
        faults = self.scenarios[row.settings].faults
        tables = {setting.field.partition(".")[0] for setting in row.settings}
        varied = [fault for index, fault in enumerate(faults) if f"faults[{index}]" in tables]
        return next(iter(varied or faults), None)

    def _start(self, row: RunRow) -> datetime | None:
        """The date and time at which a run's outage begins; None if an event triggers it."""
        fault = self._varied_fault(row)
        if fault is None or fault.when is not None:
            return None
        return self.clock(row).moment(fault.at or 0)

    def target(self, row: RunRow) -> str:
        """The name of a run's target: from the varied settings, or else from its fault."""
        case = self._cases[row.settings]
        if name := case.name if self._names_remedy else case.target:
            return name
        fault = self._varied_fault(row)
        selectors = fault.selectors() if fault else ()
        names = (self.ranking.settings.value("node", selector) for selector in selectors)
        return join_with_and(first_few(names)) or "the network"

    def _sample_label(self, row: RunRow) -> str:
        seed = f"seed {row.seed}" if self._has_seeds else ""
        return ", ".join(filter(None, (self._cases[row.settings].day, seed)))

    def _scope_of(self, rows: Sequence[RunRow]) -> Scope:
        """Count the targets, starts, days and samples that these runs cover."""
        ranking = self.ranking
        # The planned grid of targets and starts, without those added by the search for the worst.
        grid = [row for row in rows if not ranking.outage(row).is_added]
        # An interruption may have left nothing but added outages.
        samples = by_sample(ranking, grid or rows)
        targets = {ranking.outage(row).target: ranking.outage(row) for row in rows}
        cities = sum(outage.is_city for outage in targets.values())
        pairs = sum(outage.is_pair for outage in targets.values())
        has_software = any(outage.is_software for outage in targets.values())
        has_standbys = any(any(stated_standbys(scenario)) for scenario in self.scenarios.values())
        faults = [self._varied_fault(row) for row in rows]
        lengths_us = {fault.for_ if isinstance(fault, Crash) else None for fault in faults}
        is_uniform = len(lengths_us) == 1 and all(targets) and not self._names_remedy
        hours = self.scenario.calendar.hours
        beyond_budget = [self.target(row) for row in rows if ranking.is_beyond_budget(row)]
        return Scope(
            outages=len(rows),
            peaks=len(rows) - len(grid),
            cities=cities,
            institutions=len(targets) - cities - pairs - has_software,
            starts=len(set(map(self.start_us, samples[0]))),
            days=len({start.date() for row in samples[0] if (start := self._start(row))}),
            samples=len(samples),
            length_us=lengths_us.pop() if is_uniform else None,
            moves_outage=all(targets) or bool(ranking.outage(rows[0]).starts),
            hours=str(hours) if hours else None,
            has_real_days=self.clock(rows[0]).is_real,
            pairs=pairs,
            has_software=has_software,
            hits_standbys=has_standbys and any(outage.sites for outage in ranking.outages.values()),
            entry_nodes=len(self._entry_nodes.intersection(targets)),
            starts_tried=ranking.background.sketched,
            has_equal_seeds=ranking.background.has_equal_seeds,
            beyond_budget=tuple(dict.fromkeys(beyond_budget)),
            held_up_after_us=self.scenario.calendar.held_up_after,
        )

    def _section(self, asset: str) -> Section:
        """Collect the findings on one asset. ``quoted`` picks the run to cite for each of them."""
        quoted_runs = quoted(self.ranking, self.rows, asset)
        ranked = sorted(
            self.rows, key=lambda row: list(self.ranking.badness(row, asset)), reverse=True
        )
        worst_runs: dict[str, RunRow] = {}
        for row in filter(None, (quoted_runs.worst, *ranked)):
            worst_runs.setdefault(self.target(row), row)
        # With several samples, find the most critical target of each.
        critical: dict[str, str | None] = {}
        if self._scope.samples > 1:
            for rows in by_sample(self.ranking, self.rows):
                sample = quoted(self.ranking, rows, asset)
                # If runs are ranked by hold-up, the top one may be too brief to matter. `hold_up`
                # is the largest one that lasts.
                worst = sample.hold_up if self.ranking.figure == HELD_UP else sample.worst
                critical[self._sample_label(rows[0])] = self.target(worst) if worst else None
        return Section(
            asset=asset or next(iter(self.rows[0].money.assets), ""),
            worst=self._outage_or_none(quoted_runs.worst, asset),
            hold_up=self._hold_up(quoted_runs.hold_up, quoted_runs.institution, asset)
            if quoted_runs.hold_up
            else None,
            failure=self._failure(quoted_runs.failure, asset) if quoted_runs.failure else None,
            finish=self._late_finish(quoted_runs.finish, asset) if quoted_runs.finish else None,
            overrun=self._late_finish(quoted_runs.overrun, asset) if quoted_runs.overrun else None,
            targets=tuple(self.outage(row, asset) for row in worst_runs.values()),
            critical=critical,
            has_brief_hold_ups=any(row.money.is_briefly_held_up(asset) for row in self.rows),
            failures=self._failures(list(filter(None, (quoted_runs.failure, *ranked))), asset),
        )

    def _failures(self, rows: Sequence[RunRow], asset: str) -> tuple[Outage, ...]:
        """The largest failure of each target. Of equal ones, the first in ``rows`` is taken."""

        def failed(row: RunRow) -> int:
            return row.money.amount(asset, "value_failed") or 0

        largest: dict[str, RunRow] = {}
        for row in sorted(filter(failed, rows), key=failed, reverse=True):
            largest.setdefault(self.target(row), row)
        return tuple(self.outage(row, asset) for row in largest.values())

    def _outage_or_none(self, row: RunRow | None, asset: str) -> Outage | None:
        return self.outage(row, asset) if row else None

    def _hold_up(self, row: RunRow, institution: RunRow | None, asset: str) -> LargestHoldUp:
        """Describe the largest hold-up, ``row``. ``institution`` is the run with the largest one
        that a single institution causes, and is mentioned too if ``row`` is of another kind."""
        scenario = self.scenarios[row.settings]
        fault = self._varied_fault(row)
        hit = set(fault.selectors()) if fault and fault.OUTAGE else set()
        validators = seats(scenario)
        # The validators that the outage takes down, by their id or by a group such as their city.
        lost = {seat.id for seat in validators if hit & {seat.id, *group_selectors(seat)}}
        committee = keyless_committee(scenario)
        if self.ranking.outage(row).is_institution:
            institution = None
        return LargestHoldUp(
            equals=self._equally_bad_targets(row, lambda other: other.money.lasting_hold_up(asset)),
            outage=self.outage(row, asset),
            quorum=Quorum(committee.n, committee.quorum, len(lost), lost >= set(committee.leaders)),
            setbacks=_setbacks(row, asset),
            institution=self._outage_or_none(institution, asset),
        )

    def _failure(self, row: RunRow, asset: str) -> LargestFailure:
        failing = [other for other in self.rows if other.money.amount(asset, "value_failed")]
        return LargestFailure(
            outage=self.outage(row, asset),
            setbacks=tuple(part for part in _setbacks(row, asset) if part.result in FAILURES),
            failing_outages=len(failing),
            are_all_at_auctions=all(map(self._is_at_auction, failing)),
            equals=self._equally_bad_targets(
                row, lambda other: other.money.amount(asset, "value_failed") or 0
            ),
        )

    def _equally_bad_targets(self, row: RunRow, harm: Callable[[RunRow], int]) -> tuple[str, ...]:
        """The other targets that have an outage with at least 99 % of the ``harm`` of ``row``."""
        largest = harm(row)
        targets = [self.target(other) for other in self.rows if 100 * harm(other) >= 99 * largest]
        return tuple(target for target in dict.fromkeys(targets) if target != self.target(row))

    def _is_at_auction(self, row: RunRow) -> bool:
        times = auction_times(self.scenarios[row.settings])
        return any(self._overlaps(row, *time) for time in times)

    def _overlaps(self, row: RunRow, from_us: int, until_us: int) -> bool:
        """Whether a run's outage overlaps the given period."""
        fault = self._varied_fault(row)
        if fault is None or not fault.for_:
            return False
        return from_us - fault.for_ <= self.start_us(row) <= until_us

    def _late_finish(self, row: RunRow, asset: str) -> LateFinish | None:
        """Describe a run in which settlement goes on after the market's closing time."""
        overrun = row.money.overrun(asset)
        assert overrun is not None
        late_us = round_to_minutes(overrun.late_us) * MINUTE_US
        finish = self.clock(row).moment(overrun.close_us + late_us)
        if finish is None:  # a compressed day has no clock times
            return None
        return LateFinish(
            outage=self.outage(row, asset),
            value=overrun.value,
            late_us=late_us,
            finish=finish,
            outlasts_close=self._overlaps(row, overrun.close_us, overrun.close_us),
        )

    def _limit(self, case: WorstCase) -> Limit:
        verdict: LimitVerdict = "no breach found"
        if not case.verdict.ok:
            verdict = "unconfirmed" if case.row.is_screened else "breached"
        return Limit(
            figure=case.figure,
            wanted=case.verdict.shown.wanted,
            settings=texts_of(case.settings),
            verdict=verdict,
            outage=self.outage(case.row, case.asset),
            value=case.row.value(case.figure, case.asset),
            got=case.verdict.shown.got,
        )

    def _remedies(self) -> Iterator[Remedy]:
        asset = self.ranking.assets[0]
        for setting, rows in zip(compare_settings(self.ranking), self._settings, strict=False):
            quoted_runs = quoted(self.ranking, rows, asset)
            markets = self.scenarios[self.rows[0].settings], self.scenarios[rows[0].settings]
            is_favoured = favours_redundancy(setting.judgement, *markets)
            yield Remedy(
                setting=replace(setting, favours_redundancy=is_favoured),
                hold_up=self._outage_or_none(quoted_runs.hold_up, asset),
                failure=self._outage_or_none(quoted_runs.failure, asset),
                is_beyond_budget=any(map(self.ranking.is_beyond_budget, rows)),
            )


def _setbacks(row: RunRow, asset: str) -> tuple[Setback, ...]:
    """The setbacks of a confirmed outage in the assets that count towards ``asset``."""
    story = row.money.story
    if not story:
        return ()
    # An asset without figures of its own counts towards the home currency.
    home, *separate = row.money.assets
    setbacks = []
    for setback in story.money.setbacks or ():
        unit = setback.asset if setback.asset in separate else home
        if setback.origin == "faults" and unit == (asset or home):
            setbacks.append(setback)
    return tuple(sorted(setbacks, key=lambda setback: -setback.value))
