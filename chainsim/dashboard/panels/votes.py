"""Draws the dashboard's table of votes on one block, with a column for each phase of the protocol.

Each validator has a row, but on a small screen, a *group* of validators that are alike shares one.
``vote_table`` supplies the columns. Unless the user asks for the table, the panel shows the
*waterfall* instead: bars of how long each validator waited. An *opaque* protocol shows no votes.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from rich.cells import cell_len

from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels import vote_table
from chainsim.dashboard.panels.lanes import state_of
from chainsim.dashboard.panels.rows import Row, cells, heading, row, span, wrapped
from chainsim.dashboard.panels.vote_table import Column, group_name
from chainsim.dashboard.panels.waterfall import waterfall
from consensus.types import NodeId

GAP: Final = 2
MIN_STATE_CELLS: Final = 10
"""The length of the longest word of a state; longer states wrap."""
MIN_NAME_CELLS: Final = 8
MAX_GROUP_CELLS: Final = 40
"""The width of the names in a row that stands for several validators."""
WIDE: Final = 100
"""The width from which the table has further columns."""
MAX_FURTHER_BLOCKS: Final = 2

States = dict[NodeId, tuple[str, str]]
"""The words and the style of each validator's state."""


def table_rows(scene: Scene) -> int:
    """The height of a table with a row for each validator. It has room for a second version or a
    view change, so that the panels below stay in place."""
    has_totals = scene.shows_votes and not scene.info.protocol.opaque
    return len(scene.info.nodes) + (5 if has_totals else 2)


def votes(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the waterfall or the table, and joins ever more rows until they fit into ``height``.
    If even the shortest table is higher, that is returned."""
    if scene.ballot is not None and not scene.shows_votes:
        return waterfall(scene, scene.ballot, width, height)
    states = {node.id: state_of(scene, node) for node in scene.probe.nodes}
    columns = _main_columns(scene)
    # Rows are joined if they agree in the columns that are compared: at first in all of them, then
    # regardless of the height, which is the last column, and at last in their state alone.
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
        columns += vote_table.phases(scene, ballot)
    elif ballot is not None:
        columns.append(vote_table.executed(scene, ballot))
    if scene.callers:
        columns.append(vote_table.wishes(scene))
    if scene.info.protocol.opaque:
        columns.append(vote_table.running(scene, scene.info.say("view"), "view"))
    # A validator's height is the last block that it executed.
    return [*columns, vote_table.running(scene, "height", "executed")]


def _further_columns(scene: Scene) -> Iterator[Column]:
    """Yields the columns that a wide screen adds: executions, neighbouring blocks and details."""
    ballot = scene.ballot
    if ballot is not None and ballot.steps:
        yield vote_table.executed(scene, ballot)
        # The blocks that follow are of more interest than those that are over.
        shown, steps = ballot.block.sequence, range(1, MAX_FURTHER_BLOCKS + 1)
        near = [shown + step for step in steps] + [shown - step for step in steps]
        others = [other for other in map(scene.model.ballots.of_block, near) if other]
        for other in sorted(
            others[:MAX_FURTHER_BLOCKS], key=lambda near_ballot: near_ballot.block.sequence
        ):
            yield vote_table.further_block(scene, other)
    yield from vote_table.details(scene)


def _title(scene: Scene) -> str:
    ballot = scene.ballot
    if ballot is None:
        return "Validators"
    text = vote_table.block_title(scene, ballot)
    if ballot.steps:
        has_letters = any(vote_table.letters_of(scene, ballot).values())
        return f"{text}: who voted for {'which version' if has_letters else 'it'}"
    if scene.info.protocol.opaque:
        return f"{text}: this protocol shows no votes"
    return f"{text}: the trace has no votes for it"


def _groups(scene: Scene, states: States, compared: list[Column] | None) -> list[list[NodeId]]:
    """The validators of each row. The leader and the selected one keep rows of their own."""
    groups: dict[object, list[NodeId]] = {}
    for place, id_ in enumerate(scene.info.ids):
        if compared is None or id_ == scene.primary or place == scene.selected:
            groups[id_] = [id_]
        else:
            key = (states[id_], *(column.cells.get(id_) for column in compared))
            groups.setdefault(key, []).append(id_)
    return list(groups.values())


def _cell(column: Column, group: list[NodeId]) -> str:
    """The cell of a row. If its validators differ, that is their range, or "mixed"."""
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
    # States wrap before names are shortened, and the totals' labels stand below both.
    max_name_cells = max(MIN_NAME_CELLS, space - MIN_STATE_CELLS)
    names = [
        group_name(scene, group, min(MAX_GROUP_CELLS, max_name_cells - GAP)) for group in groups
    ]
    name_cells = min(max(map(cell_len, names)) + GAP, max_name_cells)
    longest = max(len(words) for words, _ in states.values())
    state_cells = max(MIN_STATE_CELLS, min(longest, space - name_cells))
    labels = list(dict.fromkeys(label for column in columns for label in column.totals))
    left_cells = max(name_cells + state_cells, min(space, max(map(len, labels), default=0)))
    for column in _further_columns(scene) if width >= WIDE else ():
        wide = _width(column, groups)
        if left_cells + wide <= space:
            sized.append((column, wide))
            space -= wide
    headings = "".join(column.heading.ljust(wide) for column, wide in sized)
    yield row(span(" " * (3 + left_cells + GAP) + headings.rstrip(), "head"))
    for group, name in zip(groups, names, strict=True):
        words, style = states[group[0]]
        first, *rest = wrapped(words, state_cells, len(words)) or [""]
        yield row(
            *vote_table.row_head(scene, group, cells(name, name_cells - 1)),
            span(f" {first:<{left_cells - name_cells + GAP}}", style),
            "".join(_cell(column, group).ljust(wide) for column, wide in sized).rstrip(),
        )
        yield from (row(span(" " * (3 + name_cells) + line, style)) for line in rest)
    for label in labels:
        totals = "".join(column.totals.get(label, "").ljust(wide) for column, wide in sized)
        yield row(span(f"   {label:>{left_cells}}  ", "head"), span(totals.rstrip(), "strong"))
