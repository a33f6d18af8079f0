"""The report's charts of contracts' figures, in an offline browser."""

import pytest

import chainsim
from chainsim.report.replay.observed import observe
from tests.browser.visit import CHROMIUM, NAMED, Visit
from tests.simulation.contracts.till import till

pytest.importorskip("bokeh", reason="Bokeh draws the report: the extra `report`")
pytest.importorskip("playwright.sync_api", reason="the extra `browser-test` drives the browser")

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="no Chromium here")]


def test_each_figure_is_drawn_over_time(browser, tmp_path):
    from chainsim.report.pages.page import page

    run = chainsim.run(till("1 USD", "2 USD"), out=tmp_path)
    report = tmp_path / "report.html"
    report.write_text(page(observe(run.scenario, run.folder)), encoding="utf-8")
    visit = Visit(browser.new_context(offline=True).new_page(), report.as_uri())
    assert visit.page.locator("#figure-contracts canvas").first.is_visible()
    levels = f"[...{NAMED}('till.total').renderers[0].data_source.data.y]"
    assert visit.page.evaluate(levels) == [0, 0, 1, 1, 3, 3]
    assert visit.errors == []
