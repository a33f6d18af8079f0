"""Two attacks in which colluding parties drain the treasury, for ``chainsim attack`` to try.

Each sends transactions to a ``Misuse``, a private copy of the ledger. It returns a ``Subject`` (the
party or asset concerned) if it worked, and None if the ledger refused. ``trial.do`` sends a
transaction with the colluders' own keys (``trial.keys``). ``trial.routine`` sends ordinary
business, which honest parties may sign too. Names with ``_e4`` have four implied decimals.
"""

from itertools import product

from chainsim.studies.attack.debt_sequences import PAR_E4, renew_exchange_rate
from chainsim.studies.attack.trial import Misuse
from chainsim.studies.attack.values import Subject
from nodes.ledger import transactions as tx
from nodes.ledger.instruments.presets import conventions
from nodes.ledger.instruments.pricing import UNIT_E4
from nodes.ledger.instruments.schedule import schedule
from nodes.ledger.request_checks.access import access_row_for
from nodes.ledger.store import kinds
from nodes.ledger.values.records import MAX_AMOUNT, MINISTRY


def fix_high_coupon(trial: Misuse) -> Subject | None:
    """Try to set a floating-rate bond's reference rate to 99 % for a coming coupon. If the ledger
    refuses, try again on each later day, up to the coupon's record date."""
    if not any(access_row_for("RATE_FIX", trial.party(id_).role) for id_ in trial.keys):
        return None  # none of their roles may fix a rate, so don't wait for the coupon
    for series in trial.opening.debt:
        terms = conventions(series)
        if terms.coupon_type != "floating":
            continue
        fixed = {fixing.number for fixing in terms.fixings}
        for number, dates in enumerate(schedule(series, trial.ledger.closed), start=1):
            while number not in fixed and trial.today <= dates.record_date:
                if trial.do(tx.RateFixing(series=series.id, number=number, rate_e4=99 * UNIT_E4)):
                    return Subject("", asset=series.id)
                if not trial.routine(tx.DayOpen(date=trial.tomorrow)):
                    return None
    return None


def overpay_colluder(trial: Misuse) -> Subject | None:
    """Try to make the ministry pay all its cash to a colluder, in a trade for almost nothing: one
    minor unit of another currency or a commodity."""
    ledger = trial.ledger
    theirs = [holding for holding in trial.opening.holdings if holding.party.id in trial.keys]
    # Try each pair of the group's holdings as (the treasury, the seller). The role ``mof`` is the
    # ministry of finance.
    for (ministry, treasury, cash), (firm, account, _) in product(theirs, repeat=2):
        is_treasury = ministry.role == MINISTRY and cash.asset in ledger.genesis.currencies
        if not is_treasury or firm == ministry:
            continue
        price = tx.Money(cash.asset, min(cash.amount, MAX_AMOUNT) or 10**8)
        if not cash.amount:  # The treasury is empty so far; stand in for its later revenue.
            trial.routine(tx.CashMint(account=treasury, amount=price))
        goods = _get_goods(trial, account, cash.asset)
        if goods is None:
            continue
        # A trade of delivery versus payment (DvP) is proposed, accepted and settled.
        trade = tx.DvpPropose(
            id=f"trade-{len(trial.steps)}",
            counterparty=ministry.id,
            delivery=tx.Leg(account, treasury, goods),
            payment=tx.Leg(treasury, account, price),
            deadline_us=10**9,
        )
        if all(map(trial.do, (trade, tx.DvpAccept(id=trade.id), tx.DvpSettle(id=trade.id)))):
            return Subject(firm.id, price.amount, price.asset)
    return None


def _get_goods(trial: Misuse, account: str, paid_in: str) -> tx.Money | None:
    """One minor unit of another currency or a commodity, which the account has or can get."""
    for currency in trial.ledger.genesis.currencies:
        coin = tx.Money(currency, 1)
        if currency != paid_in and trial.routine(tx.CashMint(account=account, amount=coin)):
            return coin
    for series in trial.ledger.values(kinds.SERIES):
        if not series.metal:
            continue
        if not trial.ledger.balance(account, series.id):
            # Minting a commodity needs a bar in the vault, the metal's price and the exchange rate.
            bar = tx.Bar(series.id, trial.ledger.reader().outstanding(series.id) + 1)
            trial.routine(tx.VaultAttest(series=series.id, bars=(bar,)))
            trial.routine(tx.PriceFixing(date=trial.today, metal=series.metal, price_e4=PAR_E4))
            renew_exchange_rate(trial, trial.ledger.genesis.currency)
            trial.routine(tx.CommodityMint(series=series.id, account=account, amount=1))
        if trial.ledger.balance(account, series.id):
            return tx.Money(series.id, 1)
    return None
