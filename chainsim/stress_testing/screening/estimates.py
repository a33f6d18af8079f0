"""Estimates the cost of an outage from the part of the market's run that it changes.

An outage starts from the undisturbed market. It stops at the first *landmark* after it at which
nothing is open and the ledger equals the undisturbed one, since the rest of both runs is the same.
Only the rows that end in between are compared; all others are those of the undisturbed run.
"""

from __future__ import annotations

from typing import Final, Literal, NamedTuple

from msgspec.structs import replace

from chainsim.planning.money import Money, has_queue
from chainsim.results.money.baseline import Join
from chainsim.results.money.held_up import DayValues, hold_ups
from chainsim.results.money.impact import impacts
from chainsim.results.money.liquidity import Peaks
from chainsim.results.money.movement import Movement
from chainsim.results.money.overrun import overruns
from chainsim.results.money.summary.totals import condense
from chainsim.results.money.total_harm import total_harm
from chainsim.results.money.valuation import Valuation
from chainsim.results.spans import NEVER_US
from chainsim.runs.build import Simulation
from chainsim.stopping import checkpoint
from chainsim.stress_testing.screening.market import Market
from chainsim.stress_testing.screening.schedule import Pace, Schedule
from nodes.ledger import kinds

LANDMARKS: Final = 100
"""The approximate number of landmarks, which are spread evenly over the steps of the plan."""
_HISTORY: Final = frozenset((kinds.PAYMENT, kinds.REFERENCE, kinds.QUEUE))
"""The kinds of ledger entry that record when, and in which order, payments arrived."""
_HARMS: Final[tuple[Literal["failed", "late", "open"], ...]] = ("failed", "late", "open")
_SELF_CONTAINED: Final = ("payment", "transfer")
"""The kinds of row that nothing changes once they have ended, unlike a refused bid."""


class _Landmark(NamedTuple):
    """A moment of the undisturbed run."""

    at_us: int
    state: object
    """The result of ``_state``."""
    peaks: Peaks
    """The largest net debits from this landmark to the next."""


class Undisturbed:
    """The whole run of the market alone without faults, with which outages are compared."""

    def __init__(self, setup: Simulation, pace: Pace) -> None:
        self._setup: Final = setup
        self._landmarks: Final[list[_Landmark]] = []
        market, stride = Market(setup, pace), len(setup.plan) // LANDMARKS + 1
        validators = market.ledger.configuration
        for at_us in sorted({0, *(step.at_us for step in setup.plan[::stride])}):
            checkpoint()
            market.run(at_us)
            peaks = market.settlements.liquidity.peaks = {}
            self._landmarks.append(_Landmark(at_us, _state(market), peaks))
        market.run()
        self.changes_validators: Final = market.ledger.configuration != validators
        """If so, the probe's network, which has the validators of genesis, is the wrong one."""
        self._table: Final = replace(market.tables()[1], liquidity=self._peaks_from(0, {}))
        self._unchanged: Final = Join(self._table, self._table, None).table.rows
        self._valuation: Final = Valuation(setup.scenario, setup.genesis)
        self._harm: Final = total_harm(self._table, self._valuation)
        self._days: Final = DayValues(self._table, self._valuation)

    def estimate(self, market: Market, schedule: Schedule) -> Money:
        """The cost of ``schedule`` to a market that has run without faults until its start."""
        start_us, scenario = market.now_us, self._setup.scenario
        market.disturb(schedule)
        stop_us = self._run_until_recovered(market, schedule.end_us)

        def may_differ(row: Movement) -> bool:
            if (ended_us := row.ended_us) is None:
                return stop_us == NEVER_US
            return ended_us < stop_us and (ended_us >= start_us or row.kind not in _SELF_CONTAINED)

        requests, own = market.tables(may_differ)
        twins = replace(self._table, rows=list(filter(may_differ, self._table.rows)))
        table = Join(own, twins, None).table
        table = replace(
            table,
            rows=[*table.rows, *(row for row in self._unchanged if not may_differ(row))],
            units={**self._table.units, **table.units},
            liquidity=self._peaks_from(stop_us, table.liquidity),
        )
        totals = condense(table, with_parties=False)
        return Money(
            harms=tuple(harm for harm in _HARMS if totals.count(harm)),
            totals=totals.totals,
            queue_overflow=totals.queue_overflow,
            units=totals.units,
            decimals=totals.details.decimals,
            impacts=impacts(table, requests, scenario, self._valuation),
            total_harm=total_harm(table, self._valuation),
            has_queue=has_queue(requests),
            overruns=overruns(table, self._valuation),
            baseline_harm=self._harm,
            hold_ups=hold_ups(table, self._days, self._valuation),
        )

    def _run_until_recovered(self, market: Market, served_us: int) -> int:
        """Return the time of the landmark at which the market stopped, or else ``NEVER_US``."""
        for landmark in self._landmarks:
            if landmark.at_us > max(served_us, market.now_us) and landmark.state is not None:
                market.run(landmark.at_us)
                if _state(market) == landmark.state:
                    return landmark.at_us
        market.run()
        return NEVER_US

    def _peaks_from(self, at_us: int, earlier: Peaks) -> Peaks:
        """The largest net debits of a run that had ``earlier`` ones, and then was undisturbed."""
        peaks = dict(earlier)
        for landmark in self._landmarks:
            for key, debit in landmark.peaks.items() if landmark.at_us >= at_us else ():
                peaks[key] = max(debit, peaks.get(key, 0))
        return peaks


def _state(market: Market) -> object:
    """All that decides the rest of an undisturbed run; None while a step is under way."""
    if not market.is_quiet:
        return None
    ledger, reader = market.ledger, market.ledger.reader()
    queued = [reader.existing((kinds.PAYMENT, id_)) for id_ in reader.group("queued")]
    queued.sort(key=lambda payment: (payment.payer, payment.turn))
    return (
        market.settlements.liquidity.positions(),
        [(payment.lot, payment.clock_us, payment.urgent) for payment in queued],
        {key: entry for key, entry in ledger.entries().items() if key[0] not in _HISTORY},
    )
