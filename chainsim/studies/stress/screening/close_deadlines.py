"""Finds the outages in which the wait for a new leader could make a settlement miss its deadline.

*Screening* estimates an outage's cost by running the market without a network. While a validator is
down, it assumes the network's usual speed. But a real request may meet the dead validator's turn to
lead, and then waits for a time-out. That matters only to a settlement with less *slack* than this
wait, which is the time from settling, in the run without faults, to its deadline. A validator's
outage around such a settlement must be simulated in full.
"""

from collections.abc import Collection, Iterator
from itertools import groupby, takewhile
from typing import Final

from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.spans import Spans
from chainsim.runs.build import Simulation
from chainsim.studies.stress.screening.schedule import OutageSchedule
from consensus.types import NodeId
from nodes.ledger import transactions as tx
from nodes.ledger.outcomes.deals import types_of
from scenarios.plan.order import body_of

WAITS: Final = 2
"""The number of waits for a new leader that one settlement may meet, as it may take several
blocks."""
OF_AUCTIONS: Final = types_of("auction", "bid", effect="opens")


class CloseDeadlines:
    """The slack of a market's settlements, from its run without faults."""

    def __init__(self, setup: Simulation, requests: Requests, table: SettlementTable) -> None:
        self._setup: Final = setup
        timely = (*_timely_settlements(table), *_timely_bids(requests))
        self._slacks: Final = sorted((due_us - at_us, at_us) for at_us, due_us in timely)
        """(Slack, time of settling) for each settlement with a deadline, the closest first."""

    def may_be_missed(self, schedule: OutageSchedule) -> bool:
        """Whether a settlement falls into a validator's absence, with too little slack for the
        waits that the absence can cause."""
        validators = self._setup.context.committee.ids
        absent = [node for node in validators if schedule.away.get(node)]
        if not absent:
            return False
        wait_us = self._leader_wait_us(absent)
        if schedule.dead_leader:
            wait_us = max(wait_us, schedule.dead_leader.failover_us)
        margin_us = WAITS * wait_us
        # A validator that has returned must catch up before it can lead.
        absences = Spans.merged(
            (from_us, until_us + margin_us)
            for node in absent
            for from_us, until_us in schedule.away[node]
        )
        close = takewhile(lambda entry: entry[0] < margin_us, self._slacks)
        return any(at_us in absences for _, at_us in close)

    def _leader_wait_us(self, absent: Collection[NodeId]) -> int:
        """The longest time until the lead has passed over the ``absent`` validators."""
        context, parameters = self._setup.context, self._setup.parameters
        leaders = context.committee.leaders
        # The turns go round, so the last leaders are followed by the first.
        runs = groupby((*leaders, *leaders), key=lambda node: node in absent)
        in_a_row = max((len(list(run)) for is_absent, run in runs if is_absent), default=1)
        # If more than half are absent, the ledger halts anyway, which screening does model.
        turns = min(in_a_row, len(context.committee.ids) // 2 + 1)
        first_us = max(parameters.request_timeout_us, parameters.view_change_timeout_us)
        timeouts_us = sum(context.conduct.timeout_us(first_us, turn) for turn in range(turns))
        return parameters.block_interval_us + timeouts_us


def _timely_settlements(table: SettlementTable) -> Iterator[tuple[int, int]]:
    """Yield (time of settling, deadline) for each settlement that met a deadline."""
    for row in table.rows:
        at_us, due_us = row.settled_us, row.due.at_us
        if at_us is not None and due_us is not None and at_us <= due_us:
            yield at_us, due_us


def _timely_bids(requests: Requests) -> Iterator[tuple[int, int]]:
    """Yield (time of execution, close) for each bid in an auction that closes at a stated time."""
    closes_us: dict[str, int] = {}
    for step in requests.planned:
        if step.type not in OF_AUCTIONS or not step.plan:
            continue
        match body_of(step.plan):
            case tx.AuctionOpen(id=auction, closes_at_us=int(close_us)):
                closes_us[auction] = close_us
            case tx.Bid(auction=auction) | tx.BidCommit(auction=auction):
                if step.executed_us and step.executed_us <= closes_us.get(auction, 0):
                    yield step.executed_us, closes_us[auction]
