"""Sends the transactions of one party in a test's simulated cluster, and answers its queries.

A *party* is a bank, an investor or an authority. The calls that tests make are in ``party``; the
blocking, the non-waiting and the asynchronous form of each call all use one ``PartySession``.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from msgspec.structs import replace

from chainsim.processes.deployed import orders, outcomes
from chainsim.processes.deployed.intents import Intent, Order
from chainsim.results.history.request_log import Ticket
from chainsim.support.user_warnings import warn_at_user_line
from chainsim.testing.arguments.faults import read_table
from chainsim.testing.errors import WrongUse, as_wrong_use
from chainsim.testing.false_passes.refusals import UnreadRefusals
from chainsim.testing.parties.pending import (
    Pending,
    PendingTransaction,
    PendingVerb,
    Unsent,
)
from chainsim.testing.parties.results import completed, verb_result
from chainsim.testing.stepping.stepper import Stepper
from nodes.ledger.store.kinds import PARTY, PAYMENT, SERIES
from nodes.ledger.transactions import TRANSFERS, Transaction, decode, operation_type_name
from nodes.validator import Validator
from scenarios.loading.user_notation.typed_verbs import rewrite_typed_fields
from scenarios.loading.user_notation.verb_amounts import require_clear_price
from scenarios.syntax.united_kingdom import rewrite_uk
from scenarios.verbs.spec import Verb
from scenarios.workload import Submission

if TYPE_CHECKING:
    from chainsim.processes.deployed import queries
    from chainsim.processes.deployed.reading import Balance, FoundBy, Lookup
    from chainsim.testing.parties.statements import StatementFeed, StatementPage

# A batch of transactions: the path of a file, or one mapping per transaction.
Transactions = str | os.PathLike[str] | Iterable[Mapping[str, Any]]

READ_US: Final = 10_000
"""The virtual time that a query takes. If it took none, a polling loop would stop the clock."""


class Controls(NamedTuple):
    """The operations of a ``Cluster`` that its parties need, and that tests don't see."""

    stepper: Stepper
    """Advances the simulation, and holds its history."""
    send: Callable[[str, Transaction, tuple[str, ...], str], Ticket]
    """Submits a transaction. The arguments are the party, the transaction, its co-signers, and the
    node to send through ("" for the usual route). The returned ticket identifies the request."""
    send_verb: Callable[[Verb], None]
    """Sends all transactions of a verb, beginning now."""
    debts: Callable[[], Container[str]]
    """Returns the series that are priced per 100 of face value."""
    entry_node: Callable[[str | None], str]
    """Checks a call's ``via`` argument, which names a node that is to relay the requests. Returns
    that node's id, or "" if ``via`` is None."""
    run_to_answer: Callable[[int], None]
    """Runs until the given time, or until a client gets a result or gives up."""
    run_for: Callable[[int], None]
    """Runs for the given number of microseconds."""
    note_read: Callable[[], None]
    """Notes that a party reads the ledger now."""
    not_reached: Callable[[str, int], Exception]
    """Returns the error for a wait that timed out, given a message and the length of the wait."""
    refusals: UnreadRefusals
    """Notes which results of verbs the test reads."""


