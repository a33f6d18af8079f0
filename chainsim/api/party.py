"""Sends transactions to a deployed network, and reads from it (docs/guides/real-nodes.md).

A *party* is an institution, such as a bank, whose keys are in a folder that ``chainsim deploy``
made. An ``Order`` is a validated transaction that is ready to be sent. A *reference* is the
sender's own name for a transaction; the ledger executes each reference at most once.
"""

import os
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NoReturn, Self

import trio
from msgspec.structs import replace

from chainsim.api.party_methods import PARTY_GROUPS
from chainsim.processes.deployed import outcomes, reading
from chainsim.processes.deployed.folder import Folder
from chainsim.processes.deployed.intents import Order, Result, Results
from chainsim.processes.deployed.orders import order_of, orders_of, read_orders
from chainsim.processes.deployed.result_wording import reworded
from chainsim.processes.deployed.shared_client import SharedClient, connected
from chainsim.processes.deployed.submit import OperatorClient, submit
from chainsim.processes.deployed.turns import NoTurn, turns_of
from chainsim.support.exit_codes import Refused, require_real_nodes
from chainsim.support.text.hints import GivesHints, raise_unknown_attribute
from chainsim.support.user_warnings import warn_at_user_line
from consensus.declaring.lookup import without_users_code
from scenarios.files.quantities.market_amounts import amounts_of, plain_amount
from scenarios.syntax.minor_units import LATER_CODES
from scenarios.values.units import UnitError, parse_duration
from scenarios.verbs.names import Names
from scenarios.verbs.parts import travel_hash
from scenarios.verbs.spec import VERB_NAMES, VerbError

Place = str | os.PathLike[str]
Transactions = Place | Iterable[Mapping[str, Any]]


class _DeployedParty(GivesHints):
    """Checks the arguments of ``Party`` and ``AsyncParty``, and turns them into orders."""

    def __init__(self, folder: Place, *, timeout: str = "30s", trusted_code: str = "") -> None:
        require_real_nodes()
        self._trusted_code: Final = trusted_code.split(",")
        self._folder: Final = self._open(folder)
        self.id = self._folder.id
        try:
            self._timeout_us: Final = parse_duration(timeout)
        except UnitError as error:
            raise Refused(f"timeout: {error}") from None

    def _open(self, folder: Place) -> Folder:
        """Raises ``Refused`` if the folder names Python code that the caller doesn't trust."""
        with without_users_code(self._trusted_code):
            return Folder(Path(folder))

    if not TYPE_CHECKING:  # a type checker would accept every name

        def __getattr__(self, name: str) -> object:
            if name in VERB_NAMES:
                raise AttributeError(
                    f"only simulated parties can {name}(), because it may sign with other "
                    "parties' keys. Send each party's own transactions with submit()"
                )
            return raise_unknown_attribute(self, name, PARTY_GROUPS)

    @cached_property
    def _names(self) -> Names:
        return Names(self._folder.spec.genesis)

    def _payment(self, amount: object, to: object, travel_data: object) -> dict[str, Any]:
        """The body of the TRANSFER or PAYMENT_QUEUE that pays ``amount``."""
        if not (isinstance(amount, str) and isinstance(to, str)):
            raise Refused('pay: expected two texts, like pay("10.00 USD", to="alice")')
        otherwise = 'use submit("TRANSFER", ...)'
        try:
            plain = plain_amount(amounts_of(self._names), amount, "pay")
            money = self._names.money(plain, "pay")
            source = self._names.account(self.id, money.asset, "from").id
            to = self._names.id_of(to, "to")
            # An account that was opened after genesis must be given by its full id. Guessing the id
            # from a party's name could pay a stranger who has opened an account with that id.
            target = to if "/" in to else self._names.account(to, money.asset, "to").id
        except VerbError as error:
            remedy = f"For an account or series that is not in the genesis, {otherwise}"
            if error.field == "to":
                remedy = "For a party that has joined later, give the full id of its account"
            raise Refused(f"{error.field}: {error}\n{remedy}") from None
        asset = money.asset
        # The first version of the ledger's rules didn't know the decimal places of these
        # currencies.
        if asset in LATER_CODES and not self._folder.spec.genesis.rules.currency_decimals:
            raise Refused(f"pay: rules version 1 counts {asset} in minor units; {otherwise}")
        body = {"source": source, "target": target, "amount": money}
        if travel_data is None:
            return body
        if not (isinstance(travel_data, str) and travel_data):
            raise Refused("travel_data: expected a text with the payer's and payee's details")
        return body | {"travel_hash": travel_hash(travel_data).hex()}

    def statement(self, after: str | None = None, *, account: str | None = None) -> NoReturn:
        """Raises ``Refused``, because deployed validators don't answer this query."""
        raise Refused(
            "statement() works only in simulation, with the parties of chainsim.testing. For a "
            f"deployment, run chainsim show FOLDER {account or self.id} on a stopped validator's "
            "folder or a collected run."
        )

    def _account(self, account: str | None) -> str:
        """The given account or, by default, the party's own in the chain's main currency."""
        if account is not None:
            return account
        try:
            return self._names.account(self.id, self._folder.spec.genesis.currency, "").id
        except VerbError:
            raise Refused(f'balance: name the account, like "{self.id}/cash"') from None

    def _reworded(self, results: Iterable[Result]) -> Results:
        return Results(reworded(self._folder.spec.genesis, result) for result in results)

    def _reworded_lookup(self, lookup: reading.Lookup) -> reading.Lookup:
        if lookup.receipt is None:
            return lookup
        return replace(lookup, receipt=reworded(self._folder.spec.genesis, lookup.receipt))

    def _orders(self, transactions: Transactions) -> list[Order]:
        if isinstance(transactions, str | os.PathLike):
            return read_orders(self._folder, Path(transactions))
        items = [(f"transactions[{n}]", item) for n, item in enumerate(transactions)]
        return orders_of(self._folder, items)


