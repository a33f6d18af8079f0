"""Generates the business of series that the contract in ``governor.py`` governs.

This is part of the ``market`` workload, a fuzzer for the ledger. The contract mints, burns, vetoes
and declares payments on request. The central bank pays what is due on each day, often in *pages*:
parts that cover only a few accounts. Trades, freezes, seizures, moves, pledges and halts fall
between a declaration and its last page.

The plan's time is counted in *rounds*, of which each business day has several. A ``Cycle`` is a
cursor in them, and a ``Lot`` is an amount of a series in a trader's account.
"""

from collections.abc import Mapping
from datetime import timedelta
from decimal import Decimal
from typing import Final

import msgspec

from nodes.ledger import transactions as tx
from nodes.ledger.conventions.currencies import commodity_unit, decimal_places_of
from nodes.ledger.values.records import MAX_AMOUNT, Series
from scenarios.workload.market.credit import pledge_over_payment
from scenarios.workload.market.cycle import Cycle
from scenarios.workload.market.halts import halt_amid_deals
from scenarios.workload.market.participants import Lot
from scenarios.workload.market.plan import ROUNDS_PER_DAY, Plan
from scenarios.workload.market.servicing import plan_deal_around
from scenarios.workload.market.taxes import change_tax_rates

GOVERNOR: Final = "scenarios.workload.market.governor:Governor"
"""The ``code`` of the contract whose calls this module knows."""
INCOMES: Final = ("7/200", "1/30000000", "1/3", "0")
"""Cash per unit. The second is so small that some accounts get nothing."""
FRACTIONS: Final = ("1/2", "1/2", "1/3", "9/10", "9/10", "1")
PRICES: Final = ("1", "1", "203/200", "2/3", "3", "0")


def plan_governed_series(plan: Plan) -> None:
    """Plan the payments of each series that names a contract, and calls of the ``GOVERNOR``."""
    codes = {deployed.id: deployed.code for deployed in plan.genesis.contracts or ()}
    for series in plan.genesis.series:
        if not series.contract:
            continue
        if codes[series.contract] == GOVERNOR and len(plan.participants.traders) > 1:
            _plan_calls(plan, series)
        for day in range(plan.days):
            _pay_due(Cycle(plan, day * ROUNDS_PER_DAY + plan.pick(1, 1, 2)), series)


def _plan_calls(plan: Plan, series: Series) -> None:
    if not plan.one_in(5):  # Otherwise the issuer may default.
        held = sum(each.amount for each in plan.genesis.balances if each.asset == series.id)
        funds = min(MAX_AMOUNT, 4 * (held + 10 * _unit(series)))
        Cycle(plan, 1).fund(series.issuer_account, funds, series.currency)
    deals = (_income, _income, _redemption, _redemption, _mint, _burn, _veto, _daily_income)
    for _ in range(plan.stream.between(3, 7)):
        first = plan.stream.between(1, max(1, len(plan.rounds) - 2 * ROUNDS_PER_DAY))
        plan.stream.pick(deals)(Cycle(plan, first), series)


def _pay_due(cycle: Cycle, series: Series) -> None:
    """Plan a day's payment. Its small pages take several rounds, so units move between them."""
    plan = cycle.plan
    for _ in range(plan.pick(0, 1, 2)):
        cycle.send(plan.participants.sbp, tx.PayDue(series=series.id, limit=plan.pick(1, 2, 3)))
    if not plan.one_in(4):
        cycle.send(plan.participants.sbp, tx.PayDue(series=series.id))


def _income(cycle: Cycle, series: Series) -> None:
    plan = cycle.plan
    day = cycle.day + plan.pick(0, 0, 1, 2)
    due = plan.date_of(day)
    record = plan.pick(None, None, cycle.today, due - timedelta(1))
    _interfere(cycle, series, day)
    terms = {"per_unit": plan.pick(*INCOMES), "due": due, "record": record}
    _call_as_issuer(cycle, series, "income", {"series": series.id, **terms})


def _daily_income(cycle: Cycle, series: Series) -> None:
    _interfere(cycle, series, cycle.day + 2)
    terms = {"series": series.id, "per_unit": cycle.plan.pick("1/5000", "1/73")}
    _call_as_issuer(cycle, series, "pay_daily", terms)


