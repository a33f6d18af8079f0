"""The rows of the growth benchmark: one for each kind of workload, and one for each thing that
accumulates in the ledger or in a run.

A row is a function from a size to a scenario, and the first line of its docstring names the unit.
Entries accumulate over many blocks or days, so that a scan of them in each makes a row quadratic.
"""

from __future__ import annotations

import datetime
from collections.abc import Callable
from typing import Final

from tools.growth.parts import (
    BANKS,
    BOND,
    RATE,
    SCENARIO,
    START,
    THEN,
    Files,
    bond,
    crowd,
    dealers,
    metal,
    ms,
    scenario,
    script,
    steady,
    step,
    table,
    verb_scenario,
    workload,
)

_AUCTIONED: Final = "PIB-3Y-20AUG2023"
_PAYMENT: Final = 'source = "bank-a/cash", target = "bank-b/cash", amount = "1.00 PKR"'
_BY_SBP: Final = 'cosigners = ["sbp"],'
_TRADERS: Final = ["bank-a", "bank-b", "exchange-a", "exchange-b"]
_STATE: Final = (
    "".join(table("genesis.parties", id=it, role=it) for it in ("mof", "sbp", "vault"))
    + table("genesis.accounts", id="mof/cash", owner="mof", balance=["1000000.00 PKR"])
    + dealers(1)
)
"""A genesis for long runs: unlike the shipped ones, its calendar covers all years."""
_OPEN: Final = workload("days", count=1, pkr_per_usd=157.1)


def _scripted(steps: list[str], *tables: str) -> Files:
    """The steps on one business day, beside transfers that fill a block every 100 ms."""
    count = len(steps)
    traffic = workload(
        "transfers", rate="10/s", start="2s", stop=ms(2 + count / RATE), between=BANKS
    )
    return scenario(count / RATE, *tables, _OPEN, script(steps, start_s=2), traffic)


# Workloads


def requests(n: int) -> Files:
    """a plain request"""
    return scenario(n / RATE, steady("requests", n))


def transfers(n: int) -> Files:
    """a transfer"""
    return scenario(n / RATE, steady("transfers", n))


def steps(n: int) -> Files:
    """a script step"""
    return _scripted([step("bank-a", "TRANSFER", _PAYMENT)] * n)


def verbs(n: int) -> Files:
    """a verb"""
    payment = '[[workload.steps]]\nat = "{}"\npay = "1 PKR"\nfrom = "bank-a"\nto = "bank-b"\n'
    steps = "".join(payment.format(ms(2 + i / RATE)) for i in range(n))
    return scenario(n / RATE, workload("verbs") + steps)


def halts(n: int) -> Files:
    """a `halt` or `resume` without `at`, which waits for all earlier ones"""
    steps = [table("workload.steps", **{("halt", "resume")[i % 2]: BOND}) for i in range(n)]
    return verb_scenario(n, steps)


def moves(n: int) -> Files:
    """a customer that a `move` takes to another custodian, with cash and a bond"""
    customers = crowd(n, "1000.00 PKR", "100.00 PKR B", investors=True)
    move = table("workload.steps", at="2s", move="bank-a", to="bank-b")
    return verb_scenario(n / RATE, [move], bond("B"), customers)


def mints(n: int) -> Files:
    """an `issue` of one commodity, with its attestation"""
    mint = table("workload.steps", issue="1 tonne M", to="bank-a/cash")
    return verb_scenario(n, [mint] * n, metal("M"), _OPEN)


def tokens(n: int) -> Files:
    """a commodity that is issued to one party, and shown on that party's page"""
    issues = (table("workload.steps", issue=f"1 tonne M{i}", to="bank-a/cash") for i in range(n))
    files = verb_scenario(n, issues, *(metal(f"M{i}") for i in range(n)), _OPEN)
    return files | {THEN: "show bank-a"}


def epochs(n: int) -> Files:
    """a `configure`, with the empty blocks that end its epoch"""
    changes = (f"[[workload.steps]]\nconfigure.block_max_txs = {100 + i}\n" for i in range(n))
    return verb_scenario(2 * n, changes)


