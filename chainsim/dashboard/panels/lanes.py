"""Draws the dashboard's list of validators: a row for each, with its present state and its lane.

A *lane* is a timeline with one cell for each interval, such as ``━━■■━━xx down xx━━``. Each cell
shows a ``Mark``, the validator's state at that time. A run of cells with the same *trouble* (being
down, cut off, Byzantine and so on) is a *band*, which has the trouble's name in its middle.

A ``Scene`` holds the data of one frame. A *side* is one part of a partitioned network, and a
*branch* one chain of a fork.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final, NamedTuple

from rich.cells import cell_len

from chainsim.dashboard.model.lanes import MAX_LAG
from chainsim.dashboard.model.marks import LaneState, Mark
from chainsim.dashboard.model.probe import NodeProbe
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.rows import Row, Span, cells, fitting, row, rule, span
from chainsim.dashboard.panels.time_axis import NEW_SETTINGS, TimeAxis, axis_row
from chainsim.dashboard.sentences.conditions import Names, deed_of, names_of_mark
from chainsim.support.text.quantities import plural
from consensus.types import NodeId

VOTES: Final = ("━", "ok.soft")
LEADS: Final = ("■", "lead")
WANTS_LEADER: Final = ("?", "warn")
IMPAIRED: Final = ("~", "warn")
APART: Final = ("/", "apart")
UNABLE: Final = ("×", "fail")  # noqa: RUF001
BYZANTINE: Final = ("!", "cheat")
OUTSIDE: Final = ("·", "dim")
FOLD: Final = ("┆", "dim")
LEGEND: Final = (
    (*LEADS, "leads"),
    (*VOTES, "votes"),
    (*WANTS_LEADER, "wants new leader"),
    (*IMPAIRED, "impaired"),
    (*APART, "split or forked"),
    (*UNABLE, "can't vote"),
    (*BYZANTINE, "Byzantine"),
    (*OUTSIDE, "no member"),
    (*FOLD, "idle hours"),
    (*NEW_SETTINGS, "new settings"),
)
"""The glyph, the style and the meaning of everything that a lane can show. The panel's title
explains only the first three, because troubles are labelled inside the lane."""
LOOKS: Final[dict[LaneState, Span]] = {
    **dict.fromkeys((LaneState.IDLE, LaneState.EXECUTES, LaneState.VOTES), VOTES),
    **dict.fromkeys((LaneState.OBSERVES, LaneState.REMOVED), OUTSIDE),
    **dict.fromkeys((LaneState.ALL_IMPAIRED, LaneState.IMPAIRED, LaneState.CATCHES_UP), IMPAIRED),
    **dict.fromkeys((LaneState.WANTS_LEADER, LaneState.WAITS_ALONE), WANTS_LEADER),
    **dict.fromkeys((LaneState.UNLINKED, LaneState.SIDE, LaneState.CUT_OFF), APART),
    **dict.fromkeys((LaneState.FROZEN, LaneState.DOWN, LaneState.CANNOT_VOTE), UNABLE),
    LaneState.BRANCH: APART,
    LaneState.LEADS: LEADS,
    LaneState.CHEATS: BYZANTINE,
}
"""The glyph and the style of a cell in each state."""
SIDE_HUES: Final = ("apart", "other")
"""Two colours that alternate, so that neighbouring sides or branches look different."""


class Columns(NamedTuple):
    """The widths of the parts of a validator's row. The charts use them too, to line up with it."""

    name: int
    """The width of the name, including the symbols before it."""
    state: int
    height: int
    """The width of the validator's block height; zero on a screen without this column."""
    lane: int

    @property
    def labels(self) -> int:
        return self.name + self.state + self.height


class Status(NamedTuple):
    """The words for a validator's present state, and their style."""

    words: str
    style: str
    plural: str = ""
    """The words for several validators, as in "3 vote", if they differ."""


LEADING: Final = Status("leads", "lead")
VOTING: Final = Status("votes", "dim", "vote")
CALLING: Final = Status("wants new leader", "warn", "want new leader")
MAX_STATE_CELLS: Final = 24