class PartySession:
    """Sends a party's transactions, and answers its queries, without waiting for results.

    Mistakes in a test's arguments raise ``WrongUse``. ``as_wrong_use`` converts the errors of the
    parsers to that type.
    """

    def __init__(self, cluster: Controls, party: str) -> None:
        self.cluster: Final = cluster
        self.party: Final = party
        self._stepper: Final = cluster.stepper
        self._genesis: Final = self._stepper.simulation.genesis
        """The ledger's initial configuration: its parties, currencies and rules."""
        self.last: Sequence[Pending] = ()
        """The requests of the party's last call."""

    def verb(self, via: str | None, **fields: object) -> Pending:
        """Send a verb. ``fields`` are those that a scenario file would give it, such as
        ``pay="5 PKR", from_="bank-a", to="dealer-b"``."""
        fields["via"] = self.cluster.entry_node(via) or None
        rewrite_uk(fields)
        self._check_reference(fields.get("reference"))
        with as_wrong_use():
            require_clear_price(fields, self.cluster.debts())
            rewrite_typed_fields(fields, self._stepper.simulation.scenario)
            self.cluster.send_verb(read_table(Verb, fields, ""))
        self.last = [PendingVerb(self._stepper, self.cluster.refusals)]
        return self.last[0]

    def submit(
        self,
        type_name: str,
        body: object,
        reference: str | None,
        cosigners: Iterable[str],
        via: str | None,
    ) -> Pending:
        """Send one transaction of the type ``type_name``, whose fields are in ``body``."""
        # An ``Order`` is a transaction that has been parsed and checked, but not signed yet.
        with as_wrong_use():
            order = orders.order_of(self._chain_facts(), type_name, body, reference)
        self.last = [self._send(order, tuple(cosigners), self.cluster.entry_node(via))]
        return self.last[0]

    def submit_all(
        self, transactions: Transactions, cosigners: Iterable[str], via: str | None
    ) -> tuple[Sequence[Pending], Iterator[Sequence[Pending]]]:
        """Check a whole batch of transactions, and prepare to send it group by group.

        Returns a list with a handle for each transaction, and an iterator. Each step of the
        iterator sends the next group and yields that group's handles. The caller waits for their
        results before it takes the next step.
        """
        node = self.cluster.entry_node(via)
        with as_wrong_use():
            if isinstance(transactions, str | os.PathLike):
                batch = orders.read_orders(self._chain_facts(), Path(transactions))
            else:
                items = [(f"transactions[{n}]", item) for n, item in enumerate(transactions)]
                batch = orders.orders_of(self._chain_facts(), items)
        for order in batch:
            self._check_reference(order.reference)
        # Each handle is a placeholder until ``_send_in_groups`` replaces it in this same list.
        requests: list[Pending] = [Unsent(self._stepper, _bytes_to_sign(order)) for order in batch]
        self.last = requests
        return requests, self._send_in_groups(batch, requests, tuple(cosigners), node)

    def _send_in_groups(
        self,
        batch: Sequence[Order],
        requests: list[Pending],
        signers: tuple[str, ...],
        via: str,
    ) -> Iterator[Sequence[Pending]]:
        """Send the batch, put each real handle into ``requests``, and yield after each group.

        As on real nodes, only consecutive transfers form a group. Any other transaction is sent
        alone, because it may depend on the earlier ones. So the batch (transfer, transfer, freeze,
        transfer) has three groups.
        """
        start = 0
        for index, order in enumerate(batch):
            # This transaction begins a new group, so let the caller wait for the previous group.
            if index and not (_is_transfer(batch[index - 1]) and _is_transfer(order)):
                yield requests[start:index]
                start = index
            requests[index] = self._send(order, signers, via)
        yield requests[start:]

    def _chain_facts(self) -> orders.ChainNow:
        """Return the facts that are needed to parse a transaction. A time such as "+20s" counts
        from the moment of sending, which is the simulation's next microsecond."""
        simulation = self._stepper.simulation
        consensus = simulation.scenario, simulation.world.committee() or self._genesis.committee
        return orders.ChainNow(self._genesis, self._stepper.now_us + 1, consensus=lambda: consensus)

    def _send(self, order: Order, cosigners: tuple[str, ...], via: str) -> Pending:
        self._check_reference(order.reference)
        self._check_registered()
        for warning in order.warnings:
            warn_at_user_line(UserWarning(warning))
        encoded = _bytes_to_sign(order)
        transaction = decode(encoded)
        assert transaction is not None
        ticket = self.cluster.send(self.party, transaction, cosigners, via)
        description = f"{transaction.type} of {self.party}"
        return PendingTransaction(self._stepper, description, ticket, encoded, order.relative)

    def _check_registered(self) -> None:
        """Raise ``WrongUse`` if the party is not on the ledger yet. Validators would ignore its
        requests, which would look like a stall of the network."""
        # The party has existed from the start.
        if self.party in self._genesis.roles:
            return
        validator = self._stepper.most_advanced()
        if validator and validator.ledger.get(PARTY, self.party) is None:
            raise WrongUse(f"{self.party} is not registered; wait until its onboarding succeeds")

    def _check_reference(self, reference: object) -> None:
        """Raise ``WrongUse`` for a reference if the ledger's rules are too old to store it."""
        if reference and not self._genesis.rules.envelope_fields:
            raise WrongUse("a reference needs genesis.rules_version = 2 or later")

    def balance(self, account: str | None) -> Balance:
        """Return the holdings of ``account``, which is an account's id or a party's id. A party's
        id means that party's cash account, and None means this party's own cash account."""
        from chainsim.processes.deployed.reading import Balance

        # ``names`` resolves names to account ids. It needs the time, because an investor's account
        # changes when the investor moves to another custodian.
        names, now_us = self._stepper.recording.live.planner.names, self._stepper.now_us
        with as_wrong_use():
            if account is None:
                names.at_us = now_us
                account = names.account(self.party, self._genesis.currency, "").id
            account = names.balance_account(account, self._genesis.currency, now_us)
        answer = self._query_validator("balance", account)
        if answer.holdings is None:
            raise WrongUse(
                f"there is no account {account} that {self.party} may read: "
                f"name one that it owns or keeps for a client, like {self.party}/cash"
            )
        # ``Balance`` also gets the ids of all assets. A series is one issue, such as a bond.
        series = [known.id for known in self._validator().ledger.values(SERIES)]
        assets = (*self._genesis.currencies, *series)
        return Balance(account, answer.height, answer.holdings, assets)

    def receipt(self, key: str | int) -> Lookup:
        """Look up the result of one of the party's requests.

        ``receipt("invoice-17")`` searches by reference, and ``receipt(3)`` by request number. The
        ``Lookup`` has the height of the ledger that answered, and the result, or None if there is
        no result (yet).
        """
        lookup = self._look_up(key)
        if lookup.receipt is not None:
            self.cluster.refusals.note_lookup(self.party, lookup.receipt)
        return lookup

    def _look_up(self, key: str | int) -> Lookup:
        from chainsim.processes.deployed import queries
        from chainsim.processes.deployed.reading import Lookup

        # The query takes a string, so a number is written in a form that no reference can have.
        subject = key if isinstance(key, str) else queries.only_as_number(key)
        answer, history = self._query_validator("receipt", subject), self._stepper.history
        verb = self._stepper.recording.referenced(self.party, subject)
        # The reference belongs to a verb other than a single transfer. Only one of the
        # verb's transactions carries the reference, so report the outcome of the whole verb.
        if verb and not verb.verb.is_payment:
            if verb.outcome is None:  # the verb is still in progress
                return Lookup(answer.height, None)
            return Lookup(answer.height, verb_result(self._stepper, verb), found_by="reference")
        # Otherwise the ledger's receipt is the result. Its ``content`` (the transaction's digest)
        # is filled only if it was found by reference. A string such as "3" may have matched a
        # request number instead, which doesn't count as found.
        receipt = answer.receipt
        if receipt is None or (isinstance(key, str) and not receipt.content):
            return Lookup(answer.height, None)
        result = replace(
            outcomes.first_use_result(receipt), reference=str(key) if receipt.content else ""
        )
        # Add the transaction's type and fields to the result, and reword a refusal for the reader.
        if transaction := history.transaction(self.party, receipt.number):
            sent = Submission(0, self.party, transaction.type, transaction.encode())
            result = completed(self._stepper, outcomes.named(result, transaction), sent)
        # The request may have put a payment into the ledger's queue, to be settled later. If so,
        # also report that payment's present status.
        payment_id = history.payments.get((self.party, receipt.number), "")
        payment = self._validator().ledger.get(PAYMENT, payment_id)
        state = queries.PaymentState(payment.id, payment.status) if payment else None
        found_by: FoundBy = "reference" if receipt.content else "number"
        return Lookup(answer.height, result, payment=state, found_by=found_by)

    def statement(self, after: str | None, account: str | None) -> StatementPage:
        """Return the lines of the party's account statement that follow the cursor ``after``."""
        self._validator()  # like any query, it needs a running validator
        if account is not None:
            account = self.balance(account).account  # raises if the party may not read the account
        return self._feed.page(self.party, account, after)

    @cached_property
    def _feed(self) -> StatementFeed:
        from chainsim.testing.parties.statements import StatementFeed

        return StatementFeed(self._stepper)

    def _query_validator(self, kind: queries.Kind, subject: str) -> queries.Answer:
        """Put a query to a validator as this party, directly and without simulated messages."""
        from chainsim.processes.deployed import queries

        question = queries.Question(kind, subject, nonce=b"")
        answer = queries.answer_of(self._validator(), self.party, question)
        assert answer is not None, "a validator can read its latest state"
        return answer

    def _validator(self) -> Validator:
        """Return the running honest validator with the longest chain, which answers all queries."""
        self.cluster.note_read()
        validator = self._stepper.most_advanced()
        if validator is None:
            raise TimeoutError("The query got no answer: no honest validator is running")
        return validator


def _bytes_to_sign(order: Order) -> bytes:
    """Return the encoded transaction that the client will sign, including its reference."""
    # ``to_sign`` doesn't use the first two fields, which are a ticket and the chain's id.
    return outcomes.to_sign(Intent(0, "", order.operation, order.reference, on_ledger=True))


def _is_transfer(order: Order) -> bool:
    return operation_type_name(order.operation) in TRANSFERS
