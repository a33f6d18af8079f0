"""The report's chart of the cap, in an offline browser."""

import pytest

import chainsim
from chainsim.report.replay.observed import observe
from tests.browser.visit import CHROMIUM, NAMED, Visit, chromium
from tests.unit.chain.browse.market import day, market

pytest.importorskip("bokeh", reason="Bokeh draws the report: the extra `report`")
pytest.importorskip("playwright.sync_api", reason="the extra `browser-test` drives the browser")

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="no Chromium here")]


def test_the_chart_of_the_cap_is_drawn_without_unfolding_anything(tmp_path):
    from chainsim.report.pages.page import page

    issue = {"issue": "1000 USD BILL", "to": "ash", "price": 99}
    run = chainsim.run(market(day(1), day(2), issue), out=tmp_path)
    report = tmp_path / "report.html"
    report.write_text(page(observe(run.scenario, run.folder)), encoding="utf-8")
    with chromium() as browser:
        visit = Visit(browser.new_context(offline=True).new_page(), report.as_uri())
        assert visit.page.locator("#figure-cap canvas").first.is_visible()
        assert visit.page.evaluate(f"[...{NAMED}('peaks').data_source.data.y]") == [40, 50, 50]
        # The bill is issued at 99.
        assert visit.page.evaluate(f"{NAMED}('values').data_source.data.y[1]") == pytest.approx(
            49.9
        )
        assert visit.errors == []