def validators(scene: Scene, axis: TimeAxis, columns: Columns, height: int) -> list[Row]:
    """Draws the title, ``height`` rows of validators, and the time axis. The validators that get no
    row are counted beside the axis."""
    nodes = scene.probe.nodes
    statuses = {node.id: _status_beside_lane(scene, node, columns.state - 1) for node in nodes}
    selected = scene.info.ids[scene.selected]

    # If not all validators fit, the selected one comes first, then the leader, then those with the
    # worst troubles.
    def rank(node: NodeId) -> tuple[bool, bool, int, bool]:
        trouble = scene.troubles.get(node)
        severity = trouble.mark.state if trouble else 0
        return node != selected, node != scene.leader, -severity, node not in scene.committee

    shown = sorted(statuses, key=rank)[:height]
    rows = []
    for node in (node for node in nodes if node.id in shown):
        name, status = scene.info.name(node.id), statuses.pop(node.id)
        leads = node.id == scene.leader and node.id not in scene.absent
        # A node counts a block as soon as it begins the work, but the top line only at its end.
        executed = min(node.executed, scene.model.height)
        block = executed if node.up else scene.lanes.height_of(node.id)
        rows.append(
            row(
                span("▸" if node.id == selected else " ", "strong"),
                span("★ " if leads else "  ", "lead"),
                span(f"{cells(name, columns.name - 4)} ", "strong" if node.id == selected else ""),
                span(cells(status.words, columns.state), status.style),
                span(f"{block}  ".rjust(columns.height) if columns.height else "", "dim"),
                " " * (columns.lane - axis.columns),
                *_lane_spans(scene, node.id, axis),
            )
        )
    rows += [()] * (height - len(rows))
    rest = rule(_rest(list(statuses.values()), columns.labels), (), columns.labels)
    return [_title(scene, columns), *rows, rest + axis_row(scene, axis, columns.lane + 1)]


def _title(scene: Scene, columns: Columns) -> Row:
    title = rule(
        row(span(f" {plural(scene.margin.n, 'validator')} ", "title")), (), columns.name - 1
    )
    title += row(span(" now ", "dim"))
    if columns.height:
        title = rule(title, row(span(" block ", "dim")), columns.labels - 1)
    legend: Row = ()
    for glyph, style, meaning in LEGEND[:3]:
        legend += row(" ", span(glyph, style), span(f" {meaning} ", "dim"))
    return rule(title, legend, columns.labels + columns.lane + 1)


def _rest(statuses: Sequence[Status], width: int) -> Row:
    """Summarises the validators that have no row, as in "5 more: 1 down, 4 vote"."""
    if not statuses:
        return ()
    counts = Counter(statuses).most_common()
    # Normal (dim) states go last, so that a text that is too long loses them and not a trouble.
    counts.sort(key=lambda entry: entry[0].style == "dim")
    words = [(n, (status.plural if n > 1 else "") or status.words) for status, n in counts]
    head, parts = f"{len(statuses)} more: ", [f"{n} {state}" for n, state in words]
    if len(counts) == 1:
        head, parts = f"{len(statuses)} more ", [words[0][1]]
    text = fitting([", ".join(parts)], width - len(head) - 4)
    return row(span(" ↓ ", "key"), head, span(f"{text} ", counts[0][0].style))


def _status_beside_lane(scene: Scene, node: NodeProbe, width: int) -> Status:
    """Like ``status_of``, but doesn't name the side of a partition, which the lane shows."""
    trouble = scene.troubles.get(node.id)
    if trouble and trouble.mark.state is LaneState.SIDE:
        return Status("without quorum", "bad")
    return status_of(scene, node, width)


