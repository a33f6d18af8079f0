"""The page of a comparison of designs fits a phone's width and one sheet of A4."""

import re

import pytest

from chainsim.studies.designs.memo.page import page_of
from chainsim.studies.designs.memo.wording import Memo
from tests.browser.visit import CHROMIUM
from tests.unit.studies.designs.compared import largest

pytestmark = pytest.mark.slow

pytest.importorskip("playwright.sync_api", reason="Playwright is in the extra `browser-test`")


@pytest.mark.skipif(CHROMIUM is None, reason="no Chromium here")
def test_four_designs_with_all_questions_and_eight_outages_fit_a_phone_and_a4(browser):
    page = browser.new_page(viewport={"width": 360, "height": 800}, offline=True)
    page.set_content(page_of(Memo(largest())))
    assert page.evaluate("document.documentElement.scrollWidth") == 360
    printed = page.pdf(prefer_css_page_size=True)
    assert len(re.findall(rb"/Type /Page\b", printed)) == 1
