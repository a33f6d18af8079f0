"""The first sheet of a stress test fits a phone's width and one sheet of A4."""

import re

import pytest

import chainsim
from tests.browser.visit import CHROMIUM
from tests.unit.cli.stress_market import MARKET

pytestmark = pytest.mark.slow

pytest.importorskip("playwright.sync_api", reason="Playwright is in the extra `browser-test`")


@pytest.mark.skipif(CHROMIUM is None, reason="no Chromium here")
@pytest.mark.usefixtures("shared_runs")
def test_the_first_sheet_with_a_remedy_and_two_currencies_fits_a_phone_and_a4(browser, tmp_path):
    remedy = {"validators[1].city": ["north", "west"]}
    test = chainsim.stress(MARKET, targets=["city"], every="6h", vary=remedy, out=tmp_path)
    page = browser.new_page(viewport={"width": 360, "height": 800}, offline=True)
    page.goto(test.page.as_uri())
    assert page.evaluate("document.documentElement.scrollWidth") == 360
    page.evaluate("document.querySelectorAll('.sheet + .sheet').forEach(s => s.remove())")
    printed = page.pdf(prefer_css_page_size=True)
    assert len(re.findall(rb"/Type /Page\b", printed)) == 1
