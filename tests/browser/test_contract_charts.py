"""The report's charts and tables of contracts, in an offline browser."""

import re

import pytest

import chainsim
from chainsim.report.replay.observed import observe
from tests.browser.visit import CHROMIUM, NAMED, Visit
from tests.simulation.contracts.notebook import Notebook
from tests.simulation.contracts.till import till

pytest.importorskip("bokeh", reason="Bokeh draws the report: the extra `report`")
pytest.importorskip("playwright.sync_api", reason="the extra `browser-test` drives the browser")

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="no Chromium here")]

PLACE_ON_FIRST_CHART = f"""(at_s) => {{
    const view = Bokeh.index.find_one({NAMED}("till.total"));
    const box = view.canvas_view.el.getBoundingClientRect();
    return [box.x + view.frame.x_scale.compute(at_s), box.y + view.frame.bbox.y_range.start + 9];
}}"""
"""Script that returns the screen position of a time."""


def test_figures_are_drawn_and_a_long_table_is_cut_searched_and_shown_as_text(browser, tmp_path):
    from chainsim.report.pages.page import page

    scenario = till("1 USD", "2 USD")
    scenario["contracts"]["book"] = {"code": f"{Notebook.__module__}:Notebook"}
    for at, call in (("3s", "book.fill(count=131)"), ("4s", "book.rewrite()")):
        scenario["steps"].append({"at": at, "call": call, "by": "ash"})
    run = chainsim.run(scenario, out=tmp_path)
    report = tmp_path / "report.html"
    report.write_text(page(observe(run.scenario, run.folder)), encoding="utf-8")
    visit = Visit(browser.new_context(offline=True).new_page(), report.as_uri())
    assert visit.page.locator("#figure-contracts-0 canvas").first.is_visible()
    levels = f"[...{NAMED}('till.total').renderers[0].data_source.data.y]"
    assert visit.page.evaluate(levels) == [0, 0, 1, 1, 3, 3]
    place = visit.page.locator("[id^=figure-contracts][aria-label^='till.total ']")
    place.scroll_into_view_if_needed()
    # Near its end, a level's tooltip still gives its own value and the time at which it began.
    visit.page.mouse.move(*visit.page.evaluate(PLACE_ON_FIRST_CHART, 1.9))
    tooltip = visit.page.locator(".bk-tooltip-content").first.inner_text(timeout=60_000)
    assert re.search(r"till.total:\s+1 USD\s+since:.* 00:00:01\.\d{6}", tooltip)

    assert "and 110 more" in visit.page.inner_text("#contracts")
    visit.page.fill("#explorer input", "notes <img")
    visit.page.press("#explorer input", "Enter")
    visit.page.wait_for_selector("#explorer h3:has-text('Contract book')")
    assert "30 more are not shown" in visit.page.inner_text("#explorer")
    for section in ("#contracts", "#explorer"):
        assert "<img src=x>" in visit.page.inner_text(section)
        assert visit.page.locator(f"{section} img").count() == 0
    assert visit.errors == []
