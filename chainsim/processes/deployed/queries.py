"""The protocol with which a party reads from a deployed ledger, without sending a transaction.

A party can ask for an account's balances, for a transaction's receipt, or for the *due steps*: the
routine transactions, such as coupon payments, that should be sent by a date. A vault can ask what
has been redeemed of its *stock*. ``respond`` is the validator's side, and ``Inquiry`` the party's.
A validator's *tip* is its latest block.

A validator signs its answer together with the question, which holds a fresh nonce. The party
accepts an answer that f+1 validators give for one height. Their heights differ while blocks keep
coming, so the party asks again for the heights in their answers, and each validator reconstructs
that earlier state from its retained blocks. Due steps and stocks are always read from the latest
state, so their height is a lower bound.

Queries share the connections of consensus messages, but never reach the consensus code.
"""

import datetime
import secrets  # noqa: TID251 (a nonce must be unpredictable; no simulation gets here)
from collections import Counter
from collections.abc import Callable
from typing import Annotated, Final, Literal

import msgspec
import trio

from chainsim.processes.deployed import routine
from chainsim.processes.deployed.archiving import ArchivingDriver
from chainsim.processes.driver import Driver, Role
from chainsim.processes.frames import InvalidFrame
from chainsim.processes.gate import Release
from chainsim.support.text.hints import HasNoTruthValue
from consensus.encoding import digest_of, encode
from consensus.types import NodeId
from nodes.ledger.request_checks import references
from nodes.ledger.store.kinds import ACCOUNT, ATTESTATION, PAYMENT, REFERENCE
from nodes.ledger.transactions import MAX_REFERENCE, Transaction, decode
from nodes.ledger.values.records import Referenced
from nodes.ledger.versions import RULES_V13
from nodes.validator import Validator
from nodes.wal import decode_or_none

MARK: Final = b"\xc1"
"""The first byte of queries and answers. Other messages are MessagePack, which never uses it."""
KIND: Final = "QUERY"
PAUSE_S: Final = 0.002
"""Pause after each answer, which limits the load that one party can cause."""
POLL_S: Final = 0.01
GRACE_S: Final = 1.0
"""For this long, a party insists on the highest reported tip. Then it accepts a lower height."""

Kind = Literal["balance", "receipt", "due", "stock"]


class Question(msgspec.Struct, frozen=True):
    """A party's request to read the ledger."""

    kind: Kind
    subject: Annotated[str, msgspec.Meta(max_length=256)]
    """An account, a reference (idempotency key) or request number of the party, an ISO date, or a
    commodity series."""
    nonce: Annotated[bytes, msgspec.Meta(max_length=16)]
    height: Annotated[int, msgspec.Meta(ge=0)] | None = None
    """The block height to read at; None for the validator's latest block."""


class Holding(msgspec.Struct, frozen=True, omit_defaults=True):
    """An account's balance of one asset, in minor units."""

    asset: str
    free: int
    reserved: int
    frozen: int
    pledged: int = 0


class Stock(msgspec.Struct, frozen=True):
    """A commodity's redemptions and last count, as the ledger has them. A vault reads this before
    it attests its bars, so that it can say which state of the ledger its count describes."""

    rules_version: int
    redeemed: int = 0
    """The total that holders have redeemed, in thousandths of the unit."""
    counted_us: int = 0
    """The time of the last count that the ledger has."""


class Answer(msgspec.Struct, frozen=True):
    """A validator's answer to a query, as of block ``height``."""

    height: int
    holdings: tuple[Holding, ...] | None = None
    """None if the account doesn't exist, or the party may not read it."""
    receipt: Referenced | None = None
    due: routine.Due | msgspec.UnsetType = msgspec.UNSET
    """Unset in other answers. It is then left out of the signed bytes, so releases that don't know
    this field can still verify the signature."""
    stock: Stock | msgspec.UnsetType = msgspec.UNSET


class PaymentState(msgspec.Struct, HasNoTruthValue, frozen=True):
    """The id of a queued payment, and whether it still waits."""

    id: str
    status: Literal["QUEUED", "SETTLED", "CANCELLED", "EXPIRED"]

    _WHAT_TO_TEST = '`is not None`, or `.status == "SETTLED"`'


class _Signed(msgspec.Struct, frozen=True):
    """A validator's reply as it is sent. The signature covers the question and the answer."""

    question: Question
    answer: Answer
    signature: bytes
    operation: bytes = b""
    """The encoded transaction to which the receipt belongs, or empty. It needs no signature,
    because the signed receipt has its digest."""
    payment: PaymentState | None = None
    """The current state of the payment that this transaction queued. It is outside the signature,
    which earlier releases must still verify; only the connection authenticates it."""


_QUESTIONS: Final = msgspec.msgpack.Decoder(Question)
_ANSWERS: Final = msgspec.msgpack.Decoder(_Signed)


def _signing_bytes(role: Role, asker: NodeId, question: Question, answer: Answer) -> bytes:
    return digest_of("answer", role.spec.genesis.hash, asker, encode(question), encode(answer))


