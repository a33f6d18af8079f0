"""Panels for the event log and the status of the checked properties."""

from __future__ import annotations

from chainsim.dashboard.drawing.rows import Row, cells, row, span, wrapped
from chainsim.dashboard.model.scene import Property, Scene
from chainsim.dashboard.sentences.wording import describe, sentence
from chainsim.support.text.names import shown_node
from chainsim.trace.records import Record


def log(scene: Scene, _width: int, height: int) -> list[Row]:
    """Draws the events that match the filter, or else the important ones, newest last."""
    found = _matching(scene)
    end = len(found) - min(scene.log_back, max(0, len(found) - height))
    shown = found[max(0, end - height) : end]
    rows = []
    for record, at in zip(shown, scene.stamps([it.at_us for it in shown]), strict=True):
        mark, style, text = describe(record, scene.info)
        who = f"{shown_node(record.node):<10} " if record.node else ""
        rows.append(row(span(f" {at} ", "dim"), span(f"{mark} ", style), who, span(text, style)))
    if not rows:
        nothing = f" nothing matches {scene.filter!r}" if scene.filter else " nothing yet"
        rows.append(row(span(nothing, "dim")))
    return rows


def _matching(scene: Scene) -> list[Record]:
    if not scene.filter:
        return list(scene.model.news)
    words = scene.filter.lower().split()
    texts = ((record, sentence(record, scene.info).lower()) for record in scene.model.log)
    return [record for record, text in texts if all(word in text for word in words)]


def properties(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the violated properties in full, then the others as space allows."""
    broken = [p for p in scene.properties if p.breaches]
    fine = [p for p in scene.properties if not p.breaches]
    rows: list[Row] = []
    for each in broken:
        rows += _broken(each, width)
    if scene.info.has_market:
        passing = sum(not each.unjudged for each in fine)
        others = f"  ○ {len(fine) - passing} not judged" * (passing < len(fine))
        rows.append(row(span(f" ✓ {passing} checks pass", "ok"), span(others, "dim")))
    elif height - len(rows) >= len(fine):
        rows += [_fine(each, width) for each in fine]
    elif fine:
        names = " ".join(f"{'○' if each.unjudged else '✓'} {each.name}" for each in fine)
        rows += [row(span(f" {line}", "ok")) for line in wrapped(names, width - 2, height)]
    return rows[:height]


def _fine(each: Property, width: int) -> Row:
    if each.unjudged:
        state = "not judged" if each.applicable else "not applicable"
        return row(span(cells(f" ○ {each.name:<24}  {state}: {each.unjudged}", width), "dim"))
    verdict = f"  {each.verdict}" if each.verdict else ""
    return row(span(f" ✓ {each.name:<24}", "ok"), span(cells(verdict, max(0, width - 28)), "dim"))


def _broken(each: Property, width: int) -> list[Row]:
    many = f" ({each.breaches} times)" if each.breaches > 1 else ""
    first = row(span(cells(f" ✗ {each.name} IS VIOLATED{many}", width), "alarm"))
    lines = wrapped(each.first, width - 6, 3)
    return [first, *(row(span(f"     {line}", "bad")) for line in lines)]
