"""The opening view tells what authorities' orders, such as a freeze, do to money."""

import re

import pytest

from scenarios.loader import load_text
from scenarios.schema import Scenario
from tests.unit.dashboard.support import (
    FAST,
    box,
    cause,
    ended,
    finish,
    in_view,
    paused,
    screen,
    tile,
    until,
)

pytestmark = pytest.mark.slow

SECOND_US = 1_000_000
ORDERS = """
schema = 6
name = "orders"
extends = "programme"
replace = ["workload", "expect"]
duration = "3m"
steps = [
  { at = "5s", pay = "1m USD", from = "bank-b", to = "bank-a" },
  { at = "20s", pay = "10m USD", from = "bank-a", to = "bank-b" },
  { at = "30s", suspend = "exchange-a" },
  { at = "40s", sell = "5m USD BOND", from = "bank-a", to = "gulf-fund", for = "5m USD", expect_code = "any" },
  { at = "50s", freeze = "bank-b", by = "regulator" },
  { at = "60s", pay = "20m USD", from = "bank-b", to = "bank-a", expect_code = "any" },
  { at = "100s", license = "exchange-a" },
  { at = "110s", unfreeze = "bank-b", by = "regulator" },
  { at = "120s", pay = "2m USD", from = "bank-a", to = "bank-b" },
]
"""  # noqa: E501
"""Without faults, a suspension blocks the sale of 5 million, and a freeze the payment of 20."""


def with_crash(nodes: str, from_s: int, until_s: int, *overrides: str) -> Scenario:
    fault = f'kind = "crash", nodes = {nodes.split()}, at = "{from_s}s", until = "{until_s}s"'
    return load_text(f"{ORDERS}faults = [{{ {fault} }}]", overrides=(*FAST, *overrides))


def test_sale_that_is_refused_and_then_cancelled_counts_as_failed_before_the_run_ends() -> None:
    app = paused(with_crash("exchange-a exchange-b", 15, 70), 75 * SECOND_US)
    (line,) = app.scene().market.money.totals
    assert (line.failed.count, line.failed.value, line.due.value) == (2, 25e8, 36e8)
    assert finish(app.run).money.totals[0].failed == line.failed


def test_money_tile_names_an_overdue_order_until_the_ledger_executes_it() -> None:
    app = paused(with_crash("regulator.desk", 45, 115), 49 * SECOND_US)
    assert "overdue" not in tile(screen(app, 80, 24), "money")
    until(app.run, 65 * SECOND_US)
    text = screen(app, 80, 24)
    assert tile(text, "money") == "OVERDUE; freeze overdue"
    assert cause(text).endswith("; 1 freeze is overdue.")
    assert re.search(r"OVERDUE +Regulator.* freeze", screen(in_view(app, "market"), 80, 24))
    assert "Money" in screen(in_view(app, "consensus"), 200, 60)  # it lists overdue settlements
    until(app.run, 114 * SECOND_US)
    assert tile(screen(app, 80, 24), "money") == "OVERDUE; 3 orders overdue"
    until(app.run, 119 * SECOND_US)
    assert "overdue" not in tile(screen(app, 80, 24), "money")


def test_money_tile_gives_a_measured_escape() -> None:
    app = ended(with_crash("regulator.desk", 25, 75, "expect.beside=undisturbed"))
    assert tile(screen(app, 80, 24), "money") == "ESCAPED; 25.00m USD escaped"


def test_value_that_orders_stop_is_blocked_and_not_failed() -> None:
    app = paused(with_crash("bank-a", 15, 75), 90 * SECOND_US)
    text = screen(app, 80, 24)
    assert tile(text, "money") == "SAFE; 25.00m USD blocked"
    assert "25.00m USD blocked so far by an authority" in " ".join(box(text, "history"))
    assert "failed" not in text
    assert "2 blocked (25.00 million USD)" in screen(in_view(app, "market"), 200, 60)
    assert sum(setback.value for setback in finish(app.run).money.blocked) == 25e8
    assert tile(screen(app, 80, 24), "money") == "SAFE; 25.00m USD blocked"


def test_payment_that_only_a_fault_delays_into_a_freeze_has_failed_once_that_is_known() -> None:
    payment = '{ at = "45s", pay = "7m USD", from = "bank-b", to = "bank-a" },\n  { at = "50s"'
    fault = 'faults = [{ kind = "crash", node = "bank-b", at = "44s", until = "70s" }]'
    text = ORDERS.replace('{ at = "50s"', payment) + fault
    app = ended(load_text(text, overrides=(*FAST, "expect.beside=undisturbed")))
    standing = app.scene().market.standing
    assert (standing["failed"]["USD"].value, standing["blocked"]["USD"].value) == (7e8, 25e8)


@pytest.mark.parametrize("size", [(80, 24), (200, 60)])
def test_tokens_box_names_a_frozen_party_while_the_freeze_lasts(size: tuple[int, int]) -> None:
    app = paused(load_text(ORDERS, overrides=FAST), 0)
    for at_s, is_frozen in ((49, False), (51, True), (111, False)):
        until(app.run, at_s * SECOND_US)
        assert ("under a freeze: Bank B" in box(screen(app, *size), "tokens")) == is_frozen
