"""The transactions of a verb, and their expansion for every verb but ``issue``."""

from __future__ import annotations

from hashlib import sha256
from typing import Final

import msgspec
from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.values.records import MAX_AMOUNT, Series
from scenarios.values.units import ten_thousandths
from scenarios.verbs.cash_accounts import CashAccounts
from scenarios.verbs.names import Names
from scenarios.verbs.prices import PAR
from scenarios.verbs.spec import DEADLINE_US, Lane, Need, Verb, VerbError
from scenarios.verbs.surroundings import Surroundings

FREEZE_ORDER: Final = "freeze"
"""The order reference of every freeze, by which ``unfreeze`` finds it."""


class Part(msgspec.Struct, frozen=True):
    """One transaction of a verb."""

    sender: str
    body: tx.AnyBody
    cosigners: tuple[str, ...] = ()
    at_us: int = 0
    """The earliest time for the transaction, until the planner has given it its own."""
    undo: tuple[Part, ...] = ()
    """The clean-up, if this is the last transaction of its verb that succeeds."""
    need: Need | None = None
    """The funds that the transaction takes, where its body doesn't state them as a debit."""
    reference: str = ""
    lane: Lane | None = None


def payment(names: Names, verb: Verb) -> list[Part]:
    """A transfer, which settles at once."""
    sender, body = names.transfer(verb.subject, str(verb.from_), str(verb.to))
    if verb.travel_data is not None:
        body = replace(body, travel_hash=travel_hash(verb.travel_data))
    return [Part(sender, body)]


def travel_hash(travel_data: str) -> bytes:
    """The hash that stands for a payment's ``travel_data`` on the ledger."""
    return sha256(travel_data.encode(errors="surrogatepass")).digest()


def sale(
    surroundings: Surroundings,
    names: Names,
    accounts: CashAccounts,
    verb: Verb,
    id_: str,
    at_us: int,
) -> list[Part]:
    """The proposal, the acceptance and the settlement of a trade."""
    goods = names.money(verb.subject, "sell")
    if verb.for_ is None:
        cash = _at_usual_price(surroundings, names.series.get(goods.asset), goods.amount, at_us)
    else:
        cash = names.money(verb.for_, "for")
    if cash.asset in names.series or cash.asset == goods.asset:
        raise VerbError("for", "expected cash, and in another currency if cash is sold")
    source = names.account(str(verb.from_), goods.asset, "from", "DVP_PROPOSE")
    target = names.account(str(verb.to), goods.asset, "to", "DVP_ACCEPT")
    payer = accounts.choose(verb, "to", cash.asset, at_us)
    payee = accounts.choose(verb, "from", cash.asset, at_us)
    seller, buyer = source.owner, target.owner
    proposal = tx.DvpPropose(
        id=id_,
        counterparty=buyer,
        delivery=tx.Leg(source.id, target.id, goods),
        payment=tx.Leg(payer.id, payee.id, cash),
        deadline_us=at_us + DEADLINE_US,
    )
    # The buyer cancels only if the seller can't, for example because it has been barred.
    cancel = tx.DvpCancel(id=id_)
    undo = (Part(seller, cancel), Part(buyer, cancel))
    return [
        Part(seller, proposal, undo=undo),
        Part(buyer, tx.DvpAccept(id=id_), undo=undo),
        Part(seller, tx.DvpSettle(id=id_)),
    ]


def _at_usual_price(
    surroundings: Surroundings, series: Series | None, quantity: int, at_us: int
) -> tx.Money:
    """The cash for a sale that states none."""
    problem = "`for` is missing; expected the cash that the buyer pays"
    if series is None:
        raise VerbError("for", problem)
    is_at_par = surroundings.sells_at_par and not series.metal
    price = surroundings.prices.get(series.id, PAR if is_at_par else None)
    if price is None:
        raise VerbError("for", f"{problem}, or a `price` on the series {series.id}")
    cash = surroundings.cost(series, quantity, ten_thousandths(price), surroundings.date_at(at_us))
    if not 0 < cash.amount <= MAX_AMOUNT:
        raise VerbError("for", f"{problem}, since the series' price gives no valid amount")
    return cash


def redemption(names: Names, verb: Verb) -> list[Part]:
    """The withdrawal of cash or of a commodity from the ledger."""
    money = names.money(verb.subject, "redeem")
    series = names.series.get(money.asset)
    sends = "COMMODITY_REDEEM" if series and series.metal else ""
    account = names.account(str(verb.from_), money.asset, "from", sends)
    if series is None:
        burn = tx.CashBurn(account=account.id, amount=money)
        return [Part(authority(names, verb), burn, (account.owner,))]
    if not series.metal:
        problem = f"{series.id} is repaid to all its holders on {series.maturity_date}"
        raise VerbError("redeem", f'{problem}; use the workload {{ kind = "coupons" }} for that')
    body = tx.CommodityRedeem(series=series.id, account=account.id, amount=money.amount)
    need = Need(account.id, series.id, money.amount)
    return [Part(account.owner, body, (authority(names, verb, "vault"),), need=need)]


def restraint(names: Names, verb: Verb) -> list[Part]:
    """The order of a ``freeze`` or an ``unfreeze``."""
    order = tx.FreezeOrder if verb.kind == "freeze" else tx.UnfreezeOrder
    if names.owner(verb.subject, verb.kind) == verb.subject:
        body = order(party=verb.subject, order=FREEZE_ORDER)
    else:
        body = order(account=verb.subject, order=FREEZE_ORDER)
    return [Part(authority(names, verb), body)]


def authority(names: Names, verb: Verb, role: str = "sbp") -> str:
    """The party that ``by`` names, or else the first one with a ledger role."""
    return names.with_role(role) if verb.by is None else names.owner(verb.by, "by")
