"""Describes a settled deal in one line of text, such as ``ash transfers 5.00 USD to elm``.

A *deal* is one movement of value on the ledger: a quantity of an asset goes from the *giver*'s
account to the *taker*'s, and cash may go back. A coupon is recorded like a sale: the giver is the
holder of the security, and receives the cash from the taker, its issuer.
"""

from collections.abc import Callable
from decimal import Decimal
from fractions import Fraction
from typing import Final

from chainsim.support.text.amounts import Units
from chainsim.support.text.exchange_rates import rate_text
from chainsim.support.text.foreign import sanitise_line
from chainsim.support.text.subjects import Subjects
from consensus.support.decimals import decimal_context
from nodes.ledger.conventions.currencies import CURRENCIES, decimal_places_of
from nodes.ledger.outcomes.settled_deals import SettledDeal, SettledKind

DEAL_LINES: Final[dict[SettledKind, str]] = {
    "allotment": "{giver} issues {quantity} to {taker} for {cash}",
    "burn": "{sender} burns {quantity} held by {giver}",
    "buy-back": "{taker} buys back {quantity} from {giver} for {cash}",
    "claim": "{taker} pays {giver} {cash} for a coupon of {asset} that a late delivery missed",
    "coupon": "{taker} pays {giver} {income} of {cash} on {asset}",
    "credit": "{taker} draws {quantity} of credit",
    "mint": "{sender} mints {quantity} for {taker}",
    "move": "{sender} moves {quantity} from {giver} to {taker}",
    "other": "the ledger posts {quantity}",
    "payment": "{giver} pays {taker} {quantity} through the queue",
    "redemption": "{taker} redeems {quantity} from {giver} for {cash}",
    "repayment": "{giver} repays {quantity} of credit",
    "seizure": "an official order moves {quantity} from {giver} to {taker}",
    "tax": "{taker} receives {cash} of tax on the income of {giver} from {asset}",
    "trade": "{giver} sells {quantity} to {taker} for {cash}",
    "transfer": "{giver} transfers {quantity} to {taker}",
}
"""The template of the line for each kind of deal. ``sender`` is the party that sent the
transaction."""
_PRICES: Final = decimal_context(10)


def to_major_units(minor: int, asset: str, units: Units) -> Decimal:
    """Converts minor units of ``asset`` (such as cents) to major ones (dollars), without
    rounding."""
    return Decimal(
        f"{minor:d}E-{decimal_places_of(units.series.get(asset, asset), units.decimals)}"
    )


def price_of(deal: SettledDeal, units: Units) -> Decimal | None:
    """Returns the deal's cash to ten significant digits: per 100 of face value for debt, with any
    accrued interest, and otherwise per unit. Returns None if it exchanges no asset for cash."""
    if deal.cash is None or not deal.quantity or deal.asset == deal.currency:
        return None
    unit = units.series.get(deal.asset)
    is_debt = unit in CURRENCIES or unit in units.decimals  # its unit is a currency, not a weight
    cash = to_major_units(deal.cash * (100 if is_debt else 1), deal.currency, units)
    price = _PRICES.divide(cash, to_major_units(deal.quantity, deal.asset, units))
    return Decimal(f"{_PRICES.normalize(price):f}")


def deal_line(
    deal: SettledDeal,
    price: Decimal | None,
    sender: str,
    subjects: Subjects,
    name: Callable[[str], str] = str,
) -> str:
    """Formats a deal as ``oasis sells 100.00 KZT of BILL to lotus for 99.90 KZT at 99.9``.

    ``sender`` sent its transaction, ``subjects`` knows the accounts' owners and the assets' units,
    and ``name`` turns a party's id into the text to show.
    """
    units, accounts = subjects.units, (deal.giver, deal.taker)
    owners = [subjects.owners.get(account) for account in accounts]
    sides = []
    for account, owner in zip(accounts, owners, strict=True):
        # Name the owners. If one party owns both accounts, name the accounts instead.
        if owner and owners[0] != owners[1]:
            sides.append(name(owner))
        else:
            sides.append(f"account {account}" if account else "several accounts")
    quantity = units.text(deal.quantity or 0, deal.asset)
    if deal.asset == deal.currency:
        quantity = f"the proceeds of redeemed securities, {quantity},"
    cash = "" if deal.cash is None else units.text(deal.cash, deal.currency)
    line = DEAL_LINES[deal.kind].format(
        sender=name(sender),
        giver=sides[0],
        taker=sides[1],
        asset=deal.asset,
        quantity=quantity,
        cash=cash,
        income="an income" if deal.is_income else "a coupon",
    )
    if price is not None:
        is_exchange = deal.asset in CURRENCIES or deal.asset in units.decimals
        rate = (
            rate_text(Fraction(price), deal.currency, deal.asset) if is_exchange else f"{price:,f}"
        )
        line += f" at {rate}"
    if deal.tax:
        line += f", less {units.text(deal.tax, deal.currency)} of tax"
    if deal.contract:
        line += f", through {deal.contract}"
    return sanitise_line(line)
