"""Places the panels of the terminal dashboard's *consensus* view.

The other views are laid out by ``grid``. A ``Scene`` is the data to show.

The consensus view has one column up to a width of 109 cells, two up to 169, and three beyond. The
table of votes spans the top of the first two columns. Notes, such as a verdict, go above all
panels.

A column is a list of ``PanelSize``. Earlier panels get their preferred height first, and the panel
marked ``GROWS`` takes the remaining rows. ``panels.PANELS`` maps the names to the drawing
functions.
"""

from typing import Final

import msgspec

from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.headline import notes
from chainsim.dashboard.panels.rows import Row
from chainsim.dashboard.panels.votes import vote_table_height, votes

SMALLEST: Final = (40, 10)
"""Minimum usable terminal size: (columns, rows)."""
TWO_COLUMNS: Final = 110
"""The terminal width from which the consensus view has two columns."""
THREE_COLUMNS: Final = 170
MIN_TABLE_ROWS: Final = 14
"""The table of votes may take half of the screen, or this many rows if that is more."""
TALL: Final = 30
"""With this many rows, the panel of blocks moves to the wider column."""
MIN_PANEL_ROWS: Final = 12
"""The rows reserved for panels, however long the notes are. Notes may still take three rows."""
GROWS: Final = 0
"""The preferred height of a panel that takes all rows that the others leave."""


class Place(msgspec.Struct, frozen=True):
    """A panel's rectangle, from the top left cell (0, 0)."""

    panel: str
    x: int
    y: int
    width: int
    height: int
    rows: tuple[Row, ...] | None = None
    """The content, if it had to be drawn to find the height."""


PanelSize = tuple[str, int, int]
"""(panel name, preferred height including the title or GROWS, minimum height)"""


def place_panels(width: int, lines: range, scene: Scene, overlay: str = "") -> list[Place]:
    """The rectangles of all panels on the ``lines`` between the top lines and the footer.

    ``overlay`` replaces every panel.
    """
    if overlay:
        return [Place(overlay, 0, lines.start, width, len(lines))]
    panel_rows = MIN_PANEL_ROWS + (2 if scene.fork else 0)
    rows = notes(scene, width, max(len(lines) - panel_rows, min(3, len(lines) - 3)))
    places = [Place("notes", 0, lines.start, width, len(rows), tuple(rows))] if rows else []
    places += _place_columns(width, lines[len(rows) :], scene)
    if (scene.filter or scene.log_back) and all(place.panel != "log" for place in places):
        # The user is filtering or scrolling the event log, but it has no panel. So it replaces the
        # tallest list. Lists are the panels that have not been drawn yet, and so have no `rows`.
        given_up = max(places, key=lambda place: (place.rows is None, place.height))
        places[places.index(given_up)] = msgspec.structs.replace(given_up, panel="log", rows=None)
    return places


