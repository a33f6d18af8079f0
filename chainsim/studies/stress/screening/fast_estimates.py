"""Estimates the cost of outages quickly, for markets with many queued payments.

A stress test screens many outages. The ordinary way (``estimates``) builds a table row for every
payment, which is slow. A ``FastMarket`` only reports each payment's *fate*: its state and when it
ended. Payments that stay on time (*punctual*) are then merely summed up. Only the others get rows,
which are compared with their *counterparts*: the same payments in the *undisturbed* run, without
faults. ``is_reproduced_by`` tests that both ways agree for a market.

A payment's *position*, or ``step``, is its index in the plan of all transactions.
"""

from collections.abc import Iterable, Mapping
from typing import Final

from msgspec.structs import replace

from chainsim.results.figures.harm.turns import Turns
from chainsim.results.history.request_log import Agreement, RequestRow
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.rows import deals
from chainsim.results.values.money.ending import Ending
from chainsim.results.values.spans import NEVER_US
from chainsim.studies.planning.money import Money
from chainsim.studies.stress.screening.estimates import Undisturbed, Window, highest, state_of
from chainsim.studies.stress.screening.fast_market import EXPIRED, QUEUED, FastMarket, Fate
from chainsim.studies.stress.screening.plain_plan import PlannedPayment
from chainsim.studies.stress.screening.punctual import Punctual
from chainsim.studies.stress.screening.schedule import OutageSchedule
from chainsim.support.stopping import checkpoint
from nodes.ledger.transactions import PaymentQueue
from nodes.ledger.values.codes import OK
from scenarios.plan.order import body_of


