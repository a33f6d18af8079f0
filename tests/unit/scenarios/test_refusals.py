"""A step of a workload that the ledger refuses is reported, unless the scenario expects it."""

import pytest
from rich.console import Console

from chainsim.report.terminal.auction import AuctionView
from chainsim.results.figures.money.market import settlement
from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from chainsim.support.exit_codes import ExitCode
from scenarios.loader import load_text
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.samples import bid_body
from tests.unit.ledger.support import MILLION, SETTLEMENT_DAY, money
from tests.unit.results.traces import measured
from tests.unit.scenarios.small_scenarios import short_run

TOO_MUCH = """
name = "small"
duration = "20s"
validators = 4
[consensus]
signatures = "fast"
[[workload]]
kind = "script"
[[workload.steps]]
at = "1s"
from = "dealer-a"
tx = "TRANSFER"
body = { source = "dealer-a/cash", target = "dealer-b/cash", amount = "999999999999.00 PKR" }
EXPECTED
"""

STRICT = '[expect]\nrefusals = "named"\n'

AUCTION = """
name = "auction"
duration = "60s"
calendar = { start = 2021-03-03, day = "10s" }
genesis = { include = "sovereign" }
validators = 4
[consensus]
signatures = "fast"
[[workload]]
kind = "days"
start = "200ms"
RATE
[[workload]]
kind = "auction"
id = "ours"
series = "PIB-3Y-20AUG2023"
target = "40000000000.00 PKR"
bids = "pib-51-3y"
opens = "1s"
first_bid = "2s"
closes = "7s"
allots = "8s"
settles = "13s"
"""


def failing(result: RunResult) -> dict[str, str]:
    return {row.name: row.got for row in result.expectations if not row.ok}


def test_unexpected_refusal_is_reported_with_its_reason() -> None:
    result = build(load_text(TOO_MUCH.replace("EXPECTED", STRICT))).run()
    assert result.exit_code == ExitCode.EXPECTATION
    [(name, got)] = failing(result).items()
    assert name == "workload[0] TRANSFER of dealer-a"
    assert got == "E_FREE_BAL (dealer-a/cash has 100,000,000.00 PKR free)"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("step", "reason"),
    [
        (
            (
                'from = "sbp", tx = "AUCTION_OPEN", '
                'body = { id = "a", series = "PIB-3Y-20AUG2023", target = "1.00 PKR" }'
            ),
            "E_DENOM (not a multiple of 100,000.00 PKR of PIB-3Y-20AUG2023)",
        ),
        (
            (
                'from = "sbp", tx = "AUCTION_CLOSE", '
                'body = { auction = "ours", cutoff = 99.0, amount = "50000000000.00 PKR" }'
            ),
            "E_CAP (the target is 40,000,000,000.00 PKR of PIB-3Y-20AUG2023)",
        ),
    ],
)
def test_refusal_gives_a_face_value_in_the_currency_of_its_series(step: str, reason: str) -> None:
    script = f'[[workload]]\nkind = "script"\nsteps = [{{ at = "3s", {step} }}]\n'
    result = build(load_text(AUCTION.replace("RATE", "") + script + STRICT)).run()
    assert reason in [row.got for row in result.expectations]


def test_refused_step_is_listed_but_passes_under_report() -> None:
    result = build(load_text(TOO_MUCH.replace("EXPECTED", '[expect]\nrefusals = "report"'))).run()
    assert result.exit_code == ExitCode.OK
    [listed] = [row for row in result.expectations if not row.asked]
    assert listed.got.startswith("E_FREE_BAL (")


def test_refusals_from_several_senders_are_grouped_in_one_row() -> None:
    step = TOO_MUCH[TOO_MUCH.index("[[workload.steps]]") :].replace("EXPECTED", "")
    other = step.replace("dealer-a", "dealer-c")
    result = build(load_text(TOO_MUCH.replace("EXPECTED", "") + step + other + STRICT)).run()
    [(name, got)] = failing(result).items()
    assert name == "workload[0] TRANSFER of dealer-a and 1 more"
    assert got.startswith("E_FREE_BAL 3 times (first: dealer-a/cash has")


@pytest.mark.parametrize(
    ("step", "expect"),
    [
        ('expect_code = "E_FREE_BAL"', ""),
        ("", '[[expect.receipts]]\ntx = "TRANSFER"\ncode = "E_FREE_BAL"\ncount = 1'),
        ("", '[[expect.metric]]\nname = "transactions_failed"\nvalue = 1'),
        ("", '[expect]\nrefusals = "ignore"'),
    ],
)
def test_expected_refusal_does_not_fail_the_run(step: str, expect: str) -> None:
    result = build(load_text(TOO_MUCH.replace("EXPECTED", step) + expect)).run()
    assert (result.exit_code, failing(result)) == (ExitCode.OK, {})
    assert all(row.asked for row in result.expectations)


