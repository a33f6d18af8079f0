"""Places the panels according to the terminal size.

There is one column up to 109 cells, two up to 169, and three beyond. The table of votes stands
above the first two. Earlier panels in a column get their preferred height first; the panel marked
``GROWS`` takes the remaining rows. The programme view and the market view have one column, and from
160 cells on the consensus panels beside it. The view that a run opens with has the picture of the
lanes on top, across all columns.
"""

from __future__ import annotations

from typing import Final

import msgspec

from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.lanes import FRAME_ROWS, picture
from chainsim.dashboard.panels.market import overdue_height
from chainsim.dashboard.panels.programme import licences, limits, warnings
from chainsim.dashboard.panels.rows import Row
from chainsim.dashboard.panels.votes import table_rows, votes

SMALLEST: Final = (40, 10)
"""Minimum usable terminal size: (columns, rows)."""
TWO_COLUMNS: Final = 110
"""On a narrower screen, the key ``[`` shows the panel of blocks in place of the events."""
THREE_COLUMNS: Final = 170
BOTH_VIEWS: Final = 160
MIN_TABLE_ROWS: Final = 14
"""The height that the table of votes may take even if that is over half of the screen."""
TALL: Final = 30
"""From this many rows for panels on, the blocks stand in the wider of two columns."""
MORE_LABEL_ROWS: Final = 2
"""The rows for further labels of faults, or for the rest of a long one."""
MIN_LANE_ROWS: Final = 6
"""The rows that the picture wants for its lanes and the labels of faults on a low screen."""
MIN_LOG_ROWS: Final = 3
MIN_LIST_ROWS: Final = 12
"""The rows that the holdings, the due items and the deals need together."""
GROWS: Final = 0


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


def arrange(width: int, lines: range, scene: Scene, overlay: str = "") -> list[Place]:
    """The rectangles of all panels on the ``lines`` between the top lines and the footer.

    ``overlay`` replaces every panel.
    """
    if overlay:
        return [Place(overlay, 0, lines.start, width, len(lines))]
    places = []
    if rows := _picture(scene, width, len(lines)):
        places.append(Place("lanes", 0, lines.start, width, len(rows), tuple(rows)))
    places += _panels(width, lines[len(rows) :], scene)
    if (scene.filter or scene.log_back) and all(place.panel != "log" for place in places):
        # The user asks for events, so they take the place of the activity or of the tallest list.
        activity = (place for place in places if place.panel in ("deals", "activity"))
        given_up = next(activity, max(places, key=lambda it: (it.rows is None, it.height)))
        places[places.index(given_up)] = msgspec.structs.replace(given_up, panel="log", rows=None)
    return places


def _picture(scene: Scene, width: int, rows: int) -> list[Row]:
    """The picture of the lanes, if the view has it and there is room."""
    # On a low screen, a selected block or a search of the events needs the rows.
    is_displaced = rows < TALL and (scene.chosen or scene.filter or scene.log_back)
    if scene.tab != scene.info.tabs[0] or is_displaced:
        return []
    below = 0 if scene.info.faults[1:] else MIN_LOG_ROWS  # their labels say more than the events
    if scene.fork:
        below = _branches(scene)[0][2]
    elif scene.tab == "programme":
        below = _tokens_height(scene, width)
        if not scene.info.faults:
            below += 2  # the latest deal, unless the labels of faults need its rows
    height = rows - below if rows < TALL else rows * 2 // 5
    # Lanes that are joined say little, so the panels below give way first.
    wanted = FRAME_ROWS + min(MIN_LANE_ROWS, len(scene.info.nodes) + bool(scene.info.faults))
    height = max(height, min(wanted, rows - 1))
    more = max(0, min(MORE_LABEL_ROWS, rows - height - 2))  # a title and one row stay below
    return picture(scene, width, height, more) if height >= FRAME_ROWS + 2 else []


