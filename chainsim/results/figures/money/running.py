"""Keeps the table of settlements up to date while a run is under way, for the live view.

The table has a row (``Movement``) for each payment, trade and so on. It is derived from the *plan*,
the list of all planned transactions (*steps*), and from what the ledger did with them.

Rebuilding the whole table for each frame would be slow. So the steps of a *deal* (a payment, a
trade or a call of a contract) are taken in only shortly before it is due. A row that can no longer
change is *finished*: it is added to the totals once, and then left out together with its steps. One
read therefore costs only as much as the open deals and the other steps, such as bids.
"""

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence, Set
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.results.figures.money.totals import summarise_settlements
from chainsim.results.history.request_log import RequestLog, RequestRow, waited_for
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.requests.wait_starts import set_starts
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.rows.requested import PAYMENTS
from chainsim.results.tables.settlements.table import SettlementLog, SettlementTable
from chainsim.results.values.money.obligations import Obligations, Timing
from chainsim.results.values.money.totals import COLUMNS, Line, Part, Settlements
from chainsim.results.values.spans import Spans
from nodes.ledger.outcomes.deals import types_of
from scenarios.plan.order import body_of

LOOK_AHEAD: Final = 20
"""The number of upcoming deals that are taken in before they are due."""
_SINGLE_STEP_DEALS: Final = frozenset((*PAYMENTS, "CONTRACT_CALL"))
_TRADE_STEPS: Final = frozenset(types_of("trade"))
_PARTS: Final[tuple[Part, ...]] = (*COLUMNS, "delayed", "cash_supply", "late_cash_supply")
"""The sums in a ``Line``, which holds the totals of one asset."""


class Update(NamedTuple):
    """The result of one read of a running table."""

    finished: list[Movement]
    """The rows that have finished since the last read. No later read has them."""
    table: SettlementTable
    """The remaining rows."""
    steps: Mapping[int, RequestRow]
    """The steps behind these rows, and the steps that move no value, by position in the plan."""
    money: Settlements
    """The totals by asset of the whole run so far, without details."""
    retired: Set[int] = frozenset()
    """The positions of the ``steps`` that no later read has."""


