"""Queries a deployed network for balances, receipts and due steps, for the commands and the API.

*Due steps* are the routine transactions, such as coupon payments, that should be sent by a date.
A party's *folder* is its directory of keys and settings, which also records its own submissions.

A receipt is looked up by its transaction's *reference* (idempotency key) or by its request number.
A lookup by number works only for recent blocks and for the folder's own submissions. If the
validators don't answer, the result stored in the folder is returned instead, and the field
``unanswered`` says why.
"""

import datetime
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Literal

import msgspec

from chainsim.processes.deployed import routine
from chainsim.processes.deployed.folder import Folder, Unusable
from chainsim.processes.deployed.intents import Result
from chainsim.processes.deployed.outcomes import first_use_result, named
from chainsim.processes.deployed.queries import (
    Answer,
    Holding,
    Kind,
    PaymentState,
    Stock,
    only_as_number,
)
from chainsim.processes.deployed.submit import OperatorClient, client_role
from chainsim.processes.deployed.vault_counts import with_count
from chainsim.support import event_loop, wall_clock
from chainsim.support.text.hints import GivesHints, HasNoTruthValue
from nodes.ledger.request_checks import references
from nodes.ledger.transactions import decode
from nodes.ledger.versions import RULES_V1
from scenarios.errors import did_you_mean
from scenarios.verbs.names import Names
from scenarios.verbs.spec import VerbError

FoundBy = Literal["", "reference", "number"]


class Balance(msgspec.Struct, GivesHints, frozen=True, omit_defaults=True):
    """An account's holdings after block ``height``, in minor units."""

    account: str
    height: int
    holdings: tuple[Holding, ...]
    assets: tuple[str, ...] = ()
    """All assets of the ledger, or empty if they are unknown, as in a deployment."""
    first_assets: tuple[str, ...] = ()
    """In a deployment, the assets of the genesis. Later series are known only to validators."""

    def free(self, asset: str) -> int:
        """The minor units of ``asset`` that are neither reserved nor frozen. Raises ``ValueError``
        for an asset that the ledger lacks, or that differs from a known one only in case."""
        known = [*self.assets, *self.first_assets, *(holding.asset for holding in self.holdings)]
        alike = [name for name in known if name.casefold() == asset.casefold()]
        if asset not in known and (self.assets or alike):
            raise ValueError(f'unknown asset "{asset}"{did_you_mean(asset, alike or known)}')
        return sum(holding.free for holding in self.holdings if holding.asset == asset)


class Lookup(msgspec.Struct, GivesHints, HasNoTruthValue, frozen=True):
    """The receipt of a transaction as of block ``height``; None if none was found."""

    height: int
    receipt: Result | None
    unanswered: str = ""
    """If validators gave no answer, the reason; the receipt is then the folder's own record."""
    payment: PaymentState | None = None
    """For a PAYMENT_QUEUE: the payment's id and status; None if validators didn't supply them."""
    found_by: FoundBy = ""
    """Whether the key was the receipt's reference or its request number; empty if none."""

    _WHAT_TO_TEST = (
        "`.receipt is not None` for a result, `.receipt` for a success, or `.payment.status` for a "
        "queued payment"
    )


def once[T](
    folder: Folder, read: Callable[[OperatorClient], Awaitable[T]], *, signals: bool = True
) -> T:
    """Opens a client, blocks until ``read(client)`` has finished, and returns its result."""
    with OperatorClient.opened(folder, client_role(folder, ())) as client:
        client.takes_signals = signals
        return event_loop.run(lambda: read(client))


async def balance(client: OperatorClient, account: str, timeout_us: int) -> Balance:
    """Reads an account, or a party's cash account. Raises ``Unusable`` and ``TimeoutError``."""
    folder = client.folder
    answer = await _ask(client, "balance", account, timeout_us)
    genesis = folder.spec.genesis
    # If no account has this name, it may be a party's id: try that party's usual cash account.
    with suppress(VerbError):  # raised if there is no such account, or the name is ambiguous
        if answer.holdings is None and Names(genesis).id_of(account) in genesis.roles:
            account = Names(genesis).balance_account(account, genesis.currency, 0)
            answer = await _ask(client, "balance", account, timeout_us)
    if answer.holdings is None:
        raise Unusable(
            f"at height {answer.height} there is no account {account} that {folder.id} may read: "
            f"name one that it owns or keeps for a client, like {folder.id}/cash"
        )
    assets = (*genesis.currencies, *(series.id for series in genesis.series))
    return Balance(account, answer.height, answer.holdings, first_assets=assets)


