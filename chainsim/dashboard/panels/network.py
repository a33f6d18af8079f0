"""The network panel: link matrix, partitions and message losses.

In the matrix, a link is open (·), cut (✗) or impaired (~).
"""

from typing import Final

from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.rows import Row, cells, row, span, wrap_lines

MAX_MATRIX_NODES: Final = 24
STYLES: Final = {"·": "dim", "✗": "alarm", "~": "warn", " ": ""}
LOSSES: Final = {
    "down": "as a node was down",
    "disconnected": "without a connection",
    "reset": "as a connection broke",
    "overflow": "as a queue was full",
    "coalesced": "as a copy was already queued",
    "unknown": "as the receiver was unknown",
    "loss": "on unreliable links",
}
"""The wording of each cause of lost messages. A cause that is not listed is the kind of a fault."""


def network(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the link matrix (rows send to columns), then partitions, then message losses."""
    rows: list[Row] = []
    n = len(scene.info.nodes)
    # A matrix column takes `step` cells. The matrix is left out unless it fits whole.
    step = 3 if width >= 24 + 3 * n else 2
    if n <= MAX_MATRIX_NODES and 15 + step * n <= width and n + 1 <= height:
        rows += _matrix_rows(scene, step)
    rows += _connectivity_rows(scene, width)
    probe = scene.probe
    rows.append(row(span(f" {probe.messages:,} messages sent, {probe.dropped:,} lost", "dim")))
    for cause, count in probe.causes:
        reason = LOSSES.get(cause, f"to the {cause} fault")
        rows.append(row(span(f" {count:,} lost {reason}", "dim")))
    return rows[:height]


def _matrix_rows(scene: Scene, step: int) -> list[Row]:
    ids = scene.info.ids
    numbers = "".join(f"{place + 1:>{step}}" for place in range(len(ids)))
    rows = [row(span(f" {'from / to':<13}{numbers}", "head"))]
    for place, (node, marks) in enumerate(zip(scene.probe.nodes, scene.probe.links, strict=True)):
        name = row(span(f" {place + 1:>2} {cells(node.id, 10)}", "" if node.up else "bad"))
        if not node.up:
            rows.append((*name, span("  down", "bad")))
            continue
        line = [part for mark in marks for part in (" " * (step - 1), span(mark, STYLES[mark]))]
        rows.append(row(*name, *line))
    return rows


def _connectivity_rows(scene: Scene, width: int) -> list[Row]:
    """Summarises connectivity: the sides of a partition, or the number of faulty links."""
    if len(scene.groups) > 1:
        words = "≠ SPLIT " + " | ".join(", ".join(group) for group in scene.groups)
        return [row(span(f" {line}", "bad")) for line in wrap_lines(words, width - 1, 3)]
    marks = "".join(scene.probe.links)
    if "✗" in marks:
        return [row(span(f" ✗ {marks.count('✗')} of the links are cut", "warn"))]
    if "~" in marks:
        return [row(span(f" ~ {marks.count('~')} of the links are impaired", "warn"))]
    return [row(span(" · all links are up", "ok"))]
