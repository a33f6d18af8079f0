"""Finds installed fonts for the characters that Matplotlib's own font lacks, such as Chinese.

``add_fallback_fonts`` is called on a figure before it is saved. Characters that no font has are
collected, and ``reporting_missing_glyphs`` gives the user one warning about them.
"""

import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import Final

from matplotlib import font_manager
from matplotlib.figure import Figure
from matplotlib.font_manager import FontEntry, FontProperties, get_font
from matplotlib.text import Text

MAX_SHOWN: Final = 8
"""The maximum number of missing characters that a warning lists."""

_REGULAR_WEIGHT: Final = 400
_NONCHARACTER: Final = "\ufdd0"
"""A code point that is no character. Only a placeholder font, which draws a box for everything,
has a glyph for it, so it identifies such fonts."""

_missing: Final = ContextVar[set[str]]("missing")
"""The characters without a font, collected within the current ``reporting_missing_glyphs``
block."""


@contextmanager
def reporting_missing_glyphs(warn: Callable[[str], None]) -> Iterator[None]:
    """Replaces Matplotlib's warning for each missing glyph by one call of ``warn`` at the end."""
    missing: set[str] = set()
    token = _missing.set(missing)
    try:
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", "Glyph .* missing|Matplotlib currently does not")
            yield
    finally:
        _missing.reset(token)
    if missing:
        shown = " ".join(sorted(missing)[:MAX_SHOWN])
        if len(missing) > MAX_SHOWN:
            shown += " …"
        warn(
            f"warning: no installed font has the characters {shown}, so charts show boxes for "
            "them; install a font that has them, such as one of the Noto family"
        )


def add_fallback_fonts(figure: Figure) -> None:
    """Gives the texts of a figure the further fonts that their characters need."""
    # Tick labels are created on demand, so ``findobj`` alone would miss them.
    ticks = [label for axes in figure.axes for label in axes.get_xticklabels()]
    texts = {*ticks, *figure.findobj(Text)}
    missing = {char for text in texts for char in text.get_text() if char.isprintable()}
    missing -= _covered_characters(font_manager.findfont(FontProperties()), missing)
    if not missing:
        return
    coverage = {path: _covered_characters(path, missing) for path in _installed_fonts()}
    families = []
    for path in sorted(coverage, key=lambda path: -len(coverage[path])):
        if coverage[path] & missing:
            missing -= coverage[path]
            families.append(_register_font(path))
    for text in texts:
        text.set_fontfamily([*text.get_fontfamily(), *families])
    _missing.get(set()).update(missing)


def _covered_characters(path: str, characters: set[str]) -> set[str]:
    """The characters for which a font file has a glyph."""
    font = get_font(path)
    return {char for char in characters if font.get_char_index(ord(char))}


def _installed_fonts() -> list[str]:
    """The usable font files, regular ones first. Matplotlib's cached list would lack new fonts."""
    ranks = {}
    for path in font_manager.findSystemFonts():
        with suppress(OSError, RuntimeError, ValueError):  # damaged, or without outlines
            font = font_manager.ttfFontProperty(get_font(path))
            if not _covered_characters(path, {_NONCHARACTER}):
                ranks[path] = (font.style != "normal", font.weight != _REGULAR_WEIGHT, path)
    return sorted(ranks, key=ranks.__getitem__)


def _register_font(path: str) -> str:
    """Makes a font file a family of its own, so that Matplotlib picks it; returns the name."""
    font = FontEntry(fname=path, name=path, weight=_REGULAR_WEIGHT, size="scalable")
    if font not in font_manager.fontManager.ttflist:
        font_manager.fontManager.ttflist.append(font)
    return font.name
