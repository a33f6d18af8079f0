"""The command ``show``, which opens the pages of ``chainsim show`` in a live run."""

import pytest

from chainsim.dashboard.app import App
from scenarios.loader import load, load_text
from tests.unit.dashboard.support import (
    EVENING,
    HOUR_US,
    PAYMENT,
    baseline,
    finish,
    live,
    press,
    screen,
    until,
)


def shown(app: App, what: str) -> str:
    press(app, "escape", ":", *f"show {what}", "enter")
    return screen(app, 80, 24)


def evening() -> App:
    return App(live(load_text(EVENING + PAYMENT.format("10:00", 125))), 1_000)


def test_page_of_a_bond_has_its_coupon_before_the_first_block() -> None:
    assert "% a year" in shown(App(live(load("programme")), 1_000), "BOND")


def test_page_of_a_party_has_the_balance_of_the_present_also_after_a_rewind() -> None:
    app = evening()
    until(app.run, 11 * HOUR_US)
    assert "ash/cash holds 775.00 EUR" in shown(app, "Primary Dealer One")
    press(app, "escape", "g", *"9h", "enter")
    assert "ash/cash holds 900.00 EUR" in shown(app, "ash")


def test_long_page_holds_the_clock_and_scrolls_to_its_last_row() -> None:
    app = App(live(), 1_000)
    until(app.run, 3_900_000)
    pages = shown(app, "blocks --all")
    assert "page 1 of" in pages
    assert app.holds_clock()
    press(app, "up")
    last = screen(app, 80, 24)
    assert "Open next" in last
    assert "Open next" not in pages
    assert "page 1 of" not in last


def test_unknown_name_keeps_the_prompt_open_and_lists_the_known_ones() -> None:
    text = shown(evening(), "asg")
    assert "nearest names: ash" in text
    assert "Assets: EUR" in text
    assert ": show asg" in text


@pytest.mark.parametrize("what", ["", "unsettled", "slowest", "accounts", "1", '"', "\u4e2d"])
def test_showing_during_a_run_leaves_its_digest_unchanged(what: str) -> None:
    app = App(live(), 1_000)
    for at_us in (0, 1_500_000, 2_600_000):
        until(app.run, at_us)
        shown(app, what)
    assert finish(app.run).digest == baseline().digest
    assert "As of" in shown(app, "blocks")


NAMED_VALIDATOR = """
schema = 6
name = "market"
duration = "60s"
validators = [{ id = "cb" }, { id = "xa", name = "Gulf Exchange" }, { id = "a" }, { id = "b" }]

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "cb", role = "central-bank" },
  { id = "xa", role = "exchange", balance = ["731.46 USD"] },
]
"""


def test_party_is_opened_by_the_name_that_only_its_validator_has() -> None:
    app = App(live(load_text(NAMED_VALIDATOR)), 1_000)
    assert "731.46" in shown(app, "Gulf Exchange")
    assert "Gulf Exchange" in shown(app, "parties")
