"""Places the panels according to the terminal size.

There is one column up to 109 cells, two up to 169, and three beyond. Earlier panels in a column get
their preferred height first; the panel marked ``GROWS`` takes the remaining rows. The market view
has one column, and from 160 cells on the consensus panels beside it.
"""

from __future__ import annotations

from typing import Final

import msgspec

from chainsim.dashboard.blockers import blocker_lines
from chainsim.dashboard.panels.flow import fault_rows
from chainsim.dashboard.panels.headline import verdict_rows
from chainsim.dashboard.panels.market import overdue_height
from chainsim.dashboard.scene import Scene

SMALLEST: Final = (40, 10)
"""Minimum usable terminal size: (columns, rows)."""
SERVICE_ROWS: Final = 16
"""The height from which the status lines include the service timeline and blocking validators."""
TWO_COLUMNS: Final = 110
THREE_COLUMNS: Final = 170
BOTH_VIEWS: Final = 160
MARKET_SERVICE_ROWS: Final = 30
"""Replaces ``SERVICE_ROWS`` in the market view, whose lists need the space."""
CHAIN_ROWS: Final = 6
"""The height of the panel of blocks in a run with assets."""
GROWS: Final = 0
FIGURE_CELLS: Final = 240
"""The width, in terminal cells, needed to show all rows of figures side by side."""


class Place(msgspec.Struct, frozen=True):
    """A panel's rectangle, from the top left cell (0, 0)."""

    panel: str
    x: int
    y: int
    width: int
    height: int


PanelSize = tuple[str, int, int]
"""(panel name, preferred height including the title or GROWS, minimum height)"""


def arrange(width: int, height: int, scene: Scene, overlay: str = "") -> list[Place]:
    """The rectangles of all panels, leaving the last row for the footer.

    ``overlay`` replaces every panel below the status lines.
    """
    answers = min(4 + len(verdict_rows(scene, width)), height - 3)
    if height >= (MARKET_SERVICE_ROWS if scene.shows_market else SERVICE_ROWS):
        answers += 1 + len(blocker_lines(scene, width))
        if not scene.shows_market:
            answers += min(height // 10 - 1, -(-FIGURE_CELLS // width))
    places = [Place("header", 0, 0, width, 1), Place("answers", 0, 1, width, answers)]
    top, rows = 1 + answers, height - 2 - answers
    if overlay:
        return [*places, Place(overlay, 0, top, width, rows)]
    if scene.shows_market and width < BOTH_VIEWS:
        columns = [(_market(scene, width, rows), width)]
    elif scene.shows_market:
        right = max(79, width * 45 // 100)
        left = width - right - 1
        columns = [(_market(scene, left, rows), left), (_consensus(scene), right)]
    elif width < TWO_COLUMNS:
        columns = [(_single(scene, rows), width)]
    elif width < THREE_COLUMNS:
        left = max(79, width * 3 // 5)
        columns = [(_left(scene), left), (_right(scene), width - left - 1)]
    else:
        left, middle = width * 45 // 100, width * 27 // 100
        columns = [
            (_left(scene), left),
            (_middle(scene), middle),
            (_far_right(scene), width - left - middle - 2),
        ]
    x = 0
    for sizes, wide in columns:
        places += _column(sizes, x, top, wide, rows)
        x += wide + 1
    return places


def _column(sizes: list[PanelSize], x: int, y: int, width: int, rows: int) -> list[Place]:
    """Stacks panels vertically, omitting those that don't fit."""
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


def _market(scene: Scene, width: int, rows: int) -> list[PanelSize]:
    """The panels of the market view. The list of what is due grows while items wait."""
    # Overdue items displace all else but the selected party, on which the keys act.
    needed = max(3, min(1 + overdue_height(scene, width, rows), rows - 2))
    wanted = max(needed + 2, rows // 3) if scene.market.held else max(needed, rows // 5)
    activity = [("activity", GROWS, 4)] if rows - needed >= 4 + 2 else []
    return [
        ("due", wanted, needed),
        *activity,
        ("parties", 1 + max(1, min(len(scene.market.parties), rows // 5)), 2),
        ("day", rows // 4 if rows >= 28 else 3, 2),
    ]


def _consensus(scene: Scene) -> list[PanelSize]:
    """The consensus panels that stand beside the market view."""
    n = len(scene.info.nodes)
    validators, _, views, log = _left(scene)
    return [
        validators,
        ("slots", 5, 4),
        views,
        ("timeline", 2 + fault_rows(scene), 3),
        _folded_checks(scene),
        log,
        ("network", n + 5, n + 5),
        ("chain", CHAIN_ROWS, 4),
    ]


def _folded_checks(scene: Scene) -> PanelSize:
    """One row for all passing checks, and four for each violated one."""
    return "properties", 2 + 4 * sum(bool(check.breaches) for check in scene.properties), 2


def _single(scene: Scene, rows: int) -> list[PanelSize]:
    """The panels and their heights in the one-column layout; more ``rows`` allow more panels."""
    n = len(scene.info.nodes)
    sizes: list[PanelSize] = [
        ("validators", 2 + n, min(2 + n, max(4, rows - 8))),
        ("slots", 5, 3),
        ("log", GROWS, 3),
    ]
    if rows > 24:
        sizes[2:2] = [("timeline", 2 + fault_rows(scene), 3), ("money", 9, 4)]
    if rows > 40:
        sizes[2:2] = [("network", n + 5, n + 5), ("views", 7, 3), ("finality", 5, 5)]
    return sizes


def _left(scene: Scene) -> list[PanelSize]:
    n = len(scene.info.nodes)
    return [
        ("validators", 2 + n, min(2 + n, 14)),
        ("slots", 12, 5),
        ("views", 1 + max(2, min(6, 2 * len(scene.model.view_changes))), 3),
        ("log", GROWS, 5),
    ]


def _right(scene: Scene) -> list[PanelSize]:
    n = len(scene.info.nodes)
    lower = [("money", 10, 5), ("properties", 5, 3), ("chain", GROWS, 3)]
    if scene.info.has_market:
        lower = [("money", GROWS, 5), _folded_checks(scene), ("chain", 3, 3)]
    return [
        ("network", n + 5, min(n + 5, 12)),
        ("timeline", 2 + fault_rows(scene), 3),
        ("finality", 5, 5),
        *lower,
    ]


def _middle(scene: Scene) -> list[PanelSize]:
    n = len(scene.info.nodes)
    lower = [("chain", GROWS, 6)]
    if scene.info.has_market:
        lower = [("chain", CHAIN_ROWS, CHAIN_ROWS), ("activity", GROWS, 4)]
    return [
        ("network", n + 5, min(n + 5, 12)),
        ("timeline", 3 + fault_rows(scene), 3),
        ("finality", 6, 5),
        *lower,
    ]


def _far_right(scene: Scene) -> list[PanelSize]:
    listed = ("properties", 1 + max(3, len(scene.properties)), 4)
    return [_folded_checks(scene) if scene.info.has_market else listed, ("money", GROWS, 10)]
