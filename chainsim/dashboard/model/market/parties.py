"""Reads each party's cash, waiting payments and connection, for the dashboard's market view.

A *party* is an institution or investor on the ledger. It sends transactions through its *client*.
"""

from collections import defaultdict
from collections.abc import Iterable
from typing import Final, NamedTuple

from chainsim.checks.money.books import Books
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.dashboard.model.market.items import Item
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.totals import Sum
from consensus.types import NodeId

ABSENCES: Final = {"down": "down", "paused": "frozen", "cut-off": "cut off", "entry": "no entry"}
"""The label for each reason why a client can't send. "entry": it can't reach its entry node, the
node that relays its transactions."""


class Party(NamedTuple):
    """The position of one party, in one currency."""

    id: str
    cash: int
    to_pay: Sum
    """The overdue and waiting value that the party has to pay, whether it was sent or not."""
    absence: str
    """The reason why the party can't send anything, such as ``down``; empty if it is connected."""
    debt: int = 0
    """The credit that the party has drawn and not repaid; ``cash`` includes what is left of it."""
    change: int = 0
    """The growth of ``cash`` since genesis."""


def read_parties(
    run: LiveRun, books: Books, table: SettlementTable, held: Iterable[Item], currency: str
) -> dict[NodeId, Party]:
    """Maps each client to its party's position. ``held`` are the payments that wait too long."""
    money = run.model.money
    balances = money.balances
    obstacles = run.simulation.measurement.service.absences.now
    owed: dict[str, list[int | None]] = defaultdict(list)
    for row in (row for item in held if item.asset == currency for row in item.rows):
        for account in row.amounts:
            # `sides` gives the accounts of (payer, payee).
            owed[table.owner(row.sides(account)[0])].append(row.value(account))
    parties = {
        client: Party(
            id_,
            sum(balances.get((account, currency), 0) for account in books.accounts_of.get(id_, ())),
            Sum.of(owed[id_]),
            ABSENCES.get(obstacles[client].kind, "") if client in obstacles else "",
            books.debts[id_, currency],
            sum(money.change(account, currency) for account in books.accounts_of.get(id_, ())),
        )
        for client, id_ in run.simulation.context.clients.items()
    }
    return dict(sorted(parties.items(), key=lambda entry: _party_sort_key(entry[1])))


def _party_sort_key(party: Party) -> tuple[bool, int, str]:
    """The sort key: disconnected parties first, then those that have the most to pay."""
    return not party.absence, -party.to_pay.value, party.id