class Party(_DeployedParty):
    """The party that owns a deployment folder. Each call connects, and blocks until it is done.

    Wrong input raises ``Refused`` before anything is sent. ``timeout`` limits the wait for an
    answer or for the next result. Threads may share a party; their calls take turns, and other
    processes are refused meanwhile. ``trusted_code`` is ``--exec``: the ``module:Class`` of the
    network's own protocol, if it has one.

    Under asyncio, write ``await asyncio.to_thread(party.pay, ...)``.
    """

    def pay(
        self,
        amount: str,
        *,
        to: str,
        queue: bool = False,
        reference: str | None = None,
        travel_data: str | None = None,
    ) -> Result:
        """Transfers any asset to a party or an account, at most once for each ``reference``.
        The hash of ``travel_data``, the payer's and payee's details, meets the travel rule.
        It knows the parties, accounts and assets of the genesis. With ``queue``, a payment of cash
        waits in the ledger's queue until it is funded."""
        body = self._payment(amount, to, travel_data)
        return self.submit("PAYMENT_QUEUE" if queue else "TRANSFER", body, reference=reference)

    def submit(
        self,
        type_name: str,
        body: Mapping[str, Any] | str = "",
        *,
        reference: str | None = None,
        cosigners: Iterable[Place] = (),
    ) -> Result:
        """Sends one transaction. After a time-out, the result's ``code`` is None."""
        return self._send([order_of(self._folder, type_name, body, reference)], cosigners)[0]

    def submit_all(self, transactions: Transactions, *, cosigners: Iterable[Place] = ()) -> Results:
        """Sends a file's transactions, or dicts of ``reference``, ``type`` and ``body``. Repeat an
        interrupted call to resume it."""
        orders = self._orders(transactions)
        return self._send(orders, cosigners) if orders else Results()

    def wait(self) -> Results:
        """Waits for all pending requests, and returns the results of the last submission that no
        other thread made. Raises ``Refused`` if only other threads have submitted, and
        ``TimeoutError`` if their calls leave it no turn."""
        return self._send(None, ())

    def balance(self, account: str | None = None) -> reading.Balance:
        """The holdings of an account, or of a party's cash account; by default, of its own. Raises
        ``TimeoutError`` unless enough validators agree."""
        read = partial(reading.balance, account=self._account(account), timeout_us=self._timeout_us)
        return self._read(read)

    def receipt(self, key: str | int) -> reading.Lookup:
        """The party's own receipt, by reference (a string) or request number (an integer).
        For a queued payment, the answer has ``payment.id`` and ``payment.status``, which a
        ``Result`` lacks. Raises ``TimeoutError``."""
        read = partial(reading.receipt, key=key, timeout_us=self._timeout_us)
        return self._reworded_lookup(self._read(read))

    def _read[T](self, read: Callable[[OperatorClient], Awaitable[T]]) -> T:
        _refuse_inside_trio()
        turns = turns_of(self._folder.path)
        with turns.turn(self._timeout_us):
            answer = reading.once(self._folder, read, signals=False)
            turns.count_answer()
        return answer

    def _send(self, orders: Sequence[Order] | None, cosigners: Iterable[Place]) -> Results:
        """Sends ``orders``, or with None only waits for pending requests. Threads that share the
        folder take turns, so this first waits for the folder to be free."""
        _refuse_inside_trio()
        _issue_order_warnings(orders or ())
        cosigner_folders = [self._open(other) for other in cosigners]
        turns = turns_of(self._folder.path)
        this_thread = turns.own()
        choose_call = partial(turns.choose_call, this_thread)
        send = partial(submit, on_result=turns.count_answer, choose_call=choose_call)
        try:
            with turns.turn(self._timeout_us):
                client = send(
                    self._folder, orders, cosigner_folders, self._timeout_us, signals=False
                )
        except NoTurn:
            # Other threads kept the folder until the time-out, so nothing was sent.
            if orders is None:
                raise
            this_thread.unsent = [outcomes.unsent_result(order) for order in orders]
            return Results(this_thread.unsent)
        if client.failure is not None:
            raise client.failure
        results = this_thread.unsent or client.results
        if client.intents.last_call and not results:
            raise Refused(
                "wait: another thread made the last submission, and this one has made none. "
                "To get a result, repeat the call with the same reference"
            )
        return self._reworded(results)


