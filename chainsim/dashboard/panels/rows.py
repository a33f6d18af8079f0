"""Rows of styled text, which panels produce, and their rendering as terminal output.

A row is a tuple of (text, style name) pairs, so frames are easy to compare and to test.
No information is conveyed by colour alone.
"""

import re
import textwrap
from collections.abc import Iterable
from functools import lru_cache
from typing import Final

from rich.cells import cell_len, set_cell_size
from rich.color import ColorSystem
from rich.style import Style

from chainsim.chain.browse.layout import wrap_to_width
from chainsim.dashboard.panels import palette
from chainsim.support.text.foreign import sanitise_line

Span = tuple[str, str]
Row = tuple[Span, ...]

COLOR_SYSTEMS: Final = {"256": ColorSystem.EIGHT_BIT, "truecolor": ColorSystem.TRUECOLOR}
"""The terminals in which the dashboard paints its own background."""
PLAIN: Final = str.maketrans(
    dict(
        zip(
            "★▶◀‖■□⟳✗✓≠·▪•◷‼█▁▂▃▄▅▆▇│─…↑↓▸┬├└≥━×┆●○≤→╭╮╰╯┤┴▲",  # noqa: RUF001
            "*><|#-@X+/.-o%!#__..==#|-.^v>++`>-x:oo<>++++++^",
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
    return tuple([(part, "") if isinstance(part, str) else part for part in spans])


def cells(text: str, width: int) -> str:
    """Pads ``text``, or truncates it with …, to exactly ``width`` terminal cells."""
    text = sanitise_line(text)
    length = cell_len(text)
    if length > width:
        return set_cell_size(text, max(0, width - 1)) + "…" if width else ""
    return text + " " * (width - length)


def fitting(wordings: Iterable[str], width: int) -> str:
    """The first wording that fits into ``width`` cells; if none does, the last one is cut."""
    text = ""
    for text in wordings:
        if cell_len(text) <= width:
            return text
    return cells(text, width)


@lru_cache(maxsize=2048)  # Most rows recur in the next frame, and measuring symbols is slow.
def length_of(line: Row) -> int:
    """The number of terminal cells that a row takes."""
    return cell_len("".join([text for text, _ in line]))


def spread(left: Row, right: Row, width: int, filler: Span = (" ", "")) -> Row:
    """A row of exactly ``width`` cells, with ``filler`` between both parts. If they don't fit, the
    left one is cut."""
    space = width - length_of(right) if right else width
    gap = space - length_of(left)
    if gap >= 0:
        return (*left, (filler[0] * gap, filler[1]), *right) if gap else (*left, *right)
    if space <= 0:
        return spread(right, (), width) if width > 0 else ()
    kept = []
    for text, style in left:
        if cell_len(text) >= space:
            kept.append((set_cell_size(text, space - 1) + "…", style))
            break
        kept.append((text, style))
        space -= cell_len(text)
    return *kept, *right


def rule(left: Row, right: Row, width: int, style: str = "rule") -> Row:
    """A horizontal rule of ``width`` cells between two labels; the right one is dropped if both
    don't fit."""
    fits = length_of(left) + length_of(right) <= width
    return spread(left, right if fits else (), width, ("─", style))


def heading(text: str, width: int) -> Row:
    """A horizontal rule of ``width`` cells that contains a title."""
    return rule(row(span("─", "rule"), span(f" {text} ", "title")), (), width)


def wrap_lines(text: str, width: int, max_lines: int) -> list[str]:
    """Wraps ``text`` into at most ``max_lines`` lines, truncating the last with … if necessary."""
    # textwrap keeps runs of spaces, but is only right if each character takes one cell.
    if cell_len(text) == len(text):
        lines = textwrap.wrap(text, max(1, width), break_on_hyphens=False)
    else:
        lines = wrap_to_width(text, width)
    if len(lines) > max_lines > 0:
        lines[max_lines - 1] = cells(" ".join(lines[max_lines - 1 :]), width).rstrip()
    return lines[:max_lines]


def hanging(head: Row, text: str, style: str, width: int, max_rows: int) -> list[Row]:
    """Wraps ``text`` beside ``head``, and indents its further rows as far."""
    indent = length_of(head)
    if indent + cell_len(text) <= width:
        return [(*head, (text, style))]
    first, *rest = wrap_lines(text, width - indent, max(1, max_rows)) or [""]
    return [(*head, (first, style)), *(row(" " * indent, (line, style)) for line in rest)]


def _in_ascii(text: str) -> str:
    """The text in ASCII, with a ``?`` for each cell of a foreign letter, to keep its width."""
    return re.sub(r"[^ -~]+", lambda match: "?" * cell_len(match[0]), text.translate(PLAIN))


class Painter:
    """Renders rows as escape sequences for one kind of terminal, with a cache."""

    def __init__(self, *, color: str | None, unicode: bool = True, is_light: bool = False) -> None:
        """``color``: rich's name of a colour system (standard, 256, truecolor); None: only bold,
        faint and reverse. ``is_light`` says that the terminal has a light background."""
        definitions = palette.terminal_styles()
        if color in COLOR_SYSTEMS:
            definitions = palette.painted_styles(palette.LIGHT if is_light else palette.DARK)
        self.has_background: Final = bool(definitions[""])
        """Whether empty cells must be painted too."""
        self._system: Final = COLOR_SYSTEMS.get(color or "", ColorSystem.STANDARD)
        self._styles: Final[dict[str, Style]] = {}
        for name, definition in definitions.items():
            # Copy it, because rich caches parsed styles, and a style keeps the escape codes of the
            # first colour system that renders it.
            style = Style.parse(f"{definitions['']} {definition}").copy()
            self._styles[name] = style if color else style.without_color
        self._unicode = unicode
        self.paint = lru_cache(maxsize=4096)(self._paint)

    def _paint(self, line: Row, width: int) -> str:
        """A row as text with escape sequences, exactly ``width`` cells wide."""
        parts = []
        for words, style in spread(
            tuple((sanitise_line(text), name) for text, name in line), (), width
        ):
            text = words if self._unicode else _in_ascii(words)
            parts.append(self._styles[style].render(text, color_system=self._system))
        return "".join(parts)
