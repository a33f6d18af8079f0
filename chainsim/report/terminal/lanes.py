"""The timeline of the short summary: a lane for the service, and one for each node under a fault.

Nodes that had the same faults at the same times share a lane.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from rich.cells import cell_len
from rich.console import Console
from rich.text import Text

from chainsim.results.service.periods import OUTAGE_STATES
from chainsim.results.summary import FaultLine, RunSummary
from chainsim.support.text.names import fit_names, shown_node
from chainsim.support.text.quantities import long_duration
from scenarios.values.client_ids import party_of

NAME_CELLS: Final = 18
ABSENCES: Final = {"crash": "down", "pause": "paused", "isolate": "cut off", "partition": "cut off"}
"""The kinds of fault that take a node away for their whole period, and the word for each."""
MARKS: Final = {
    "serving": ("━", "=", "green"),
    "closed": ("·", ".", "dim"),
    "unknown": ("?", "?", "dim"),
    **dict.fromkeys(("saturated", "impaired"), ("~", "~", "yellow")),
    **dict.fromkeys((*OUTAGE_STATES, "absent"), ("╳", "X", "red")),  # noqa: RUF001
}
"""The Unicode symbol, the ASCII symbol and the style of each state of a cell."""

Hit = tuple[str, int, int]
"""The kind of a fault that affected a node, and the start and end of its period."""


def timeline(summary: RunSummary, console: Console, max_lanes: int) -> Iterator[Text]:
    """The axis and the lanes, at most ``max_lanes`` of them for nodes; nothing for a calm run."""
    service, clock, end_us = summary.service, summary.clock, summary.service.length_us
    lanes = _lanes(summary, max_lanes)
    if not lanes and all(period.state == "serving" for period in service.periods):
        return
    names = ["service", *(name for name, _, _ in lanes)]
    uptime = f"uptime {summary.measured.get('uptime_ppm') or 'unknown'}"
    scope = " of open hours" if service.hours and service.outages() else ""
    remarks = [uptime + scope, *(_remark(summary, nodes, hits) for _, nodes, hits in lanes)]
    indent = max(map(cell_len, names)) + 4
    cells = max(10, console.width - indent - max(map(cell_len, remarks)) - 2)
    strips = [service.strip(cells), *(_strip(hits, end_us, cells) for _, _, hits in lanes)]

    at = clock.at if clock.is_real and clock.date(0) != clock.date(end_us) else clock.time
    yield Text(f"\n{'':{indent}}{at(0)} {at(end_us).rjust(cells - len(at(0)) - 1)}", "dim")
    for name, states, remark in zip(names, strips, remarks, strict=True):
        line = Text.assemble((f"  {name}", "dim"))
        line.pad_right(indent - line.cell_len)
        for symbol, plain, style in (MARKS[state] for state in states):
            line.append(plain if console.options.ascii_only else symbol, style)
        yield line.append(f"  {remark}")


def _lanes(summary: RunSummary, limit: int) -> list[tuple[str, list[str], tuple[Hit, ...]]]:
    """The name, nodes and hits of each lane. The last takes all that exceed the ``limit``."""
    end_us = summary.service.length_us
    removed = {node.id for node in summary.nodes if node.removed}
    by_node = defaultdict(list)
    for fault in summary.effective_faults:
        until_us = end_us if fault.until_us is None else min(fault.until_us, end_us)
        # A validator that was removed is Byzantine only until its last act.
        ends = {deeds.node: deeds.last_us for deeds in fault.deeds or () if deeds.node in removed}
        if fault.began and fault.from_us < end_us:
            for node in _targets(fault):
                by_node[node].append((fault.kind, fault.from_us, ends.get(node) or until_us))
    alike = defaultdict(list)
    for node, node_hits in by_node.items():
        alike[tuple(node_hits)].append(node)
    lanes = []
    for hits, nodes in alike.items():
        # A validator's name also stands for its party's client, if both are in the lane.
        named = [node for node in nodes if node == party_of(node) or party_of(node) not in nodes]
        lanes.append((fit_names([*map(shown_node, named)], NAME_CELLS), nodes, hits))
    if len(lanes) > limit:
        nodes = [node for _, group, _ in lanes[limit - 1 :] for node in group]
        folded = tuple(hit for node in nodes for hit in by_node[node])
        lanes[limit - 1 :] = [(f"any of {len(nodes)} nodes", nodes, folded)]
    return lanes


def _targets(fault: FaultLine) -> Sequence[str]:
    if fault.groups[1:]:  # the others are cut off from the largest side
        return [node for side in sorted(fault.groups, key=len)[:-1] for node in side]
    return (fault.groups[0] if fault.groups else fault.nodes) or ("network",)


def _remark(summary: RunSummary, nodes: Sequence[str], hits: Sequence[Hit]) -> str:
    """The remark beside a lane. Only a single absence has a length that is true of each node."""
    words = list(dict.fromkeys(ABSENCES.get(kind, kind) for kind, _, _ in hits))
    remark = fit_names(words, NAME_CELLS)
    (kind, from_us, until_us), *others = set(hits)
    if kind in ABSENCES and not others:
        remark += f" {long_duration(until_us - from_us)}"
    # A node that moved to its other site may have worked while the fault went on.
    moves = (summary.highlights and summary.highlights.moves) or ()
    if any(move.node in nodes for move in moves):
        return f"site {remark}"
    # A party can go on with its business while only its validator is away.
    is_away = {*words} <= {*ABSENCES.values()} and {*nodes} <= {node.id for node in summary.nodes}
    return f"{'validators' if nodes[1:] else 'validator'} {remark}" if is_away else remark


def _strip(hits: Sequence[Hit], length_us: int, cells: int) -> list[str]:
    """The state of each cell. However short a hit is, it takes a cell; an absence is on top."""
    states = ["serving"] * cells
    for kind, from_us, until_us in sorted(hits, key=lambda hit: hit[0] in ABSENCES):
        last_us = max(from_us, min(until_us, length_us) - 1)
        for cell in range(from_us * cells // length_us, last_us * cells // length_us + 1):
            states[cell] = "absent" if kind in ABSENCES else "impaired"
    return states