class AsyncParty(_DeployedParty):
    """``Party`` for trio: ``async with AsyncParty(folder) as party`` stays connected.

    It locks the folder. Tasks may call it concurrently, except with ``KEY_ROTATE``. A call that is
    cancelled or times out may still pay; repeat it with the same reference to get the result.
    """

    _connection: AbstractAsyncContextManager[SharedClient]
    _client: SharedClient | None = None

    async def __aenter__(self) -> Self:
        _require_trio()
        connection = connected(self._folder)
        self._client = await connection.__aenter__()
        self._connection = connection
        return self

    async def __aexit__(self, *error: Any) -> None:
        self._client = None
        await self._connection.__aexit__(*error)

    async def pay(
        self,
        amount: str,
        *,
        to: str,
        queue: bool = False,
        reference: str | None = None,
        travel_data: str | None = None,
    ) -> Result:
        """See ``Party.pay``."""
        body = self._payment(amount, to, travel_data)
        return await self.submit(
            "PAYMENT_QUEUE" if queue else "TRANSFER", body, reference=reference
        )

    async def submit(
        self,
        type_name: str,
        body: Mapping[str, Any] | str = "",
        *,
        reference: str | None = None,
        cosigners: Iterable[Place] = (),
    ) -> Result:
        """See ``Party.submit``."""
        order = order_of(self._folder, type_name, body, reference)
        return (await self._send([order], cosigners))[0]

    async def submit_all(
        self, transactions: Transactions, *, cosigners: Iterable[Place] = ()
    ) -> Results:
        """See ``Party.submit_all``."""
        orders = self._orders(transactions)
        return await self._send(orders, cosigners) if orders else Results()

    async def wait(self) -> Results:
        """See ``Party.wait``."""
        return self._reworded(await self._connected().wait(self._timeout_us))

    async def balance(self, account: str | None = None) -> reading.Balance:
        """See ``Party.balance``."""
        return await reading.balance(self._connected(), self._account(account), self._timeout_us)

    async def receipt(self, key: str | int) -> reading.Lookup:
        """See ``Party.receipt``."""
        return self._reworded_lookup(
            await reading.receipt(self._connected(), key, self._timeout_us)
        )

    async def _send(self, orders: Sequence[Order], cosigners: Iterable[Place]) -> Results:
        _issue_order_warnings(orders)
        cosigner_folders = [self._open(other) for other in cosigners]
        results = await self._connected().send(orders, cosigner_folders, self._timeout_us)
        return self._reworded(results)

    def _connected(self) -> SharedClient:
        _require_trio()
        if self._client is None:
            usage = "async with chainsim.AsyncParty(folder) as party"
            raise RuntimeError(f"{self.id} is not connected: make its calls inside `{usage}`")
        return self._client


def _issue_order_warnings(orders: Iterable[Order]) -> None:
    for order in orders:
        for warning in order.warnings:
            warn_at_user_line(UserWarning(warning))


def _is_inside_trio() -> bool:
    try:
        trio.lowlevel.current_task()
    except RuntimeError:
        return False
    return True


def _require_trio() -> None:
    if not _is_inside_trio():
        remedy = "await asyncio.to_thread(chainsim.Party(folder).pay, ...)"
        raise Refused(f"chainsim.AsyncParty needs trio. Under asyncio, write `{remedy}`")


def _refuse_inside_trio() -> None:
    if _is_inside_trio():
        raise RuntimeError("chainsim.Party would block trio's event loop: use chainsim.AsyncParty")