class RunningTable:
    """The table of settlements of a simulation that is under way."""

    def __init__(self, settlements: SettlementLog, log: RequestLog, requests: Requests) -> None:
        """``requests`` is the run's table of requests at the present time."""
        self._settlements: Final = settlements
        self._log: Final = log
        self._requests: Final = requests
        steps = requests.planned
        self._trades: Final = _steps_by_trade(steps)
        alone = [[n] for n, step in enumerate(steps) if step.type in _SINGLE_STEP_DEALS]
        self._deals: Final = sorted([*alone, *self._trades.values()])
        """The positions in the plan of each deal's steps, in the order of the first ones."""
        self._verbs: Final = [n for n, step in enumerate(steps) if step.plan and step.plan.verb]
        """The positions of the steps that belong to a *verb*, an action of several steps."""
        self._admitted = 0
        """The number of ``_deals`` that have been taken into the table."""
        self._current: Final = set(range(len(steps))).difference(*self._deals)
        """The positions in the plan of the steps that a read must look at."""
        self._ended: list[Movement] = []
        """The rows that have ended on the ledger, except for finished ones."""
        self._seen: Final = [0] * len(settlements.ended)
        """For each list in ``settlements.ended``, how many of its rows have been taken in."""
        self.finished: Final[list[Movement]] = []
        """All finished rows."""
        self._totals: tuple[Line, ...] = ()
        """The totals of the finished rows."""
        self._exchanges: dict[Part, int] = {}
        """The trades of one currency for another among them."""
        self._without_deadline = 0
        """The number of finished rows that had no deadline."""

    def read(self, now_us: int) -> Update:
        """Reads the table at the present time. The checks' audit of the ledger must have processed
        all blocks so far."""
        self._admit_rows(now_us)
        # Work out when each verb's wait began. That can depend on earlier steps that are finished,
        # so all steps of verbs take part.
        verbs = {position: self._step(position) for position in self._verbs}
        rows = list(verbs.values())
        set_starts(rows, (), self._log.seated_us, Spans(), self._settlements.normal_wait)
        steps = {n: verbs.get(n) or self._step(n) for n in sorted(self._current)}
        planned = list(steps.values())
        # Without its clean-up, the deal of a failed verb would look cancelled by choice.
        requests = replace(
            self._requests,
            rows=[*planned, *self._log.clean_ups],
            planned=planned,
            stops=self._log.stops(),
            end_us=now_us,
        )
        table = self._settlements.read(requests, is_idle=False, ended=self._ended)
        # Move the rows that have just finished out of the table, and into the totals.
        finished, remaining = self._split_rows(table.rows, steps)
        digests = {row.opened_by for row in finished}
        self._ended = [row for row in self._ended if row.opened_by not in digests]
        retired = self._finished_steps(finished, remaining, steps)
        self._current.difference_update(retired)
        newly = summarise_settlements(replace(table, rows=finished), with_parties=False)
        self.finished.extend(finished)
        self._totals = _sum_lines_by_asset((*self._totals, *newly.totals))
        self._exchanges = _sum_counts(self._exchanges, newly.exchanges)
        table = replace(table, rows=remaining)
        rest = summarise_settlements(table, with_parties=False)
        self._without_deadline += newly.details.without_deadline
        timing = Timing(without_deadline=self._without_deadline + rest.details.without_deadline)
        # The figures of the whole run are those totals plus the remaining rows.
        money = Settlements(
            totals=_sum_lines_by_asset((*self._totals, *rest.totals)),
            details=Obligations(decimals=rest.details.decimals, timing=timing),
            units=dict(table.units),
            exchanges=_sum_counts(self._exchanges, rest.exchanges),
            credit=rest.credit,
        )
        return Update(finished, table, steps, money, retired)

    def _split_rows(
        self, rows: Sequence[Movement], steps: Mapping[int, RequestRow]
    ) -> tuple[list[Movement], list[Movement]]:
        """Returns the finished rows, and the others. The rows of one request finish together."""
        unfinished = {row.opened_by for row in rows if not self._is_final(row, steps)}
        return (
            [row for row in rows if row.opened_by not in unfinished],
            [row for row in rows if row.opened_by in unfinished],
        )

    def _is_final(self, row: Movement, steps: Mapping[int, RequestRow]) -> bool:
        """Whether a row belongs to a deal that the ledger accepted, and can no longer change. A
        refused deal may be sent again, and later steps may explain why a trade failed."""
        if not (row.ending and row.opened_by) or row.is_declared:
            return False
        if row.is_of_contract:
            return True
        if row.kind == "trade":
            positions = self._trades.get(row.reference, ())
            is_done = all(n in steps and steps[n].succeeded for n in positions)
            return is_done and row.settled_us is not None
        return row.plan.origin is not None and row.plan.origin.type in PAYMENTS

    def _finished_steps(
        self,
        finished: Iterable[Movement],
        remaining: Iterable[Movement],
        steps: Mapping[int, RequestRow],
    ) -> set[int]:
        """The positions of the steps that no later read needs."""
        positions: set[int] = set()
        for row in finished:
            origin = row.plan.origin
            if row.is_of_contract or origin is None or origin.step is None:
                continue
            positions.update(self._trades[row.reference] if row.kind == "trade" else (origin.step,))
        calls = [n for n in steps if steps[n].type == "CONTRACT_CALL" and steps[n].succeeded]
        if calls:
            # A call stays while a debt that it opened or paid does, or if it declared a payment.
            needed = {digest for row in remaining for digest in (row.opened_by, row.paid_by)}
            needed.update(self._settlements.register.declarations.values())
            positions.update(n for n in calls if steps[n].digest not in needed)
        return positions

    def _admit_rows(self, now_us: int) -> None:
        """Takes in the deals that are due or next, and the rows that have just ended."""
        steps = self._requests.planned
        due = bisect_right(self._deals, now_us, key=lambda deal: steps[deal[0]].due_us)
        self._current.update(*self._deals[self._admitted : due + LOOK_AHEAD])
        self._admitted = due + LOOK_AHEAD
        for number, rows in enumerate(self._settlements.ended):
            self._ended += rows[self._seen[number] :]
            self._seen[number] = len(rows)

    def _step(self, position: int) -> RequestRow:
        """The current row of the step at a position of the plan: sent, held back or dropped."""
        log, planned = self._log, self._requests.planned[position]
        if ticket := log.steps.get(position):
            return replace(log.rows[ticket], plan=planned.plan, type=planned.type)
        if held := log.held.get(position):
            return replace(planned, ticket=0, waited_for=waited_for(held))
        if dropped := log.dropped.get(position):
            return replace(planned, refused_us=dropped.at_us, reason=dropped.code)
        return planned


def _steps_by_trade(steps: Sequence[RequestRow]) -> dict[str, list[int]]:
    """Maps the id of each planned trade to the positions of its steps."""
    trades: dict[str, list[int]] = {}
    for position, step in enumerate(steps):
        if step.type in _TRADE_STEPS and step.plan:
            trades.setdefault(getattr(body_of(step.plan), "id", ""), []).append(position)
    return trades


def _sum_counts(first: dict[Part, int], second: Mapping[Part, int]) -> dict[Part, int]:
    return dict(Counter(first) + Counter(second)) if second else first


def _sum_lines_by_asset(lines: Iterable[Line]) -> tuple[Line, ...]:
    """Adds up the lines of each asset."""
    totals: dict[str, Line] = {}
    for line in lines:
        known = totals.get(line.asset, Line(asset=line.asset))
        # A part without rows stays as it is, which for some is unset, as in the final totals.
        sums = {part: known.part(part) + line.part(part) for part in _PARTS if line.part(part)}
        longest_delay_us = max(known.longest_delay_us, line.longest_delay_us)
        totals[line.asset] = replace(known, longest_delay_us=longest_delay_us, **sums)
    return tuple(totals.values())