def test_expectation_for_another_sender_does_not_excuse_a_refusal() -> None:
    other = (
        '[[expect.receipts]]\ntx = "TRANSFER"\ncode = "E_FREE_BAL"\nsender = "dealer-b"\ncount = 0'
    )
    result = build(load_text(TOO_MUCH.replace("EXPECTED", STRICT) + other)).run()
    assert list(failing(result)) == ["workload[0] TRANSFER of dealer-a"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rate", "title", "refused"),
    [
        ("", "ours, allotted, not settled (due 2021-03-04)", ["workload[1] AUCTION_SETTLE of sbp"]),
        ("pkr_per_usd = 157.10", "ours, settled 2021-03-04", []),
    ],
)
def test_summary_shows_an_auction_as_settled_only_if_it_settled(
    rate: str, title: str, refused: list[str]
) -> None:
    scenario = load_text(AUCTION.replace("RATE", rate))
    result = build(scenario, memoise=True).run()
    [auction] = settlement(scenario, result.chain, result.measures.tables).auctions
    assert auction.title == title
    assert {row.outcome for row in auction.rows} == {"allotted" if refused else "settled"}
    assert list(failing(result)) == refused


@pytest.mark.slow
def test_auction_summary_shows_the_outcome_of_each_bid() -> None:
    """Dealer 2 has spent its money by the settlement day; Sara, its rival's client, has not."""
    desk = TracedDesk()
    desk.open_day()
    desk.ok("sbp", "AUCTION_OPEN", id="a", series="pib-51-3y", target=500 * MILLION)
    sara = {"cash_account": "sara/main", "securities_account": "sara/main"}
    for dealer, number, millions, price, more in (
        ("dealer-1", 1, 100, 960_000, {}),
        ("dealer-2", 1, 300, 950_000, {}),
        ("dealer-2", 2, 200, 940_000, {}),
        ("dealer-1", 2, 20, None, sara),
    ):
        assert (
            desk.send(dealer, bid_body(dealer, number, millions * MILLION, price, **more)).code
            == "OK"
        )
    desk.ok("sbp", "AUCTION_CLOSE", auction="a", cutoff_e4=950_000, amount=400 * MILLION)
    shares = [("dealer-1", 1, 100), ("dealer-2", 1, 300), ("dealer-1", 2, 20)]
    allotments = [{"dealer": d, "reference": n, "amount": m * MILLION} for d, n, m in shares]
    desk.ok("sbp", "AUCTION_ALLOT", auction="a", allotments=allotments)
    spent = {"source": "dealer-2/main", "target": "sbp/main", "amount": money(20_000 * MILLION)}
    desk.ok("dealer-2", "TRANSFER", **spent)
    desk.open_day(SETTLEMENT_DAY)
    desk.ok("sbp", "FX_FIX", date=SETTLEMENT_DAY, rate_e4=1_570_000)
    desk.ok("sbp", "AUCTION_SETTLE", auction="a")
    chain = [record.block for record in desk.trace if record.block is not None]
    [auction] = settlement(
        load_text(AUCTION.replace("RATE", "")), chain, measured().tables
    ).auctions
    assert [(row.bidder, row.price, row.outcome, row.reason) for row in auction.rows] == [
        ("dealer-1", "96.0000", "settled", ""),
        ("dealer-2", "95.0000", "lapsed", "E_FUNDS"),
        ("dealer-2", "94.0000", "rejected", ""),
        ("dealer-1", "average", "settled", ""),
    ]
    assert auction.totals["lapsed"] == "300.000"
    with (console := Console(width=120)).capture() as shown:
        console.print(AuctionView(auction, "v", "x"))
    assert "lapsed E_FUNDS" in shown.get()


@pytest.mark.slow
def test_refused_retry_of_a_paid_coupon_does_not_fail_the_run() -> None:
    late = load_text(
        'name = "late"\nduration = "90s"\nvalidators = 4\nconsensus.signatures = "fast"\n'
        'calendar = { start = 2021-03-03, day = "20s" }\ngenesis.include = "market"\n'
        '[[workload]]\nkind = "days"\n[[workload]]\nkind = "coupons"\nattempts = 2\n'
    )
    result = build(late, memoise=True).run()
    assert result.metrics["transactions_failed"] > 0
    assert failing(result) == {}


def test_step_refused_for_a_missing_calendar_shows_the_remedy() -> None:
    step = '{at="1s",from="sbp",tx="DAY_OPEN",expect_code="OK",body={date=2022-03-22}}'
    script = f'workload=[{{kind="script",steps=[{step}]}}]'
    result = short_run("genesis.include=market", "calendar.start=2022-03-22", script)
    [row] = [row for row in result.expectations if not row.ok]
    assert row.got.startswith("E_CALENDAR (")
    assert "genesis.calendar" in row.got
