"""The first sheet of a stress test fits a phone's width and one sheet of A4."""

import pytest

import chainsim
from chainsim.studies.stress.page.grid import MAX_COLUMNS
from tests.browser.paper import printout
from tests.browser.visit import CHROMIUM
from tests.unit.cli.stress_market import MARKET

pytestmark = pytest.mark.slow

pytest.importorskip("playwright.sync_api", reason="Playwright is in the extra `browser-test`")

FILL_GRID = """(starts) => document.querySelectorAll(".grid tr").forEach((row) => {
    while (row.querySelectorAll(".start").length < starts)
        row.insertAdjacentHTML("beforeend", '<td class="start">~8,000.00</td>');
})"""
"""Script that gives the grid that many starts, with long amounts."""


@pytest.mark.skipif(CHROMIUM is None, reason="no Chromium here")
@pytest.mark.usefixtures("shared_runs")
def test_the_first_sheet_with_a_remedy_and_two_currencies_fits_a_phone_and_a4(browser, tmp_path):
    remedy = {"validators[1].city": ["north", "west"]}
    test = chainsim.stress(MARKET, targets=["city"], every="6h", vary=remedy, out=tmp_path)
    page = browser.new_page(viewport={"width": 360, "height": 800}, offline=True)
    page.goto(test.page.as_uri())
    assert page.evaluate("document.documentElement.scrollWidth") == 360
    assert printout(page).table_points >= 8
    page.evaluate("document.querySelectorAll('.sheet + .sheet').forEach(s => s.remove())")
    assert printout(page).sheets == 1
    page.evaluate(FILL_GRID, MAX_COLUMNS)
    assert printout(page).table_points >= 8
