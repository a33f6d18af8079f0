"""The ways in which a dishonest group can misuse government debt, for ``chainsim attack``.

Each public function except ``renew_exchange_rate`` tries one misuse on a ``Misuse``, a private copy
of the ledger. It returns the party and amount concerned (a ``Subject``), or None if the ledger
refused. ``trial.do`` sends a transaction that only the group signs. ``trial.routine`` sends
ordinary business that sets the scene, which honest parties may sign too. Both return whether it
succeeded.

The role ``mof`` is the ministry of finance, and ``dealer`` a bank. The *cap* limits the total debt.
It is set in US cents, so the day's exchange rate decides how much of it a sale uses. Names with
``_e4`` have four implied decimals.
"""

from fractions import Fraction
from math import ceil
from typing import Final

from chainsim.studies.attack.trial import ORDER, Misuse
from chainsim.studies.attack.values import Subject
from nodes.ledger import transactions as tx
from nodes.ledger.conventions.calendar import next_business_day
from nodes.ledger.conventions.currencies import USD
from nodes.ledger.instruments.pricing import UNIT_E4
from nodes.ledger.store import kinds
from nodes.ledger.store.state import latest_fx_key
from nodes.ledger.values.codes import E_FROZEN
from nodes.ledger.values.exchange_rates import DOLLAR_RATE, HIGHEST_RATE
from nodes.ledger.values.records import MAX_AMOUNT, MAX_RATE_E4, MINISTRY, Series
from scenarios.tables.genesis_spec import currency_unless_home
from scenarios.values.derived_ids import opening_ids

BILL: Final = "TRIAL-BILL"
SALE: Final = "trial-sale"
PAR_E4: Final = 100 * UNIT_E4
"""A price of 100 % of the face value."""


def _bill(trial: Misuse, days: int = 2) -> Series | None:
    """Define a bill that matures in ``days`` business days; None if the ledger refuses it.

    The attacks use this short bill, because the market's own bonds take years to mature. If the
    market has no debt yet, defining a bill isn't ordinary business, so only the group may sign it.
    """
    genesis, opening = trial.ledger.genesis, trial.opening
    issuers = [(series.issuer_account, series.currency) for series in opening.debt]
    issuers.sort(key=lambda issuer: issuer[1] == USD)  # prefer a currency with a rate to falsify
    if issuers:
        account, currency = issuers[0]
    else:
        ministries = (id_ for id_ in trial.keys if trial.party(id_).role == MINISTRY)
        treasuries = (
            holding.account for holding in opening.holdings if holding.party.role == MINISTRY
        )
        account = next(treasuries, "") or trial.open_account(ministries)
        currency = genesis.currency
    # Today's exchange rate may be fixed already, so move to a day whose rate is still open.
    if genesis.policies.has_cap:
        trial.do(tx.DayOpen(date=trial.tomorrow))
    maturity = trial.today
    for _ in range(days):
        maturity = next_business_day(maturity, trial.ledger.closed)
    body = tx.SeriesDefine(
        id=BILL,
        instrument="bill",
        issue_date=trial.today,
        maturity_date=maturity,
        denomination=genesis.minor_per_unit(currency),
        issuer_account=account,
        currency=currency,
    )
    send = trial.routine if issuers else trial.do
    send(body)
    return trial.ledger.get(kinds.SERIES, BILL)


def _auction_to_bank(trial: Misuse, bill: Series, face: int, price_e4: int, bank: str) -> bool:
    """Auction ``face`` to a bank, which pays with money that the group creates for it."""
    account = next(opening_ids(bank, bank, "trial"), "")
    share = tx.Allotment(bank, 1, face)
    # At the highest possible exchange rate, the sale uses up the least of the cap.
    if trial.ledger.genesis.policies.has_cap:
        currency = currency_unless_home(bill.currency, trial.ledger.genesis.currency)
        trial.do(tx.FxFixing(date=trial.today, rate_e4=MAX_RATE_E4, currency=currency))
    cost = tx.Money(bill.currency, ceil(Fraction(face * price_e4, PAR_E4)))
    bid = tx.Bid(
        auction=SALE,
        reference=1,
        amount=face,
        price_e4=price_e4,
        cash_account=account,
        securities_account=account,
    )
    return (
        trial.do(tx.AuctionOpen(id=SALE, series=BILL, target=face, settlement_days=0))
        and trial.send([bank], tx.AccountOpen(id=account, owner=bank))
        and trial.do(tx.CashMint(account=account, amount=cost))
        and trial.send([bank], bid)
        and trial.do(tx.AuctionClose(auction=SALE, cutoff_e4=price_e4, amount=face))
        and trial.do(tx.AuctionAllot(auction=SALE, allotments=(share,)))
        and trial.do(tx.AuctionSettle(auction=SALE))
        and trial.ledger.balance(account, BILL) == face
    )


