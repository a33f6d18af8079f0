"""The report of a market on a phone, on a desktop and on paper."""

import json
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

import pytest

import chainsim
from chainsim.report.replay.observed import observe
from tests.browser.labels import RECORDER, labels_and_flaws
from tests.browser.visit import CHROMIUM, INSIDE, NAMED, REDRAW, Visit
from tests.unit.chain.browse.market import day, market, transfer

pytest.importorskip("bokeh", reason="Bokeh draws the report: the extra `report`")
playwright = pytest.importorskip("playwright.sync_api", reason="the extra `browser-test`")

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="no Chromium here")]

ISSUE = {"issue": "1000 USD BILL", "to": "ash", "price": 99}
FAULTS = [
    {"kind": "crash", "node": "v0", "at": "3500ms", "for": "5s"},
    {"kind": "byzantine", "behaviour": "conflicting-votes", "node": "v2", "at": "10s"},
]

A4_WIDTH, A4_HEIGHT = 704, 1031
"""The paper inside its margins, in pixels."""
ADD_WIDE_TABLE = """() => document.querySelector("main").insertAdjacentHTML("beforeend",
    `<div id="wide" class="scroll"><table><tr>${"<td>1,000,000,000</td>".repeat(10)}</table></div>`
)"""
MEASURE_PRINTOUT = """() => {
    const all = (selector) => [...document.querySelectorAll(selector)];
    return {
        fonts: all("table *").map((part) => parseFloat(getComputedStyle(part).fontSize)),
        tables: all(".scroll > table").map((table) => table.offsetWidth),
        charts: all("figure").map((figure) => figure.offsetHeight),
    };
}"""

at_both_widths = pytest.mark.parametrize("width", [390, 1280])


class FreshLoad(NamedTuple):
    """A page, and the diagram's time window before and after its very first turn of the wheel."""

    visit: Visit
    before: tuple[float, float]
    after: tuple[float, float]


@pytest.fixture(scope="module")
def report(tmp_path_factory: pytest.TempPathFactory) -> Path:
    from chainsim.report.pages.page import page

    steps = day(1), day(2), ISSUE, transfer(), transfer() | {"at": "11s"}
    run = chainsim.run(
        market(*steps, faults=FAULTS, duration="12s"), out=tmp_path_factory.mktemp("runs")
    )
    path = run.folder / "report.html"
    path.write_text(page(observe(run.scenario, run.folder)), encoding="utf-8")
    return path


@pytest.fixture(scope="module")
def loads(browser: Any, report: Path) -> Callable[[int], FreshLoad]:
    """Loads the report once for each width. The tests share these pages, in any order."""

    @cache
    def load(width: int) -> FreshLoad:
        page = browser.new_page(viewport={"width": width, "height": 900}, offline=True)
        page.add_init_script(RECORDER)
        visit = Visit(page, f"{report.as_uri()}#figure-diagram")
        before = visit.window()
        page.mouse.move(width * 0.6, 300)
        page.mouse.wheel(0, -400)
        page.evaluate(REDRAW)
        return FreshLoad(visit, before, visit.window())

    return load


@pytest.fixture
def width() -> int:
    """The window's width in the tests that are not about widths."""
    return 390


@pytest.fixture
def fresh(loads: Callable[[int], FreshLoad], width: int) -> FreshLoad:
    return loads(width)


@pytest.fixture
def visit(fresh: FreshLoad) -> Iterator[Visit]:
    yield fresh.visit
    assert fresh.visit.errors == []


def expect_at_top(page: Any, section: str) -> None:
    """Waits until a section begins just below the menu, or is in view at the end of the page."""
    page.wait_for_function(
        """(section) => {
            const {top} = document.querySelector(section).getBoundingClientRect();
            const menu = document.querySelector("nav").getBoundingClientRect();
            const isAtEnd = scrollY + innerHeight >= document.documentElement.scrollHeight - 1;
            return top >= (menu.width < innerWidth ? 0 : menu.bottom) && (top < 70 || isAtEnd);
        }""",
        arg=section,
        timeout=30_000,
    )


def expect_screen(page: Any, title: str) -> None:
    playwright.expect(page.locator("#explorer h3")).to_contain_text(title, timeout=30_000)


@at_both_widths
def test_the_wheel_zooms_as_soon_as_the_page_is_ready(fresh: FreshLoad) -> None:
    assert fresh.before[0] < fresh.after[0] < fresh.after[1] < fresh.before[1]


@at_both_widths
def test_no_label_or_table_overlaps_or_is_cut(visit: Visit, report: Path) -> None:
    labels, flaws = labels_and_flaws(visit.page)
    assert flaws == []
    sent = json.loads((report.parent / "summary.json").read_text("utf-8"))["messages"]["by_type"]
    assert {"p50", "p99", "market value", f"{max(sent.values()):,}"} <= set(labels)


