"""The page of a comparison of runs, on a phone and on paper."""

import pytest

import chainsim
from chainsim.report.comparison.differences import compare
from tests.browser.paper import printout
from tests.browser.visit import CHROMIUM
from tests.unit.cli.stress_market import MARKET

pytest.importorskip("bokeh", reason="The module of the page imports Bokeh: the extra `report`")
pytest.importorskip("playwright.sync_api", reason="Playwright is in the extra `browser-test`")

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="no Chromium here")]


def test_the_delayed_amount_is_a_main_figure_that_fits_a_phone_and_a4(browser, tmp_path):
    from chainsim.report.pages.page import comparison

    # An outage in the morning delays alder's 300 EUR. One in the afternoon makes payments late.
    morning = MARKET.replace("T14:00:00", "T10:00:00")
    folders = [chainsim.run(market, out=tmp_path).folder for market in (morning, MARKET)]
    labels = ("morning", "afternoon")
    page = browser.new_page(viewport={"width": 390, "height": 844}, offline=True)
    page.set_content(comparison(compare(folders, labels), labels))
    main_figures = page.get_by_role("region", name="Main figures")
    row = main_figures.locator("[data-row='money EUR delayed, not late']")
    assert row.locator("td").all_inner_texts() == ["300.00 EUR (1)", "0"]
    assert row.evaluate("(row) => row.scrollWidth") <= 390
    assert page.evaluate("document.documentElement.scrollWidth") == 390
    assert printout(page).table_points >= 8
