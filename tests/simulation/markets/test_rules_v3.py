"""The rules that came with version 3, in whole runs under the latest version and under version 2.
Every amount is worked out by hand."""

import pytest

from chainsim.runs.build import build
from nodes.ledger.versions import LATEST_RULES
from scenarios.loader import load_text

BOND = 'instrument="bond", denomination="100.00 USD", issuer_account="mof/cash", coupon=6'
TAX = '{account="mof/tax", rate=15, countries=[{country="AE", rate=10}]}'


def run(steps, series="", *, version=LATEST_RULES, start="2026-03-02", bank="", days=5):
    """Run ``steps`` of (seconds, signers, type, body, code); a day lasts 10 s."""
    lines = []
    for at, signers, kind, body, *code in steps:
        sender, *others = signers.split("+")
        lines.append(
            f'{{at="{at}s", from="{sender}", cosigners={others}, tx="{kind}", body={{{body}}}, '
            f'expect_code="{code[0] if code else "OK"}"}}'
        )
    result = build(
        load_text(f"""
        schema = 6
        name = "v3"
        duration = "{10 * days + 5}s"
        validators = 1
        calendar = {{ start = {start}, day = "10s" }}
        consensus.signatures = "fast"
        [genesis]
        include = "none"
        rules_version = {version}
        currencies = ["USD", "EUR"]
        assets = [{{ id = "airport", value = "9000.00 USD" }}]
        parties = [
          {{ id = "mof", role = "mof" }}, {{ id = "sbp", role = "sbp" }},
          {{ id = "pvara", role = "pvara" }}, {{ id = "vault", role = "vault" }},
          {{ id = "ex", role = "vasp", licence = "LICENSED" }}, {{ id = "bank", role = "dealer" }},
          {{ id = "ann", role = "investor", custodian = "ex", country = "AE" }},
          {{ id = "bob", role = "investor", custodian = "bank" }},
        ]
        accounts = [
          {{ id = "mof/cash", owner = "mof", balance = ["20000.00 USD"] }},
          {{ id = "mof/tax", owner = "mof" }},
          {{ id = "ann/a", owner = "ann", custodian = "ex", balance = ["11000.00 USD"] }},
          {{ id = "bob/a", owner = "bob", custodian = "bank", balance = ["11000.00 USD"] }},
          {{ id = "bank/a", owner = "bank", balance = ["11000.00 USD", "900.00 EUR", {bank}] }},
        ]
        series = [{series}]
        [[workload]]
        kind = "days"
        count = {days}
        [[workload]]
        kind = "script"
        steps = [{", ".join(lines)}]
        """)
    ).run()
    assert result.exit_code == 0, [it for it in (*result.checks, *result.expectations) if not it.ok]
    return result


def held(result, account, asset="USD", partition="free"):
    postings = (
        p for b in result.chain for r in (*b.receipts, *b.system_receipts) for p in r.postings
    )
    return sum(
        p.delta
        for p in postings
        if (p.account, p.asset, p.partition) == (account, asset, partition)
    )


def notes(result):
    return next(check.notes for check in result.checks if check.name == "economics")


def offer(amount, price, day, more=""):
    body = f'id="o", amount="{amount}", price={price}, settlement_date={day}{more}'
    return (2, "mof+sbp", "OFFER_OPEN", body)


def order(party, amount, *code, kind="SUBSCRIBE", at=3, id_="o"):
    body = f'offer="{id_}", amount="{amount}", cash_account="{party}/a"'
    return (at, party, kind, f'{body}, securities_account="{party}/a"', *code)


def settle(at):
    return (5, "sbp", "OFFER_CLOSE", 'offer="o"'), (at, "sbp", "OFFER_SETTLE", 'offer="o"')


def coupon(at):
    body = 'series="B", number=1'
    return (at, "sbp", "COUPON_DECLARE", body), (at + 1, "sbp", "COUPON_PAY", body)


def trade(at, seller, buyer, amount, price, more=""):
    a, b = (it if "/" in it else f"{it}/a" for it in (seller, buyer))
    seller, buyer = a.split("/")[0], b.split("/")[0]
    body = (
        f'id="t", counterparty="{buyer}", deadline="50s"{more}, '
        f'delivery={{source="{a}", target="{b}", amount="{amount}"}}, '
        f'payment={{source="{b}", target="{a}", amount="{price}"}}'
    )
    return (at, seller, "DVP_PROPOSE", body)


def define(terms):
    return (1, "mof+sbp", "SERIES_DEFINE", f'id="B", {terms}')


