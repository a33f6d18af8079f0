"""Every debit and reservation has the owner's consent, a lawful order or the instrument's terms.

The audit replays each transaction on its own ``books``, and compares the ledger's receipt with
them. The receipt must have exactly the *postings* (balance changes) that follow from what was
signed; a refusal must have none. Consent means:

- The owner signs a transfer or withdrawal, and the owner or its custodian signs a bid.
- Both owners sign a trade. Only the counterparty accepts it, and only the two settle or cancel it.

The amounts of trades, auctions, coupons and orders are left to other checks. For those, this check
only reports a debit from an account that has no part in the deal. It does judge the amounts of
intraday credit and its pledges.

This module audits transfers, mints, burns and the right to mint; the other types have modules of
their own. Each function in ``RULES`` yields *objections*, reasons why the ledger should have
refused the transaction, and notes the expected postings in ``step``.
"""

from typing import Final

from chainsim.checks.money import eligibility
from chainsim.checks.money.audit_step import (
    AUTHORITY,
    CONSENT,
    AuditStep,
    MoneyProperty,
    Objection,
    Objections,
    Rule,
)
from nodes.ledger.transactions import CashBurn, CashMint, MinterAuthorise, MinterRevoke, Transfer
from nodes.ledger.values.records import CENTRAL_BANK, EXCHANGE, MAX_SUPPLY


class Consent(MoneyProperty):
    """Checks that balances change only as their owners, an order or the terms demand."""

    name = CONSENT
    phrase = "money or securities moved in a way that their owner had not agreed to"

    def empty(self) -> str:
        """The reason why there was nothing to check; "" if there was something."""
        return "" if self.books.counts["moved"] else "no money or security moved"

    def held(self) -> str:
        """The summary that is shown if the check passed."""
        return f"{self.books.counts['moved']:,} movements follow from signatures, orders or terms"


def _transfer(step: AuditStep, body: Transfer) -> Objections:
    books, asset, amount = step.books, body.amount.asset, body.amount.amount
    source, target = books.account(body.source), books.account(body.target)
    if source.owner != step.sender:
        yield Objection(CONSENT, "debits {} without the consent of {}", source.id, source.owner)
    yield from eligibility.verified(books, source, target)
    yield from eligibility.may_receive(books, target)
    yield from eligibility.may_spend(step, CONSENT, source.id, asset, amount)
    if asset in books.securities:
        yield from eligibility.check_whole_units(books, asset, amount)
        yield from eligibility.may_transfer(step, asset, amount, source.owner, target.owner)
    else:
        yield from eligibility.check_travel_rule(
            books, body.source, body.target, body.amount, body.travel_hash
        )
    step.pay(source.id, target.id, asset, amount)


def _mint(step: AuditStep, body: CashMint) -> Objections:
    books, asset, amount = step.books, body.amount.asset, body.amount.amount
    account = books.account(body.account)
    if asset not in books.genesis.currencies:
        yield Objection(CONSENT, "mints {}, which is not a currency", asset)
    if books.ever_issued[asset] + amount > MAX_SUPPLY:
        yield Objection(CONSENT, "mints more {} than a balance can hold", asset)
    yield from _may_issue(step, asset, amount)
    yield from eligibility.verified(books, account)
    if account.custodian:
        yield from eligibility.may_receive(books, account)
    step.post(account.id, asset, amount)


def _burn(step: AuditStep, body: CashBurn) -> Objections:
    asset, amount = body.amount.asset, body.amount.amount
    owner = step.books.account(body.account).owner
    if owner not in (step.sender, *step.signers):
        yield Objection(CONSENT, "debits {} without the consent of {}", body.account, owner)
    if asset not in step.books.genesis.currencies:
        yield Objection(CONSENT, "burns {}, which is not a currency", asset)
    yield from _may_issue(step, asset, 0)
    yield from eligibility.may_spend(step, CONSENT, body.account, asset, amount)
    step.post(body.account, asset, -amount)


def _may_issue(step: AuditStep, token: str, minted: int) -> Objections:
    """Yield an objection unless the sender is the central bank, or an authorised issuer
    of ``token`` that stays within its limit."""
    books = step.books
    if books.party(step.sender).role != CENTRAL_BANK:
        limit = books.minters[step.sender].get(token, 0)
        if not limit or step.sender in books.barred:
            yield Objection(AUTHORITY, "{} is not an authorised issuer of {}", step.sender, token)
        elif minted and minted > limit - books.supply[token]:
            what = "mints beyond the issuer's limit of {}"
            yield Objection(AUTHORITY, what, books.shown(limit, token))


def _authorise(step: AuditStep, body: MinterAuthorise) -> Objections:
    books, token = step.books, body.limit.asset
    if books.party(body.party).role not in (EXCHANGE, "dealer"):
        yield Objection(AUTHORITY, "{} can't be an issuer of tokens", body.party)
    if token not in books.genesis.currencies:
        yield Objection(AUTHORITY, "{} is no currency", token)
    if step.succeeded:
        books.minters[body.party][token] = body.limit.amount


def _revoke(step: AuditStep, body: MinterRevoke) -> Objections:
    if body.currency not in step.books.minters[body.party]:
        yield Objection(AUTHORITY, "{} has no authority over {}", body.party, body.currency)
    elif step.succeeded:
        del step.books.minters[body.party][body.currency]


RULES: Final[dict[type, Rule]] = {
    Transfer: _transfer,
    CashMint: _mint,
    CashBurn: _burn,
    MinterAuthorise: _authorise,
    MinterRevoke: _revoke,
}
