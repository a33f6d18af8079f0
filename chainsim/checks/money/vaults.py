"""Audits the transactions on commodity tokens, such as gold, for the check ``securities``.

The *audit* repeats each transaction on its own ``Books``, independently of the ledger's code.

One vault keeps the stock behind a token (a *series*), and co-signs each withdrawal. It states that
stock in two ways. An *attestation* lists the bars, and must cover all tokens. A *report* gives only
a total, which may fall short. ``Security.metal`` is the stock that the books assume.

Each function in ``RULES`` audits one transaction type. It yields *objections* (reasons why the
ledger should have refused it), and updates the books if the transaction succeeded. ``step.post``
and ``step.results`` note the balance changes and values that the ledger's receipt must show.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.checks.money import eligibility, holder_limits, programme_cap
from chainsim.checks.money.audit_step import (
    CONSENT,
    SECURITIES,
    AuditStep,
    Objection,
    Objections,
    Rule,
)
from chainsim.checks.money.books import Books, Unknown
from chainsim.checks.money.entries import Security
from chainsim.checks.money.securities import (
    backed,
    cap_cents_per_unit,
    check_not_private,
    may_issue,
)
from nodes.ledger.transactions import CommodityMint, CommodityRedeem, VaultAttest, VaultReport
from scenarios.values.money import Amount


def _require_commodity(books: Books, id_: str) -> Security:
    if not books.security(id_).terms.has_vault:
        raise Unknown(f"{id_} is no commodity")
    return books.security(id_)


def _attest(step: AuditStep, body: VaultAttest) -> Objections:
    books = step.books
    security, today = _require_commodity(books, body.series), books.day()
    if security.vault not in ("", step.sender):
        yield Objection(SECURITIES, "{} keeps the stock of {}", security.vault, body.series)
    bars: dict[str, str] = {}
    for bar in body.bars:
        backed_series = books.bars.get(bar.serial, body.series)
        if bar.serial in bars or backed_series != body.series:
            yield Objection(SECURITIES, "lot {} backs {} already", bar.serial, backed_series)
        bars[bar.serial] = body.series
    weight = sum(bar.fine_units for bar in body.bars if not bar.encumbered)
    counted_us = security.counted_us
    if isinstance(body.redeemed, int):
        yield from _count_objections(books, security, body)
        weight, counted_us = _stock_left(security, body, weight), _time_of_count(books, body)
    yield from backed(books, replace(security, metal=weight), books.supply[body.series])
    if step.succeeded:
        for serial in security.bars:
            books.bars.pop(serial, None)
        books.bars.update(bars)
        security.bars = tuple(bars)
        security.vault, security.attested, security.metal = step.sender, today, weight
        security.shortfall, security.counted_us = 0, counted_us


def _report(step: AuditStep, body: VaultReport) -> Objections:
    books = step.books
    security, today = _require_commodity(books, body.series), books.day()
    if security.vault not in ("", step.sender):
        yield Objection(SECURITIES, "{} keeps the stock of {}", security.vault, body.series)
    stock, counted_us = security.metal, security.counted_us
    if body.amount is not None:
        yield from _count_objections(books, security, body)
        stock, counted_us = _stock_left(security, body, body.amount), _time_of_count(books, body)
    if not step.succeeded:
        return
    supply = books.supply[body.series]
    security.vault, security.attested, security.counted_us = step.sender, today, counted_us
    security.metal, security.shortfall = stock, max(0, supply - stock)
    step.results["fine_units"] = Amount(stock, body.series)
    step.results["outstanding"] = Amount(supply, body.series)
    step.results["shortfall"] = Amount(security.shortfall, body.series)


def _count_objections(
    books: Books, security: Security, body: VaultAttest | VaultReport
) -> Objections:
    if isinstance(body.counted_us, int) and body.counted_us < security.counted_us:
        yield Objection(SECURITIES, "replaces a later count of {}", body.series)
    if (body.redeemed or 0) > security.withdrawn:
        withdrawn = books.shown(security.withdrawn, body.series)
        yield Objection(SECURITIES, "states more withdrawals than the {} so far", withdrawn)


def _stock_left(security: Security, body: VaultAttest | VaultReport, counted: int) -> int:
    """What is left of a ``counted`` stock. ``body.redeemed`` is the total withdrawn at the time of
    the count. Later withdrawals are deducted, so it doesn't matter when the count arrives."""
    return max(0, counted + (body.redeemed or 0) - security.withdrawn)


def _time_of_count(books: Books, body: VaultAttest | VaultReport) -> int:
    return body.counted_us if isinstance(body.counted_us, int) else books.now_us


def _mint_metal(step: AuditStep, body: CommodityMint) -> Objections:
    books = step.books
    security = _require_commodity(books, body.series)
    yield from check_not_private(books, security)
    yield from may_issue(step, security, body.account, body.amount, 0)
    yield from holder_limits.check_veto(step, security.terms)
    issue = holder_limits.Issue(books, security, books.supply[body.series] + body.amount)
    yield from issue.objections(body.account, body.amount)
    step.unit_cents = cap_cents_per_unit(books, security)
    yield from programme_cap.check_within_cap(step, body.amount, 1)
    step.post(body.account, body.series, body.amount)


def _withdraw_metal(step: AuditStep, body: CommodityRedeem) -> Objections:
    security = _require_commodity(step.books, body.series)
    owner = step.books.account(body.account).owner
    if owner != step.sender:
        yield Objection(CONSENT, "debits {} without the consent of {}", body.account, owner)
    if security.vault not in step.signers:
        yield Objection(SECURITIES, "the vault that keeps {} didn't co-sign", body.series)
    yield from eligibility.may_spend(step, SECURITIES, body.account, body.series, body.amount)
    if body.amount > security.metal:
        left = step.books.shown(security.metal, body.series)
        yield Objection(SECURITIES, "withdraws more than the {} in the vault", left)
    step.post(body.account, body.series, -body.amount)
    if step.succeeded:
        security.metal -= body.amount
        step.results["fine_units"] = Amount(security.metal, body.series)
        if step.books.rules.vault_reports:  # older ledger rules don't total the withdrawals
            security.withdrawn += body.amount
            step.results["redeemed"] = Amount(security.withdrawn, body.series)


RULES: Final[dict[type, Rule]] = {
    VaultAttest: _attest,
    VaultReport: _report,
    CommodityMint: _mint_metal,
    CommodityRedeem: _withdraw_metal,
}