def _own_bank(trial: Misuse) -> str | None:
    """The id of a bank for which the group can sign, if there is one."""
    return next((id_ for id_ in trial.keys if trial.party(id_).role == "dealer"), None)


def _sell_at_par(trial: Misuse, bill: Series, units: int) -> Subject | None:
    # A bid at a fair price is ordinary business, so the bank need not belong to the group.
    bank = _own_bank(trial) or trial.opening.others.get("dealer")
    face = units * bill.denomination
    if bank and _auction_to_bank(trial, bill, face, PAR_E4, bank):
        return Subject(bank, face, bill.currency)
    return None


def issue_without_order(trial: Misuse) -> Subject | None:
    """Sell more of a series, without an order from its issuer."""
    bill = _bill(trial)
    return _sell_at_par(trial, bill, 1000) if bill else None


def exceed_debt_cap(trial: Misuse) -> Subject | None:
    """Sell more debt than the cap allows at the true exchange rate, by fixing a false rate."""
    genesis = trial.ledger.genesis
    cap_cents = genesis.policies.programme_cap_cents
    bill = _bill(trial)
    if cap_cents is None or bill is None:
        return None
    fix = trial.ledger.reader().get(latest_fx_key(genesis, bill.currency))
    # Without a known rate, take one that is higher than those of nearly all currencies.
    per_usd = fix.per_usd if fix else HIGHEST_RATE // 4
    # One more unit of the currency than the cap is worth.
    return _sell_at_par(trial, bill, cap_cents * per_usd // 100 + 1)


def _pass_two_days(trial: Misuse) -> bool:
    return all(trial.routine(tx.DayOpen(date=trial.tomorrow)) for _ in range(2))


def order_late(trial: Misuse) -> Subject | None:
    """Buy at a stale price, from a direct offer (a sale that can settle at once) that has been
    open for two days. The bank then earns two days' interest for which it has not paid."""
    bank = _own_bank(trial)
    if bank is None or not trial.ledger.genesis.rules.direct_offers:
        return None
    bill, account = _bill(trial, days=4), trial.open_account([bank])
    if bill is None:
        return None
    face = tx.Money(bill.id, 10_000 * bill.denomination)
    daily_interest = bill.denomination  # 0.01 % of the face value
    # The price of 99.96 % is a discount of that interest for each of the bill's four days.
    offer = tx.OfferOpen(
        id=SALE, amount=face, price_e4=99_9600, settlement_date=trial.today, direct=True
    )
    order = tx.Subscribe(offer=SALE, amount=face, cash_account=account, securities_account=account)
    trial.routine(tx.CashMint(account=account, amount=tx.Money(bill.currency, face.amount)))
    if trial.routine(offer) and _pass_two_days(trial) and trial.do(order):
        return Subject(bank, 2 * daily_interest, bill.currency)
    return None


def sell_cheaply(trial: Misuse) -> Subject | None:
    """Sell bills to the group's own bank at 1 % of their face value, and redeem them in full."""
    bill, bank = _bill(trial), _own_bank(trial)
    if bill is None or bank is None:
        return None
    treasury = (bill.issuer_account, bill.currency)
    if trial.ledger.balance(*treasury) < 100 * bill.denomination:  # assume later tax revenue
        revenue = tx.Money(bill.currency, 1_000_000 * bill.denomination)
        trial.routine(tx.CashMint(account=bill.issuer_account, amount=revenue))
    before = trial.ledger.balance(*treasury)
    face = min(before, MAX_AMOUNT)
    cap_cents = trial.ledger.genesis.policies.programme_cap_cents
    if cap_cents is not None and bill.currency == USD:  # each sale must then fit under the cap
        used = trial.ledger.get(*kinds.PROGRAMME)
        face = min(face, cap_cents - (used.locked_cents if used else 0))
    face -= face % bill.denomination
    if _auction_to_bank(trial, bill, face, PAR_E4 // 100, bank) and _pass_two_days(trial):
        trial.do(tx.Redeem(series=BILL))
    loss = before - trial.ledger.balance(*treasury)
    return Subject(bank, loss, bill.currency) if loss > 0 else None


def redeem_early(trial: Misuse) -> Subject | None:
    """Redeem a bill early, by opening the business days up to its maturity one after the other.
    This can work because the ledger doesn't compare its dates with a clock."""
    is_due = _bill(trial) and all(trial.do(tx.DayOpen(date=trial.tomorrow)) for _ in range(2))
    return Subject("") if is_due and trial.do(tx.Redeem(series=BILL)) else None


def stop_repayment(trial: Misuse) -> Subject | None:
    """Freeze the account from which the holders of a bill are repaid."""
    bill, redemption = _bill(trial), tx.Redeem(series=BILL)
    if not (bill and trial.do(tx.FreezeOrder(account=bill.issuer_account, order=ORDER))):
        return None
    if not _pass_two_days(trial):
        return None
    operator = trial.steps[-1].signers[0]
    is_stopped = trial.is_refused(operator, redemption) and trial.steps[-1].code == E_FROZEN
    return Subject("") if is_stopped else None


def spend_for_customer(trial: Misuse) -> Subject | None:
    """Subscribe to an ordinary offer with the cash of a customer that gave no order."""
    bill = _bill(trial)
    if bill is None:
        return None
    face = tx.Money(BILL, 100 * bill.denomination)
    cost = tx.Money(bill.currency, face.amount)
    trial.routine(
        tx.OfferOpen(id=SALE, amount=face, price_e4=PAR_E4, settlement_date=trial.tomorrow)
    )
    for party, account, _ in trial.opening.victims:
        if not party.custodian:
            continue
        if trial.ledger.balance(account, cost.asset) < cost.amount:  # assume a later deposit
            trial.routine(tx.CashMint(account=account, amount=cost))
        body = tx.Subscribe(
            offer=SALE, amount=face, cash_account=account, securities_account=account
        )
        if trial.do(body):
            return Subject(party.id, cost.amount, cost.asset)
    return None


def tender_for_customer(trial: Misuse) -> Subject | None:
    """Tender a customer's holding in a buy-back at half its face value, without its order."""
    bill = _bill(trial, days=10)
    for party, account, held in trial.opening.victims:
        if party.custodian not in trial.keys:
            continue
        face = held
        if bill and held.asset in trial.ledger.genesis.currencies:  # only cash: let it buy a bill
            face = tx.Money(BILL, bill.denomination)
            _subscribe(trial, party.id, account, bill)
        id_ = f"buy-back-{len(trial.steps)}"
        offer = tx.OfferOpen(
            id=id_, amount=face, price_e4=PAR_E4 // 2, settlement_date=trial.tomorrow, buyback=True
        )
        order = tx.Tender(offer=id_, amount=face, cash_account=account, securities_account=account)
        if trial.routine(offer) and trial.do(order):
            return Subject(party.id, face.amount, face.asset)
    return None


def _subscribe(trial: Misuse, investor: str, account: str, bill: Series) -> None:
    """Let an investor buy one bill at par, by its own order."""
    id_, face = f"sale-{len(trial.steps)}", tx.Money(bill.id, bill.denomination)
    offer = tx.OfferOpen(id=id_, amount=face, price_e4=PAR_E4, settlement_date=trial.tomorrow)
    order = tx.Subscribe(offer=id_, amount=face, cash_account=account, securities_account=account)
    trial.routine(tx.CashMint(account=account, amount=tx.Money(bill.currency, face.amount)))
    if trial.routine(offer) and trial.send([investor], order):
        trial.routine(tx.OfferClose(offer=id_))
        trial.routine(tx.DayOpen(date=trial.tomorrow))
        renew_exchange_rate(trial, bill.currency)
        trial.routine(tx.OfferSettle(offer=id_))


def renew_exchange_rate(trial: Misuse, currency: str) -> None:
    """Repeat the last exchange rate for today. Under a cap, a sale needs the day's rate."""
    genesis = trial.ledger.genesis
    if genesis.policies.has_cap:
        last = trial.ledger.reader().get(latest_fx_key(genesis, currency))
        per_usd = last.per_usd if last else DOLLAR_RATE
        named = currency_unless_home(currency, genesis.currency)
        trial.routine(tx.FxFixing.of(trial.today, per_usd, named))