async def respond(driver: ArchivingDriver, asker: NodeId, payload: bytes) -> None:
    """Answers an admitted peer's question, if this validator can. Raises ``InvalidFrame``."""
    role, node, party = driver.role, driver.validator, asker.partition(".")[0]
    question = decode_or_none(payload[1:], _QUESTIONS)
    if question is None or asker != driver.gate.client_of(party):
        raise InvalidFrame("invalid question")
    in_force = (key for key in role.signers if node.committee.holds(node.id, key.public_key))
    signer = next(in_force, None)
    if signer is not None and (answer := answer_of(node, party, question)):
        signature = signer.sign(_signing_bytes(role, asker, question, answer))
        operation, data = driver.entry_of(answer.receipt) if answer.receipt else (b"", {})
        payment = node.ledger.get(PAYMENT, data.get("payment", ""))
        state = PaymentState(payment.id, payment.status) if payment else None
        signed = _Signed(question, answer, signature, operation, state)
        driver.endpoint.send(asker, KIND, MARK + encode(signed))
    await trio.sleep(PAUSE_S)


def answer_of(node: Validator, party: str, question: Question) -> Answer | None:
    """Returns a validator's answer to ``party``; None if it can't read at the question's height."""
    tip = node.ledger.height
    height = tip if question.height is None else question.height
    if not 0 <= tip - height <= len(node.chain):
        return None
    if question.kind == "due":
        try:
            until = datetime.date.fromisoformat(question.subject)
        except ValueError:
            raise InvalidFrame("invalid question") from None
        reader = None if party in node.committee else party  # a validator may see everything
        due = routine.due_on(node.ledger, until, reader)
        return Answer(height, due=routine.with_amounts_owed(node.ledger, due, reader))
    if question.kind == "stock":
        return Answer(height, stock=_stock(node, party, question.subject))
    if question.kind == "balance":
        return Answer(height, holdings=_holdings(node, party, question.subject, height))
    return Answer(height, receipt=_receipt(node, party, question.subject, height))


def _stock(node: Validator, party: str, series: str) -> Stock:
    """Returns a series' ``Stock``. Only its vault learns the figures; the ledger refuses the
    statement of any other party."""
    version, stock = node.ledger.rules_version, node.ledger.get(ATTESTATION, series)
    if stock is None or stock.vault != party:
        return Stock(version)
    return Stock(version, stock.redeemed or 0, stock.counted_us or 0)


def knows_question(release: Release | None, kind: Kind) -> bool:
    """Whether a validator's release can read a question. If not, it would close the connection."""
    return kind != "stock" or (release is not None and release.rules >= RULES_V13)


def _holdings(node: Validator, party: str, id_: str, height: int) -> tuple[Holding, ...] | None:
    """Returns an account's balances at ``height``. Returns None unless ``party`` is the account's
    owner, its custodian or a validator."""
    account = node.ledger.get(ACCOUNT, id_)
    if account is None or not (
        party in (account.owner, account.custodian) or party in node.committee
    ):
        return None
    balances: dict[str, Counter[str]] = {
        asset: Counter(free=b.free, reserved=b.reserved, frozen=b.frozen, pledged=b.pledged)
        for holder, asset, b in node.ledger.holdings()
        if holder == id_
    }
    # Undo the postings of the blocks after ``height``.
    for block in node.chain.between(height + 1, node.ledger.height):
        for receipt in (*block.receipts, *block.system_receipts):
            for posting in receipt.postings:
                if posting.account == id_:
                    parts = balances.setdefault(posting.asset, Counter())
                    parts[posting.partition] -= posting.delta
    return tuple(
        Holding(asset, parts["free"], parts["reserved"], parts["frozen"], parts["pledged"])
        for asset, parts in sorted(balances.items())
        if any(parts.values())
    )


def only_as_number(number: int) -> str:
    """Formats a request number as a question's ``subject``. It is padded with zeros until it is too
    long for a reference, so that it can't be mistaken for a reference such as "17"."""
    return str(number).zfill(MAX_REFERENCE + 1)


def _receipt(node: Validator, party: str, subject: str, height: int) -> Referenced | None:
    """Finds a party's receipt by reference, or by request number if its block is still stored."""
    chain = node.ledger.genesis.hash
    stored = node.ledger.get(REFERENCE, party, subject)
    if stored is not None:
        # A receipt inherited from an earlier chain predates every height of this chain.
        return stored if stored.chain != chain or stored.height <= height else None
    number = subject.lstrip("0")
    if not number.isdecimal():
        return None
    for block in node.chain.between(1, height):
        for receipt in block.receipts:
            is_match = (receipt.client, str(receipt.number)) == (party, number)
            if is_match and receipt.code not in _IGNORED_CODES:
                return Referenced(
                    content=b"",
                    chain=chain,
                    number=receipt.number,
                    height=receipt.height,
                    index=receipt.index,
                    code=receipt.code,
                    detail=receipt.detail,
                )
    return None


