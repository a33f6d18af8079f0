"""Prints a page without scripts on A4, and measures the result."""

import re
from typing import Any, Final, NamedTuple

PAPER_WIDTH: Final = 688
"""A4 inside the widest margins that a page sets, in pixels."""

SMALLEST_TABLE_FONT: Final = """() => Math.min(...[...document.querySelectorAll("table *")].map(
    (part) => parseFloat(getComputedStyle(part).fontSize) * part.currentCSSZoom
))"""


class Printout(NamedTuple):
    sheets: int
    table_points: float
    """The size of the smallest type in any table."""


def printout(page: Any) -> Printout:
    """Prints the page, and leaves it in its layout for paper."""
    page.set_viewport_size({"width": PAPER_WIDTH, "height": 1000})
    page.emulate_media(media="print")
    # Chromium shrinks a page that is wider than the paper.
    scale = PAPER_WIDTH / page.evaluate("document.documentElement.scrollWidth")
    points = page.evaluate(SMALLEST_TABLE_FONT) * scale * 72 / 96
    pdf = page.pdf(format="A4", prefer_css_page_size=True)
    return Printout(len(re.findall(rb"/Type /Page\b", pdf)), points)
