"""Prints a comparison of runs on the terminal, in full or cut down to one screen.

Each row of a comparison has one setting or figure, with its value in every run. A *parting* is the
first *milestone* (a protocol step, such as a commit) at which two runs' traces differ.
"""

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final

from rich.console import Console, Group, RenderableType
from rich.table import Column, Table
from rich.text import Text

from chainsim.report.comparison.differences import MONEY, ComparedRow, Comparison, verdict
from chainsim.support.text.columns import align_columns, column_widths
from scenarios.tables.metrics import LOAD_THROUGHPUT, WHOLE_RUN_RATES

SCREEN_LINES: Final = 23
"""A screen of 24 lines, less one for the prompt."""
MIN_ROWS: Final = 3
"""On one screen, the opening text gives way to so many rows."""

NAME_WIDTH: Final = 30
"""Maximum width of the name column, per 80 terminal columns."""

MAX_ITEMS: Final = 10
"""If more rows on single obligations and value dates differ, they are hidden without ``--all``."""
HASHES: Final = ("digest", "state_root")
DIGITS: Final = 16
"""Maximum number of hash digits shown on a terminal; HTML and JSON have the full value."""


def print_comparison(
    console: Console, compared: Comparison, *, verbose: bool, everything: bool
) -> None:
    """Prints all differences if they fit on one screen or ``verbose`` is set, and otherwise the
    main ones. ``everything`` adds the equal values."""
    opening = [Text(line) for line in compared.words.splitlines()]
    tables = list(_tables(compared, console.width, everything=everything))
    partings = list(_partings(compared))
    closing = Text(verdict(compared), "bold")
    body = Group(*_under_title(compared, opening), *tables)
    if not (verbose or everything or _fits(console, Group(body, *partings, closing))):
        console.print(_one_screen(console, compared, opening))
        return
    console.print(body)
    for parting in partings:
        console.print(parting, soft_wrap=True)  # so that a record can be copied whole
    console.print(closing)


def _fits(console: Console, screen: Group) -> bool:
    return len(console.render_lines(screen)) <= SCREEN_LINES


def _under_title(compared: Comparison, opening: Sequence[Text]) -> list[Text]:
    return [Text(compared.title, "bold"), *opening, Text()] if opening else []


def _one_screen(console: Console, compared: Comparison, opening: Sequence[Text]) -> Group:
    """The opening text and the main rows. Both have their most important entries first, so they
    are cut from the end."""
    opening, rows = list(opening), list(compared.main_rows[:SCREEN_LINES])
    closing = Text.assemble((verdict(compared), "bold"), (" · --verbose prints everything", "dim"))

    def screen(shown: Sequence[ComparedRow]) -> Group:
        table = _table(shown, compared.runs, console.width, with_headings=False) if shown else ()
        return Group(*_under_title(compared, opening), *table, closing)

    while len(opening) > 1 and not _fits(console, screen(rows[:MIN_ROWS])):
        opening.pop()
    while len(rows) > 1 and not _fits(console, screen(rows)):
        rows.pop()
    return screen(rows)


def _tables(compared: Comparison, width: int, *, everything: bool) -> Iterator[RenderableType]:
    """Renders the table of money, and that of the other rows."""
    rows = compared.rows if everything else compared.differing
    has_load = any(row.topic == LOAD_THROUGHPUT and row.is_in_all for row in compared.rows)
    if has_load and not everything:  # The rates of the whole run understate a steady load.
        rows = tuple(row for row in rows if row.topic not in WHOLE_RUN_RATES)
    money = [row for row in compared.rows if row.section == MONEY] if rows else []
    items = sum(row.itemises_money for row in rows)
    # Rows on single obligations are hidden if the totals of money differ, or if there are many.
    totals_differ = any(not row.equal for row in money)
    is_folded = not everything and items > (0 if totals_differ else MAX_ITEMS)
    others = [
        row for row in rows if row.section != MONEY and not (is_folded and row.itemises_money)
    ]
    for group in filter(None, (money, others)):  # amounts need wider columns than the rest
        yield from _table(group, compared.runs, width, with_headings=True)
    if is_folded:
        note = f"--all adds the differing fields of obligations and value dates: {items:,}"
        yield Text(note, "dim")


def _partings(compared: Comparison) -> Iterator[Text]:
    """Yields the first differing milestone of each run whose trace parts from the first run's."""
    first = compared.runs[0]
    for parting in compared.partings:
        if parting.difference is not None:
            sides = (
                (f"  {first}:", parting.difference.recorded or "nothing more"),
                (f"  {parting.run}:", parting.difference.replayed or "nothing more"),
            )
            title = f"{parting.run} differs from {first} at milestone {parting.difference.index:,}"
            yield Text("\n".join((title, *align_columns(sides, " "))))


def _heading_and_label(row: ComparedRow) -> tuple[str, str]:
    """Splits the name of a comparison row into its section heading and its label."""
    parent, dot, name = row.name.rpartition(".")
    if row.section == "settlement" and dot:
        return f"{row.section}: {parent}", name
    return row.section, row.name


def _table(
    rows: Sequence[ComparedRow], runs: Sequence[str], width: int, *, with_headings: bool
) -> Iterator[RenderableType]:
    """Renders the run names, then the rows of each section, with columns aligned across all."""

    def cells(row: ComparedRow, room: int = DIGITS) -> list[str]:
        values = [
            value[: min(room, DIGITS)] if row.topic in HASHES else value for value in row.shown
        ]
        return [f"{' ' if row.equal else '≠'} {_heading_and_label(row)[1]}", *values, row.change]

    def table(lines: Sequence[Sequence[str]], style: str = "") -> Table:
        grid = Table.grid(*(Column(width=size, overflow="fold") for size in widths), padding=(0, 2))
        for line in lines:
            grid.add_row(*map(Text, line[: len(widths)]), style=style)
        return grid

    # The columns are the name, a value for each run, and the change. The values share the width
    # that the others leave, with two spaces between columns.
    names, *values, changes = column_widths(map(cells, rows))
    names = min(names, width * NAME_WIDTH // 80)
    room = max(1, (width - names - (changes and changes + 2)) // len(runs) - 2)
    widths = [names, *(min(room, max(*values, len(run))) for run in runs)]
    widths += [max(changes, len("change"))] if changes else []
    # A run's name that is too long is broken at its last hyphen.
    headers = (run if len(run) <= room else "-\n".join(run.rsplit("-", 1)) for run in runs)
    yield table([("", *headers, "change")], "dim")
    for heading, group in groupby(rows, key=lambda row: _heading_and_label(row)[0]):
        if with_headings:
            yield Text(heading, style="bold")
        yield table([cells(row, room) for row in group])