class FastEstimates:
    """Computes an outage's cost by comparing a ``FastMarket`` with the undisturbed run."""

    def __init__(self, baseline: Undisturbed, payments: Mapping[int, PlannedPayment]) -> None:
        self._baseline: Final = baseline
        self._payments: Final = payments
        self._punctual: Final = Punctual(baseline.table.normal_wait.longest_us)
        self._counterparts: Final[dict[int, Movement]] = {}
        """The undisturbed row of each payment, by position."""
        self._on_time: Final[dict[int, tuple[int, int]]] = {}
        """For each payment that is punctual without faults, by position: when it settles, and the
        latest time at which it would still be punctual."""
        self._others: Final[list[Movement]] = []
        """The undisturbed rows that are not payments, such as trades."""
        for row in baseline.table.rows:
            if row.kind != "payment":
                self._others.append(row)
                continue
            payment = payments[_position(row)]
            self._counterparts[payment.step] = row
            close_us = baseline.table.clock.cut_off(payment.planned_us)
            limit_us = min(close_us, row.due.at_us or NEVER_US)
            if row.settled_us is not None and row.settled_us <= limit_us:
                self._on_time[payment.step] = row.settled_us, limit_us
                self._punctual.add(payment, row.settled_us)
        self._unchanged_others: Final = [row for row in baseline.unchanged if row.kind != "payment"]
        self._unpunctual: Final = {
            _position(row): row
            for row in baseline.unchanged
            if row.kind == "payment" and row.plan.step not in self._on_time
        }
        """The undisturbed rows of the payments that are late or unsettled even without faults."""

    def is_reproduced_by(self, market: FastMarket) -> bool:
        """Run a new fast market without faults, and return whether it agrees with the ordinary path
        in its states, times of settlement, net debits and money figures."""
        baseline = self._baseline
        peaks = []
        # Landmarks are moments at which the ordinary run saved its state and its peak net debits.
        for landmark in baseline.landmarks:
            checkpoint()  # raises if time is up, or the work was cancelled
            market.run(landmark.at_us)
            if landmark.state is not None and state_of(market) != landmark.state:
                return False
            peaks.append(market.restart_peaks())
        market.run()
        ends = {step: at_us for step, (_, at_us) in market.fates.items()}
        if any(ends.get(step) != row.ended_us for step, row in self._counterparts.items()):
            return False
        if _outcomes(market.tables()[1].rows) != _outcomes(self._others):
            return False
        market.settlements.liquidity.peaks = highest(peaks)
        if highest(peaks) != baseline.table.liquidity:
            return False
        table = replace(
            baseline.table, rows=baseline.unchanged, baseline_liquidity=baseline.table.liquidity
        )
        expected = baseline.money(table, {}, Turns(), Punctual())
        return self._money(market, Window(0, NEVER_US)) == expected

    def estimate(self, market: FastMarket, schedule: OutageSchedule) -> Money:
        """Apply the outage ``schedule`` to ``market``, which has run without faults up to the
        outage's start, and return the resulting money figures."""
        return self._money(market, self._baseline.run_outage(market, schedule))

    def _money(self, market: FastMarket, window: Window) -> Money:
        """The money figures of a market whose outage changed the part of the run in ``window``."""
        punctual, needs_row = self._split_punctual(market.fates, window)
        # Build the records that the ordinary path would have for the payments that need a row.
        steps = []
        accepted = []
        for position in sorted(needs_row):
            step, row = self._records(position, market.fates[position])
            steps.append(step)
            if row:
                accepted.append(row)
        requests, disturbed = market.tables(
            lambda row: row.kind == "payment" or window.may_change(row), steps, accepted
        )
        # Compare the rows that may have changed with their counterparts, and copy all the others.
        counterparts = [
            *filter(window.may_change, self._others),
            *map(self._counterparts.__getitem__, sorted(needs_row)),
        ]
        unchanged = [row for row in self._unchanged_others if not window.may_change(row)]
        unchanged += (row for step, row in self._unpunctual.items() if step not in needs_row)
        table = self._baseline.joined(disturbed, counterparts, unchanged, window)
        return self._baseline.money(table, requests.away, market.turns(), punctual)

    def _split_punctual(
        self, fates: Mapping[int, Fate], window: Window
    ) -> tuple[Punctual, set[int]]:
        """Return the sums of the payments that are still punctual, and the positions of the other
        payments, each of which needs a row."""
        punctual = self._punctual.copy()
        needs_row = set()
        for step, (state, at_us) in fates.items():
            if at_us is None and window.stop_us != NEVER_US:
                # The simulation stopped early because the market had recovered. So a payment that
                # had not ended by then ends as it does without faults.
                continue
            if step not in self._on_time:
                needs_row.add(step)
                continue
            undisturbed_us, limit_us = self._on_time[step]
            if state != OK or at_us is None or at_us > limit_us:
                punctual.remove(self._payments[step], undisturbed_us)
                needs_row.add(step)
            elif at_us != undisturbed_us:
                punctual.move(self._payments[step], undisturbed_us, at_us)
        return punctual, needs_row

    def _records(self, position: int, fate: Fate) -> tuple[RequestRow, Movement | None]:
        """A payment's row in the table of requests and, if the queue accepted the payment, its row
        in the table of settlements."""
        state, at_us = fate
        planned = self._baseline.requests.planned[position]
        step = RequestRow(
            planned.client, 0, planned.due_us, step=position, type=planned.type, plan=planned.plan
        )
        if state not in (OK, EXPIRED, QUEUED):  # refused, or not yet executed
            return replace(step, code=state, batch=Agreement(executed_us=at_us)), None
        id_ = self._payments[position].id
        step.digest = id_.encode()
        body = step.plan and body_of(step.plan)
        assert isinstance(body, PaymentQueue)
        ending = None
        if state != QUEUED:
            ending = Ending("settled" if state == OK else "expired", at_us=at_us)
        row = deals.payment(id_, body, body.deadline_us, step.due_us)
        return step, replace(row, ending=ending, opened_by=step.digest)


def _position(payment: Movement) -> int:
    assert payment.plan.step is not None, "each payment of a screened run is planned"
    return payment.plan.step


def _outcomes(rows: Iterable[Movement]) -> list[object]:
    return [(row.kind, row.reference, row.amounts, row.ending, row.outcome) for row in rows]
