"""The rows of the growth benchmark that make a workload or a script longer.

The benchmark compares the cost of one unit of work in a small and a large run. Each function builds
a scenario with ``n`` units, and its docstring names the unit for the printed table.
"""

from datetime import date, timedelta
from typing import Final

from tools.growth.parts import (
    BANKS,
    BOND,
    LONG_GENESIS,
    OPEN_DAY,
    PAYMENT,
    RATE,
    SCENARIO,
    START,
    THEN,
    Files,
    bond,
    crowd,
    dealers,
    logged,
    metal,
    ms,
    scenario,
    script,
    scripted,
    steady,
    step,
    table,
    verb_scenario,
    workload,
)

_AUCTIONED: Final = "PIB-3Y-20AUG2023"
_TRADERS: Final = ["bank-a", "bank-b", "exchange-a", "exchange-b"]


def requests(n: int) -> Files:
    """a plain request"""
    return scenario(n / RATE, steady("requests", n))


def transfers(n: int) -> Files:
    """a transfer"""
    return scenario(n / RATE, steady("transfers", n))


def steps(n: int) -> Files:
    """a script step"""
    return scripted([step("bank-a", "TRANSFER", PAYMENT)] * n)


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


def repeated_moves(n: int) -> Files:
    """a `move` of one investor, who goes back and forth between two banks"""
    investor = crowd(1, "1000.00 PKR", investors=True)
    banks = ("bank-b", "bank-a")
    steps = [table("workload.steps", move="crowd-00001", to=banks[i % 2]) for i in range(n)]
    return verb_scenario(2 * n, steps, investor)


def mints(n: int) -> Files:
    """an `issue` of one commodity, with its attestation"""
    mint = table("workload.steps", issue="1 tonne M", to="bank-a/cash")
    return verb_scenario(n, [mint] * n, metal("M"), OPEN_DAY)


def tokens(n: int) -> Files:
    """a commodity that is issued to one party, and shown on that party's page"""
    issues = (table("workload.steps", issue=f"1 tonne M{i}", to="bank-a/cash") for i in range(n))
    files = verb_scenario(n, issues, *(metal(f"M{i}") for i in range(n)), OPEN_DAY)
    return files | {THEN: "show bank-a"}


def epochs(n: int) -> Files:
    """a `configure`, with the empty blocks that end its epoch"""
    changes = (f"[[workload.steps]]\nconfigure.block_max_txs = {100 + i}\n" for i in range(n))
    return verb_scenario(2 * n, changes)


def backlog(n: int) -> Files:
    """a step that is held in an outage, and then is a round of its own"""
    outage = table("faults", kind="crash", nodes=["v0", "v1"], at="1s", for_=ms(2 + n / RATE))
    held = script([step("bank-a", "TRANSFER", PAYMENT)] * n, start_s=2, wait="true")
    return scenario(n, OPEN_DAY, held, outage)


def log(n: int) -> Files:
    """a payment of a replayed log"""
    header = "Reference,Sender,Receiver,Amount,Currency"
    return logged(n, header, lambda i: f"P{i},d{i % 20},d{(i + 7) % 20},10.00,PKR", dealers(20))


def days(n: int) -> Files:
    """a business day with an exchange rate"""
    plan = workload("days", count=n, pkr_per_usd=157.1, fx_after="300ms")
    return scenario(n, LONG_GENESIS, plan, day_s=1, genesis="none")


def prices(n: int) -> Files:
    """a business day with a new exchange rate from a published series"""
    days = (date(2020, 1, 1) + timedelta(number) for number in range(2 * n))
    values = ", ".join(f"{day} = {150 + number % 7}" for number, day in enumerate(days))
    replay = workload("prices", series="PKR", as_="per_usd")
    plan = workload("days", count=n) + f"{replay}from = 2020-01-01\nvalues = {{ {values} }}\n"
    return scenario(n, LONG_GENESIS, plan, day_s=1, genesis="none")


def credit(n: int) -> Files:
    """a business day with a draw and a repayment"""
    bonds = table("genesis.accounts", id="d0/bonds", owner="d0", balance=["1000.00 PKR B"])
    plan = workload("days", count=n) + workload("intraday-credit", haircut=10)
    return scenario(2 * n, LONG_GENESIS, bond("B"), bonds, plan, day_s=2, genesis="none")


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
    return scenario(n / 20, OPEN_DAY, steady("trades", n, 20))


def rate_changes(n: int) -> Files:
    """a change of the rate of trades, as the dashboard saves it, and four trades"""
    parts = (workload("trades", rate="4/s", start=f"{1 + i}s", stop=f"{2 + i}s") for i in range(n))
    return scenario(n, OPEN_DAY, *parts)


def trades(n: int) -> Files:
    """a trade that is proposed, accepted, and settled or cancelled"""
    return scenario(n / 20, OPEN_DAY, _trades(n, cancel_one_in=5))


def calls(n: int) -> Files:
    """a random order in a book, or its cancellation"""
    flow = steady("calls", n, 20, flow="chainsim.examples.contracts.flows:random_orders")
    head = f"""
schema = 6
name = "growth"
extends = "order-book"
replace = ["workload", "faults", "steps", "expect"]
duration = "{n // 20 + 30}s"
consensus.signatures = "fast"
"""
    return {SCENARIO: head + flow}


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
    return scenario(4 * n, LONG_GENESIS, genesis, opened, daily, day_s=4, genesis="none")


def onboarding(n: int) -> Files:
    """an exchange that is licensed and registers five clients"""
    firms = "".join(table("genesis.parties", id=f"x{i}", role="vasp") for i in range(n))
    return scenario(40, firms, OPEN_DAY, workload("onboarding", clients=5))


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