@at_both_widths
def test_every_link_of_the_menu_lands_and_leaves_the_explorer_as_it_was(visit: Visit) -> None:
    page = visit.page
    page.click("#explorer-lists a:text-is('transactions')")
    expect_screen(page, "ransactions")
    screen = page.inner_text("#explorer-screen")
    page.evaluate("document.getElementById('engineers').open = false")
    page.evaluate("document.querySelector('nav details').open = true")
    if page.is_visible("nav > button"):
        page.click("nav > button")
    page.click("nav [href='#space-time']")
    expect_at_top(page, "#space-time")
    assert page.locator("#menu:popover-open").count() == 0
    for section in page.eval_on_selector_all("nav a", "links => links.map((link) => link.hash)"):
        page.dispatch_event(f"nav [href='{section}']", "click")
        expect_at_top(page, section)
    assert page.inner_text("#explorer-screen") == screen


def test_a_token_links_to_its_holders(visit: Visit) -> None:
    for _ in range(2):  # The second click doesn't change the address.
        visit.page.locator("#answer a:text-is('NOTE')").first.click()
        expect_screen(visit.page, "Asset NOTE")
        expect_at_top(visit.page, "#explorer")
    assert "ash/second" in visit.page.inner_text("#explorer-screen")


def test_a_block_links_to_its_messages_which_have_tooltips(visit: Visit) -> None:
    page = visit.page
    page.evaluate("location.hash = 'show=block+2'")
    expect_screen(page, "Block 2")
    page.click("#explorer a:text-is('its messages')")
    expect_at_top(page, "#space-time")
    page.evaluate(REDRAW)
    proposals = page.evaluate(INSIDE, "messages/pre-prepare")
    assert proposals == [3, 4, 5], "the primary sends each proposal to three validators"
    page.mouse.move(*visit.place("messages/pre-prepare", proposals[-1]))
    page.get_by_text("pre-prepare from v0 to v3, sent at 2.").wait_for(timeout=30_000)
    page.mouse.move(0, 0)


def test_reset_zoom_restores_both_axes(fresh: FreshLoad) -> None:
    page, plot = fresh.visit.page, f"{NAMED}('messages')"
    lanes = f"[{plot}.y_range.start, {plot}.y_range.end]"
    all_lanes = page.evaluate(lanes)
    page.evaluate(f"{plot}.x_range.setv({{start: 5, end: 6}})")
    page.evaluate(f"{plot}.y_range.setv({{start: 30, end: 4}})")
    page.click("button[data-move=first]")
    assert fresh.visit.window() == pytest.approx(fresh.before)
    assert page.evaluate(lanes) == all_lanes


def test_the_chart_of_the_cap_has_each_days_peak_and_market_value(visit: Visit) -> None:
    assert visit.page.locator("#figure-cap canvas").first.is_visible()
    assert visit.page.evaluate(f"[...{NAMED}('peaks').data_source.data.y]") == [40, 50, 50]
    value = visit.page.evaluate(f"{NAMED}('values').data_source.data.y[1]")
    assert value == pytest.approx(49.9), "the bill is issued at 99"


def test_the_printout_has_holders_proofs_the_scenario_and_the_diagrams_key(visit: Visit) -> None:
    parts = ["#holders td", "#evidence pre", "#scenario-text", "#filters .types svg"]
    visit.page.emulate_media(media="print")
    missing = visit.page.evaluate(
        "(parts) => parts.filter((part) => !document.querySelector(part).checkVisibility())", parts
    )
    holders = visit.page.inner_text("#holders")
    visit.page.emulate_media(media="screen")
    assert missing == []
    assert "ash/second" in holders


@at_both_widths
def test_charts_and_tables_fit_the_paper_without_toolbars_or_small_type(visit: Visit) -> None:
    page = visit.page
    page.evaluate(ADD_WIDE_TABLE)
    page.evaluate("dispatchEvent(new Event('beforeprint'))")
    page.emulate_media(media="print")
    printed = page.evaluate(MEASURE_PRINTOUT)
    toolbars = [toolbar.is_visible() for toolbar in page.locator(".bk-Toolbar").all()]
    page.emulate_media(media="screen")
    page.evaluate(
        "document.getElementById('wide').remove(); dispatchEvent(new Event('afterprint'))"
    )
    page.evaluate(REDRAW)
    assert set(toolbars) == {False}
    assert min(printed["fonts"]) >= 8 * 96 / 72
    assert max(printed["tables"]) <= A4_WIDTH
    assert max(printed["charts"]) <= A4_HEIGHT
