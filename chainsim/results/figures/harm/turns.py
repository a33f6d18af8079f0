"""Finds the waits that are artefacts of the simulator, so that ``held_up`` can ignore them.

The simulator's *dispatcher* sends planned transactions (*steps*) in their planned order. Suppose
that bank A is down. The dispatcher then holds back bank B's later step until it gives up on A,
after ``clients.patience``. B has waited for its *turn*, but a real bank would have paid at once.

So B's wait doesn't count as harm of the fault, and neither does that of a payment which B's step
funds. What A itself could not send does count. ``Spans`` is a set of time intervals.
"""

from bisect import bisect_right
from collections.abc import Iterable, Mapping
from itertools import accumulate
from typing import Final, NamedTuple

from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.results.values.spans import Spans
from consensus.types import NodeId
from scenarios.values.client_ids import party_of

Senders = tuple[tuple[str, int], ...]
"""(party, time) for each party that must send a request for a settlement to happen, with the time
at which that request is due."""


class Hold(NamedTuple):
    """A period in which the dispatcher held a step back: from its planned time until it was handed
    to the client."""

    client: NodeId
    planned_us: int
    offered_us: int


class Turns:
    """The periods in which a step only waited for its turn behind absent parties."""

    def __init__(
        self,
        holds: Iterable[Hold] = (),
        away: Mapping[NodeId, Spans] | None = None,
        halts: Spans | None = None,
        patience_us: int = 0,
        tolerance_us: int = 0,
    ) -> None:
        """``away`` has the absences of the clients, and ``halts`` those of the whole service."""
        away = away or {}
        self._away: Final = {party_of(client): spans for client, spans in away.items()}
        self._tolerance_us: Final = tolerance_us
        periods = []
        for client, from_us, until_us in holds:
            real_causes = filter(None, (halts, away.get(client)))
            if any(spans.within(from_us, until_us) > tolerance_us for spans in real_causes):
                continue
            # The dispatcher waits at most ``patience_us`` for each party that is absent or has only
            # just returned. A longer hold has a real cause, such as a day that isn't open yet.
            absent = sum(
                spans.within(from_us - patience_us, until_us) > 0 for spans in away.values()
            )
            if absent and until_us - from_us <= absent * patience_us + tolerance_us:
                periods.append((from_us, until_us + tolerance_us))
        periods.sort()
        self._starts_us: Final = [from_us for from_us, _ in periods]
        self._ends_us: Final = list(accumulate((until_us for _, until_us in periods), max))
        """Entry n is the latest end among the first n + 1 periods, which may overlap."""

    def explain(self, from_us: int, until_us: int, senders: Senders = ()) -> bool:
        """Whether a settlement's wait is only such an artefact. It must lie within one of the
        periods, and must not be due to the absence of one of its own ``senders``."""
        delayed_us = from_us + self._tolerance_us
        for party, due_us in senders:
            # A sender is to blame only if it was away all the time from when its request was due.
            # One that left later may have sent the request already.
            away_us = self._away.get(party, Spans()).within(due_us, delayed_us)
            if away_us > 0 and away_us == delayed_us - due_us:
                return False
        begun = bisect_right(self._starts_us, from_us)
        return begun > 0 and until_us <= self._ends_us[begun - 1]


def senders_of(table: SettlementTable, row: Movement, account: str) -> Senders:
    """The parties whose requests the settlement ``row`` needs. A trade needs both sides."""
    if row.kind == "debt":  # Its origin only opened it.
        return () if row.plan.at_us is None else ((table.owner(row.debtor), row.plan.at_us),)
    request = row.plan.origin or row.plan.order
    if request is None or request.plan is None:
        return ()
    parties = map(table.owner, row.sides(account)) if row.kind == "trade" else [request.plan.party]
    return tuple((party, request.due_us) for party in parties)


def turns_of(requests: Requests, patience_us: int, tolerance_us: int) -> Turns:
    """Builds the ``Turns`` of a run from its table of requests."""
    holds = [
        Hold(row.client, row.due_us, row.offered_us)
        for row in requests.rows
        if row.offered_us is not None and row.offered_us > row.due_us
    ]
    # A censored client counts as absent although it is neither down nor cut off. It is unknown
    # since when, so it gets ``~Spans()``, which is all of time.
    away = dict.fromkeys(requests.absent.values(), ~Spans())
    clients = {row.client for row in requests.planned}
    away.update((node, spans) for node, spans in requests.away.items() if spans and node in clients)
    halts = requests.service.spans(*OUTAGE_STATES)
    return Turns(holds, away, halts, patience_us, tolerance_us)
