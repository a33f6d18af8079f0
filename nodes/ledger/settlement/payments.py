"""Creates, destroys and moves money: the transactions CASH_MINT, CASH_BURN and TRANSFER.

Each transaction has a class for its content (see ``Body`` for the upper-case attributes) and a
handler. ``execution`` calls the handler once the sender's role and co-signers have been checked. A
handler refuses by raising ``Refused``, which discards all that it has written to ``ctx``. Every
validator runs the same handlers, and the first check that fails decides the code in the receipt. So
reordering the checks would change the results of existing chains.

Only the *free* part of a balance can be spent. The rest is reserved for trades, frozen by an
authority, or pledged for credit.
"""

from nodes.ledger.compliance.conditions import (
    check_denomination,
    check_funds,
    check_inflow,
    check_spendable,
    check_transfer_rules,
    check_travel_rule,
    verified_account,
)
from nodes.ledger.compliance.minters import check_may_mint
from nodes.ledger.context import TxContext
from nodes.ledger.values.bodies import Body, DealStep, Digest, Leg, Money, Name, OneLeg
from nodes.ledger.values.codes import E_FREE_BAL, E_FUNDS, E_ROLE, Refused
from nodes.ledger.values.market_records import Lot
from nodes.ledger.values.records import Account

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
    # Securities are created only by issuing them, which also counts them as debt.
    _check_currency(ctx, body.amount.asset)
    # The role alone doesn't say which currency the sender may create, or how much of it.
    check_may_mint(ctx, body.amount.asset, body.amount.amount)
    account = verified_account(ctx, body.account)
    # A custodian is the bank or exchange that keeps an investor's account. Without this check,
    # minting would bring money to a custodian that may no longer receive transfers.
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
    """Whether the cash was paid out as banknotes."""

    def legs(self) -> tuple[Leg, ...]:
        return (Leg(self.account, "", self.amount),)


def burn_cash(ctx: TxContext, body: CashBurn) -> None:
    """CASH_BURN: destroy free cash; the account's owner co-signs."""
    _check_currency(ctx, body.amount.asset)
    # Only a party that may mint this currency may burn it. The amount is 0, because burning uses up
    # none of a minter's allowance.
    check_may_mint(ctx, body.amount.asset, 0)
    # Burning reserved or frozen cash would leave a trade unfunded, or defeat a freeze.
    check_spendable(ctx, body.account, body.amount.asset, body.amount.amount, E_FUNDS)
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
    # The signature proves who the sender is, but not that the account is the sender's. Without this
    # check, any party could spend any other party's money.
    if source.owner != ctx.sender.id:
        raise Refused(E_ROLE, f"{ctx.sender.id} doesn't own {source.id}")
    lot = Lot(source.id, body.target, asset, amount)
    check_transfer(ctx, source, lot, has_travel_data=body.travel_hash is not None)
    # One call posts both the debit and the credit, so a transfer can't change the asset's supply.
    ctx.move(asset, amount, (source.id, "free"), (body.target, "free"))


def check_transfer(
    ctx: TxContext, source: Account, lot: Lot, *, has_travel_data: bool, held: int | None = None
) -> None:
    """Judge a payment out of the verified account ``source``, whether its owner sends it or a
    contract makes it out of a hold with ``held`` left. A payment that passes is counted towards the
    payer's limits."""
    target = verified_account(ctx, lot.target)
    # An exchange whose licence doesn't allow custody must not receive assets, even for customers.
    check_inflow(ctx, target)
    # Securities exist only in multiples of their denomination; cash can have any amount.
    check_denomination(ctx, lot.asset, lot.amount)
    # There are no overdrafts. Checking only the free part also keeps the payer from spending what
    # it has already promised in a trade.
    check_funds(ctx, source, lot, E_FREE_BAL, held)
    # The travel rule against money laundering: a large payment of cash between exchanges must
    # identify its payer and payee. The ledger gets only a hash, so that it stores no personal data.
    check_travel_rule(ctx, source, target, lot.asset, lot.amount, has_travel_data=has_travel_data)
    # A series can restrict who may hold and transfer it. This check also counts the amount towards
    # the payer's transfer limit, or many small transfers could get round that limit.
    check_transfer_rules(ctx, lot.asset, source, target, lot.amount)
