"""Lays out the dashboard's opening view and market view, and draws the border around their panels.

From top to bottom, the opening view has:

- the top line, four *tiles* with the main figures, and a line on the *cause* of any trouble;
- a *lane* (timeline) for each validator, the time axis, and the charts;
- *bands* of boxes: history and tokens, the *waterfall* (a bar for each validator's progress with
  one block), and the latest blocks and deals.

The layout depends only on the terminal's size and the initial number of validators. On a screen
below 80 by 24, the boxes are dropped first, and then the charts. The waterfall's panel has the key
"votes".

The market view has only bands below the cause. They depend on the terminal's size and on what the
run begins with, so they too stay in place while it plays.
"""

from collections.abc import Callable
from typing import Final, NamedTuple

from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.charts import charts
from chainsim.dashboard.panels.lanes import Columns, validators
from chainsim.dashboard.panels.rows import Row, spread
from chainsim.dashboard.panels.time_axis import time_axis

STANDARD: Final = (80, 24)
"""The (columns, rows) of a standard terminal."""
WIDE: Final = (120, 34)
"""From this size on, tiles have a further line, and blocks and trades are listed."""
LARGE: Final = (160, 48)
"""From this size on, the waterfall is shown too."""
TILE_SHARES: Final = (18, 21, 23, 18)
"""The widths of the tiles at 80 columns, which fit their longest figures."""
BOX_ROWS: Final = 6
"""The minimum height of the history box and the tokens box, including their titles."""
MAX_WATERFALL_ROWS: Final = 10
CHART_ROWS: Final = range(5, 11)
"""The range for the combined height of the charts, on a screen with rows to spare."""
TWO_LISTS: Final = 150
"""From this width on, what is due stands beside the latest deals."""
MIN_BAND_ROWS: Final = 3
NOTE_ROWS: Final = 3
"""The rows that the market view's tokens and holders have for notes, if there is room."""


class Band(NamedTuple):
    """Panels that stand side by side, each with its width."""

    height: int
    panels: dict[str, int]


class Grid(NamedTuple):
    """The sizes of all parts of the opening view. The tiles are the same in every view."""

    tile_widths: tuple[int, ...]
    has_asides: bool
    """Whether each tile has a further line of detail."""
    columns: Columns
    """The widths of the columns in a validator's row."""
    lane_rows: int
    chart_rows: int
    bands: list[Band]

    @property
    def has_waterfall(self) -> bool:
        return any("votes" in band.panels for band in self.bands)


class MarketSize(NamedTuple):
    """The numbers of things that the market view has to list when a run begins."""

    tokens: int
    parties: int
    figures: int
    """The figures of all contracts."""


