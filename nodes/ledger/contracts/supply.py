"""Minting and burning by the contract that a series names. Amounts are in minor units.

The ledger's own checks of an issue judge a mint. A burn destroys a *hold*, an amount that the
contract has reserved. If the ministry issues the series, it must sign the call together with the
central bank. A refusal changes nothing, so that the contract can go on.
"""

from nodes.ledger.compliance import conditions, programme
from nodes.ledger.compliance.halts import check_not_halted
from nodes.ledger.context import TxContext
from nodes.ledger.contracts import holds
from nodes.ledger.contracts.holds import Hold
from nodes.ledger.contracts.spending import Blocked
from nodes.ledger.instruments import bonds
from nodes.ledger.issuance.minting import cap_parts_of_issue, check_mint
from nodes.ledger.issuance.offer_settlement import has_matured
from nodes.ledger.values.codes import E_AMOUNT, E_DATE, E_FUNDS, E_LATE, E_ROLE, E_TERMS, Refused
from nodes.ledger.values.contract_records import (
    CAP_CHANGE,
    MOVEMENT,
    CapChange,
    MovedLeg,
    Movement,
    note_of,
)
from nodes.ledger.values.records import CENTRAL_BANK, Series


def mint_units(ctx: TxContext, contract: str, asset: str, amount: int, to: str) -> None:
    """Issue new units to a party. Raises ``Blocked``."""
    try:
        series = _governed_series(ctx, contract, asset)
        if amount < 0:
            raise Refused(E_AMOUNT, "an amount must be above zero")
        conditions.check_denomination(ctx, asset, amount)
        _check_term_runs(ctx, series)
        target = holds.usual_account(ctx, to, asset)
        check_mint(ctx, series, target, amount)
        discount = _taxed_discount(series, amount)
        parts = cap_parts_of_issue(ctx, series, amount)
        programme.check_cap(ctx, parts)
        ctx.mint(target, asset, amount, parts)
    except Refused as refusal:
        raise Blocked(refusal.code, refusal.detail, refusal.party) from None
    ctx.add_discount(target, asset, discount)
    if parts:
        programme.count_against_cap(ctx, parts)
        _note_cap_change(ctx, asset, parts)
    leg = MovedLeg(0, "", target, asset, amount)
    ctx.note(MOVEMENT, note_of(Movement("mint", contract, (leg,))))


def burn_hold(ctx: TxContext, contract: str, hold: Hold) -> None:
    """Destroy what is left of a hold. Raises ``Blocked``."""
    amount = holds.left(ctx, contract, hold)
    try:
        _governed_series(ctx, contract, hold.asset)
        if not amount:  # Otherwise a contract could pay for units that an authority has seized.
            raise Refused(E_FUNDS, f"nothing is left of hold {hold.number}", hold.owner)
        check_not_halted(ctx, hold.asset)
        source = conditions.verified_account(ctx, hold.account)
        conditions.check_not_frozen(ctx, source)
        conditions.check_licensed(ctx, source.owner)
    except Refused as refusal:
        raise Blocked(refusal.code, refusal.detail, refusal.party) from None
    holds.deduct(ctx, hold, amount)
    if parts := ctx.burn(source.id, hold.asset, amount, "reserved"):
        programme.release(ctx, parts)
        _note_cap_change(ctx, hold.asset, -parts)
    leg = MovedLeg(hold.number, source.id, "", hold.asset, amount)
    ctx.note(MOVEMENT, note_of(Movement("burn", contract, (leg,))))


def _note_cap_change(ctx: TxContext, series: str, parts: int) -> None:
    """One call may mint or burn several series, and the cap's total doesn't tell their shares."""
    ctx.note(CAP_CHANGE, note_of(CapChange(series, str(parts))))


def _governed_series(ctx: TxContext, contract: str, asset: str) -> Series:
    """The series ``asset``; E_ROLE unless this call of ``contract`` may change its supply."""
    series = ctx.series(asset)
    if series is None or series.contract != contract:
        raise Refused(E_ROLE, f"{asset} is no series that names the contract {contract}")
    if not ctx.is_private(series):
        signers = (ctx.sender, *ctx.cosigners)
        has_central_bank = any(party.role == CENTRAL_BANK for party in signers)
        if not (has_central_bank and ctx.owner_of(series.issuer_account) in signers):
            raise Refused(E_ROLE, f"the ministry and the central bank must both sign for {asset}")
    return series


def _check_term_runs(ctx: TxContext, series: Series) -> None:
    if ctx.today_or_first() < series.issue_date:
        raise Refused(E_DATE, f"{series.id} is issued from {series.issue_date} on")
    if has_matured(ctx, series):
        raise Refused(E_LATE, f"{series.id} has matured")


def _taxed_discount(series: Series, face: int) -> int:
    """The discount that is taxed at redemption. A mint has no price, so the terms must state it."""
    if series.tax is None or not bonds.is_discount_taxed(series):
        return 0
    if series.tax.issue_price_e4 is None:
        raise Refused(E_TERMS, f"terms.tax.issue_price: needed to mint {series.id}")
    price = bonds.cash_value(series, face, series.tax.issue_price_e4)
    return bonds.taxed_discount(series, face, price)
