"""Takes the dashboard screenshots for the docs: ``python -m tests.live.pictures``.

Each shot runs a scenario on a pseudo-terminal and sends keys; rich renders the screen as SVG.
"""

import io
import re
import sys
import tempfile
from collections.abc import Sequence
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

from pyte.screens import Char
from rich.color import parse_rgb_hex
from rich.console import Console
from rich.style import Style
from rich.terminal_theme import TerminalTheme
from rich.text import Text

from chainsim.dashboard.panels import palette
from tests.live.person import ROOT, Person

FOLDER = ROOT / "docs" / "pictures"

DARK = TerminalTheme(
    parse_rgb_hex(palette.DARK.background), parse_rgb_hex(palette.DARK.text), [(0, 0, 0)] * 8
)
"""The window around the screen. The dashboard paints every cell in its own colours."""

FONTS = re.compile(r"@font-face \{.*?\}\s*", re.DOTALL)


class Shot(NamedTuple):
    """One picture: its name, the command's arguments, and what happens before it is taken."""

    name: str
    size: tuple[int, int]
    arguments: tuple[str, ...]
    acts: Sequence[tuple[str, tuple[str, ...]]]
    """(keys to press, words that must be seen then), in order."""
    title: str


PAY_ACROSS_A_SPLIT = (
    (" g6\r", ("PAUSED", ":06.000")),
    (":pay 250000 USD from bank-a to bank-b\r", ("due at", "q quit")),
    ("g9\r", (":09.000", "bank-b: ✓ final in block")),
    (":partit\tmin\t,cen\t/exchange-a,exchange-b\r", ("partition of", "q quit")),
    (":pay 10 oz GOLD from bank-b to bank-a\r", ("due at",)),
    ("g16\r", (":16.000", "bank-a: WAITING since")),
)
"""In the market of ``chainsim run --live``: pays, splits the network, and pays again."""

SHOTS = (
    Shot(
        "dashboard",
        (120, 36),
        ("run", "programme", "--fault", "crash node=primary at=20s for=10s", "--live"),
        (
            (" g33\r", ("PAUSED", ":33.000")),
            (":byzantine exchange-b conflicting-votes\r", ("conflicting-votes from", "q quit")),
            ("g38\r", (":38.000", "Exchange B is Byzantine")),
            ("\x1b", ("q quit",)),
        ),
        "chainsim run programme --live: the leader has crashed, and now Exchange B cheats",
    ),
    Shot(
        "dashboard-split",
        (120, 36),
        ("run", "--live"),
        (*PAY_ACROSS_A_SPLIT, (":heal", (": heal",))),
        "chainsim run --live: a payment waits while the network is split",
    ),
    Shot(
        "dashboard-city",
        (170, 44),
        ("run", "sovereign-week", "--live"),
        (
            (" ", ("PAUSED",)),
            ("g2021-03-04T15:00\r", ("PAUSED", "15:00:00.000")),
            ("\tf2", ("crash of Karachi",)),
            ("g+1h\r", ("PAUSED", "16:00:00.000", "WAITING")),
            ("\x1b", ("q quit",)),
        ),
        "chainsim run sovereign-week --live: Karachi is down",
    ),
    Shot(
        "dashboard-block",
        (80, 24),
        ("run", "equivocating-primary", "--live"),
        ((" \t\t", ("PAUSED",)), ("g1.3\r", ("PAUSED", "00:00:01.300000")), ("\x1b", ("q quit",))),
        "chainsim run equivocating-primary --live: two versions of a block",
    ),
    Shot(
        "dashboard-view-change",
        (80, 24),
        ("run", "primary-crash", "--live"),
        (
            (" \t\t", ("PAUSED",)),
            ("kview-change-started at v1\r", ("stops at",)),
            ("g30\r", ("PAUSED", "stopped at", "A view change is under way")),
            ("k\x15\r", ("PAUSED",)),
            ("\x1b", ("q quit",)),
        ),
        "chainsim run primary-crash --live: a view change under way",
    ),
    Shot(
        "dashboard-fork",
        (80, 24),
        ("run", "fork-bond", "--live"),
        (
            ("g1h\r", ("OVER", "FORKED", "two ledgers")),
            ("\x1b", ("q quit",)),
        ),
        "chainsim run fork-bond --live: two ledgers",
    ),
)


def take(shot: Shot) -> str:
    """Runs a shot's command and keys; returns the screen as SVG."""
    with (
        tempfile.TemporaryDirectory() as folder,
        Person(
            Path(folder), "-m", "chainsim", *shot.arguments, size=shot.size, COLORTERM="truecolor"
        ) as person,
    ):
        person.sees("╭ money")
        for keys, words in shot.acts:
            person.press(keys)
            person.sees(*words)
        person.settles()
        svg = drawn(person, shot.title)
        person.press("\x03")
        person.ends()
    return svg


def drawn(person: Person, title: str) -> str:
    """The screen as SVG."""
    width, height = person.screen.columns, person.screen.lines
    console = Console(record=True, width=width, height=height, file=io.StringIO())
    for line in range(height):
        row = person.screen.buffer[line]
        text = Text(no_wrap=True, end="\n")
        for look, cells in groupby((row[column] for column in range(width)), key=style):
            text.append("".join(cell.data for cell in cells), look)
        console.print(text, soft_wrap=True)
    svg = console.export_svg(title=title, theme=DARK, unique_id="chainsim")
    # Remove web fonts, so that the picture works offline.
    return FONTS.sub("", svg)


def style(char: Char) -> Style:
    """A cell's style."""
    return Style(color=color(char.fg), bgcolor=color(char.bg), bold=char.bold, reverse=char.reverse)


def color(name: str) -> str | None:
    return None if name == "default" else f"#{name}"


def main(names: Sequence[str]) -> None:
    FOLDER.mkdir(exist_ok=True)
    for shot in SHOTS:
        if not names or shot.name in names:
            (FOLDER / f"{shot.name}.svg").write_text(take(shot), encoding="utf-8")


if __name__ == "__main__":
    main(sys.argv[1:])
