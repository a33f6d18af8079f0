"""The search and the links of the report's explorer, in an offline browser."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from chainsim.api.browsing import chain_of_run
from chainsim.report.replay.observed import observe
from tests.browser.visit import CHROMIUM, Visit
from tests.unit.report.conftest import recorded
from tests.unit.report.explorer import MARKUP, with_refusal

pytest.importorskip("bokeh", reason="Bokeh draws the report: the extra `report`")
playwright = pytest.importorskip(
    "playwright.sync_api", reason="Playwright drives the browser: the extra `browser-test`"
)

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(
        CHROMIUM is None, reason="no Chromium here: on Debian, apt-get install chromium"
    ),
]


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return recorded(tmp_path_factory.mktemp("runs"), with_refusal())


@pytest.fixture(scope="module")
def tab(browser: Any, folder: Path) -> Iterator[Any]:
    from chainsim.report.pages.page import page

    path = folder / "report.html"
    path.write_text(page(observe(with_refusal(), folder)), encoding="utf-8")
    visit = Visit(browser.new_context(offline=True).new_page(), path.as_uri())
    yield visit.page
    assert visit.errors == []
    assert {url for url in visit.requests if not url.startswith("blob:")} == {path.as_uri()}


def expect_title(tab: Any, title: str) -> None:
    playwright.expect(tab.locator("#explorer h3")).to_contain_text(title, timeout=30_000)


def search(tab: Any, query: str, title: str) -> None:
    tab.fill("#explorer input", query)
    tab.press("#explorer input", "Enter")
    expect_title(tab, title)


def test_the_search_opens_the_same_cells_as_python(tab: Any, folder: Path) -> None:
    chain = chain_of_run(folder)
    # "B#1" is one transaction's id and another's reference, so its screen has a note.
    names = ("2", "B#1", "reference B#1", "b/cash", "php", "refused")
    for query in (*names, chain.block(3).hash[:12]):
        screen = chain.find(query).screen(None)
        search(tab, query, screen.title)
        rows = [row for section in screen.sections for row in section.rows]
        cells = [str(cell) for row in rows for cell in row]
        assert tab.locator("#explorer td").all_text_contents() == cells


def test_links_lead_from_a_payment_to_its_block_and_account_and_back(tab: Any) -> None:
    search(tab, "b pays bsp", "found in this page")
    tab.click("#explorer li a")
    expect_title(tab, " PHP")
    tab.click("#explorer a:has-text('committed in block')")
    expect_title(tab, "Block ")
    tab.go_back()
    tab.click("#explorer a:text-is('b/cash')")
    expect_title(tab, "Account b/cash")


def test_html_in_a_name_a_reference_or_a_query_stays_text(tab: Any) -> None:
    for query, title in (
        ("Bangko <b>Sentral</b>", "Party Bangko <b>Sentral</b> (bsp)"),
        (MARKUP, "b asks to pay bsp 5,000,000.00 PHP"),
        ("<b>nobody</b>", "<b>nobody</b>: nothing found"),
    ):
        search(tab, query, title)
        assert query in tab.inner_text("#explorer-screen")
        assert tab.locator("#explorer b, #explorer img").count() == 0
    assert "chainsim show FOLDER '<b>nobody</b>'" in tab.inner_text("#explorer-screen")
