"""The market view's boxes: they keep their places, cut no text, and agree with ``show``."""

import re
from decimal import Decimal
from functools import cache

import pytest

import chainsim
from chainsim.contracts import Contract, call, figure
from chainsim.dashboard.app import App
from chainsim.dashboard.model.market import contracts
from chainsim.dashboard.panels.market.boxes import small_chart
from chainsim.dashboard.panels.rows import length_of
from scenarios.loader import load, load_text
from scenarios.schema import Scenario
from tests.simulation.contracts import tokens as fund
from tests.unit.dashboard.support import (
    EVENING,
    FAST,
    HOUR_US,
    PAYMENT,
    box,
    finish,
    in_view,
    paused,
    press,
    screen,
    small,
    tile,
    until,
)

pytestmark = pytest.mark.slow

SECOND_US = 1_000_000
TITLES = re.compile(r"(?<=[╭├┬] )(?:tokens|holders|contracts|due|latest deals)\b")
NAMES = ("Bank {} of Commerce and Agriculture 銀行", "The Very Old " * 5 + "Bank {}")
"""The first is wrapped, and the second gives way to the party's id."""
COUNT = 8


@cache
def crowded() -> Scenario:
    """Many tokens and holders with long names. One payer is down."""
    bills = [f"TREASURY-BILL-2027-JUNE-NO-{number}" for number in range(COUNT)]
    party = '{{ id = "b{}", name = "{}", role = "bank", balance = ["9bn USD"] }}'
    parties = [party.format(n, NAMES[n % 2].format(n)) for n in range(COUNT)]
    series = [
        f'{{ id = "{id_}", instrument = "bill", maturity_date = 2027-06-01, price = 98 }}'
        for id_ in bills
    ]
    steps = [
        f'{{ at = "1s", issue = "{n + 1}m USD {bills[n]}", to = "b{n}" }}' for n in range(COUNT)
    ]
    steps.append('{ at = "3s", pay = "123456.78 USD", from = "b1", to = "b2" }')
    return load_text(f"""
        schema = 6
        name = "crowded"
        duration = "1m"
        calendar.start = 2027-03-01
        validators = 4
        consensus.signatures = "fast"
        steps = [{", ".join(steps)}]
        faults = [{{ kind = "crash", node = "b1", at = "2900ms" }}]
        [genesis]
        include = "none"
        currencies = ["USD"]
        series = [{", ".join(series)}]
        parties = [
          {{ id = "ministry", role = "ministry" }},
          {{ id = "cb", role = "central-bank" }},
          {", ".join(parties)}
        ]
    """)


def market(scenario: Scenario, at_us: int) -> App:
    return in_view(paused(scenario, at_us), "market")


def places(text: str) -> list[tuple[str, int, int]]:
    lines = enumerate(text.splitlines())
    return [(title[0], y, title.start()) for y, line in lines for title in TITLES.finditer(line)]


@pytest.mark.parametrize(
    ("name", "moments_s", "titles"),
    [
        ("programme", (7,), "tokens holders due latest deals"),
        ("price-shock", (900_000,), "tokens holders due latest deals"),
        ("order-book", (6,), "tokens holders contracts due latest deals"),
        ("repo-default", (24, 40), "tokens holders contracts due latest deals"),
        ("vault-shortfall", (21,), "tokens holders due latest deals"),
        ("crowded", (10,), "tokens holders due latest deals"),
        ("small", (1.9,), "holders due latest deals"),
    ],
)
def test_boxes_keep_their_places_and_cut_no_text(name, moments_s, titles) -> None:
    own = {"crowded": crowded, "small": small}.get(name)
    app = market(own() if own else load(name, FAST), 0)
    first = {size: places(screen(app, *size)) for size in ((80, 24), (160, 48))}
    for at_s in moments_s:
        until(app.run, int(at_s * SECOND_US))
        for key in ("up", "page-down"):
            press(app, key)
            for size, expected in first.items():
                text = screen(app, *size)
                assert "…" not in text, text
                assert places(text) == expected
                assert " ".join(title for title, *_ in expected) == titles
                assert re.search(r"holders .* cash [A-Z]{3} ", text)
                assert name == "small" or re.search(r"tokens .* price .* value ", text)
                body = [line for _, _, _, line in app.frame(*size)[6:]]
                assert max(map(length_of, body)) == size[0]
    press(app, "escape")
    for size in ((60, 20), (80, 17)):
        assert "▸" in screen(app, *size)
    assert " holders " in screen(app, 40, 10)


def test_pages_show_every_token_and_holder_with_its_whole_name() -> None:
    app = market(crowded(), 10 * SECOND_US)
    tokens = holders = ""
    for _ in range(COUNT + 2):
        text = screen(app, 80, 24)
        tokens += " ".join(box(text, "tokens")) + " "
        holders += " ".join(box(text, "holders")) + " "
        press(app, "page-down")
    assert {int(number) for number in re.findall(r"JUNE-NO-(\d+) 98", tokens)} == set(range(COUNT))
    for number in range(COUNT):
        assert (f"b{number} " if number % 2 else NAMES[0].format(number)[:-3]) in holders


