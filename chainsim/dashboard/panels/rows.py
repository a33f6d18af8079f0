"""Rows of styled text, which panels produce, and their rendering as terminal output.

A row is a tuple of (text, ``THEME`` style name) pairs, so frames are easy to compare and to test.
No information is conveyed by colour alone.
"""

from __future__ import annotations

import re
import textwrap
from functools import lru_cache
from io import StringIO
from typing import Final

from rich.cells import cell_len, set_cell_size
from rich.console import Console
from rich.text import Text
from rich.theme import Theme

from chainsim.chain.browse.layout import wrapped_cells
from chainsim.support.text.foreign import one_line

Span = tuple[str, str]
Row = tuple[Span, ...]

THEME: Final = Theme(
    {
        "ok": "green",
        "warn": "yellow",
        "fault": "magenta",
        "bad": "bold red",
        "alarm": "bold white on red",
        "calm": "bold green",
        "primary": "bold cyan",
        "title": "bold cyan",
        "rule": "dim cyan",
        "head": "dim",
        "dim": "dim",
        "strong": "bold",
        "selected": "reverse",
        "bar": "reverse",
        "key": "bold",
        "spark": "cyan",
        "live": "bold magenta",
    },
    inherit=True,
)

PLAIN: Final = str.maketrans(
    dict(
        zip(
            "★▶◀‖■□⟳✗✓≠·▪•◷‼█░▒▓▁▂▃▄▅▆▇│─…↑↓▸┬├└≥━╳»╵┌",  # noqa: RUF001
            "*><|#-@X+/.-o%!#:+*__--==#|-.^v>++`>=x>|,",
            strict=True,
        )
    )
)
"""ASCII replacements for symbols, for terminals without Unicode."""


def span(text: str, style: str = "") -> Span:
    """A piece of a screen row: text with one display style."""
    return text, style


def row(*spans: Span | str) -> Row:
    """A row of spans; bare strings have no style."""
    return tuple((each, "") if isinstance(each, str) else each for each in spans)


def cells(text: str, width: int) -> str:
    """Pads ``text``, or truncates it with …, to exactly ``width`` terminal cells."""
    text = one_line(text)
    length = cell_len(text)
    if length > width:
        return set_cell_size(text, max(0, width - 1)) + "…" if width else ""
    return text + " " * (width - length)


def heading(text: str, width: int) -> Row:
    """A horizontal rule of ``width`` cells that contains a title."""
    head = f"─ {text} "
    return row(span(head, "title"), span("─" * max(0, width - cell_len(head)), "rule"))


def wrapped(text: str, width: int, max_lines: int) -> list[str]:
    """Wraps ``text`` into at most ``max_lines`` lines, truncating the last with … if necessary."""
    if cell_len(text) == len(text):  # textwrap counts characters, but keeps runs of spaces
        lines = textwrap.wrap(text, max(1, width), break_on_hyphens=False)
    else:
        lines = wrapped_cells(text, width)
    if len(lines) > max_lines > 0:
        lines[max_lines - 1] = cells(" ".join(lines[max_lines - 1 :]), width).rstrip()
    return lines[:max_lines]


def _in_ascii(text: str) -> str:
    """The text in ASCII, with a ``?`` for each cell of a foreign letter, to keep its width."""
    return re.sub(r"[^ -~]+", lambda found: "?" * cell_len(found[0]), text.translate(PLAIN))


class Painter:
    """Renders rows as escape sequences for one kind of terminal, with a cache."""

    def __init__(self, *, color: str | None, unicode: bool = True) -> None:
        """``color``: rich's name of a colour system (standard, 256, truecolor); None: only bold,
        faint and reverse."""
        self._console = Console(
            file=StringIO(),
            force_terminal=True,
            color_system=color or "standard",  # type: ignore[arg-type]
            no_color=color is None,
            theme=THEME,
            width=1000,
            legacy_windows=False,
            highlight=False,
            markup=False,
            emoji=False,
        )
        self._unicode = unicode
        self.paint = lru_cache(maxsize=4096)(self._paint)

    def _paint(self, one: Row, width: int) -> str:
        """A row as text with escape sequences, exactly ``width`` cells wide."""
        texts = [(one_line(words), style) for words, style in one]
        if not self._unicode:
            texts = [(_in_ascii(words), style) for words, style in texts]
        text = Text.assemble(*texts, no_wrap=True, end="")
        text.truncate(width, overflow="ellipsis" if text.cell_len > width else None, pad=True)
        if not self._unicode:
            text.plain = text.plain.translate(PLAIN)  # the ellipsis
        with self._console.capture() as capture:
            self._console.print(text, end="", soft_wrap=True)
        return capture.get()
