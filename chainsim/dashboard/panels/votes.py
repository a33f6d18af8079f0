"""Draws the dashboard's table of votes on one block, with a column for each phase of the protocol.

Each validator has a row, but on a small screen, a *group* of validators that are alike shares one.
``vote_table`` supplies the columns. Unless the user asks for the table, the panel shows the
*waterfall* instead: bars of how long each validator waited.

A ``Scene`` is the state to draw, and its ``ballot`` holds the votes on the chosen block, by phase
(``steps``). An *opaque* protocol is one whose votes chainsim can't read. Widths are in terminal
cells.
"""

from collections.abc import Iterator
from typing import Final

from rich.cells import cell_len

from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels import vote_table
from chainsim.dashboard.panels.lanes import state_label
from chainsim.dashboard.panels.rows import Row, cells, heading, row, span, wrap_lines
from chainsim.dashboard.panels.vote_table import Column, group_name
from chainsim.dashboard.panels.waterfall import waterfall
from consensus.types import NodeId

GAP: Final = 2
MIN_STATE_CELLS: Final = 10
"""The minimum width for a validator's state: that of its longest word, since the text wraps."""
MIN_NAME_CELLS: Final = 8
MAX_GROUP_CELLS: Final = 40
"""The width of the names in a row that stands for several validators."""
WIDE: Final = 100
"""The screen width from which the table has extra columns."""
MAX_NEIGHBOURS: Final = 2
"""The number of blocks before or after the chosen one that get a column on a wide screen."""

States = dict[NodeId, tuple[str, str]]
"""Validator -> the text that describes its state, and the style of that text."""


def vote_table_height(scene: Scene) -> int:
    """The number of rows to reserve for the table, so that the panels below don't jump. Two are for
    the title and headings, and three for totals, which grow with rival blocks or a view change."""
    has_totals = scene.shows_votes and not scene.info.protocol.opaque
    return len(scene.info.nodes) + (5 if has_totals else 2)


