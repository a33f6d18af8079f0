"""Takes the report screenshots for the docs: ``python -m tests.browser.pictures``.

Images are reduced to a palette, to keep the files small.
"""

import tempfile
from collections.abc import Callable
from io import BytesIO
from pathlib import Path
from typing import Final, NamedTuple

from PIL import Image

from chainsim import stress
from chainsim.report.pages.page import page
from chainsim.report.replay.observed import observe
from chainsim.runs.folder_writing.recorded import run_recorded
from scenarios.loader import load
from tests.browser.visit import INSIDE, Visit, chromium

FOLDER: Final = Path(__file__).parents[2] / "docs" / "pictures"
COLOURS: Final = 200


def top(visit: Visit) -> None:
    """Leaves the page at its initial position."""


def messages(visit: Visit) -> None:
    """Shows a view change in the diagram, and selects the new primary's proposal."""
    visit.page.click("#engineers summary")
    visit.page.locator("#events tr", has_text="wants view 1").first.locator("button").click()
    visit.page.evaluate("document.getElementById('space-time').scrollIntoView()")
    visit.page.click("#filters summary")
    visit.page.click("button[data-only=validators]")
    visit.page.click("#filters summary")
    found = visit.page.evaluate(INSIDE, "messages/pre-prepare")
    visit.page.mouse.click(*visit.place("messages/pre-prepare", found[0]))
    visit.page.wait_for_selector("#message-text[data-type=pre-prepare]")
    visit.page.mouse.move(0, 0)


class Shot(NamedTuple):
    """A screenshot's window size, and the actions that precede it."""

    size: tuple[int, int]
    acts: Callable[[Visit], None]
    part: str = ""
    """CSS selector of the element to capture; empty for the whole window."""


SHOTS: Final = {
    "report": Shot((1280, 940), top),
    "report-messages": Shot((1540, 900), messages, ".beside"),
}
"""The screenshots, by file name."""


def main() -> None:
    """Writes all screenshots to ``docs/pictures``."""
    FOLDER.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory() as place, chromium() as browser:
        summary = run_recorded(load("sovereign-day"), Path(place), "milestones")
        folder = Path(summary.run_dir)
        html = page(observe(load(str(folder / "scenario.toml")), folder))
        (folder / "report.html").write_text(html, encoding="utf-8")
        for name, shot in SHOTS.items():
            width, height = shot.size
            context = browser.new_context(viewport={"width": width, "height": height}, offline=True)
            visit = Visit(context.new_page(), f"file://{folder}/report.html")
            shot.acts(visit)
            visit.page.wait_for_timeout(1000)  # figures are drawn in frames
            shown = visit.page.locator(shot.part) if shot.part else visit.page
            save(name, shown.screenshot())
            context.close()
        sheet = browser.new_page(viewport={"width": 820, "height": 1200})
        sheet.goto(stress("sovereign-week", out=place, jobs=2).page.as_uri())
        sheet.evaluate("document.getElementById('findings').style.padding = '12px'")
        save("stress-test", sheet.locator("#findings").screenshot())


def save(name: str, screenshot: bytes) -> None:
    image = Image.open(BytesIO(screenshot)).convert("RGB")
    small = image.quantize(COLOURS, method=Image.Quantize.FASTOCTREE, dither=Image.Dither.NONE)
    small.save(FOLDER / f"{name}.png", optimize=True)


if __name__ == "__main__":
    main()