async def receipt(
    client: OperatorClient, key: str | int, timeout_us: int, *, or_number: bool = False
) -> Lookup:
    """Finds the party's own receipt by reference, or by request number if ``key`` is an integer.

    With ``or_number``, a string of digits that matches no reference is tried as a number. Raises
    ``TimeoutError`` if validators don't answer and the folder has no final result either.
    """
    # First look for the *intent*, the folder's own record of the submission.
    intents, subject = client.intents, str(key)
    intent = intents.holder(key) if isinstance(key, str) else None
    found_by: FoundBy = "reference" if intent else "number"
    may_be_number = isinstance(key, int) or (or_number and key.isdecimal() and len(key) < 20)
    if intent is not None and not intent.on_ledger:
        # The request was sent without its reference, so the validators must be asked by number.
        subject, may_be_number = str(intents.result(intent).number or key), True
    elif intent is None and may_be_number:
        intent = intents.by_ticket.get(intents.tickets.get(int(key), 0))
    try:
        answer = await _ask(client, "receipt", subject, timeout_us)
        if isinstance(key, int) and answer.receipt and answer.receipt.number != key:
            # The digits matched another transaction's reference, so ask again in a form that can
            # only mean a number. It isn't tried first, because releases up to 0.12.0 lack it.
            answer = await _ask(client, "receipt", only_as_number(key), timeout_us)
    except TimeoutError as error:
        if intent is None or not (stored := client.result_of(intent)).code:
            raise
        return Lookup(intents.acknowledged(client.chain), stored, str(error), found_by=found_by)
    stored, remote = client.result_of(intent) if intent else Result(), answer.receipt
    # ``content``, the transaction's digest, is empty if validators found the receipt by number.
    if remote is None or not (remote.content or may_be_number):
        # Validators forget old receipts that have no reference, so fall back on the folder.
        if not stored.code:
            return Lookup(answer.height, None)
        return Lookup(answer.height, stored, found_by=found_by)
    result = named(first_use_result(remote), client.transaction_of(remote))
    # If the receipt is for the transaction that the folder recorded, add its details from there.
    sent = decode(intent.operation) if intent else None
    if sent and remote.content in (b"", references.content_hash(sent)):
        result.type, result.body = stored.type, stored.body
    result.reference = str(key) if remote.content else stored.reference
    if remote.content and isinstance(key, str):
        found_by = "reference"
    return Lookup(answer.height, result, payment=client.payments[remote.number], found_by=found_by)


def due(
    folder: Folder, until: datetime.date | None, timeout_us: int, *, settles: bool = False
) -> tuple[int, routine.Due]:
    """Returns the block height and the steps that are due by ``until``. Raises ``TimeoutError``.

    ``until`` defaults to today, or to the ledger's business day while the ledger replays dates in
    the past. With ``settles``, the query first waits for the party's pending requests.
    """
    asked = until or routine.calendar_date(folder, None)
    answer = once(folder, lambda client: _ask(client, "due", str(asked), timeout_us, settles))
    assert answer.due, "f+1 validators agreed, and an honest one always lists the steps"
    today = until or routine.calendar_date(folder, answer.due.business_day)
    # The answer may show that the default date is later than the one asked for: then ask again.
    if today > max(asked, answer.due.until):
        return due(folder, today, timeout_us)
    return answer.height, answer.due


def counted(folder: Folder, operation: bytes, timeout_us: int) -> bytes:
    """Returns a transaction for a request file, dated if it is a vault's statement of its stock.
    Only an attestation without ``redeemed`` needs the network. Raises ``Unusable``."""

    async def ask(series: str) -> Stock:
        with OperatorClient.opened(folder, client_role(folder, ())) as client:
            return await client.ask_stock(series, timeout_us)

    now_us = max(0, wall_clock.calendar_us() - folder.began_us)
    return event_loop.run(lambda: with_count(operation, now_us, ask))[0]


async def _ask(
    client: OperatorClient, kind: Kind, subject: str, timeout_us: int, settles: bool = False
) -> Answer:
    if not (0 < len(subject) <= 256 and subject.isprintable()):
        raise Unusable(f"{kind}: expected a name of 1 to 256 printable characters")
    answer = await client.ask(kind, subject, timeout_us, settles=settles)
    if client.interrupted:
        raise KeyboardInterrupt
    if answer is None:
        reason = client.obstacle or _explain_no_agreement(client, kind)
        raise TimeoutError(f"The query got no answer: {reason}")
    return answer


def _explain_no_agreement(client: OperatorClient, kind: Kind) -> str:
    """Explains why too few validators agreed on an answer."""
    spec = client.folder.spec
    reached = sorted(id_ for id_, error in client.endpoint.admissions.items() if error is None)
    needed = spec.clients.replies_needed(client.gate.committee)
    text = f"{needed} validators must agree; reached {', '.join(reached)}"
    if len(reached) >= needed and kind == "due":
        text += ". A pending request needs a quorum, and releases up to 0.4.0 don't answer --due"
    elif len(reached) >= needed and spec.genesis.rules_version == RULES_V1:
        text += ". Validators that run release 0.2.0 don't answer queries"
    return text
