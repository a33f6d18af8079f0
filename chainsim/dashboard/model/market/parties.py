"""Reads each party's cash, waiting payments and connection, for the dashboard's market view.

A *party* is an institution or investor on the ledger. It sends transactions through its *client*.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from chainsim.checks.money.books import Books
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.dashboard.model.market.items import Item
from chainsim.dashboard.model.market.prices import PriceBoard
from chainsim.dashboard.model.programme import Register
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
    client: NodeId | None = None
    """None for a party that sends no transactions."""
    worth: Mapping[str, int] = {}
    """The market value of its tokens, by the currency of their prices; see ``with_tokens``."""
    size: int = 0
    """That value as one number to sort by: in US cents, or as it is without an exchange rate."""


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
    return {
        client: Party(
            id_,
            sum(balances.get((account, currency), 0) for account in books.accounts_of.get(id_, ())),
            Sum.of(owed[id_]),
            ABSENCES.get(obstacles[client].kind, "") if client in obstacles else "",
            books.debts[id_, currency],
            sum(money.change(account, currency) for account in books.accounts_of.get(id_, ())),
            client,
        )
        for client, id_ in run.simulation.context.clients.items()
    }


def with_tokens(
    parties: Iterable[Party], register: Register, board: PriceBoard, currency: str
) -> list[Party]:
    """Gives each party the cash and the value of the tokens that it has in the register, and adds
    the holders that have no client. A holder's part of a token's value is its part of the token."""
    listings = {
        token.id: board.listing(token)
        for token in register.programme.tokens
        if token.outstanding.minor
    }
    known = {party.id: party for party in parties}
    holders = []
    for id_, balances in register.holdings.items():
        if id_ not in known and not any(balances.values()):
            continue
        worth: dict[str, int] = defaultdict(int)
        size = 0
        for asset in sorted(balances.keys() & listings):
            token, value, _ = listings[asset]
            if value is not None:
                (unit, minor), held, outstanding = value, balances[asset], token.quantity.minor
                worth[unit] += minor * held // outstanding
                size += (
                    (token.market_value.minor if token.market_value else minor)
                    * held
                    // outstanding
                )
        party = known.get(id_) or Party(id_, 0, Sum(), "")
        holders.append(party._replace(cash=balances[currency], worth=worth, size=size))
    return holders


def rank(party: Party) -> tuple[bool, int, int, int, str]:
    """The sort key: disconnected parties first, then by value to pay, by tokens and by cash."""
    return not party.absence, -party.to_pay.value, -party.size, -party.cash, party.id