def _panels(width: int, lines: range, scene: Scene) -> list[Place]:
    top, rows = lines.start, len(lines)
    if scene.tab == "overview" and not _has_table(scene, rows, MIN_LOG_ROWS):
        return _column([*_branches(scene), ("log", GROWS, 2)], 0, top, width, rows)
    if scene.shows_market and width < BOTH_VIEWS:
        return _column(_market(scene, width, rows), 0, top, width, rows)
    if scene.tab == "programme" and (width < BOTH_VIEWS or not _has_table(scene, rows, 0)):
        return _narrow_programme(scene, width, lines)
    if scene.tab in ("programme", "market"):
        right = max(79, width * 45 // 100)
        left = width - right - 1
        sizes = _market(scene, left, rows) if scene.shows_market else _programme(scene, left, rows)
        places = _column(sizes, 0, top, left, rows)
        return places + _below_table(scene, left + 1, lines, [(_consensus(scene, rows), right)])
    if width < TWO_COLUMNS:
        return _below_table(scene, 0, lines, [(_single(scene, rows), width)])
    if width < THREE_COLUMNS:
        left = max(69, width * 3 // 5)
        columns = [(_left(scene, rows), left), (_right(scene, rows), width - left - 1)]
        return _below_table(scene, 0, lines, columns)
    left, middle = width * 45 // 100, width * 27 // 100
    columns = [
        ([*_branches(scene), ("log", GROWS, 4), _chain(rows)], left),
        (_middle(scene), middle),
    ]
    x = left + middle + 2
    places = _column(_far_right(scene), x, top, width - x, rows)
    return _below_table(scene, 0, lines, columns) + places


def _below_table(
    scene: Scene, x: int, lines: range, columns: list[tuple[list[PanelSize], int]]
) -> list[Place]:
    """Places the table of votes, and below it columns of panels, each with its width."""
    width = sum(wide + 1 for _, wide in columns) - 1
    # The table joins rows to make room for a fork's branches and the first balance in dispute.
    space = len(lines) - sum(min(wanted, minimum + 2) for _, wanted, minimum in _branches(scene))
    space = min(space, max(len(lines) // 2, MIN_TABLE_ROWS))
    table = votes(scene, width, space)[: len(lines)]
    if not scene.fork:
        table += [()] * (min(space, table_rows(scene)) - len(table))
    places = [Place("votes", x, lines.start, width, len(table), tuple(table))]
    for sizes, wide in columns:
        places += _column(sizes, x, lines.start + len(table), wide, len(lines) - len(table))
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


def _has_table(scene: Scene, rows: int, others: int) -> bool:
    """Whether the votes are shown below the picture, where other panels need ``others`` rows."""
    return bool(scene.chosen) or rows - others >= min(table_rows(scene), MIN_TABLE_ROWS)


def _narrow_programme(scene: Scene, width: int, lines: range) -> list[Place]:
    """Places the panels of the programme view, and above them the votes if there is room."""
    places = []
    if _has_table(scene, len(lines), _tokens_height(scene, width) + MIN_LIST_ROWS):
        space = min(table_rows(scene), MIN_TABLE_ROWS, len(lines))
        table = votes(scene, width, space)[: len(lines)]
        table += [()] * (space - len(table))
        places.append(Place("votes", 0, lines.start, width, len(table), tuple(table)))
        lines = lines[len(table) :]
    sizes = _programme(scene, width, len(lines))
    if scene.fork:
        sizes = [*_branches(scene), ("deals", GROWS, 3)]
    return places + _column(sizes, 0, lines.start, width, len(lines))


def _tokens_height(scene: Scene, width: int) -> int:
    below = len(limits(scene, width)) + len(licences(scene, width))
    return 2 + len(warnings(scene, width)) + len(scene.register.groups) + below


def _programme(scene: Scene, width: int, rows: int) -> list[PanelSize]:
    """The panels of the programme view. The programme gives way to what is overdue."""
    held = scene.market.held
    is_stuck = bool(held) and held[0].is_overdue  # the picture already shows an outage
    whole = _tokens_height(scene, width)
    if rows - whole < MIN_LIST_ROWS:
        # The rows of limits leave a line to the list, which tells of their refusals.
        height = min(whole, rows, max(rows - 2, whole - len(limits(scene, width))))
        if is_stuck or height < min(whole, 4):  # a cut table needs four rows to show a token
            height = 1
        return [("programme", height, height), ("due" if is_stuck else "deals", GROWS, 2)]
    return [
        ("programme", whole, whole),
        ("holdings", 3 + min(len(scene.register.parties), rows // 4), 5),
        ("due", rows // 4 if held else 3, 3),
        ("deals", GROWS, 4),
        ("day", 2, 2),
    ]


def _market(scene: Scene, width: int, rows: int) -> list[PanelSize]:
    """The panels of the market view. The list of what is due grows while items wait."""
    # Overdue items displace all else but the selected party, on which the keys act.
    needed = max(3, min(1 + overdue_height(scene, width, rows), rows - 3))
    wanted = max(needed + 2, rows // 3) if scene.market.held else max(needed, rows // 5)
    activity = [("activity", GROWS, 4)] if rows - needed >= 4 + 2 else []
    return [
        ("due", wanted, needed),
        *activity,
        ("parties", 1 + max(1, min(len(scene.market.parties), rows // 5)), 2),
        ("day", rows // 4 if rows >= 28 else 3, 2),
    ]


def _branches(scene: Scene) -> list[PanelSize]:
    """The panel of a fork's branches, if there is a fork."""
    if scene.fork is None:
        return []
    account = scene.fork_account()
    drawing = 1 + len(account.branches)
    return [("branches", drawing + max(1, len(account.balances)), drawing)]


def _chain(rows: int) -> PanelSize:
    """The panel of blocks, which shares with the events what the votes leave."""
    return "chain", max(4, (rows - 16) // 2), 4


def _consensus(scene: Scene, rows: int) -> list[PanelSize]:
    """The consensus panels that stand beside the market view."""
    n = len(scene.info.nodes)
    return [
        *_branches(scene),
        _folded_checks(scene),
        ("log", GROWS, 5),
        ("network", n + 5, n + 5),
        ("chain", max(4, rows // 5), 4),
    ]


def _folded_checks(scene: Scene) -> PanelSize:
    """One row for all passing checks, and four for each violated one."""
    return "properties", 2 + 4 * sum(bool(check.breaches) for check in scene.properties), 2


def _single(scene: Scene, rows: int) -> list[PanelSize]:
    """The panels and their heights in the one-column layout; more ``rows`` allow more panels."""
    n = len(scene.info.nodes)
    if scene.fork and rows <= 24:  # the balances in dispute matter more than the events
        return _branches(scene)
    # One column has no room for both, so the blocks replace the events while one is selected.
    sizes = [*_branches(scene), ("chain" if scene.chosen else "log", GROWS, 2)]
    if rows > 24:
        sizes[-1:-1] = [("money", 9, 4)]
    if rows > 40:
        sizes[-1:-1] = [("network", n + 5, n + 5)]
    return sizes


def _left(scene: Scene, rows: int) -> list[PanelSize]:
    blocks = [_chain(rows)] if rows >= TALL else []
    return [*_branches(scene), ("log", GROWS, 4), *blocks]


def _right(scene: Scene, rows: int) -> list[PanelSize]:
    n = len(scene.info.nodes)
    lower = [("money", 10, 5), ("properties", 5, 3)]
    if scene.info.has_market:
        lower = [("money", GROWS, 5), _folded_checks(scene)]
    if rows < TALL:
        lower.append(("chain", 4 if scene.info.has_market else GROWS, 3))
    return [("network", n + 5, min(n + 5, 10)), *lower]


def _middle(scene: Scene) -> list[PanelSize]:
    n = len(scene.info.nodes)
    lower = [("activity", GROWS, 4)] if scene.info.has_market else []
    return [("network", n + 5, min(n + 5, 12)), *lower]


def _far_right(scene: Scene) -> list[PanelSize]:
    listed = ("properties", 1 + max(3, len(scene.properties)), 4)
    return [_folded_checks(scene) if scene.info.has_market else listed, ("money", GROWS, 10)]
