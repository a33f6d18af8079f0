"""The checks of new units that go straight into an account, and their value under the cap.

COMMODITY_MINT and a contract's mint share this code. A series is *private* if its issuer is not the
ministry. Neither a private series nor a ``token`` counts towards the cap on total issuance.
"""

from nodes.ledger.compliance import conditions
from nodes.ledger.compliance.halts import check_not_halted
from nodes.ledger.compliance.limits import check_holder_limits
from nodes.ledger.context import TxContext
from nodes.ledger.conventions.calendar import business_days_before
from nodes.ledger.instruments.metals import metal_cap_parts
from nodes.ledger.instruments.pricing import debt_cap_parts
from nodes.ledger.issuance.series import check_backing
from nodes.ledger.servicing.days import current_fx, current_price
from nodes.ledger.store.kinds import ATTESTATION
from nodes.ledger.values.codes import E_STALE_ATTEST, Refused
from nodes.ledger.values.records import Series


def check_mint(ctx: TxContext, series: Series, target: str, amount: int) -> None:
    """Refuse unless the account ``target`` may get ``amount`` of new units, apart from the cap."""
    check_not_halted(ctx, series.id)
    account = conditions.verified_account(ctx, target)
    conditions.check_inflow(ctx, account)
    conditions.check_holder(ctx, series, account, amount)
    check_holder_limits(ctx, series, None, account, amount)
    _check_attested(ctx, series)
    check_backing(ctx, series, amount)
    conditions.check_supply(ctx, series, amount)


def cap_parts_of_issue(ctx: TxContext, series: Series, amount: int) -> int:
    """Return the parts of a US cent that issuing ``amount`` would count against the cap.

    Raises ``Refused`` if the vault's attestation, or a needed price or exchange rate, is too old.
    """
    _check_attested(ctx, series)
    if not ctx.genesis.policies.has_cap or series.is_token or ctx.is_private(series):
        return 0
    if series.metal:
        price, fix = current_price(ctx, series.metal), current_fx(ctx)
        return metal_cap_parts(amount, price.price_e4, fix.per_usd, ctx.rules)
    per_usd = current_fx(ctx, series.currency).per_usd
    return debt_cap_parts(amount, per_usd, ctx.genesis.minor_per_unit(series.currency), ctx.rules)


def _check_attested(ctx: TxContext, series: Series) -> None:
    """E_STALE_ATTEST if a commodity's attestation is missing or too old."""
    if not series.has_vault:
        return
    days = ctx.genesis.policies.attestation_max_age_business_days
    oldest = business_days_before(ctx.today(), days, ctx.closed)
    attestation = ctx.get((ATTESTATION, series.id))
    if attestation is None or attestation.date < oldest:
        raise Refused(E_STALE_ATTEST, f"nothing attested for {series.id} since {oldest}")
