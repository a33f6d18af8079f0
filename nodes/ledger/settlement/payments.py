"""CASH_MINT and CASH_BURN of central-bank money or tokens, and TRANSFER of any asset."""

from __future__ import annotations

from nodes.ledger.compliance.conditions import (
    check_covered,
    check_denomination,
    check_inflow,
    check_rules,
    check_travel_rule,
    verified_account,
)
from nodes.ledger.compliance.minters import check_authority
from nodes.ledger.context import TxContext
from nodes.ledger.values.bodies import Body, DealStep, Digest, Leg, Money, Name, OneLeg
from nodes.ledger.values.codes import E_FREE_BAL, E_FUNDS, E_ROLE, Refused

__all__ = ["CashBurn", "CashMint", "Transfer"]


class CashMint(Body, frozen=True, kw_only=True, tag="CASH_MINT"):
    """Creates central-bank money, or a cash token that the sender is authorised to mint."""

    DEAL = DealStep("mint", "settles")
    LINE = "mint {amount} into {account}"
    TRAITS = ("payment", "neutral")
    NOUN = RESTRAINT = None

    account: Name
    amount: Money
    physical: bool = False
    """Whether the cash was paid in as banknotes."""

    def legs(self) -> tuple[Leg, ...]:
        return (Leg("", self.account, self.amount),)


def mint_cash(ctx: TxContext, body: CashMint) -> None:
    """CASH_MINT: credit a verified account, whose custodian must be allowed to accept assets."""
    _check_currency(ctx, body.amount.asset)
    check_authority(ctx, body.amount.asset, body.amount.amount)
    account = verified_account(ctx, body.account)
    if account.custodian:
        check_inflow(ctx, account)
    ctx.mint(account.id, body.amount.asset, body.amount.amount)


class CashBurn(Body, frozen=True, kw_only=True, tag="CASH_BURN"):
    """Destroys central-bank money or a cash token; the account's owner co-signs."""

    DEAL = DealStep("burn", "settles")
    LINE = "burn {amount} in {account}"
    TRAITS = ("payment", "neutral")
    NOUN = RESTRAINT = None

    account: Name
    amount: Money
    physical: bool = False

    def legs(self) -> tuple[Leg, ...]:
        return (Leg(self.account, "", self.amount),)


def burn_cash(ctx: TxContext, body: CashBurn) -> None:
    """CASH_BURN: destroy free cash; the account's owner co-signs."""
    _check_currency(ctx, body.amount.asset)
    check_authority(ctx, body.amount.asset, 0)
    check_covered(ctx, body.account, body.amount.asset, body.amount.amount, E_FUNDS)
    ctx.burn(body.account, body.amount.asset, body.amount.amount)


def _check_currency(ctx: TxContext, asset: str) -> None:
    if asset not in ctx.genesis.currencies:
        raise Refused(E_FUNDS, f"{asset} is not a currency of this chain")


class Transfer(OneLeg, frozen=True, kw_only=True, tag="TRANSFER"):
    """Moves free cash or securities out of the sender's own account."""

    DEAL = DealStep("transfer", "settles")
    LINE = "pay {target:owner} {amount}[ from {source:foreign}]"
    TRAITS = ("payment", "neutral")
    NOUN = "transfer"
    RESTRAINT = None

    travel_hash: Digest | None = None
    """The salted SHA-256 hash of the payer's and payee's details (IVMS101 format). Cash transfers
    between exchanges need it if they reach the policy ``travel_rule_threshold``."""


def transfer(ctx: TxContext, body: Transfer) -> None:
    """TRANSFER: move a free amount between verified accounts, subject to compliance rules."""
    asset, amount = body.amount.asset, body.amount.amount
    source = verified_account(ctx, body.source)
    if source.owner != ctx.sender.id:
        raise Refused(E_ROLE, f"{ctx.sender.id} doesn't own {source.id}")
    target = verified_account(ctx, body.target)
    check_inflow(ctx, target)
    check_denomination(ctx, asset, amount)
    check_covered(ctx, source.id, asset, amount, E_FREE_BAL)
    check_rules(ctx, asset, source, target, amount)
    check_travel_rule(ctx, source, target, asset, amount, body.travel_hash)
    ctx.move(asset, amount, (source.id, "free"), (target.id, "free"))
