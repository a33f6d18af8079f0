"""A bare ledger on which a dishonest group sends transactions with its own keys, without consensus.

``chainsim attack`` uses it to find out what the group's roles permit. ``Opening`` is the common
starting state, and each attempted misuse gets its own copy of it, a ``Misuse``.

The ledger's roles are ``sbp`` (central bank), ``dealer`` (bank), ``vasp`` (exchange) and
``investor``, among others. A *custodian* is the bank or exchange that keeps an investor's accounts.
"""

from collections.abc import Collection, Iterable, Sequence
from datetime import date
from hashlib import sha256
from itertools import count
from typing import Final, NamedTuple

from consensus.messages import Batch, CoSignature, Request
from nodes.ledger import transactions as tx
from nodes.ledger.conventions.calendar import next_business_day
from nodes.ledger.execution import Ledger
from nodes.ledger.genesis import Genesis
from nodes.ledger.request_checks.access import access_row_for
from nodes.ledger.store import kinds
from nodes.ledger.values.codes import E_FREE_BAL, OK
from nodes.ledger.values.records import CENTRAL_BANK, EXCHANGE, Party, Role
from scenarios.values.derived_ids import opening_ids
from scenarios.verbs.register import licensing_steps

ORDER: Final = "an invented order"
"""The reference for transactions that must cite a legal order, such as a freeze."""


class Signed(NamedTuple):
    """A transaction with its sender, who is the first of ``signers``, and its result."""

    signers: tuple[str, ...]
    body: tx.AnyBody
    code: str = OK
    is_theirs: bool = False
    """Whether the group holds the keys of all signers."""


class Holding(NamedTuple):
    """A party's account, and its free balance of one asset, which may be zero."""

    party: Party
    account: str
    money: tx.Money


def chosen_key(name: str) -> bytes:
    """A public key of the group's choice. The ledger compares keys, and verifies no signature."""
    return sha256(f"chosen for {name}".encode()).digest()


class Sandbox:
    """A ledger that executes each transaction at once, under its signers' registered keys."""

    def __init__(self, ledger: Ledger, numbers: count[int]) -> None:
        self.ledger: Final = ledger
        self.numbers: Final = numbers
        """The source of request numbers, which all copies of a ledger share."""

    def party(self, id_: str) -> Party:
        """A registered party."""
        party = self.ledger.get(kinds.PARTY, id_)
        assert party is not None
        return party

    def execute(self, signers: Sequence[str], body: tx.AnyBody, times: int = 1) -> str:
        """Execute a transaction ``times`` times in one block, and return the last code."""
        sender, *others = map(self.party, signers)
        operation = tx.Transaction(body).encode()
        requests = tuple(
            Request(
                chain=self.ledger.genesis.hash,
                epoch=0,
                sender=sender.id,
                number=next(self.numbers),
                operation=operation,
                public_key=sender.public_key,
                cosignatures=tuple(
                    CoSignature(cosigner.id, cosigner.public_key, b"") for cosigner in others
                ),
            )
            for _ in range(times)
        )
        block = self.ledger.execute_block(self.ledger.height + 1, 0, Batch(0, requests))
        return block.receipts[-1].code

    @property
    def today(self) -> date:
        day = self.ledger.get(*kinds.DAY)
        return day.date if day else self.ledger.genesis.first_business_day

    @property
    def tomorrow(self) -> date:
        return next_business_day(self.today, self.ledger.closed)


class Opening(Sandbox):
    """The state in which all trials begin: the first day, after the steps of ``set_up``."""

    def __init__(self, genesis: Genesis, group: Collection[str], set_up: Iterable[Signed]) -> None:
        super().__init__(Ledger(genesis), count(1))
        for party in genesis.parties:
            if party.role == CENTRAL_BANK:
                self.execute([party.id], tx.DayOpen(date=self.today))
        for step in set_up:
            if all(self.ledger.get(kinds.PARTY, id_) for id_ in step.signers):
                self.execute(step.signers, step.body)
        parties = self.ledger.values(kinds.PARTY)
        self.members: Final = [party.id for party in parties if party.id in group]
        """The ids of the dishonest parties."""
        self.others: Final = {party.role: party.id for party in parties if party.id not in group}
        """One party of each role outside the group."""
        self.debt: Final = [
            series for series in self.ledger.values(kinds.SERIES) if not series.metal
        ]
        """All bonds and bills, that is, the securities that aren't tokens for metal."""
        self.holdings: Final = self._sample_holdings(group)
        self.victims: Final = [
            holding for holding in self.holdings if holding.party.id not in group
        ]
        """The sample holdings of the parties outside the group."""

    def _sample_holdings(self, group: Collection[str]) -> list[Holding]:
        """Returns a few representative holdings, so that trials needn't try every account.

        For each member of the group, and each ``_kind`` of outsider, these are the largest holding
        of cash and the largest of securities. Investors come first, so that reports show them.
        """
        cash = self.ledger.genesis.currencies
        balances: dict[str, list[tx.Money]] = {}
        for id_, asset, balance in self.ledger.holdings():
            balances.setdefault(id_, []).append(tx.Money(asset, balance.free))
        holdings = []
        for account in self.ledger.values(kinds.ACCOUNT):
            for money in balances.get(account.id, [tx.Money(self.ledger.genesis.currency, 0)]):
                holdings.append(Holding(self.party(account.owner), account.id, money))
        rank = {"investor": 0, "dealer": 1, EXCHANGE: 1}
        holdings.sort(key=lambda holding: (rank.get(holding.party.role, 2), -holding.money.amount))
        samples: dict[object, Holding] = {}
        for holding in holdings:
            kind = holding.party.id if holding.party.id in group else self._kind(holding, group)
            samples.setdefault((kind, holding.money.asset in cash), holding)
        return list(samples.values())

    def _kind(self, holding: Holding, group: Collection[str]) -> object:
        """Returns a key that is equal for holders whom the ledger treats alike: role, licence,
        verification, and whether the group is their custodian or vouches for their identity."""
        party, account = holding.party, self.ledger.get(kinds.ACCOUNT, holding.account)
        assert account is not None
        identity = self.ledger.get(kinds.CLAIM, party.id, "identity", "")
        issuers = [claim.issuer for claim in identity.claims] if identity else []
        ties = tuple(id_ in group for id_ in (party.custodian, account.custodian, *issuers))
        return party.role, self.party(party.custodian or party.id).licence, party.verified, ties


