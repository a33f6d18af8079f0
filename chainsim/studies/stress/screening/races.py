"""Finds the runs in which a payment or trade races with an authority's order, such as a freeze.

A stress test first estimates an outage's cost by running the market without a network, which is
called *screening*. Suppose that an outage delays both a freeze and a payment from the frozen
account. Which comes first then depends on the clients' retries and on the leader's pool. Screening
models neither, so such a run must be simulated in full. An order that is due only after the
outage's backlog has cleared causes no race.

Here, *order* also covers the lifting of an order, and a vault's report of its stock. A *step* is a
planned transaction. An *ordered* step is sent only after the earlier steps that it depends on,
which its entry in ``setup.places`` names. An *unordered* step has no such entry.
"""

from collections.abc import Iterator
from typing import Final

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.restraints import stopped_party
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.spans import NEVER_US, Spans
from chainsim.runs.build import Simulation
from chainsim.studies.stress.screening.market import Market
from chainsim.studies.stress.screening.schedule import OutageSchedule
from nodes.ledger import transactions as tx
from scenarios.plan.order import body_of


class Races:
    """Tells whether a market's orders race with its business, based on its run without faults."""

    def __init__(self, setup: Simulation, requests: Requests, table: SettlementTable) -> None:
        self._setup: Final = setup
        self._table: Final = table
        self._orders: Final = list(_orders(setup, requests))
        self.due: Final = [(setup.clients[row.client], row.due_us) for row, _ in self._orders]
        """The party that gives each order, and its planned time."""
        late_us = setup.measurement.service.late_us
        self._near_orders: Final = Spans.merged(
            (order.due_us - late_us, _end_us(order) + late_us) for order, _ in self._orders
        )
        """The times so close to an order that, even without faults, a step may come before or after
        it."""
        self.without_outage: Final = bool(self._orders) and any(map(self._is_racing, table.rows))
        """Whether business races with an order even without faults, so no run can be screened."""

    def _is_racing(self, row: Movement) -> bool:
        """Whether a settlement in the run without faults is close in time to an order, and an order
        can change its outcome."""
        # A trade that was never agreed has no planned time, only that of its refusal.
        at_us = row.ended_us if row.plan.at_us is None else row.plan.at_us
        if at_us is None or at_us not in self._near_orders:
            return False
        for order, body in self._orders:
            if isinstance(body, tx.VaultReport):
                # A report can race with a settlement in its series only if either is unordered.
                steps = (step for step in (order.step, row.plan.step) if step is not None)
                if row.series == body.series and not all(self._setup.places[n] for n in steps):
                    return True
            elif tx.restraint_of(body) and stopped_party(order, body, row, self._table):
                return True
        return bool(row.blocked_by)

    def meets_order(self, start_us: int, schedule: OutageSchedule, market: Market) -> bool:
        """Whether an order could fall into the outage ``schedule``, or into the backlog after it.
        ``market`` is the screening of that outage, from ``start_us`` until it has recovered."""
        if not self._near_orders.within(start_us, NEVER_US):
            return False
        # A dead validator can delay a step even while all clients are served.
        returns_us = (until_us for spans in schedule.away.values() for _, until_us in spans)
        served_us = max((start_us, schedule.end_us, *returns_us))
        # Follow the backlog: it lasts while steps become due before all earlier ones have ended.
        cleared_us = served_us
        for step in market.requests().planned:
            if step.due_us > cleared_us:
                break
            cleared_us = max(cleared_us, _end_us(step))
        # Screening accepts only loads that a network of half the speed could carry, so the backlog
        # may last twice as long. A real client may also have to wait for its next retransmission.
        margin_us = cleared_us - served_us + self._setup.context.client_retry_us
        # Time-outs double, so a real halt that takes one more round to end is twice as long.
        if schedule.doubled:
            margin_us += served_us - start_us
        return self._near_orders.within(start_us, cleared_us + margin_us) > 0


def _orders(setup: Simulation, requests: Requests) -> Iterator[tuple[RequestRow, tx.Body]]:
    """Yield the orders that other steps may overtake, each with its transaction's body."""
    has_unordered_steps = not all(setup.places)
    lifting_types = set()
    for step, place in zip(requests.planned, setup.places, strict=True):
        # An investor's move to another custodian doesn't count as an order.
        if not step.plan or step.plan.is_move or not (body := body_of(step.plan)):
            continue
        restraint = tx.restraint_of(body)
        # A report without an amount only confirms what the ledger knows.
        reports_stock = isinstance(body, tx.VaultReport) and body.amount is not None
        # An order with ``order_groups`` is unannounced, so the other business doesn't wait for it.
        if restraint and (has_unordered_steps or (place and place.order_groups)):
            # The step that lifts the order counts too. A limit on holders is lifted by a later
            # order of the same type.
            lifting_types.add(restraint.lifted_by or step.type)
            yield step, body
        elif reports_stock or step.type in lifting_types:
            yield step, body


def _end_us(step: RequestRow) -> int:
    """When a step got its result, or was given up or skipped; ``NEVER_US`` if it is still open."""
    if step.open:
        return NEVER_US
    return step.final_us or step.refused_us or step.due_us
