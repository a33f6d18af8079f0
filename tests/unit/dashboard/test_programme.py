"""The programme view has the figures of ``show``, and one line for each deal or refusal."""

import re
from decimal import Decimal

import pytest

import chainsim
from chainsim.dashboard.app import App
from scenarios.loader import load, load_text
from tests.unit.dashboard.support import box, finish, in_view, live, press, screen, tile, until

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "tokens"
duration = "5m"
calendar.start = 2027-03-01
validators = 4
consensus.signatures = "fast"
steps = [
  { issue = "100 USD B0", to = "ash" },
  { issue = "300 USD B1", to = "ash" },
  { issue = "2 oz GOLD", to = "ash" },
  { sell = "100 USD B1", from = "ash", to = "oak", for = "99 USD" },
  { pay = "5 USD", from = "ash", to = "oak" },
  { issue = "6 oz GOLD", to = "ash", expect_code = "E_CAP" },
]

[genesis]
include = "none"
currencies = ["USD"]
country = "PK"
policies.programme_cap = "1000 USD"
parties = [
  { id = "ministry", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "vault", role = "vault" },
  { id = "ash", role = "bank", balance = ["900 USD"] },
  { id = "oak", role = "bank", country = "AE", balance = ["900 USD"] },
]
series = [
  { id = "GOLD", instrument = "commodity", price = "100 USD" },
  { id = "SILVER", instrument = "commodity", price = "1 USD" },
"""
BILL = '{{ id = "B{}", instrument = "bill", maturity_date = 2027-06-01, price = 98 }},\n'


def market(bills: int = 2) -> App:
    app = App(live(load_text(MARKET + "".join(map(BILL.format, range(bills))) + "]")), 1_000)
    until(app.run, 10_000_000)
    return app


def cells_after(text: str, start: str) -> list[str]:
    found = re.search(rf"(?:^|│) {start}  +(.*?)(?: │|$)", text, re.MULTILINE)
    assert found, text
    return re.split("  +", found[1])


def is_rounded(cell: str, exact: Decimal) -> bool:
    number = cell.split(maxsplit=1)[0].replace(",", "")
    size = {"m": 10**6, "n": 10**9}.get(number[-1], 1)
    return abs(Decimal(number.rstrip("mbn")) - exact / size) <= Decimal("0.005")


def test_figures_equal_those_that_show_reads_from_the_saved_run(tmp_path) -> None:
    app = App(live(load("programme")), 1_000)
    until(app.run, 5_000_000)
    screen(app, 160, 48)  # an earlier frame must leave no stale figures
    digest = finish(app.run).digest
    text = screen(app, 160, 48)
    saved = chainsim.run("programme", out=tmp_path)
    assert saved.summary.digest == digest
    shown = saved.chain.programme()
    assert len(shown.tokens) == 5
    assert is_rounded(re.findall("tokens ─+ [■·]+ (.*) of", text)[0], shown.cap_used.major)
    for token in shown.tokens:
        outstanding, *shares, turnover = cells_after(text, token.id)
        assert shares == [
            f"{token.cap_percent:.1f} %",
            str(token.holders),
            f"{token.abroad_percent} %",
        ]
        assert is_rounded(outstanding, token.outstanding.major)
        assert is_rounded(turnover, token.turnover[0].major)


def test_each_deal_and_refusal_takes_one_line() -> None:
    lines = box(screen(market(), 200, 60), "trades")
    assert sorted(line.partition(" ")[2] for line in lines) == [
        "ash buys 100 USD B0 at 98.00 from the finance ministry",
        "ash buys 300 USD B1 at 98.00 from the finance ministry",
        "ash transfers 5.00 USD to oak",
        "oak buys 100 USD B1 at 99.00 from ash",
        "the finance ministry mints 2.000 fine ounces of GOLD for ash",
        "✗ the finance ministry, GOLD: 200 USD over the cap",
    ]


def test_a_class_counts_each_holder_once_and_adds_no_different_commodities() -> None:
    assert box(screen(market(bills=18), 200, 60), "tokens")[1:] == [
        "bill 400 USD 40.0 % 2 25.00 % 99 USD",
        "commodity mixed units 20.0 % 1 - none",
    ]


def test_market_view_shows_the_shares_and_holdings_of_the_selected_party() -> None:
    first, *_, note = box(screen(in_view(market(), "market"), 160, 48), "holders")
    assert first == "▸ash 602 494 67 % 100 % 100 % -298"
    assert note == "ash holds 100 USD B0 (face value), 200 USD B1 (face value), 2 oz GOLD"


def test_holdings_after_a_fork_are_those_of_the_measured_branch() -> None:
    app = App(live(load("fork-bond")), 1_000)
    finish(app.run)
    assert " buys " not in screen(app, 200, 60)
    text = screen(in_view(app, "market"), 200, 60)
    assert "as on branch A" in box(text, "holders")
    assert re.search(r"Elm +1.01m +1.00m ", text)


def test_rewinding_takes_back_tokens_and_deals() -> None:
    app = market()
    assert "60 % of cap" in screen(app, 80, 24)
    press(app, *"g0", "enter")
    text = screen(app, 120, 36)
    assert cells_after(text, "GOLD")[0] == "0 oz"
    assert " buys " not in text


@pytest.mark.parametrize("size", [(80, 24), (200, 60)])
def test_panels_keep_their_place_when_the_prompt_opens(size: tuple[int, int]) -> None:
    app = market()
    before = screen(app, *size).splitlines()
    press(app, ":")
    above = screen(app, *size).partition("─ Examples")[0].splitlines()
    assert above[1:] == before[1 : len(above)]


def test_verbs_that_only_follow_each_other_have_no_offered_rate() -> None:
    payments = re.sub(r"{ (issue|sell) .*", '{ pay = "1 USD", from = "ash", to = "oak" },', MARKET)
    app = in_view(App(live(load_text(payments + "]")), 1_000), "consensus")
    rates = finish(app.run).measures.load
    assert rates.offered_per_hour is None
    assert rates.final_per_hour
    assert "offered" not in screen(app, 200, 60)


def test_tokens_that_do_not_fit_are_counted_and_a_second_issue_shows_no_refusal():
    app = App(live(load("programme", ["consensus.signatures=fast"])), 1_000)
    until(app.run, 10_000_000)
    for line in ("issue 100 oz GOLD to asia-fund", "crash exchange-b"):
        press(app, ":", *line, "enter")
    until(app.run, 12_000_000)
    assert re.search(r"tokens ─+ \d more, press tab ", screen(app, 80, 24))
    assert "is fixed" not in screen(app, 200, 60)


@pytest.mark.parametrize(
    ("at_s", "money", "token"),
    [
        (11, "SHORTFALL; WHEAT 40.00 % backed", "WHEAT 40.00 % backed"),
        (21, "SHORTFALL; WHEAT 7.69 % backed", "WHEAT 7.69 % backed, halted"),
        (41, "SAFE; WHEAT halted", "WHEAT halted"),
        (43, "SAFE; nothing overdue", "WHEAT 650 tonnes"),
    ],
)
def test_a_shortfall_and_a_halt_show_in_the_money_tile_and_the_tokens(at_s, money, token) -> None:
    app = App(live(load("vault-shortfall", ["consensus.signatures=fast"])), 1_000)
    until(app.run, at_s * 1_000_000)
    text = screen(app, 80, 24)
    assert (tile(text, "money"), box(text, "tokens")[0]) == (money, token)
