"""CASH_MINT and CASH_BURN of central-bank money, and TRANSFER of any asset."""

from __future__ import annotations

from nodes.ledger.codes import E_FUNDS, Refused
from nodes.ledger.compliance.conditions import check_covered, check_inflow, verified_account
from nodes.ledger.context import Act
from nodes.ledger.transactions import CashBurn, CashMint


def mint_cash(act: Act, body: CashMint) -> None:
    """CASH_MINT: credit a verified account, whose custodian must be allowed to accept assets."""
    _check_currency(act, body.amount.asset)
    account = verified_account(act, body.account)
    if account.custodian:
        check_inflow(act, account)
    act.mint(account.id, body.amount.asset, body.amount.amount)


def burn_cash(act: Act, body: CashBurn) -> None:
    """CASH_BURN: destroy free cash; the account's owner co-signs."""
    _check_currency(act, body.amount.asset)
    check_covered(act, body.account, body.amount.asset, body.amount.amount, E_FUNDS)
    act.burn(body.account, body.amount.asset, body.amount.amount)


def _check_currency(act: Act, asset: str) -> None:
    if asset not in act.genesis.currencies:
        raise Refused(E_FUNDS, f"{asset} is not a currency of this chain")
