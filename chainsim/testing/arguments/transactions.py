"""Converts the arguments of ``Cluster.submit`` to transactions.

A string becomes a cash transfer whose amount is a counter. Each is therefore a distinct operation
that the ledger executes and the money checks cover. The string is only a label, and is never sent.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import msgspec

from chainsim.results.history.request_log import Ticket
from chainsim.support.text.hints import GivesHints
from chainsim.testing.errors import WrongUse
from chainsim.testing.false_passes.untested import warn_untested
from chainsim.testing.stepping.stepper import Stepper
from nodes.ledger.transactions import Money, Transaction, Transfer
from scenarios.errors import did_you_mean
from scenarios.workload.transfers import Transfers

ASSET: Final = "PKR"


class Order(msgspec.Struct, GivesHints, frozen=True):
    """A transaction, and the party that sends it."""

    client: str
    transaction: Transaction


class Labels:
    """Maps submitted operations to the labels that the test gave them."""

    def __init__(self, stepper: Stepper) -> None:
        genesis = stepper.simulation.genesis
        self._stepper: Final = stepper
        self._genesis: Final = genesis
        self._accounts: Final = Transfers(rate=1, stop=1).accounts(genesis)
        self.sent: Final[dict[Ticket, tuple[str, Order]]] = {}
        """The label and the order of each request of ``Cluster.submit``."""
        self._count = 0

    def orders(self, what: Iterable[str | Order], client: str) -> list[tuple[str, Order]]:
        """Convert items to labelled orders. Raises ``WrongUse`` for an invalid item or client."""
        found = []
        for each in what:
            if not isinstance(each, str | Order):
                raise WrongUse(
                    f"can't submit {each!r}: give a word, or Order(client, Transaction(body))"
                )
            order = self._next_transfer(client) if isinstance(each, str) else each
            self.check(order.client)
            if client not in ("", order.client):
                warn_untested(f'client="{client}" is ignored for an Order, which names its own')
            label = each if isinstance(each, str) else each.transaction.type
            found.append((label, order))
        return found

    def check(self, client: str, noun: str = "client") -> None:
        """Raise ``WrongUse`` if ``client`` is neither a party of genesis nor a newcomer."""
        parties = self._stepper.recording.live.planner.names.roles
        if client not in parties:
            raise WrongUse(f'unknown {noun} "{client}"{did_you_mean(str(client), parties)}')

    def _next_transfer(self, client: str) -> Order:
        mine = [account for account in self._accounts if account.owner == client or not client]
        others = [account for account in self._accounts if account not in mine[:1]]
        if client and not mine:
            self.check(client)
            raise WrongUse(f'"{client}" has no cash to send; give its transaction as an Order')
        if not mine or not others:
            raise WrongUse("the genesis has too little cash to send strings: submit Order objects")
        self._count += 1
        amount = Money(self._genesis.currency, self._count)
        body = Transfer(source=mine[0].id, target=others[0].id, amount=amount)
        return Order(mine[0].owner, Transaction(body))

    def name(self, operation: bytes, party: str, number: int) -> str:
        """The test's label for an operation, or ``party#number`` if a workload sent it."""
        simulation = self._stepper.simulation
        row = simulation.measurement.log.sent(simulation.nodes.client_of(party), number)
        # A request that was signed after the scenario's end has no row, and is known by its bytes.
        for ticket in self.sent if row is None else [(row.client, row.ticket)]:
            if ticket in self.sent and self.sent[ticket][1].transaction.encode() == operation:
                return self.sent[ticket][0]
        return f"{party}#{number}"

    def of_sent(self, party: str, number: int) -> str:
        """The label of the request that a client sent. No chain need have it, because a client may
        accept a forged result."""
        simulation = self._stepper.simulation
        row = simulation.measurement.log.sent(simulation.nodes.client_of(party), number)
        if row is not None and (row.client, row.ticket) in self.sent:
            label, _ = self.sent[row.client, row.ticket]
            return label
        return self.name(self._stepper.history.operation(party, number), party, number)

    def number(self, order: Order) -> int:
        """The request number of an order's latest submission; 0 until its client has signed it."""
        equal = [ticket for ticket, (_, sent) in self.sent.items() if sent == order]
        if not equal:
            raise WrongUse("this order has not been submitted: pass it to submit first")
        same = [ticket for ticket in equal if self.sent[ticket][1] is order]
        return self._stepper.request((same or equal)[-1]).number