def status_of(scene: Scene, node: NodeProbe, width: int) -> Status:
    """A validator's present state: its worst trouble, or else its role."""
    role = "candidate" if node.id in scene.model.candidates else "observer"
    marks = [stretch.mark for stretch in scene.present(node.id)]
    # The states above OBSERVES are troubles. `marks` has the worst first, and `names` holds
    # alternative wordings for that one, from the longest to the shortest.
    if marks and marks[0].state > LaneState.OBSERVES:
        hue, names = _hue(marks[0]), names_of_mark(scene, node.id, marks[0])
        attacks = [mark.fault for mark in marks if mark.state is LaneState.CHEATS]
        if node.id not in scene.committee:
            if marks[0].state is not LaneState.REMOVED:
                names = f"{role}, {names[-1]}", names[-1]
        elif marks[0].state is LaneState.CHEATS and not marks[0].why:
            # Once it has attacked, the lane names the attack, and the status says only "Byzantine".
            has_acted = any(
                deed_of(scene, node.id, index) for index in attacks if index is not None
            )
            names = ("Byzantine",) if has_acted else (names[0], "Byzantine")
        elif attacks:
            hue, names = "cheat", (f"Byzantine, {names[-1]}", names[-1])
        words = fitting(names, width)
        if LOOKS[marks[0].state] == IMPAIRED and marks[0].fault is not None:
            return Status(words, hue, f"with {words}")
        return Status(words, f"{hue}.bold" if hue in ("fail", "cheat") else hue)
    lag = scene.model.height - node.executed
    if node.id in scene.model.candidates and node.id not in scene.committee:
        return Status(fitting((f"candidate, {max(0, lag):,} behind", "candidate"), width), "warn")
    if node.id not in scene.committee:
        return Status("observer", "dim", "observers")
    if any(caller.id == node.id for caller in scene.callers):
        return CALLING
    if lag > MAX_LAG:
        return Status("behind", "warn")
    if node.id == scene.leader and scene.view_change:
        return Status("being replaced", "warn")
    return LEADING if node.id == scene.leader else VOTING


def state_label(scene: Scene, node: NodeProbe) -> tuple[str, str]:
    """Returns the words and the style of a validator's state, for the panels that show votes. Both
    are empty if it leads, votes or wants a new leader, which those panels show anyway."""
    status = status_of(scene, node, MAX_STATE_CELLS)
    return ("", "") if status in (LEADING, VOTING, CALLING) else (status.words, status.style)


def _hue(mark: Mark) -> str:
    """The colour of a mark. The sides of a split and the branches of a fork alternate."""
    if mark.state in (LaneState.SIDE, LaneState.BRANCH):
        # Side 0 is the largest. The shift by one gives the warning colour to side 1, a minority.
        return SIDE_HUES[(mark.side + (mark.state is LaneState.SIDE)) % len(SIDE_HUES)]
    return LOOKS[mark.state][1]


def marks_of(scene: Scene, node: NodeId, axis: TimeAxis) -> list[Mark]:
    """A validator's mark in each column."""
    return scene.lanes.lane(node, axis.edges_us, scene.stretches[node])


def _lane_spans(scene: Scene, node: NodeId, axis: TimeAxis) -> Iterator[Span]:
    """Yields the spans of a validator's lane."""
    # A cell is a plain glyph with its style, or a `Mark` if it is part of a band.
    looks: list[Span | Mark] = []
    for column, mark in enumerate(marks_of(scene, node, axis)):
        if mark.is_trouble or mark.state >= LaneState.BRANCH:
            looks.append(mark)
        elif axis.is_folded(column):  # the cell stands for skipped idle hours
            looks.append(FOLD)
        elif mark.state is LaneState.VOTES and scene.zoom_us:  # single votes show when zoomed in
            looks.append((VOTES[0], "ok.bold"))
        else:
            looks.append(LOOKS[mark.state])
    # Equal neighbours are joined, because painting takes time for each span.
    for look, same in groupby(looks):
        length = len(list(same))
        if not isinstance(look, Mark):
            yield look[0] * length, look[1]
            continue
        glyph, hue = LOOKS[look.state][0], _hue(look)
        styles = f"{hue}.word", f"{hue}.fill"
        # These two states are no trouble of this validator in particular, so they are muted.
        if look.state in (LaneState.REMOVED, LaneState.ALL_IMPAIRED):
            styles = ("dim", "dim") if look.state is LaneState.REMOVED else ("warn.soft",) * 2
        yield from labelled_band(glyph, names_of_mark(scene, node, look), length, *styles)


def labelled_band(glyph: str, names: Names, length: int, name_style: str, fill_style: str) -> Row:
    """Draws ``length`` cells of ``glyph``, with the longest of ``names`` that fits in the
    middle."""
    name = fitting((*names, ""), length)
    if not name:
        return row(span(glyph * length, name_style))
    name = name.center(min(length, len(name) + 2))
    before = (length - cell_len(name)) // 2
    after = length - cell_len(name) - before
    return (glyph * before, fill_style), (name, name_style), (glyph * after, fill_style)
