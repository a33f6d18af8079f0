"""The page of a comparison of designs fits a phone's width and prints legibly on A4."""

import pytest
from msgspec.structs import replace

from chainsim.studies.designs.memo.page import page_of
from chainsim.studies.designs.memo.wording import Memo
from tests.browser.paper import printout
from tests.browser.visit import CHROMIUM
from tests.unit.studies.designs.compared import largest

pytestmark = pytest.mark.slow

pytest.importorskip("playwright.sync_api", reason="Playwright is in the extra `browser-test`")


@pytest.mark.skipif(CHROMIUM is None, reason="no Chromium here")
@pytest.mark.parametrize(("designs", "outages", "sheets"), [(3, 3, 1), (4, 8, 2)])
def test_a_long_page_takes_a_second_sheet_instead_of_small_type(browser, designs, outages, sheets):
    whole = largest()
    part = replace(
        whole,
        designs=whole.designs[:designs],
        rows=tuple(replace(row, cells=row.cells[:designs]) for row in whole.rows),
        outages=tuple(replace(row, cells=row.cells[:designs]) for row in whole.outages[:outages]),
    )
    page = browser.new_page(viewport={"width": 360, "height": 800}, offline=True)
    page.set_content(page_of(Memo(part)))
    assert page.evaluate("document.documentElement.scrollWidth") == 360
    printed = printout(page)
    assert printed.sheets == sheets
    assert printed.table_points >= 8