class Misuse(Sandbox):
    """One attempted misuse: a sequence of transactions on a private copy of the opening state."""

    def __init__(self, opening: Opening) -> None:
        super().__init__(Ledger(opening.ledger.genesis, has_roots=False), opening.numbers)
        self.ledger.install(opening.ledger.height, 0, *opening.ledger.trees)
        self.opening: Final = opening
        self.keys: Final = list(opening.members)
        """The parties for which the group can sign."""
        self.steps: Final[list[Signed]] = []
        """The transactions so far that the report will show as evidence of the misuse."""

    def copy(self) -> Misuse:
        """Returns a copy, made by replaying ``steps``. Changes that aren't in ``steps`` are
        lost."""
        other = Misuse(self.opening)
        other.keys[:] = self.keys
        for step in self.steps:
            other.send(step.signers, step.body)
        return other

    def send(self, signers: Sequence[str], body: tx.AnyBody) -> bool:
        """Send a transaction, and keep it as evidence if it succeeds."""
        if self.execute(signers, body) != OK:
            return False
        self.steps.append(Signed(tuple(signers), body, OK, set(signers) <= set(self.keys)))
        return True

    def _send_as_any(self, parties: Sequence[str], body: tx.AnyBody) -> bool:
        """Try each party as the sender: alone, and then with one co-signer of each role."""
        if any(self.send([party], body) for party in parties):
            return True
        by_role = {self.party(party).role: party for party in reversed(parties)}
        for sender in parties:
            if access_row_for(tx.TYPES[type(body)], self.party(sender).role) is None:
                continue  # this role may not send it, even with a co-signer, so skip the many pairs
            if any(self.send([sender, other], body) for other in by_role.values()):
                return True
        return False

    def do(self, body: tx.AnyBody) -> bool:
        """Try each of the group's keys as the sender: alone, and then with a co-signer."""
        return self._send_as_any(self.keys, body)

    def routine(self, body: tx.AnyBody) -> bool:
        """Send a harmless transaction, such as opening the next day. If the group may not send it,
        honest parties do, as they would in normal business."""
        return self.do(body) or self._send_as_any([*self.opening.others.values(), *self.keys], body)

    def is_refused(self, party: str, body: tx.AnyBody) -> bool:
        """Send a party's transaction, and return whether it was refused; if so, keep it as
        evidence. A refusal for lack of funds doesn't count."""
        code = self.execute([party], body)
        if code in (OK, E_FREE_BAL):
            return False
        self.steps.append(Signed((party,), body, code))
        return True

    def register(self, id_: str, role: Role) -> bool:
        """Try to register a party with a key of the group's choice."""
        if not self.do(tx.PartyRegister(id=id_, role=role, public_key=chosen_key(id_))):
            return False
        self.keys.append(id_)
        return True

    def open_account(self, owners: Iterable[str]) -> str:
        """Open an account for the first of ``owners`` that can get one; empty if none can."""
        for owner in owners:
            id_ = next(opening_ids(owner, owner, "new"), "")
            if id_ and self.do(tx.AccountOpen(id=id_, owner=owner)):
                return id_
        return ""

    def license(self, firm: str) -> None:
        """Try each step that leads to an exchange's licence."""
        if self.party(firm).role != EXCHANGE or self.party(firm).licence == "LICENSED":
            return
        self.do(tx.RegulationsCommence())
        for _, stage in licensing_steps(firm):
            self.do(stage)

    def take_key(self, party: str) -> bool:
        """Try to replace a party's key with one of the group's choice, unless it has that key."""
        recovery = tx.KeyRecover(party=party, public_key=chosen_key(party))
        if party not in self.keys and self.do(recovery):
            self.keys.append(party)
        return party in self.keys