def grid_of(width: int, height: int, nodes: int) -> Grid:
    """The grid for a terminal, and for a run that begins with this many ``nodes``."""
    is_wide = width >= WIDE[0] and height >= WIDE[1]
    inner = width - 2
    # Nine rows are fixed: top line, tiles, cause, the validators' title, the axis and the keys.
    # On a wide screen, the tiles take one more.
    free = height - 9 - is_wide
    # A short screen has no boxes, a standard one a single band of them, and a wide one two bands.
    box_rows = 0 if height < STANDARD[1] else 2 * BOX_ROWS + 2 if is_wide else BOX_ROWS
    waterfall = 0
    if width >= LARGE[0] and height >= LARGE[1]:
        waterfall = min(nodes + 2, MAX_WATERFALL_ROWS)
    free -= box_rows + waterfall
    # The lanes come first, but leave two rows to the charts unless space is very short.
    lane_rows = min(nodes, free - 2 if free > BOX_ROWS else free)
    spare = free - lane_rows
    chart_rows = spare if spare > 1 else 0
    # Charts and boxes share the spare rows. Without boxes, the lanes get what the charts leave.
    if box_rows:
        chart_rows = min(spare, max(CHART_ROWS.start, spare // 2), CHART_ROWS[-1])
        box_rows += spare - chart_rows
    else:
        lane_rows = free - chart_rows
    bands = _bands(inner, box_rows, waterfall, is_wide=is_wide) if box_rows else []
    # The widths of a validator's name, state and block number. Its lane gets the rest.
    name = 26 if is_wide else 24 if width >= STANDARD[0] else width // 4
    state, block = (25, 7) if is_wide else (19 if width >= 60 else 17, 0)
    columns = Columns(name, state, block, inner - 1 - name - state - block)
    return Grid(_tile_widths(width), is_wide, columns, lane_rows, chart_rows, bands)


def _tile_widths(width: int) -> tuple[int, ...]:
    if width < STANDARD[0]:
        return (width,)
    extra = (width - STANDARD[0]) // 4
    first = [width // 4] * 3 if width >= WIDE[0] else [share + extra for share in TILE_SHARES[:3]]
    return (*first, width - sum(first))


def _bands(inner: int, rows: int, waterfall: int, *, is_wide: bool) -> list[Band]:
    """Divides ``rows`` among the boxes, and adds a band of ``waterfall`` rows if there is room.

    ``inner`` is the screen's width without the two cells of the border.
    """
    if inner + 2 < STANDARD[0]:
        return [Band(rows, {"history": inner})]
    right = inner // 2 if inner + 2 >= WIDE[0] else (inner + 2) * 2 // 5
    left = inner - 1 - right
    if rows < 2 * BOX_ROWS + 2:
        return [Band(rows, {"history": left, "tokens": right})]
    bands = [Band(rows - rows // 2, {"history": left, "tokens": right})]
    if waterfall:
        bands.append(Band(waterfall, {"votes": inner}))
    return [
        *bands,
        Band(rows // 2, {"blocks": left, "deals": right} if is_wide else {"deals": inner}),
    ]


def market_bands(width: int, rows: int, size: MarketSize) -> list[Band]:
    """Divides the ``rows`` between the cause and the keys among the market view's boxes."""
    inner = width - 2
    half = (inner + 2) // 2
    due, latest, holders = {"due": inner}, {"latest": inner}, {"holders": inner}
    tokens = [{"prices": inner}] if size.tokens else []
    contracts = [{"contracts": inner}] if size.figures else []
    if width < STANDARD[0] or rows < MIN_BAND_ROWS * 5:
        # A small screen stacks as many boxes as fit, beginning with the one that the keys act on.
        stack = [holders, due, latest, *tokens, *contracts][: max(1, rows // MIN_BAND_ROWS)]
        return _sharing(rows, stack)
    top = {"prices": half, "holders": inner - 1 - half} if tokens else holders
    longest = max(size.tokens, size.parties)
    bands = [Band(min(1 + longest + NOTE_ROWS, rows * 2 // 5), top)]
    if contracts:
        bands.append(Band(max(MIN_BAND_ROWS, min(1 + size.figures, rows // 5)), *contracts))
    lists = [{"due": half, "latest": inner - 1 - half}] if width >= TWO_LISTS else [due, latest]
    return bands + _sharing(rows - sum(band.height for band in bands), lists)


def contract_bands(width: int, rows: int, size: MarketSize) -> list[Band]:
    """Likewise for the contracts view: the figures, and below them the tables."""
    figure_rows = min(1 + size.figures, rows // 4)
    if figure_rows < 2:  # There is no figure, or room only for the title.
        return [Band(rows, {"tables": width - 2})]
    figures = Band(figure_rows, {"contracts": width - 2})
    return [figures, Band(rows - figure_rows, {"tables": width - 2})]


def _sharing(rows: int, panels: list[dict[str, int]]) -> list[Band]:
    """Bands of equal height, of which the first ones get the remaining rows."""
    height, remainder = divmod(rows, len(panels))
    return [Band(height + (place < remainder), each) for place, each in enumerate(panels)]


def opening_view(
    scene: Scene, grid: Grid, height: int, draw: Callable[[str, int, int], list[Row]]
) -> list[Row]:
    """Draws everything below the line on the cause, in ``height`` rows. Messages on the screen may
    leave fewer rows than the grid assumes; the last panels then get shorter.
    ``draw(name, width, height)`` returns the rows of a panel."""
    inner = grid.columns.labels + grid.columns.lane + 1
    axis = time_axis(scene, grid.columns.lane)
    title, *lanes, ticks = validators(scene, axis, grid.columns, grid.lane_rows)
    rows = [_framed_row("╭╮", title, inner), *(_framed_row("││", lane, inner) for lane in lanes)]
    rows.append(_framed_row("├┤", ticks, inner))
    if grid.chart_rows:
        lines = charts(scene, axis, grid.columns, grid.chart_rows)
        rows += [_framed_row("││", line, inner) for line in lines]
    return with_bands(rows, grid.bands, inner, height, draw)


def with_bands(
    rows: list[Row],
    bands: list[Band],
    inner: int,
    height: int,
    draw: Callable[[str, int, int], list[Row]],
) -> list[Row]:
    """Continues ``rows`` with the bands, up to ``height`` rows."""
    for band in bands:
        band_height = min(band.height, height - len(rows))
        if band_height < 2:  # a title alone says nothing
            break
        # Join the band's panels line by line. Line 0 has the titles, and is part of the border.
        columns = [
            [spread(line, (), width) for line in draw(name, width, band_height)]
            for name, width in band.panels.items()
        ]
        for number, (first, *others) in enumerate(zip(*columns, strict=True)):
            left, joint, right = "│││" if number else "├┬┤" if rows else "╭┬╮"
            line: Row = ((left, "rule"), *first)
            for other in others:
                line += ((joint, "rule"), *other)
            rows.append((*line, (right, "rule")))
    return rows[:height] + [_framed_row("││", (), inner)] * (height - len(rows))


def _framed_row(edges: str, line: Row, width: int) -> Row:
    """Pads a line to ``width``, and puts it between the two characters of ``edges``."""
    return (edges[0], "rule"), *spread(line, (), width), (edges[1], "rule")
