"""Prints a *screen*: the tables that ``chainsim show FOLDER`` gives on a block, account or list."""

from typing import Final

from rich.console import Console, ConsoleOptions, RenderResult
from rich.segment import Segment

from chainsim.chain.browse.layout import Screen, text_lines


class ScreenView:
    """Renders a screen as lines of text at the console's width. The tables of the library rich are
    too slow for a day's payments."""

    def __init__(self, screen: Screen) -> None:
        self._screen: Final = screen

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        for line, style in text_lines(self._screen, options.max_width, "--all shows them"):
            yield Segment(line, console.get_style(style) if style else None)
            yield Segment.line()