def backlog(n: int) -> Files:
    """a step that is held in an outage, and then is a round of its own"""
    outage = table("faults", kind="crash", nodes=["v0", "v1"], at="1s", for_=ms(2 + n / RATE))
    held = script([step("bank-a", "TRANSFER", _PAYMENT)] * n, start_s=2, wait="true")
    return scenario(n, _OPEN, held, outage)


def _log(n: int, header: str, row: Callable[[int], str], *tables: str) -> Files:
    """A log of ``n`` rows in the first half of the first day, of two."""
    day_s = 8 + n // 10
    first = datetime.datetime.combine(START, datetime.time(3))
    rows = (f"{first + datetime.timedelta(seconds=i * 43_200 // n)},{row(i)}\n" for i in range(n))
    plan = workload("days", count=2) + workload("log", rows="log.csv")
    files = scenario(2 * day_s, *tables, plan, day_s=day_s)
    return files | {"log.csv": f"Time,{header}\n{''.join(rows)}"}


def log(n: int) -> Files:
    """a payment of a replayed log"""
    header = "Reference,Sender,Receiver,Amount,Currency"
    return _log(n, header, lambda i: f"P{i},d{i % 20},d{(i + 7) % 20},10.00,PKR", dealers(20))


def days(n: int) -> Files:
    """a business day with an exchange rate"""
    plan = workload("days", count=n, pkr_per_usd=157.1, fx_after="300ms")
    return scenario(n, _STATE, plan, day_s=1, genesis="none")


def credit(n: int) -> Files:
    """a business day with a draw and a repayment"""
    bonds = table("genesis.accounts", id="d0/bonds", owner="d0", balance=["1000.00 PKR B"])
    plan = workload("days", count=n) + workload("intraday-credit", haircut=10)
    return scenario(2 * n, _STATE, bond("B"), bonds, plan, day_s=2, genesis="none")


def _auction(id_: str, bids: int, opens_s: float, closes_s: float, settles_s: float) -> str:
    prices = (95 + i % 4 / 4 for i in range(bids))
    lines = "".join(f'{{ amount = "100000.00 PKR", price = {it:.2f} }},\n' for it in prices)
    return workload(
        "auction",
        id=id_,
        series=_AUCTIONED,
        target=f"{(bids + 1) // 2}00000.00 PKR",
        opens=ms(opens_s),
        first_bid=ms(opens_s + 0.5),
        bid_interval=ms(1 / RATE),
        closes=ms(closes_s),
        allots=ms(closes_s + 0.5),
        settles=ms(settles_s),
        bids=f"[\n{lines}]",
    )


def bids(n: int) -> Files:
    """a bid in one auction"""
    day_s = n // RATE + 10
    plan = workload("days", count=2, pkr_per_usd=157.1) + _auction("a", n, 2, day_s - 4, day_s + 2)
    return scenario(2 * day_s, plan, day_s=day_s, genesis="sovereign")


def auctions(n: int) -> Files:
    """an auction of two bids"""
    day_s = n + 10
    plan = (_auction(f"a{i}", 2, 2 + i, 3.2 + i, day_s + 2 + i) for i in range(n))
    opened = workload("days", count=2, pkr_per_usd=157.1)
    return scenario(2 * day_s, opened, *plan, day_s=day_s, genesis="sovereign")


def _offer(id_: str, accounts: list[str], **fields: object) -> str:
    return workload("offer", series=id_, accounts=accounts, min_order="200.00 PKR", **fields)


def _orders(n: int, sent_by: str) -> Files:
    day_s = 2 * n // RATE + 10
    offer = _offer(
        "B", ["crowd"], amount=f"{n + 1}00.00 PKR", sent_by=sent_by, close=ms(day_s - 2), page=50
    )
    genesis = crowd(n, "300.00 PKR", investors=True) + bond("B")
    opened = workload("days", count=2, pkr_per_usd=157.1)
    return scenario(2 * day_s, genesis, opened, offer, day_s=day_s)


def orders(n: int) -> Files:
    """an order in one offer, sent by the custodian and settled in pages"""
    return _orders(n, "custodian")


def clients(n: int) -> Files:
    """an investor that orders from a client of its own"""
    return _orders(n, "owner")


