"""Groups the table of requests by verb, and finds the outcome of each verb.

A *verb* is a scenario's action, such as ``pay``, that sends all the transactions that it needs. If
a verb fails half-way, *clean-up* requests cancel what it has begun. The verb ``move`` takes
customers to a new custodian, with one *lane* of transactions for each customer.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.table import Requests
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Receipt
from scenarios.values.client_ids import party_of
from scenarios.verbs.outcome import Stop, VerbOutcome, judge, with_partial_changes, with_seat
from scenarios.verbs.spec import NEEDLESS, Leftover, PlannedVerb
from scenarios.workload import Submission


class Verbs:
    """The verbs of a run, which are judged by the receipts of the agreed chain."""

    def __init__(self, requests: Requests) -> None:
        self.steps: Final[dict[PlannedVerb, list[RequestRow]]] = defaultdict(list)
        """Verb -> the rows of its planned transactions (*steps*), in order."""
        for row in requests.planned:
            if row.plan and row.plan.verb:
                self.steps[row.plan.verb].append(row)
        self._stops: Final = requests.stops
        """Step number -> the code with which the verb was given up at that step."""
        self._seats: Final = requests.seats
        self._leftovers: Final = requests.leftovers
        self._clean_up: Final[dict[int | None, list[RequestRow]]] = defaultdict(list)
        if self.steps:
            for row in requests.rows:
                if row.cleans_up is not None:
                    self._clean_up[row.cleans_up].append(row)

    def outcome(self, verb: PlannedVerb, receipts: dict[tuple[str, int], Receipt]) -> VerbOutcome:
        """The outcome of a verb, given the receipts by sender and request number."""

        def receipt_of(row: RequestRow) -> Receipt | None:
            return receipts.get((party_of(row.client), row.number))

        rows, stop = self.steps[verb], None
        clean_up: list[Receipt] = []
        leftovers: list[Leftover] = []
        for position, row in enumerate(rows):
            clean_up += filter(None, map(receipt_of, self._clean_up.get(row.step, ())))
            leftovers += self._leftovers.get(row.step, ())
            if stop is None and row.step is not None and row.step in self._stops:
                stop = Stop(position, self._stops[row.step])
        # The steps that were never sent, because the ledger already had their effect.
        skipped = {position for position, row in enumerate(rows) if row.reason == NEEDLESS}
        own_receipts = [receipt_of(row) for row in rows]
        outcome = judge(own_receipts, clean_up, stop, skipped, verb.purchase)
        outcome, last = replace(outcome, leftovers=tuple(leftovers)), rows[-1].step
        outcome = with_seat(outcome, verb.spec, None if last is None else self._seats.get(last))
        operations = [plan.operation for plan in plans_of(rows)]
        return with_partial_changes(outcome, verb.spec, own_receipts, operations)

    def other_ending(
        self, verb: PlannedVerb, receipts: dict[tuple[str, int], Receipt], code: str
    ) -> tuple[RequestRow, str] | None:
        """Find a transaction of a ``move`` whose result is neither success nor the given ``code``.

        Returns its row and its code, which is empty if it has no result. ``outcome`` can't tell
        this, because it names only the move's first refusal.
        """
        ended_customers = set[str]()
        for row in self.steps[verb]:
            if not (row.plan and row.plan.lane) or row.reason == NEEDLESS:
                continue
            customer = row.plan.lane.customer
            receipt = receipts.get((party_of(row.client), row.number))
            row_code = receipt.code if receipt else ""
            if not row_code and row.step is not None:
                row_code = self._stops.get(row.step, "")
            if row_code == code:
                ended_customers.add(customer)  # Its remaining transactions may never be sent.
            elif row_code != OK and (row_code or customer not in ended_customers):
                return row, row_code
        return None


def failed_issues(requests: Requests, chain: Iterable[Receipt]) -> tuple[str, ...]:
    """The ids of the ``issue`` verbs that failed to deliver their debt. Each is also the id of the
    verb's offer or auction on the ledger."""
    verbs = Verbs(requests)
    issues = [verb for verb in verbs.steps if verb.purchase]
    if not issues:  # Most runs need no further pass over the chain.
        return ()
    receipts = {
        (receipt.client, receipt.number): receipt
        for receipt in chain
        if not requests.is_copy(receipt)
    }
    return tuple(verb.id for verb in issues if not verbs.outcome(verb, receipts).ok)


def plans_of(rows: Sequence[RequestRow]) -> list[Submission]:
    """The planned transactions of some rows."""
    return [row.plan for row in rows if row.plan]
