"""The validators panel: role, state, progress and queue lengths of each validator."""

from __future__ import annotations

from typing import Final

from chainsim.dashboard.panels.headline import state_of
from chainsim.dashboard.rows import Row, cells, row, span
from chainsim.dashboard.scene import Scene

PHASES: Final = {
    "pre-prepare-accepted": "accepted",
    "prepared": "prepared",
    "committed": "committed",
    "executed": "executed",
    "view-change": "wants view",
    "new-view": "in view",
}
NARROW: Final = 90
"""Panel width below which the city column is omitted."""


def validators(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws a header and one row per validator, scrolled to keep the selected one visible."""
    nodes = scene.info.nodes
    wide = width >= NARROW
    visible = max(1, height - 1)
    first = max(0, min(scene.selected - visible // 2, len(nodes) - visible))
    name = min(14, max(9, *(len(config.id) for config in nodes)))
    role = min(12, max(4, *(len(config.role) for config in nodes)))
    head = f"   {'node':<{name}} {'role':<{role}} "
    if wide:
        head += f"{'city':<10} "
    head += f"{'state':<15} {scene.info.say('view'):>5} {'phase':<13} height  cpu disk"
    rows = [row(span(head, "head"))]
    for place in range(first, min(first + visible, len(nodes))):
        rows.append(_validator(scene, place, name, role, wide=wide))
    return rows


def _validator(scene: Scene, place: int, name: int, role: int, *, wide: bool) -> Row:
    """Draws one validator's row; ``name`` and ``role`` are column widths."""
    config, node = scene.info.nodes[place], scene.probe.nodes[place]
    chosen = place == scene.selected
    mark, words, style = state_of(scene, node)
    leads = node.id == scene.primary
    text = [
        span("▸" if chosen else " ", "strong"),
        span("★ " if leads else "  ", "primary"),
        span(cells(config.id, name), "selected" if chosen else "primary" if leads else ""),
        span(f" {cells(config.role, role)} ", "dim"),
    ]
    if wide:
        text.append(
            span(f"{cells(node.moved_to or config.city, 10)} ", "warn" if node.moved_to else "dim")
        )
    text.append(span(cells(f"{mark} {words}", 16), style))
    if not node.up:
        return row(*text)
    event, number = scene.model.phase[node.id]
    phase = f"{scene.info.protocol.say(PHASES.get(event, event))} {number}" if event else ""
    text.append(span(f" {node.view:>4} {cells(phase, 13)} {node.executed:>6}"))
    text.append(span(f" {_load(node.cpu_queue)}", "warn" if node.cpu_queue > 20 else ""))
    text.append(span(f" {_load(node.disk_queue)}", "warn" if node.disk_queue > 20 else ""))
    return row(*text)


def _load(waiting: int) -> str:
    """Formats a queue length in four characters."""
    if not waiting:
        return "   ·"
    return f"{waiting:>4}" if waiting < 10_000 else ">9k "
