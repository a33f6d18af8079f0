"""The report's charts and tables of contracts, in an offline browser."""

import pytest

import chainsim
from chainsim.report.replay.observed import observe
from tests.browser.visit import CHROMIUM, NAMED, Visit
from tests.simulation.contracts.notebook import notebook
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


def test_a_table_is_cut_with_a_count_and_the_search_finds_a_row_as_text(browser, tmp_path):
    from chainsim.report.pages.page import page

    run = chainsim.run(notebook(131), out=tmp_path)
    report = tmp_path / "report.html"
    report.write_text(page(observe(run.scenario, run.folder)), encoding="utf-8")
    visit = Visit(browser.new_context(offline=True).new_page(), report.as_uri())
    assert "and 110 more" in visit.page.inner_text("#contracts")
    visit.page.fill("#explorer input", "notes <img")
    visit.page.press("#explorer input", "Enter")
    visit.page.wait_for_selector("#explorer h3:has-text('Contract book')")
    assert "30 more are not shown" in visit.page.inner_text("#explorer")
    for section in ("#contracts", "#explorer"):
        assert "<img src=x>" in visit.page.inner_text(section)
        assert visit.page.locator(f"{section} img").count() == 0
    assert visit.errors == []
