"""The dashboard uses each protocol's own terms, and leaves the user's names as they are."""

import re

import pytest

from chainsim.dashboard.app import App
from scenarios.loader import load_text
from tests.unit.dashboard.support import (
    EVENING,
    HOUR_US,
    PAYMENT,
    TEXT,
    in_view,
    live,
    screen,
    until,
)

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("protocol", ["raft", "qbft"])]


def test_names_that_contain_terms_of_pbft_are_not_translated(protocol: str) -> None:
    validators = '[{ id = "view" }, { id = "backup" }, { id = "sequence" }, { id = "v3" }]'
    text = EVENING.replace("= 4", f'= {validators}\nconsensus.protocol = "{protocol}"')
    app = in_view(App(live(load_text(text + PAYMENT.format("16:30", 100))), 1_000), "market")
    until(app.run, 17 * HOUR_US)
    assert "Primary Dealer One to Sea View Bank" in screen(app, 80, 24)
    app.press("tab")
    app.press("c")
    until(app.run, app.run.now_us + 10)
    shown = screen(app, 200, 60)
    for phrase in ("view is down.", "crash begins: view", "2 backup", "3 sequence"):
        assert phrase in shown
    assert "view" in app.scene().footer
    app.press("?")
    assert "switch to the next view" in screen(app, 200, 60)


def test_no_panel_uses_terms_of_pbft_during_a_change_of_leader(protocol: str) -> None:
    text = TEXT.replace("[consensus]", f'[consensus]\nprotocol = "{protocol}"')
    app = App(live(load_text(text.replace('"v0"', '"primary"'))), 1_000)
    for at_us in range(0, 3_000_000, 100_000):
        until(app.run, at_us)
        app.press("enter")
        shown = screen(app, 200, 60).lower().replace("crash primary", "")  # the user's selector
        assert not re.findall(r".*(?<![\w-])(?:views?|primary|pre-prepare)(?![\w-]).*", shown)