def _redemption(cycle: Cycle, series: Series) -> None:
    plan = cycle.plan
    day = cycle.day + plan.pick(0, 1, 1, 2)
    terms = {
        "series": series.id,
        "fraction": plan.pick(*FRACTIONS),
        "price": plan.pick(*PRICES),
        "interest": plan.pick("0", *INCOMES),
        "due": plan.date_of(day) - timedelta(cycle.misses()),  # It may be past, or a holiday.
    }
    _interfere(cycle, series, day)
    _call_as_issuer(cycle, series, "redemption", terms)


def _mint(cycle: Cycle, series: Series) -> None:
    plan = cycle.plan
    amount = _money(plan, series, _unit(series) * plan.pick(1, 2, 5))
    _call_as_issuer(cycle, series, "issue", {"amount": amount, "to": plan.trader().id})


def _burn(cycle: Cycle, series: Series) -> None:
    lot = _lot(cycle, series)
    amount = _money(cycle.plan, series, lot.amount)
    cycle.send(lot.holder.id, _call(series, "cancel", {"amount": amount}))


def _veto(cycle: Cycle, series: Series) -> None:
    """Plan a time during which the contract refuses all transfers to one trader."""
    plan = cycle.plan
    party = plan.trader().id
    _interfere(cycle, series, cycle.day)
    _call_as_issuer(cycle, series, "veto", {"party": party, "applies": True})
    cycle.wait(plan.pick(2, 8))
    _call_as_issuer(cycle, series, "veto", {"party": party, "applies": False})


def _interfere(cycle: Cycle, series: Series, day: int) -> None:
    """Plan deals and orders that begin before a declaration, and end near business day ``day``."""
    plan, people = cycle.plan, cycle.plan.participants
    for _ in range(plan.stream.between(1, 3)):
        lot, earlier = _lot(cycle, series), Cycle(plan, max(1, cycle.round - plan.pick(0, 3, 5)))
        match plan.pick("deal", "deal", "deal", "deal", "hold", "move", "pledge", "tax", "halt"):
            case "hold":
                amount = _money(plan, series, lot.amount)
                earlier.send(lot.holder.id, _call(series, "keep", {"amount": amount}))
            case "move" if people.pvara:
                _move(Cycle(plan, day * ROUNDS_PER_DAY + plan.stream.between(1, 3)), lot)
            case "pledge" if not series.metal:
                pledge_over_payment(earlier, series, [lot], day)
            case "tax" if people.mof:
                change_tax_rates(earlier, series, [lot])
            case "halt" if people.treasury:
                halt_amid_deals(earlier, lot)
            case _:
                plan_deal_around(earlier, lot, day)


def _move(cycle: Cycle, lot: Lot) -> None:
    """Plan the licensor's order that moves a lot, with its coupons, to a new account."""
    plan, people, holder = cycle.plan, cycle.plan.participants, lot.holder
    opener = holder.custodian or holder.id
    target = plan.account_name(opener, "moved")
    Cycle(plan, 1).send(opener, tx.AccountOpen(id=target, owner=holder.id))
    amount = tx.Money(lot.series.id, lot.amount)
    # The reference "move" would promise that nothing frozen is taken, which no plan can know.
    order = plan.name("order")
    body = tx.ForcedTransfer(
        source=holder.securities, target=target, amount=amount, order=order, with_coupons=True
    )
    cycle.send(people.pvara, body, people.sbp)


def _lot(cycle: Cycle, series: Series) -> Lot:
    """A part of an opening holding. If none is left, it is a guess at what a trader has since."""
    return cycle.lot(series) or Lot(cycle.plan.trader(), series, _unit(series))


def _unit(series: Series) -> int:
    """The smallest amount that is minted. A token's is odd, so that fractions of it are rounded."""
    return 1_001 if series.metal else series.denomination


def _money(plan: Plan, series: Series, minor: int) -> dict[str, str]:
    """An amount of a series, as the argument of a call."""
    unit = commodity_unit(series.metal, series.unit) or series.currency
    places = decimal_places_of(unit, dict(plan.genesis.decimals))
    return {"amount": str(Decimal(f"{minor}e-{places}")), "asset": series.id}


def _call(series: Series, method: str, arguments: Mapping[str, object]) -> tx.ContractCall:
    text = msgspec.json.encode(arguments).decode()
    return tx.ContractCall(contract=series.contract or "", method=method, arguments=text)


def _call_as_issuer(
    cycle: Cycle, series: Series, method: str, arguments: Mapping[str, object]
) -> None:
    """Plan a call with the signatures that the state's series need; its near misses lack some."""
    people = cycle.plan.participants
    sender, *cosigners = filter(None, (people.mof, people.sbp))
    cycle.send(sender, _call(series, method, arguments), *cosigners)