def _place_columns(width: int, lines: range, scene: Scene) -> list[Place]:
    """Chooses the columns for the screen's width, and places their panels."""
    top, rows = lines.start, len(lines)
    if width < TWO_COLUMNS:
        return _below_table(scene, lines, [(_single_column(scene, rows), width)])
    if width < THREE_COLUMNS:
        left = max(69, width * 3 // 5)
        columns = [(_left_column(scene, rows), left), (_right(scene, rows), width - left - 1)]
        return _below_table(scene, lines, columns)
    left, middle = width * 45 // 100, width * 27 // 100
    columns = [
        ([*_fork_panels(scene), ("log", GROWS, 4), _chain_panel(rows)], left),
        (_middle_column(scene), middle),
    ]
    x = left + middle + 2
    places = _column(_third_column(scene), x, top, width - x, rows)
    return _below_table(scene, lines, columns) + places


def _below_table(
    scene: Scene, lines: range, columns: list[tuple[list[PanelSize], int]]
) -> list[Place]:
    """Places the table of votes, and below it columns of panels, each with its width."""
    width = sum(column_width + 1 for _, column_width in columns) - 1
    # The table of votes gets shorter to leave room for a fork's branches, and for the heading and
    # first row of the balances on which they differ.
    space = len(lines) - sum(min(wanted, minimum + 2) for _, wanted, minimum in _fork_panels(scene))
    space = min(space, max(len(lines) // 2, MIN_TABLE_ROWS))
    table = votes(scene, width, space)[: len(lines)]
    if not scene.fork:
        table += [()] * (min(space, vote_table_height(scene)) - len(table))
    x = 0
    places = [Place("votes", x, lines.start, width, len(table), tuple(table))]
    for sizes, column_width in columns:
        places += _column(sizes, x, lines.start + len(table), column_width, len(lines) - len(table))
        x += column_width + 1
    return places


def _column(sizes: list[PanelSize], x: int, y: int, width: int, rows: int) -> list[Place]:
    """Stacks panels vertically, omitting those that don't fit."""
    # First each panel gets its minimum, then its preferred height, and then one gets the rest.
    heights: dict[str, int] = {}
    for panel, _, minimum in sizes:
        if sum(heights.values()) + minimum <= rows:
            heights[panel] = minimum
    shown = [size for size in sizes if size[0] in heights]
    for panel, wanted, minimum in shown:
        if wanted != GROWS:
            heights[panel] += min(rows - sum(heights.values()), wanted - minimum)
    if shown:
        growing = next((panel for panel, wanted, _ in shown if wanted == GROWS), shown[-1][0])
        heights[growing] += rows - sum(heights.values())
    places = []
    for panel, height in heights.items():
        places.append(Place(panel, x, y, width, height))
        y += height
    return places


def _fork_panels(scene: Scene) -> list[PanelSize]:
    """The panel of a fork's branches, if there is a fork."""
    if scene.fork is None:
        return []
    description = scene.fork_account()
    tree_height = 1 + len(description.branches)
    return [("branches", tree_height + max(1, len(description.balances)), tree_height)]


def _chain_panel(rows: int) -> PanelSize:
    """The size of the panel of blocks: about half of the rows below the table of votes."""
    return "chain", max(4, (rows - 16) // 2), 4


def _folded_checks(scene: Scene) -> PanelSize:
    """The size of the compact panel of checks: one row for all that pass, four for each
    violated."""
    return "properties", 2 + 4 * sum(bool(check.breaches) for check in scene.properties), 2


def _single_column(scene: Scene, rows: int) -> list[PanelSize]:
    """The panels and their heights in the one-column layout; more ``rows`` allow more panels."""
    n = len(scene.info.nodes)
    if scene.fork and rows <= 24:  # the balances in dispute matter more than the events
        return _fork_panels(scene)
    # One column has no room for both blocks and events, so blocks show only while one is selected.
    sizes = [*_fork_panels(scene), ("chain" if scene.chosen else "log", GROWS, 2)]
    if rows > 24:
        sizes[-1:-1] = [("money", 9, 4)]
    if rows > 40:
        sizes[-1:-1] = [("network", n + 5, n + 5)]
    return sizes


def _left_column(scene: Scene, rows: int) -> list[PanelSize]:
    """The left one of two columns."""
    blocks = [_chain_panel(rows)] if rows >= TALL else []
    return [*_fork_panels(scene), ("log", GROWS, 4), *blocks]


def _right(scene: Scene, rows: int) -> list[PanelSize]:
    """The right one of two columns."""
    n = len(scene.info.nodes)
    lower = [("money", 10, 5), ("properties", 5, 3)]
    if scene.info.has_market:
        lower = [("money", GROWS, 5), _folded_checks(scene)]
    if rows < TALL:
        lower.append(("chain", 4 if scene.info.has_market else GROWS, 3))
    return [("network", n + 5, min(n + 5, 10)), *lower]


def _middle_column(scene: Scene) -> list[PanelSize]:
    """The second of three columns."""
    n = len(scene.info.nodes)
    lower = [("latest", GROWS, 4)] if scene.info.has_market else []
    return [("network", n + 5, min(n + 5, 12)), *lower]


def _third_column(scene: Scene) -> list[PanelSize]:
    """The third of three columns."""
    all_checks = ("properties", 1 + max(3, len(scene.properties)), 4)
    return [_folded_checks(scene) if scene.info.has_market else all_checks, ("money", GROWS, 10)]
