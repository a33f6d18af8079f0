"""Finds the absences of the central bank for which a settlement or a day's opening waited.

A party is *absent* while its client is down or cut off. The validators may serve everyone else
meanwhile, but only the central bank opens days and settles auctions, so operations have not resumed
until it is back. A *step* is a planned transaction, and a *sale* is an auction or an offer.
"""

from collections.abc import Iterator
from typing import Final

from chainsim.results.comparison.relations import sale_keys
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.highlights import OperatorAbsence
from chainsim.results.values.money.obligations import BREACHES
from nodes.ledger.values.records import CENTRAL_BANK
from scenarios.values.client_ids import party_of


def awaited_absences(requests: Requests, table: SettlementTable) -> Iterator[OperatorAbsence]:
    """Yield each absence of a central bank for which a settlement or a day's opening waited."""
    end_us = requests.service.length_us
    for client in requests.absences:
        party = table.parties.get(party_of(client))
        if party is None or party.role != CENTRAL_BANK:
            continue
        for from_us, until_us in requests.away[client]:
            absence = OperatorAbsence(party.id, from_us, min(until_us, end_us), until_us < end_us)
            if _Waits(absence, client, requests, table).has_held_up_business():
                yield absence


class _Waits:
    """The business that waited for the central bank's ``client`` during one absence."""

    def __init__(
        self, absence: OperatorAbsence, client: str, requests: Requests, table: SettlementTable
    ) -> None:
        self._absence: Final = absence
        self._client: Final = client
        self._requests: Final = requests
        self._table: Final = table
        own_steps = (step for step in requests.planned if step.client == client)
        self._delayed: Final = [step for step in own_steps if self._has_waited(step)]
        """The central bank's own steps that the absence delayed."""
        self._sales: Final = {
            key for step in self._delayed if step.plan for key in sale_keys(step.plan)
        }

    def has_held_up_business(self) -> bool:
        """Whether a day's opening or any settlement waited."""
        if not self._delayed:
            return False
        if any(step.type == "DAY_OPEN" for step in self._delayed):
            return True
        return any(map(self._has_held_up, self._table.rows))

    def _has_held_up(self, row: Movement) -> bool:
        """Whether a settlement waited. An earlier step, such as a bid, may wait without harm, so it
        counts only if the settlement then failed or came later than planned."""
        if row.is_void:
            return False
        if self._was_held_for_bank(row.plan.settling_request(self._requests.planned)):
            return True
        is_harmed = row.outcome in BREACHES or row.is_delayed
        return is_harmed and (self._was_held_for_bank(row.plan.origin) or self._is_consequence(row))

    def _has_waited(self, step: RequestRow) -> bool:
        """Whether a step waited for longer than is normal during the absence. The wait ends with
        its execution, since a client that goes down may learn the result much later."""
        ended_us = step.executed_us or self._requests.ended_us(step)
        waited_us = min(ended_us, self._absence.until_us) - max(
            step.start_us, self._absence.from_us
        )
        return waited_us > self._table.normal_wait.longest_us

    def _was_held_for_bank(self, step: RequestRow | None) -> bool:
        """Whether a step waited because it is the central bank's own, or was held back for the
        central bank, perhaps through other steps."""
        while step and self._has_waited(step):
            held_for = None if step.step is None else self._requests.absent.get(step.step)
            if self._client in (step.client, held_for):
                return True
            step = None if step.waited_for is None else self._requests.planned[step.waited_for]
        return False

    def _is_consequence(self, row: Movement) -> bool:
        """Whether a settlement failed or came later because the others went on without the central
        bank: it missed a step of the same sale, or the run without faults shows that."""
        if row.ended_us is not None and row.ended_us < self._absence.from_us:
            return False
        if ("name", row.reference) in self._sales:
            return True
        causes = (comparison.cause for comparison in row.comparisons.values())
        return any(
            cause and cause.kind == "absent" and self._absence.party in cause.parties
            for cause in causes
        )