def offers(n: int) -> Files:
    """an offer with one order"""
    day_s = n + 10
    times = ({"start": ms(2 + i), "close": ms(4 + i), "settle_after": ms(2 + i)} for i in range(n))
    plan = (_offer("B", ["client-3/main"], amount="200.00 PKR", **it) for it in times)
    opened = workload("days", count=2, pkr_per_usd=157.1)
    return scenario(2 * day_s, bond("B"), opened, *plan, day_s=day_s)


def holders(n: int) -> Files:
    """a holder that gets a coupon and is redeemed, in pages"""
    pages = -(-n // 50)
    day_s = 20 + pages
    genesis = bond("B", "2020-03-05", "2021-03-05") + crowd(n, "100.00 PKR B", investors=True)
    service = workload(
        "coupons", series=["B"], page=50, redeem_pages=pages, redeem_after=ms(day_s / 2)
    )
    return scenario(3 * day_s, genesis, workload("days", count=3), service, day_s=day_s)


def _series(n: int, issued: str, matures: str) -> str:
    held = [f"100.00 PKR B{i}" for i in range(n)]
    accounts = (
        table("genesis.accounts", id=f"{it}/many", owner=it, balance=held) for it in _TRADERS[:2]
    )
    return "".join((*(bond(f"B{i}", issued, matures) for i in range(n)), *accounts))


def coupons(n: int) -> Files:
    """a series that pays a coupon and is redeemed"""
    genesis = _series(n, "2020-03-05", "2021-03-05")
    service = workload("coupons", series=[f"B{i}" for i in range(n)])
    return scenario(60, genesis, workload("days", count=3), service, day_s=20)


def series(n: int) -> Files:
    """a series that is held over 20 business days"""
    genesis = _series(n, "2019-06-05", "2029-06-05")
    return scenario(20, genesis, workload("days", count=20), day_s=1)


def _trades(n: int, **fields: object) -> str:
    return steady("dvp", n, 20, series=BOND, between=_TRADERS, units=1, step="500ms", **fields)


def market_trades(n: int) -> Files:
    """a trade of the workload that chooses its own series and parties"""
    return scenario(n / 20, _OPEN, steady("trades", n, 20))


def trades(n: int) -> Files:
    """a trade that is proposed, accepted, and settled or cancelled"""
    return scenario(n / 20, _OPEN, _trades(n, cancel_one_in=5))


def commodity(n: int) -> Files:
    """a day on which metal is priced, attested, minted and redeemed"""
    genesis = table(
        "genesis.series",
        id="GOLD",
        instrument="commodity",
        metal="gold",
        issue_date=START,
        denomination="1 GOLD",
        issuer_account="mof/cash",
    )
    daily = workload(
        "commodity", series="GOLD", account="d0/cash", price=270000, mint=9, redeem=5, count=n
    )
    opened = workload("days", count=n, pkr_per_usd=157.1)
    return scenario(4 * n, _STATE, genesis, opened, daily, day_s=4, genesis="none")


def onboarding(n: int) -> Files:
    """an exchange that is licensed and registers five clients"""
    firms = "".join(table("genesis.parties", id=f"x{i}", role="vasp") for i in range(n))
    return scenario(40, firms, _OPEN, workload("onboarding", clients=5))


def evidence(n: int) -> Files:
    """a transfer while a validator signs conflicting votes, which are reported"""
    byzantine = table("faults", kind="byzantine", node="v3", behaviour="conflicting-votes")
    plan = steady("transfers", n, between=BANKS) + workload("evidence", from_="secp")
    return scenario(n / RATE, plan, byzantine)


def market(n: int) -> Files:
    """a life cycle of the generated market"""
    features = ["payments", "transfers", "trades", "queues", "fails", "auctions", "freezes"]
    plan = workload("market", stop="120s", cycles=n, features=features)
    return scenario(120, plan, day_s=20)


# The ledger's state


def parties(n: int) -> Files:
    """an investor that is listed in genesis and gets a claim, but sends nothing"""
    listed = (
        table("genesis.parties", id=f"i{i}", role="investor", custodian="bank-a") for i in range(n)
    )
    claim = 'subject = "i{}", topic = "accredited"'
    return _scripted([step("bank-a", "CLAIM_ADD", claim.format(i)) for i in range(n)], *listed)


def payers(n: int) -> Files:
    """a dealer with an account and a client, and one transfer"""
    return scenario(n / RATE, dealers(n), steady("transfers", n))


def registrations(n: int) -> Files:
    """a party that is registered during the run"""
    body = 'id = "i{}", role = "investor"'
    return _scripted([step("bank-a", "PARTY_REGISTER", body.format(i)) for i in range(n)])


def accounts(n: int) -> Files:
    """an account that one owner opens and funds"""
    opened = [step("bank-a", "ACCOUNT_OPEN", f'id = "a{i}", owner = "bank-a"') for i in range(n)]
    paid = (_PAYMENT.replace("bank-b/cash", f"a{i}") for i in range(n))
    return _scripted(opened + [step("bank-a", "TRANSFER", body) for body in paid])


def balances(n: int) -> Files:
    """an account in genesis that holds cash and a bond, with a block for every 200"""
    genesis = bond("B") + crowd(n, "100.00 PKR", "100.00 PKR B")
    return scenario(n / 2000, genesis, _OPEN, steady("transfers", n // 200 + 1, 10, between=BANKS))


def definitions(n: int) -> Files:
    """a series that is defined during the run"""
    body = (
        'id = "B{}", instrument = "pib", issue_date = 2021-03-04, maturity_date = 2031-03-04, '
        'coupon = 8, denomination = "100.00 PKR", issuer_account = "mof/cash"'
    )
    return _scripted([step("mof", "SERIES_DEFINE", body.format(i), _BY_SBP) for i in range(n)])


def queued_payments(n: int) -> Files:
    """a queued payment that is never funded"""
    between = [f"d{i}/cash" for i in range(20)]
    plan = steady("transfers", n, queue=True, between=between)
    return scenario(n / RATE, dealers(20, "100.00"), plan, genesis="cash")


def settled_payments(n: int) -> Files:
    """a queued payment that settles at once"""
    return scenario(n / RATE, steady("transfers", n, queue=True, between=BANKS))


def next_day_trades(n: int) -> Files:
    """a matched trade that waits for the next business day"""
    header = "Seller,Buyer,ISIN,Nominal,Amount,Currency,Settlement date"
    sides = ("bank-a,bank-b", "bank-b,bank-a")
    return _log(n, header, lambda i: f"{sides[i % 2]},{BOND},100000,99000.00,PKR,2021-03-04")


def _proposal(number: int) -> str:
    body = (
        f'id = "t{number}", counterparty = "bank-b", deadline = "1h", delivery = {{ source = '
        f'"bank-a/bonds", target = "bank-b/bonds", amount = "100000.00 PKR {BOND}" }}, payment = '
        '{ source = "bank-b/cash", target = "bank-a/cash", amount = "99000.00 PKR" }'
    )
    return step("bank-a", "DVP_PROPOSE", body)


def open_trades(n: int) -> Files:
    """a trade that is accepted, and stays reserved"""
    accepted = (step("bank-b", "DVP_ACCEPT", f'id = "t{i}"') for i in range(n))
    return _scripted([_proposal(i) for i in range(n)], script(accepted, start_s=3))


def freezes(n: int) -> Files:
    """an order that freezes an amount in one account"""
    body = 'account = "bank-a/cash", amount = "1.00 PKR", order = "o{}"'
    return _scripted([step("pvara", "FREEZE", body.format(i)) for i in range(n)])


def frozen_accounts(n: int) -> Files:
    """an account that is frozen"""
    body = 'account = "crowd/{0:05d}", order = "o{0}"'
    frozen = [step("pvara", "FREEZE", body.format(i + 1)) for i in range(n)]
    return _scripted(frozen, crowd(n, "1.00 PKR"))


def references(n: int) -> Files:
    """a transfer with a reference and approvals"""
    more = 'reference = "r{0}", approvals = {{ by = ["sbp"], deadline = "1h", nonce = {0} }},'
    return _scripted([step("bank-a", "TRANSFER", _PAYMENT, more.format(i)) for i in range(n)])


def fixings(n: int) -> Files:
    """a month of a floating-rate bond, with its business days, fixing and coupon"""
    floater = bond("B", "2021-03-02", "2071-03-02").replace('"pib"', '"bond"')
    floater += 'terms = { coupon_type = "floating", frequency = 12 }\n'
    holder = table("genesis.accounts", id="d0/bonds", owner="d0", balance=["100.00 PKR B"])
    fixes = (step("sbp", "RATE_FIX", f'series = "B", number = {i + 1}, rate = 7') for i in range(n))
    month = 21.74  # business days, of a second each
    service = workload("coupons", declare_after="200ms", pay_after="400ms", redeem_after="600ms")
    plan = workload("days") + script(fixes, 4, 1 / month) + service
    return scenario(n * month, _STATE, floater, holder, plan, day_s=1, genesis="none")


def holidays(n: int) -> Files:
    """a holiday that is added during the run"""
    dates = (datetime.date(2030, 1, 7) + datetime.timedelta(weeks=i) for i in range(n))
    return _scripted([step("sbp", "HOLIDAYS_ADD", f"dates = [{it}]") for it in dates])


# Faults


def _faults(n: int, kind: str, rate: int, *tables: str) -> Files:
    faults = (
        table("faults", kind=kind, node=f"v{1 + i % 3}", at=f"{2 + 3 * i}s", for_="1s")
        for i in range(n)
    )
    return scenario(3 * n, *tables, steady("transfers", 3 * rate * n, rate, between=BANKS), *faults)


def restarts(n: int) -> Files:
    """a crash and restart of a validator with 5,000 accounts, and three transfers"""
    return _faults(n, "crash", 1, crowd(5_000, "1000.00 PKR"))


def isolations(n: int) -> Files:
    """a fault that cuts off a validator, and twelve transfers"""
    return _faults(n, "isolate", 4)


def view_changes(n: int) -> Files:
    """a crash of the primary, and ten transfers"""
    crashes = table("faults", kind="crash", node="primary", at="2s", for_="6s", every="10s")
    return scenario(10 * n, steady("transfers", 10 * n, 1, between=BANKS), crashes)


def stalls(n: int) -> Files:
    """a minute in which 7 of 19 validators are silent, and a transfer waits"""
    silent = str([f"v{index}" for index in range(7)])
    fault = table(
        "faults", kind="byzantine", behaviour="silent", nodes=silent, at="0s", for_=f"{n}m"
    )
    files = scenario(60 * n, steady("transfers", 1, 1, between=BANKS), fault, validators=19)
    # More validators are Byzantine than the protocol tolerates, which a scenario must acknowledge.
    return {SCENARIO: 'expect.safety = "ignore"\n' + files[SCENARIO]}


def validators(n: int) -> Files:
    """a validator, in 20 blocks; messages grow with the square of their number"""
    return scenario(2, steady("transfers", 20, 10), validators=n)


# Commands that repeat a run


def reported_payers(n: int) -> Files:
    """a dealer with one transfer, in the run and in its report"""
    return payers(n) | {THEN: "report"}


def priced_validators(n: int) -> Files:
    """a validator, in the run and in its `costs`"""
    return validators(n) | {THEN: "costs"}


_SIZES: Final[dict[Callable[[int], Files], int]] = {
    transfers: 200,
    requests: 200,
    steps: 150,
    verbs: 200,
    halts: 50,
    moves: 100,
    mints: 40,
    tokens: 25,
    epochs: 5,
    backlog: 40,
    log: 120,
    days: 50,
    credit: 10,
    bids: 160,
    auctions: 14,
    orders: 100,
    clients: 80,
    offers: 20,
    holders: 500,
    coupons: 60,
    series: 120,
    trades: 50,
    market_trades: 50,
    commodity: 16,
    onboarding: 30,
    evidence: 150,
    market: 25,
    parties: 160,
    payers: 120,
    registrations: 120,
    accounts: 80,
    balances: 1_500,
    definitions: 100,
    queued_payments: 100,
    settled_payments: 120,
    next_day_trades: 40,
    open_trades: 70,
    freezes: 100,
    frozen_accounts: 150,
    references: 100,
    fixings: 4,
    holidays: 100,
    restarts: 10,
    isolations: 8,
    view_changes: 6,
    stalls: 5,
    validators: 6,
    reported_payers: 50,
    priced_validators: 4,
}

ROWS: Final = {make.__name__.replace("_", "-"): (make, n) for make, n in _SIZES.items()}
"""Each row's function and its N, by name. 10 N units take about 2 s of CPU."""

SUPERLINEAR: Final = frozenset({"validators", "priced-validators"})
"""The rows to which the goal doesn't apply."""