def votes(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the waterfall or the table. Similar rows are merged until the table fits into
    ``height``; if it never does, the shortest table is returned."""
    if scene.ballot is not None and not scene.shows_votes:
        return waterfall(scene, scene.ballot, width, height)
    states = {node.id: state_label(scene, node) for node in scene.probe.nodes}
    columns = _main_columns(scene)
    # From finest to coarsest: a row for each validator; merge those that agree in all columns; the
    # same but ignoring the last column (the block height); merge all that are in the same state.
    groupings = [_groups(scene, states, compared) for compared in (None, columns, columns[:-1], [])]
    rows: list[Row] = []
    for groups in groupings:
        if len(groups) < height or groups is groupings[-1]:
            rows = [heading(_title(scene), width), *_table(scene, states, groups, columns, width)]
            if len(rows) <= height:
                break
    return rows


def _main_columns(scene: Scene) -> list[Column]:
    ballot = scene.ballot
    columns: list[Column] = []
    if ballot is not None and ballot.steps:
        columns += vote_table.phase_columns(scene, ballot)
    elif ballot is not None:
        columns.append(vote_table.executed(scene, ballot))
    if scene.callers:  # some validators are asking for a view change
        columns.append(vote_table.view_change_column(scene))
    if scene.info.protocol.opaque:
        columns.append(vote_table.running(scene, scene.info.say("view"), "view"))
    # A validator's height is the last block that it executed.
    return [*columns, vote_table.running(scene, "height", "executed")]


def _extra_columns(scene: Scene) -> Iterator[Column]:
    """Yields the columns that a wide screen adds: executions, neighbouring blocks and details."""
    ballot = scene.ballot
    if ballot is not None and ballot.steps:
        yield vote_table.executed(scene, ballot)
        # Later blocks are preferred to earlier ones, which are already decided.
        shown, offsets = ballot.block.sequence, range(1, MAX_NEIGHBOURS + 1)
        near = [shown + offset for offset in offsets] + [shown - offset for offset in offsets]
        others = [other for other in map(scene.model.ballots.of_block, near) if other]
        for other in sorted(others[:MAX_NEIGHBOURS], key=lambda other: other.block.sequence):
            yield vote_table.block_summary_column(scene, other)
    yield from vote_table.details(scene)


def _title(scene: Scene) -> str:
    ballot = scene.ballot
    if ballot is None:
        return "Validators"
    text = vote_table.block_title(scene, ballot)
    if ballot.steps:
        # If the leader proposed conflicting blocks, each version is marked with a letter.
        has_versions = any(vote_table.version_letters(scene, ballot).values())
        return f"{text}: who voted for {'which version' if has_versions else 'it'}"
    if scene.info.protocol.opaque:
        return f"{text}: this protocol shows no votes"
    return f"{text}: the trace has no votes for it"


def _groups(scene: Scene, states: States, compared: list[Column] | None) -> list[list[NodeId]]:
    """Group the validators that have the same state and the same cells in the ``compared`` columns.
    None means no grouping. The leader and the selected validator always keep their own rows."""
    groups: dict[object, list[NodeId]] = {}
    for index, id_ in enumerate(scene.info.ids):
        if compared is None or id_ == scene.primary or index == scene.selected:
            groups[id_] = [id_]
        else:
            key = (states[id_], *(column.cells.get(id_) for column in compared))
            groups.setdefault(key, []).append(id_)
    return list(groups.values())


def _cell(column: Column, group: list[NodeId]) -> str:
    """The text of a group's cell. If its validators differ, that is their range, or "mixed"."""
    if len(group) == 1:
        return column.cells.get(group[0], "")
    values = {column.cells.get(id_, "") for id_ in group}
    if len(values) == 1:
        return next(iter(values))
    if all(value.isdecimal() for value in values):
        return f"{min(values, key=int)}-{max(values, key=int)}"
    return "mixed"


def _width(column: Column, groups: list[list[NodeId]]) -> int:
    texts = (column.heading, *column.totals.values(), *(_cell(column, group) for group in groups))
    return max(map(len, texts)) + GAP


def _table(
    scene: Scene, states: States, groups: list[list[NodeId]], columns: list[Column], width: int
) -> Iterator[Row]:
    """Yields the headings, a row for each group, and the rows of totals."""
    sized = [(column, _width(column, groups)) for column in columns]
    # The marks before a name take three cells. `space` is what is left for names and states.
    space = width - 3 - sum(cells_wide for _, cells_wide in sized)
    # If space is short, wrap the states first, and only then shorten the names.
    max_name_cells = max(MIN_NAME_CELLS, space - MIN_STATE_CELLS)
    names = [
        group_name(scene, group, min(MAX_GROUP_CELLS, max_name_cells - GAP)) for group in groups
    ]
    name_cells = min(max(map(cell_len, names)) + GAP, max_name_cells)
    longest = max(len(words) for words, _ in states.values())
    state_cells = max(MIN_STATE_CELLS, min(longest, space - name_cells))
    # The labels of the totals stand below the names and states, and may widen that left part.
    labels = list(dict.fromkeys(label for column in columns for label in column.totals))
    left_cells = max(name_cells + state_cells, min(space, max(map(len, labels), default=0)))
    if width >= WIDE:
        for column in _extra_columns(scene):
            size = _width(column, groups)
            if left_cells + size <= space:
                sized.append((column, size))
                space -= size
    headings = "".join(column.heading.ljust(size) for column, size in sized)
    yield row(span(" " * (3 + left_cells + GAP) + headings.rstrip(), "head"))
    for group, name in zip(groups, names, strict=True):
        words, style = states[group[0]]
        first, *rest = wrap_lines(words, state_cells, len(words)) or [""]
        yield row(
            *vote_table.row_head(scene, group, cells(name, name_cells - 1)),
            span(f" {first:<{left_cells - name_cells + GAP}}", style),
            "".join(_cell(column, group).ljust(size) for column, size in sized).rstrip(),
        )
        yield from (row(span(" " * (3 + name_cells) + line, style)) for line in rest)
    for label in labels:
        totals = "".join(column.totals.get(label, "").ljust(size) for column, size in sized)
        yield row(span(f"   {label:>{left_cells}}  ", "head"), span(totals.rstrip(), "strong"))