_IGNORED_CODES: Final = ("E_SIG", "E_CHAIN", "E_NONCE")
"""The receipt codes of forged and duplicate requests, which a receipt lookup ignores."""


class Inquiry:
    """A party's query to the validators, and their verified answers so far."""

    def __init__(self, driver: Driver, kind: Kind, subject: str, floor: int) -> None:
        """Prepares a query that accepts no answer below the block height ``floor``."""
        self._driver: Final = driver
        self._question: Final = Question(kind, subject, secrets.token_bytes(16))
        self._floor: Final = floor
        self._tips: Final[dict[NodeId, int]] = {}
        self._asked: set[int] = set()  # the heights for which the question is repeated
        self._answers: Final[dict[NodeId, dict[int, Answer]]] = {}  # by validator, then by height
        self._operations: Final[dict[NodeId, bytes]] = {}
        self._payments: Final[dict[NodeId, PaymentState | None]] = {}

    def take(self, sender: NodeId, payload: bytes) -> None:
        """Counts an answer if a committee member signed it for this query."""
        driver, reply = self._driver, decode_or_none(payload[1:], _ANSWERS)
        committee = driver.gate.committee
        if reply is None or sender not in committee:
            return
        height = reply.answer.height
        if reply.question == self._question:
            is_tip = True
        elif reply.question == msgspec.structs.replace(self._question, height=height):
            is_tip = False
        else:
            return
        signed = _signing_bytes(driver.role, driver.id, reply.question, reply.answer)
        if driver.role.spec.verifier.verify(committee.public_key(sender), signed, reply.signature):
            if reply.operation:
                self._operations[sender] = reply.operation
            self._payments[sender] = reply.payment
            if is_tip:
                self._tips[sender] = height
            # Answers for other heights are dropped, so that a validator can't fill the memory.
            kept = self._asked.union(self._tips.values())
            answers = self._answers.get(sender, {}) | {height: reply.answer}
            self._answers[sender] = {at: answer for at, answer in answers.items() if at in kept}

    async def run(self) -> Answer:
        """Repeats the query until enough validators give the same answer."""
        endpoint, wait_s = self._driver.endpoint, 0.1
        await until(lambda: endpoint.connected)
        grace_ends_s = trio.current_time() + GRACE_S
        while True:
            self._tips.clear()
            self._ask(None)
            with trio.move_on_after(wait_s):
                await until(lambda: self._tips.keys() >= set(endpoint.connected))
            tips = set(self._tips.values())
            self._asked = {height for height in tips if height >= self._floor}
            # Prefer a fresh answer: wait for the tips of a quorum, and demand the highest. A result
            # that any party has seen was executed by f+1 validators, and a quorum includes one of
            # them, so that tip covers every confirmed payment.
            lowest, committee = self._floor, self._driver.gate.committee
            if trio.current_time() < grace_ends_s:
                if len(self._tips) < committee.quorum:
                    await trio.sleep(POLL_S)
                    continue
                lowest = max(lowest, *tips)
            if self._agreed_answer(lowest) is None:
                for height in self._asked:
                    self._ask(height)
            with trio.move_on_after(wait_s):
                while (answer := self._agreed_answer(lowest)) is None:
                    await trio.sleep(POLL_S)
                return answer
            wait_s = min(2 * wait_s, 2.0)

    def transaction(self, first: Referenced) -> Transaction | None:
        """Returns the transaction to which a receipt belongs; None if no validator has sent it."""
        sent = filter(None, map(decode, self._operations.values()))
        return next((tx for tx in sent if references.content_hash(tx) == first.content), None)

    def payment(self, answer: Answer) -> PaymentState | None:
        """Returns the state of the queued payment in ``answer``, if enough validators agree."""
        needed = self._driver.role.spec.clients.replies_needed(self._driver.gate.committee)
        signers = (id_ for id_, given in self._answers.items() if answer in given.values())
        states = map(self._payments.get, signers)
        votes = Counter(state for state in states if state is not None)
        return next((state for state, count in votes.items() if count >= needed), None)

    def _ask(self, height: int | None) -> None:
        payload = MARK + encode(msgspec.structs.replace(self._question, height=height))
        for validator in self._driver.endpoint.connected:
            if knows_question(self._driver.gate.releases.get(validator), self._question.kind):
                self._driver.endpoint.send(validator, KIND, payload)

    def _agreed_answer(self, lowest: int) -> Answer | None:
        """Returns the latest answer at or above ``lowest`` that enough validators gave, if any."""
        needed = self._driver.role.spec.clients.replies_needed(self._driver.gate.committee)
        votes = Counter(answer for answers in self._answers.values() for answer in answers.values())
        agreed = (
            answer for answer, count in votes.items() if count >= needed and answer.height >= lowest
        )
        return max(agreed, key=lambda answer: answer.height, default=None)


async def until(holds: Callable[[], object]) -> None:
    """Polls until ``holds()`` is true."""
    while not holds():
        await trio.sleep(POLL_S)