def test_prices_and_values_are_those_of_the_stored_programme_also_after_a_rewind(tmp_path) -> None:
    app = market(load("price-shock", FAST), 60 * HOUR_US)
    early = screen(app, 160, 48)
    finish(app.run)
    scene = app.scene()
    stored = chainsim.run(app.run.scenario, out=tmp_path).chain.programme()
    listings = [scene.prices.listing(token) for token in scene.register.programme.tokens_in_order]
    assert [listing.token for listing in listings] == stored.values
    assert [listing.first_price for listing in listings] == [1_120_000, 100]
    gold, bond, total, _ = box(screen(app, 200, 60), "tokens")
    assert re.fullmatch(
        r"GOLD 1,860,000.00 PKR 6,000.00 \+66.07 % 300,000 oz 1.80bn USD ▁.*▇", gold
    )
    assert re.fullmatch(r"BOND 95.26 -4.74 % 14.00 % 218.40bn PKR 208.05bn PKR ▇+▁+", bond)
    assert total == "market value 2.47bn USD, above the cap"
    assert [party.id for party in scene.holders[:2]] == ["gulf-fund", "bank"]
    press(app, *f"g{60 * 3600}", "enter", "escape")
    assert box(screen(app, 160, 48), "tokens") == box(early, "tokens")


def test_a_fund_is_listed_but_not_compared_with_the_cap() -> None:
    scenario = load_text(fund.MARKET.replace("STEPS", fund.STEPS))
    tokens = box(screen(market(scenario, 6 * SECOND_US), 160, 48), "tokens")
    assert any(line.startswith("GOLD-FUND 150.00 102 units 15,225 USD") for line in tokens)
    assert "programme's market value 7,000 USD" in tokens


def test_a_party_that_only_receives_is_a_holder() -> None:
    app = market(load_text(EVENING + PAYMENT.format("10:00", 100)), 11 * HOUR_US)
    assert "Sea View Bank 100 +100" in box(screen(app, 80, 24), "holders")


@pytest.mark.parametrize(
    ("values", "bars"),
    [
        ((1, 2, 3, 4), "▁▃▅▇"),
        ((None, -5, -5, 5), " ▁▁▇"),
        ((0, 0, 0, 0), "▁▁▁▁"),
        ((100_000, 100_001, 100_000, 99_999), "▄▄▄▄"),
    ],
)
def test_a_small_chart_spans_its_values_unless_they_barely_move(values, bars) -> None:
    history = [(10 * n + 1, value and Decimal(value)) for n, value in enumerate(values)]
    assert "".join(text for text, _ in small_chart(history, 40, 4)) == bars


def test_contracts_figures_are_the_present_ones_and_reading_them_changes_no_result() -> None:
    app = market(load("repo-default", FAST), 10 * SECOND_US)
    assert re.fullmatch("repo.loans 2 ▁+.*▇", box(screen(app, 80, 24), "contracts")[0])
    result = finish(app.run)
    assert box(screen(app, 160, 48), "contracts")[1].startswith("repo.defaults 1 ")
    assert result.contract_figures == finish(paused(app.run.scenario, 0).run).contract_figures


def test_money_is_not_called_safe_once_a_debt_is_written_off() -> None:
    text = screen(market(load("repo-default", FAST), 30 * SECOND_US), 80, 24)
    assert tile(text, "money") == "UNSETTLED; 9.50m USD failed"


def test_a_debt_is_paid_or_overdue_whatever_calls_are_waiting() -> None:
    text = screen(market(load("repo-default", FAST), 25 * SECOND_US), 80, 24)
    assert tile(text, "money") == "OVERDUE; 9.50m USD overdue"
    assert box(text, "due")[0].endswith("bank-b was due 00:00:24, not paid")
    assert box(text, "latest deals")[0].endswith("debt paid, bank-c to bank-b")


def test_a_contract_gives_its_reason_and_a_frozen_amount_is_no_frozen_party() -> None:
    refused = '{ at = "26s", call = "book.cancel(number=0)", by = "bank-a", expect_code = "any" }'
    steps = f'steps=[{{ at = "25s", freeze = "bank-b", amount = "50m USD BOND" }}, {refused}]'
    app = market(load("order-book", [*FAST, "workload=[]", steps]), 27 * SECOND_US)
    assert app.scene().market.freezes == {"bank-b": "amount"}
    text = screen(app, 160, 48)
    assert any(row.startswith("bank-b partly frozen ") for row in box(text, "holders"))
    assert re.match(r"refused by the contract: \w", box(text, "latest deals")[1])


class Failing(Contract):
    @call
    def rest(self) -> None:
        pass

    @figure
    def ratio(self) -> int:
        return 1 // 0


class Endless(Failing):
    @figure
    def ratio(self) -> int:
        while True:
            pass


@pytest.mark.parametrize(
    ("kind", "problem"),
    [
        ("Failing", "c.ratio -"),
        ("Endless", "A figure takes more than 0.05 s, so none is shown until the end."),
    ],
)
def test_a_faulty_figure_is_named_and_the_frame_is_drawn(kind, problem, monkeypatch) -> None:
    monkeypatch.setattr(contracts, "MAX_READING_S", 0.05)
    app = market(load("sandbox", [*FAST, f'contracts.c.code="{__name__}:{kind}"']), 0)
    assert box(screen(app, 80, 24), "contracts") == [problem]
