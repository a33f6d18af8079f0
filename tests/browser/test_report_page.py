"""End-to-end tests of the HTML report in an offline browser.

Needs Chromium (Debian's package ``chromium``) and Playwright (the extra ``browser-test``).
"""

import json
import re
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from chainsim.report.replay.observed import observe
from scenarios.loader import load, load_text
from tests.browser.visit import CHROMIUM, INSIDE, NAMED, Visit
from tests.unit.report.conftest import HOLIDAY, recorded

pytest.importorskip("bokeh", reason="Bokeh draws the report: the extra `report`")
pytest.importorskip(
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
    from chainsim.report.pages.page import page

    folder = recorded(tmp_path_factory.mktemp("runs"))
    html = page(observe(load(str(folder / "scenario.toml")), folder))
    (folder / "report.html").write_text(html, encoding="utf-8")
    return folder


@pytest.fixture(scope="module")
def tab(browser: Any, folder: Path) -> Visit:
    """The report in a browser tab, loaded once for all tests."""
    context = browser.new_context(viewport={"width": 1280, "height": 800}, offline=True)
    found = Visit(context.new_page(), f"file://{folder}/report.html")
    assert not found.page.locator("#verdict").is_visible()
    found.page.click("#engineers summary")
    assert "pass the filter" in found.page.locator("#shown").inner_text(), "before any reset"
    return found


@pytest.fixture
def visit(tab: Visit, folder: Path, request: pytest.FixtureRequest) -> Iterator[Visit]:
    """Resets the tab; afterwards asserts that there was no console error or network request."""
    tab.reset(*getattr(request, "param", (1280, 800)))
    yield tab
    assert tab.errors == []
    addresses = {address for address in tab.requests if not address.startswith("blob:")}
    assert addresses == {f"file://{folder}/report.html"}


def test_clicking_a_message_shows_its_content(visit: Visit) -> None:
    visit.page.click("button[data-none=type]")
    visit.page.check("input[value=pre-prepare]")
    index = visit.page.evaluate(INSIDE, "messages/pre-prepare")[0]
    visit.page.mouse.click(*visit.place("messages/pre-prepare", index))
    visit.page.wait_for_selector("#message-text[data-type=pre-prepare]")
    displayed = visit.page.locator("#message-text pre").inner_text()
    content = json.loads(displayed)
    text = visit.page.locator("#message-text").inner_text()
    assert content["sender"] in text
    assert content["batch"]["requests"][0]["operation"]["body"]["type"] == "TRANSFER"
    before = text
    visit.page.click("button[data-step='1']")
    visit.page.wait_for_function(
        "before => document.querySelector('#message-text').innerText !== before", arg=before
    )


def test_the_wheel_zooms_around_the_pointer(visit: Visit) -> None:
    start, end = visit.window()
    index = visit.page.evaluate(INSIDE, "messages/prepare")[0]
    visit.page.mouse.move(*visit.place("messages/prepare", index))
    visit.page.mouse.wheel(0, -400)
    visit.page.wait_for_function(
        f"width => {NAMED}('messages').x_range.end - {NAMED}('messages').x_range.start < width",
        arg=(end - start) * 0.95,
    )
    nearer = visit.window()
    assert start < nearer[0] < nearer[1] < end
    visit.page.click("button[data-move=first]")
    assert visit.window() == pytest.approx((start, end))


def test_filters_select_messages_by_type_node_and_loss(visit: Visit, folder: Path) -> None:
    summary = json.loads((folder / "summary.json").read_text("utf-8"))
    shown = visit.page.locator("#shown")
    assert shown.inner_text() == f"{summary['messages']['sent']:,} messages pass the filter"
    visit.page.click("button[data-none=type]")
    visit.page.check("input[value=commit]")
    commits = summary["messages"]["by_type"]["commit"]
    assert shown.inner_text() == f"{commits:,} messages pass the filter"
    visit.page.click("#filters summary")
    visit.page.click("button[data-none=node]")
    assert shown.inner_text() == "0 messages pass the filter"
    visit.page.check("#filters input[name=node] >> nth=2")
    visit.page.select_option("#filters select[name=end]", "from")
    some = int(shown.inner_text().split()[0].replace(",", ""))
    assert 0 < some < commits
    visit.page.check("input[name=lost]")
    lost = int(shown.inner_text().split()[0].replace(",", ""))
    assert 0 < lost < some, "the link from v2 to v3 loses some"


def test_the_button_of_an_event_moves_the_diagram_to_its_time(visit: Visit) -> None:
    row = visit.page.locator("#events tr", has_text="crash begins (v0)")
    row.locator("button").click()
    start, end = visit.window()
    assert start < 1.0 < end
    assert visit.page.locator("#space-time").bounding_box()["y"] < 100


def test_links_and_buttons_unfold_the_sections_for_engineers(visit: Visit) -> None:
    visit.page.click("nav summary")
    for control, target in (("nav [href='#cpu']", "#cpu"), ("#service .look", "#space-time")):
        visit.page.click("#engineers summary")
        assert not visit.page.locator(target).is_visible()
        visit.page.click(control)
        assert visit.page.locator(target).is_visible()
        assert 0 <= visit.page.locator(target).bounding_box()["y"] < 100


def test_folded_sections_are_printed_with_their_charts(visit: Visit) -> None:
    visit.page.click("#engineers summary")
    chart = visit.page.locator("#figure-heights canvas").first
    assert not chart.is_visible()
    visit.page.emulate_media(media="print")
    is_printed = chart.is_visible()
    visit.page.emulate_media(media="screen")
    assert is_printed


def test_a_screenshot_of_the_message_diagram_shows_three_line_colours(
    visit: Visit, tmp_path: Path
) -> None:
    picture = tmp_path / "diagram.png"
    visit.page.evaluate("document.getElementById('figure-diagram').scrollIntoView()")
    visit.page.locator("#figure-diagram").screenshot(path=str(picture))
    image = pytest.importorskip("PIL.Image").open(picture).convert("RGB")
    width, height = struct.unpack(">II", picture.read_bytes()[16:24])
    counts = {colour: count for count, colour in image.getcolors(width * height)}
    white = counts.pop((255, 255, 255))
    assert white < width * height * 0.97
    for colour in ((0, 114, 178), (0, 120, 90), (213, 94, 0)):  # prepare, commit, pre-prepare
        near = sum(
            count
            for other, count in counts.items()
            if max(abs(a - b) for a, b in zip(colour, other, strict=True)) < 70
        )
        assert near > 100, colour


def test_the_save_link_downloads_the_recorded_scenario(
    visit: Visit, folder: Path, tmp_path: Path
) -> None:
    with visit.page.expect_download() as download:
        visit.page.click("#save")
    download.value.save_as(tmp_path / "saved.toml")
    saved = (tmp_path / "saved.toml").read_text("utf-8")
    assert saved == (folder / "scenario.toml").read_text("utf-8")
    assert download.value.suggested_filename == "small.toml"


@pytest.mark.parametrize(
    "visit", [(1280, 800), (1920, 1080)], ids=["1280x800", "1920x1080"], indirect=True
)
def test_the_page_fits_the_window_and_shows_all_figures(visit: Visit) -> None:
    shown = visit.page.locator("#answer .story")
    assert shown.inner_text().startswith("The run misses 1 expectation: min_height.")
    assert shown.bounding_box()["y"] < 200
    table = visit.page.locator("#money").bounding_box()
    assert table["y"] + table["height"] < 800, "the money is in the first screen"
    verdict = visit.page.locator("#answer .verdict")
    assert verdict.inner_text().startswith("✗ an expectation fails")
    wide = visit.page.evaluate("document.documentElement.scrollWidth - innerWidth")
    assert wide <= 0, "nothing sticks out to the right"
    for name in ("waits", "diagram", "heights", "finality", "throughput", "traffic", "cpu"):
        box = visit.page.locator(f"#figure-{name}").bounding_box()
        assert box["height"] > 150, name
        assert box["width"] > 700, name


@pytest.mark.parametrize("visit", [(390, 800)], ids=["phone"], indirect=True)
def test_on_a_phone_the_outcome_comes_first_and_the_menu_stays_in_view(visit: Visit) -> None:
    assert visit.page.locator("#answer .story").bounding_box()["y"] < 300
    visit.page.evaluate("scrollTo(0, 3000)")
    assert 0 <= visit.page.locator("nav > button").bounding_box()["y"] < 50
    assert visit.page.evaluate("document.documentElement.scrollWidth - innerWidth") <= 0


def test_axes_and_message_panel_show_calendar_times_that_skip_market_holidays(
    tab: Visit, tmp_path: Path
) -> None:
    from chainsim.report.pages.page import page

    days = '[[workload]]\nkind = "days"\n'  # they open 500 ms after round virtual times
    scenario = load_text(HOLIDAY + days, overrides=["consensus.status_interval=10m"])
    observed = observe(scenario, recorded(tmp_path, scenario))
    (tmp_path / "report.html").write_text(page(observed), encoding="utf-8")
    visit = Visit(tab.page.context.new_page(), f"file://{tmp_path}/report.html")
    for at_us in (0, 86_399_999_999, 86_400_000_000, 87_300_000_001):
        shown = visit.page.evaluate("s => runClock.exact(s)", at_us / 1e6)
        assert shown == observed.summary.clock.at(at_us, exact=True)
    labels = visit.page.evaluate(
        f"{NAMED}('waits').below[0].formatter.doFormat([85800, 86400, 87300, 87310.5], {{}})"
    )
    monday = [f"{time}\n2027-03-29" for time in ("00:00", "00:15", "00:15:10.5")]
    assert labels == ["23:50\n2027-03-26", *monday]
    visit.page.click("#engineers summary")
    visit.page.click("button[data-step='1']")
    visit.page.wait_for_selector("#message-text dl")
    text = visit.page.locator("#message-text dl").inner_text()
    assert re.search(r"sent\s+2027-03-29 00:\d\d:\d\d\.\d{6}", text)
    assert visit.errors == []
    visit.page.close()
