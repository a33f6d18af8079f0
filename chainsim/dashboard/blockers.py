"""Names the validators that keep a quorum from forming, and the reason for each."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from chainsim.dashboard.probe import NodeProbe
from chainsim.dashboard.rows import wrapped
from chainsim.dashboard.scene import Scene
from chainsim.text.names import fit_names
from consensus.types import NodeId

LABEL: Final = 8
"""Width of the label of a status line."""
MAX_LINES: Final = 2


class Group(NamedTuple):
    """Nodes, the text that follows their names, and what separates them from the next group."""

    ids: Sequence[NodeId]
    suffix: str
    separator: str = "; "


def blocker_lines(scene: Scene, width: int) -> list[str]:
    """The text that names the blocking validators on a screen of ``width``; empty with a quorum."""
    margin = scene.margin
    if not margin.halted:
        return []
    nodes = {node.id: node for node in scene.probe.nodes}
    sides = margin.sides
    is_tied = len(sides) > 1 and len(sides[0]) == len(sides[1])
    voters = {id_ for side in sides for id_ in side}
    found: dict[str, list[NodeId]] = {}
    for id_ in margin.missing:
        if id_ not in voters:
            found.setdefault(_reason(nodes.get(id_)), []).append(id_)
        elif id_ in sides[0]:
            found.setdefault("too few links", []).append(id_)
        elif not is_tied:
            found.setdefault("cut off", []).append(id_)
    groups = [Group(ids, f" ({reason})") for reason, ids in found.items()]
    if is_tied and len(sides[0]) == 1:
        groups.append(Group([side[0] for side in sides], " (cut off from each other)"))
    elif is_tied:  # neither side is the one that is cut off
        groups += [Group(side, "", " | ") for side in sides[:-1]] + [Group(sides[-1], " (split)")]
    return fitted("" if margin.needs_byzantine else "by ", groups, width - LABEL - 2, MAX_LINES)


def fitted(lead: str, groups: Sequence[Group], width: int, max_lines: int) -> list[str]:
    """Wraps lists of names into ``max_lines``, shortening the longest until all are visible."""
    lines: list[str] = []
    for share in range(width * max_lines, 0, -4):
        pieces = []
        for group in groups:
            pieces += [fit_names(group.ids, share) + group.suffix, group.separator]
        lines = wrapped(lead + "".join(pieces[:-1]), width, max_lines)
        if not lines[-1].endswith("…"):
            break
    return lines


def _reason(node: NodeProbe | None) -> str:
    if node is None or not node.up:  # a party can be a committee member without running a node
        return "down"
    return "halted" if node.halted else "frozen" if node.paused else node.unable or "Byzantine"