@pytest.mark.slow
@pytest.mark.parametrize(("version", "coupon_cents"), [(LATEST_RULES, 30_000), (2, 0)])
def test_buyer_who_settles_on_a_saturday_gets_the_coupon_that_it_paid_interest_for(
    version, coupon_cents
):
    series = f'{{id="B", issue_date=2025-09-09, maturity_date=2028-03-09, {BOND}}}'
    steps = [
        offer("10000.00 USD B", 100, "2026-03-07"),
        order("ann", "10000.00 USD B"),
        *settle(21),
    ]
    result = run([*steps, *coupon(23)], series, version=version, start="2026-03-05")
    assert held(result, "ann/a") == coupon_cents - 1_029_669  # 10,000 + 300 x 179/181
    assert len(notes(result)) == (version == 2)


@pytest.mark.slow
@pytest.mark.parametrize(("version", "coupon_cents"), [(LATEST_RULES, 30_000), (2, 0)])
def test_newly_added_holiday_does_not_cost_a_buyer_its_coupon(version, coupon_cents):
    series = f'{{id="B", issue_date=2025-09-06, maturity_date=2028-03-06, {BOND}, '
    series += "terms={record_days=2}}"
    steps = [
        offer("10000.00 USD B", 100, "2026-03-04"),
        order("ann", "10000.00 USD B"),
        trade(2, "bank", "bob", "10000.00 USD B", "10296.69 USD", ", settlement_date=2026-03-04"),
        (3, "bob", "DVP_ACCEPT", 'id="t"'),
        (4, "sbp", "HOLIDAYS_ADD", "dates=[2026-03-05]"),
        *settle(22),
        (22, "bob", "DVP_SETTLE", 'id="t"'),
        *coupon(32),
    ]
    result = run(steps, series, version=version, bank='"10000.00 USD B"', days=4)
    assert held(result, "ann/a") == held(result, "bob/a") == coupon_cents - 1_029_669
    assert held(result, "bank/a") == 1_029_669 + 30_000 - coupon_cents
    assert len(notes(result)) == (version == 2)


@pytest.mark.slow
def test_leftover_units_of_an_offer_go_to_the_largest_remainders_and_banks_may_subscribe():
    series = f'{{id="B", issue_date=2026-03-04, maturity_date=2028-03-04, {BOND}}}'
    limits = ', minimum="200.00 USD", increment="200.00 USD B"'
    steps = [
        offer("700.00 USD B", 100, "2026-03-04", limits),
        order("ann", "100.00 USD B", "E_DENOM"),
        order("ann", "300.00 USD B", "E_DENOM"),
        *(order(it, f"{n}00.00 USD B", at=4) for it, n in (("ann", 6), ("bank", 2), ("bob", 4))),
    ]
    result = run([*steps, *settle(22)], series)  # 3.5, 1.17 and 2.33 units
    assert [held(result, f"{it}/a", "B") for it in ("ann", "bank", "bob")] == [
        40_000,
        10_000,
        20_000,
    ]


@pytest.mark.slow
def test_gold_is_sold_by_offer_and_trade_and_bought_back():
    series = '{id="G", instrument="commodity", issue_date=2026-03-02, denomination="0.001 G", '
    series += 'issuer_account="mof/cash", metal="gold", currency="USD"}'
    back = 'id="b", amount="0.400 G", price=4100, settlement_date=2026-03-04, buyback=true'
    steps = [
        (1, "sbp", "PRICE_FIX", 'date=2026-03-02, metal="gold", price=4000'),
        (1, "vault", "VAULT_ATTEST", 'series="G", bars=[{serial="b", fine_units="1.5 oz"}]'),
        (1.5, *offer("1.501 G", 4000.5, "2026-03-03")[1:], "E_BACKING"),
        offer("1.000 G", 4000.5, "2026-03-03"),
        order("ann", "1.000 G"),
        *settle(12),
        (13, "mof+sbp", "COMMODITY_MINT", 'series="G", account="mof/cash", amount="0.500 G"'),
        trade(14, "mof/cash", "bob", "0.500 G", "2010.00 USD"),
        (15, "bob", "DVP_MATCH", 'id="t"'),
        (15, "mof+sbp", "OFFER_OPEN", back),
        order("ann", "0.400 G", kind="TENDER", at=16, id_="b"),
        (17, "sbp", "OFFER_CLOSE", 'offer="b"'),
        (22, "sbp", "OFFER_SETTLE", 'offer="b"'),
    ]
    result = run(steps, series)
    assert [held(result, it, "G") for it in ("ann/a", "bob/a", "mof/cash")] == [600, 500, 0]
    assert held(result, "mof/cash") == 400_050 + 201_000 - 164_000


