"""The list of blocks with their transactions, and the overlay of one block."""

import re

import pytest

from chainsim.dashboard.app import App
from scenarios.loader import load_text
from tests.unit.dashboard.support import (
    EVENING,
    HOUR_US,
    PAYMENT,
    arrive,
    in_view,
    live,
    screen,
    until,
)

pytestmark = pytest.mark.slow


def after(at_us: int, *keys: str) -> App:
    app = in_view(App(live(), 1_000), "consensus")
    until(app.run, at_us)
    for key in keys:
        app.press(key)
    return app


@pytest.mark.parametrize(
    ("width", "height", "keys"), [(80, 24, "[["), (160, 45, ""), (200, 60, "")]
)
def test_the_blocks_are_listed_with_their_payments(width: int, height: int, keys: str) -> None:
    panel = screen(after(900_000, *keys), width, height).partition("─ Chain")[2]
    assert len(re.findall(r"dealer-\w pays dealer-\w [\d,]+\.\d\d PKR", panel)) >= 2


def test_the_selected_block_opens_and_its_pages_name_every_transaction() -> None:
    app = after(3_000_000, "[")
    fullest = max(app.run.model.blocks, key=lambda block: block.transactions)
    while app.scene().chosen != (fullest.height, fullest.view):
        app.press("[")
    app.press("o")
    pages = ""
    for _ in range(12):
        pages += screen(app, 80, 12)
        app.press("down")
    assert fullest.content is not None
    expected = {f"{request.sender}#{request.number}" for request in fullest.content.batch.requests}
    assert set(re.findall(r"\S+#\d+", pages)) == expected
    app.press("[")
    assert f"─ Block {fullest.height - 1} (" in screen(app, 80, 24)


def test_a_rewind_closes_the_opened_block() -> None:
    app = after(900_000, "o", "g", "0", "enter")
    arrive(app.run)
    assert "signed by" not in screen(app, 80, 24)
    app.press("o")
    assert "block 1 is not final yet" in screen(app, 80, 24)


def test_a_block_opened_from_the_market_view_explains_its_refusal() -> None:
    step = PAYMENT.format("10:00", 901).replace("PAYMENT_QUEUE", "TRANSFER")
    app = in_view(App(live(load_text(EVENING + step)), 1_000), "market")
    until(app.run, 11 * HOUR_US)
    app.press("o")
    text = screen(app, 100, 24)
    assert "ash asks to pay oak 901.00 EUR" in text
    assert "refused: the available balance was too low: ash/cash has 900.00 EUR free" in text
