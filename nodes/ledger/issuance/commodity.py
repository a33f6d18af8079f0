"""Tokenised metal: VAULT_ATTEST, COMMODITY_MINT, COMMODITY_REDEEM; unit 0.001 fine ounce.

Each attestation of a vault lists all bars that it keeps for a series. A bar backs one series, and
the outstanding amount never exceeds the fine weight of unencumbered bars. An attestation that is
too old stops minting, but not redemption. Redeemed metal leaves the vault, so it backs nothing
more, even before the next attestation. A mint takes its value, at the price and exchange rate of
the day, from the programme.
"""

from __future__ import annotations

from msgspec.structs import replace

from nodes.ledger.calendar import business_days_before
from nodes.ledger.codes import (
    E_BACKING,
    E_DUP,
    E_FREE_BAL,
    E_ROLE,
    E_STALE_ATTEST,
    Refused,
)
from nodes.ledger.compliance.conditions import (
    check_covered,
    check_holder,
    check_inflow,
    check_supply,
    verified_account,
)
from nodes.ledger.context import Act
from nodes.ledger.instruments.metals import value_cents
from nodes.ledger.issuance.programme import release, reserve
from nodes.ledger.records import Attestation, Series
from nodes.ledger.servicing.days import current_fx, current_price
from nodes.ledger.transactions import CommodityMint, CommodityRedeem, VaultAttest


def attest(act: Act, body: VaultAttest) -> None:
    """VAULT_ATTEST: replace a series' bar inventory, which must cover the outstanding tokens."""
    series = _commodity(act, body.series)
    before: Attestation | None = act.get(("attestation", series.id))
    if before is not None and before.vault != act.sender.id:
        raise Refused(E_BACKING, f"{before.vault} keeps the metal of {series.id}")
    serials = tuple(bar.serial for bar in body.bars)
    if len(dict.fromkeys(serials)) != len(serials):
        raise Refused(E_DUP, "a bar is listed twice")
    for serial in serials:
        backed: str | None = act.get(("bar", serial))
        if backed not in (None, series.id):
            raise Refused(E_BACKING, f"bar {serial} backs {backed}")
    weight = sum(bar.fine_units for bar in body.bars if not bar.encumbered)
    outstanding = act.outstanding(series.id)
    if weight < outstanding:
        raise Refused(E_BACKING, f"{weight} units don't cover {outstanding} outstanding")
    for serial in before.bars if before is not None else ():
        act.put(("bar", serial), None)
    for serial in serials:
        act.put(("bar", serial), series.id)
    attestation = Attestation(
        vault=act.sender.id, date=act.today(), bars=serials, fine_units=weight
    )
    act.put(("attestation", series.id), attestation)
    act.note("series", series.id)
    act.note("fine_units", weight)


def mint(act: Act, body: CommodityMint) -> None:
    """COMMODITY_MINT: mint against attested metal, within the supply limit and programme cap."""
    series = _commodity(act, body.series)
    account = verified_account(act, body.account)
    check_inflow(act, account)
    check_holder(act, series, account, body.amount)
    attestation = _fresh_attestation(act, series)
    if act.outstanding(series.id) + body.amount > attestation.fine_units:
        raise Refused(E_BACKING, f"{attestation.fine_units} units are attested")
    check_supply(act, series, body.amount)
    price, fix = current_price(act, series.metal), current_fx(act)
    cents = value_cents(body.amount, price.price_e4, fix.rate_e4)
    act.mint(account.id, series.id, body.amount, cents)
    act.note("price_e4", price.price_e4)
    act.note("fx_e4", fix.rate_e4)
    reserve(act, cents)


def redeem(act: Act, body: CommodityRedeem) -> None:
    """COMMODITY_REDEEM: burn the sender's tokens; the vault co-signs that it delivered the metal.
    """
    series = _commodity(act, body.series)
    account = act.account(body.account)
    if account is None or account.owner != act.sender.id:
        raise Refused(E_ROLE, f"{act.sender.id} doesn't own {body.account}")
    attestation: Attestation | None = act.get(("attestation", series.id))
    if attestation is None or attestation.vault not in [party.id for party in act.cosigners]:
        raise Refused(E_ROLE, f"the vault that keeps {series.id} must co-sign")
    check_covered(act, account.id, series.id, body.amount, E_FREE_BAL)
    cents = act.burn(account.id, series.id, body.amount)
    left = attestation.fine_units - body.amount
    act.put(("attestation", series.id), replace(attestation, fine_units=left))
    act.note("fine_units", left)
    release(act, cents)


def _commodity(act: Act, id_: str) -> Series:
    series = act.series(id_)
    if series is None or not series.metal:
        raise Refused(E_BACKING, f"no commodity {id_}")
    return series


def _fresh_attestation(act: Act, series: Series) -> Attestation:
    """The latest vault attestation; E_STALE_ATTEST if it is missing or too old."""
    days = act.genesis.policies.attestation_max_age_business_days
    oldest = business_days_before(act.today(), days, act.genesis.closed)
    attestation: Attestation | None = act.get(("attestation", series.id))
    if attestation is None or attestation.date < oldest:
        raise Refused(E_STALE_ATTEST, f"nothing attested for {series.id} since {oldest}")
    return attestation