@pytest.mark.parametrize(
    ("version", "code", "euros"), [(LATEST_RULES, "OK", 90_000), (2, "E_STATE", 0)]
)
def test_one_currency_is_exchanged_for_another_at_once(version, code, euros):
    steps = [
        (*trade(1, "bank", "ann", "900.00 EUR", "1000.00 USD"), code),
        (2, "ann", "DVP_ACCEPT", 'id="t"', code),
        (3, "ann", "DVP_SETTLE", 'id="t"', code),
    ]
    result = run(steps, version=version, days=1)
    assert (held(result, "ann/a", "EUR"), held(result, "bank/a")) == (euros, euros * 10 // 9)


@pytest.mark.slow
@pytest.mark.parametrize("settles_s", [12, 32])
def test_tax_on_a_coupon_follows_the_holders_country_also_in_a_late_issue(settles_s):
    terms = f"issue_date=2025-09-04, maturity_date=2028-03-04, {BOND}, terms={{tax={TAX}}}"
    orders = [order(it, "10000.00 USD B") for it in ("ann", "bob")]
    steps = [define(terms), offer("20000.00 USD B", 100, "2026-03-03"), *orders, *settle(settles_s)]
    result = run([*steps, *coupon(22)])
    paid = 1_029_834  # 10,000 + 300 x 180/181
    assert [held(result, it) + paid for it in ("ann/a", "bob/a")] == [27_000, 25_500]
    assert (held(result, "mof/tax"), held(result, "mof/cash")) == (7_500, 2 * paid - 60_000)


@pytest.mark.slow
def test_tax_on_a_bill_is_on_its_discount_at_issue_whoever_holds_it_at_maturity():
    terms = 'instrument="bill", issue_date=2026-03-03, maturity_date=2026-03-05, '
    terms += f'denomination="100.00 USD", issuer_account="mof/cash", terms={{tax={TAX}}}'
    steps = [
        define(terms),
        offer("10000.00 USD B", 96, "2026-03-03"),
        order("ann", "10000.00 USD B"),
        *settle(12),
        (13, "ann", "TRANSFER", 'source="ann/a", target="bob/a", amount="2500.00 USD B"'),
        (14, "pvara", "FREEZE", 'account="bob/a", amount="1000.00 USD B", order="1"'),
        (32, "sbp", "REDEEM", 'series="B"'),
    ]
    result = run(steps)  # the discount of 400 splits into 300 at 10 % and 100 at 15 %
    assert (held(result, "ann/a"), held(result, "mof/tax")) == (750_000 - 3_000 - 960_000, 4_500)
    assert (held(result, "bob/a"), held(result, "bob/a", partition="frozen")) == (149_100, 99_400)


@pytest.mark.slow
def test_auction_settles_on_its_settlement_date_at_the_exact_price_of_a_simple_yield():
    series = '{id="B", instrument="bill", issue_date=2026-03-04, maturity_date=2026-07-01, '
    series += 'denomination="100.00 USD", issuer_account="mof/cash", terms={bids="yield"}}'
    bid = 'auction="a", reference=1, amount="10000.00 USD B", rate=1.7, cash_account="bank/a"'
    allotted = 'auction="a", allotments=[{dealer="bank", reference=1, amount="10000.00 USD B"}]'
    steps = [
        (
            1,
            "sbp",
            "AUCTION_OPEN",
            'id="a", series="B", target="10000.00 USD B", settlement_days=2',
        ),
        (2, "bank", "BID", f'{bid}, securities_account="bank/a"'),
        (3, "sbp", "AUCTION_CLOSE", 'auction="a", cutoff=1.7, amount="10000.00 USD B"'),
        (4, "sbp", "AUCTION_ALLOT", allotted),
        (12, "sbp", "AUCTION_SETTLE", 'auction="a"', "E_DATE"),
        (22, "sbp", "AUCTION_SETTLE", 'auction="a"'),
    ]
    assert held(run(steps, series), "mof/cash") == 994_412  # 10,000 / (1 + 1.7 % x 119/360)


@pytest.mark.slow
@pytest.mark.parametrize(("version", "code"), [(LATEST_RULES, "OK"), (2, "E_BACKING")])
def test_redeemed_sukuk_frees_its_asset(version, code):
    terms = 'instrument="sukuk", denomination="100.00 USD", issuer_account="mof/cash", '
    terms += 'underlying="airport", issue_date=2025-03-04, maturity_date=2026-03-04'
    again = f'id="C", coupon=5, {terms}'
    steps = [
        (1, "mof+sbp", "SERIES_DEFINE", again, "E_BACKING"),
        (22, "sbp", "REDEEM", 'series="B"'),
        (23, "mof+sbp", "SERIES_DEFINE", again, code),
    ]
    result = run(steps, f'{{id="B", coupon=0, {terms}}}', version=version, bank='"100.00 USD B"')
    assert held(result, "bank/a") == 10_000


@pytest.mark.slow
@pytest.mark.parametrize(("version", "face"), [(LATEST_RULES, 100_000), (2, 0)])
def test_order_that_was_reserved_before_a_suspension_settles(version, face):
    series = f'{{id="B", issue_date=2026-03-04, maturity_date=2028-03-04, {BOND}}}'
    suspension = (12, "pvara", "LICENCE_SET", 'party="ex", state="SUSPENDED"')
    steps = [offer("1000.00 USD B", 100, "2026-03-04"), order("ann", "1000.00 USD B"), suspension]
    assert held(run([*steps, *settle(22)], series, version=version), "ann/a", "B") == face
