"""Converts the arguments of ``Cluster.submit`` to transactions, and names them in results.

A test submits either an ``Order`` or a plain string, as in ``c.submit("a")``. A string becomes a
cash transfer whose amount is 1 for the first string, 2 for the second, and so on. Each is therefore
a distinct operation that the ledger executes and the money checks cover. The string itself is never
sent: it is the *label* under which the test later finds the request in a validator's history.
"""

from collections.abc import Iterable
from typing import Final

import msgspec

from chainsim.results.history.request_log import Ticket
from chainsim.support.text.hints import GivesHints
from chainsim.testing.errors import WrongUse
from chainsim.testing.stepping.stepper import Stepper
from nodes.ledger.transactions import Money, Transaction, Transfer
from scenarios.errors import did_you_mean
from scenarios.workload.transfers import Transfers

ASSET: Final = "PKR"
"""The currency of the default cluster: Pakistani rupees."""


class Order(msgspec.Struct, GivesHints, frozen=True):
    """A transaction, and the party that sends it."""

    client: str
    transaction: Transaction


class Labels:
    """Maps submitted operations (encoded transactions) to the labels that the test gave them."""

    def __init__(self, stepper: Stepper) -> None:
        genesis = stepper.simulation.genesis
        self._stepper: Final = stepper
        self._genesis: Final = genesis
        # This workload never runs. It only lists the accounts that can make transfers.
        self._accounts: Final = Transfers(rate=1, stop=1).funded_accounts(genesis)
        self.sent: Final[dict[Ticket, tuple[str, Order]]] = {}
        """The label and the order of each submitted request, by its ticket: (client, number)."""
        self._count = 0

    def orders(self, what: Iterable[str | Order], client: str) -> list[tuple[str, Order]]:
        """Return (label, order) for each item. An ``Order`` is labelled with its transaction's
        type. Raises ``WrongUse`` for an invalid item or client."""
        labelled = []
        for item in what:
            if not isinstance(item, str | Order):
                raise WrongUse(
                    f"can't submit {item!r}: give a word, or Order(client, Transaction(body))"
                )
            order = self._next_transfer(client) if isinstance(item, str) else item
            self.check(order.client)
            if client not in ("", order.client):
                raise WrongUse(f'client="{client}" is ignored for an Order, which names its own')
            label = item if isinstance(item, str) else item.transaction.type
            labelled.append((label, order))
        return labelled

    def check(self, client: str, noun: str = "client") -> None:
        """Raise ``WrongUse`` unless ``client`` is a party, whether of genesis or added later."""
        parties = self._stepper.recording.live.planner.names.roles
        if client not in parties:
            raise WrongUse(f'unknown {noun} "{client}"{did_you_mean(str(client), parties)}')

    def _next_transfer(self, client: str) -> Order:
        """Make the transfer for a string, from ``client``, or from any party if that is empty."""
        sources = [account for account in self._accounts if account.owner == client or not client]
        targets = [account for account in self._accounts if account not in sources[:1]]
        if client and not sources:
            self.check(client)
            raise WrongUse(f'"{client}" has no cash to send; give its transaction as an Order')
        if not sources or not targets:
            raise WrongUse("the genesis has too little cash to send strings: submit Order objects")
        self._count += 1
        amount = Money(self._genesis.currency, self._count)
        body = Transfer(source=sources[0].id, target=targets[0].id, amount=amount)
        return Order(sources[0].owner, Transaction(body))

    def name(self, operation: bytes, party: str, number: int) -> str:
        """Return the label of ``party``'s request ``number``, whose bytes are ``operation``. A
        request that the test didn't submit, such as a workload's, is called ``party#number``."""
        simulation = self._stepper.simulation
        row = simulation.measurement.log.sent(simulation.nodes.client_of(party), number)
        # The row tells which ticket the request had. A request that was signed after the scenario's
        # end has no row, so then try all tickets.
        for ticket in self.sent if row is None else [(row.client, row.ticket)]:
            if ticket in self.sent and self.sent[ticket][1].transaction.encode() == operation:
                return self.sent[ticket][0]
        return f"{party}#{number}"

    def of_sent(self, party: str, number: int) -> str:
        """Like ``name``, for a request that perhaps no validator has executed, so that its bytes
        are unknown. That happens if the client has accepted a forged result."""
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
        # Prefer the submissions of this very object to those of orders that are merely equal.
        identical = [ticket for ticket in equal if self.sent[ticket][1] is order]
        return self._stepper.request((identical or equal)[-1]).number
