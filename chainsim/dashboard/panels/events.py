"""Panels for the event log and the status of the checked properties."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import islice

from chainsim.dashboard.model.facts import stamp
from chainsim.dashboard.model.notices import Business
from chainsim.dashboard.model.scene import Property, Scene
from chainsim.dashboard.panels.deals import lines_of
from chainsim.dashboard.panels.rows import Row, cells, row, span, wrapped
from chainsim.dashboard.sentences.wording import describe, topic
from chainsim.support.text.names import shown_node
from chainsim.trace.records import Record


def log(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the events that match the filter, or else the important ones, newest last."""
    room = width - len(f" {scene.stamps([scene.now_us])[0]} ")
    shown = list(islice(_matching(scene, room), scene.log_back + height))[::-1][:height]
    times = scene.stamps([at_us for at_us, _ in shown])
    rows = [row(span(f" {at} ", "dim"), *text) for (_, text), at in zip(shown, times, strict=True)]
    nothing = f" nothing matches {scene.filter!r}" if scene.filter else " nothing yet"
    return rows or [row(span(nothing, "dim"))]


def _matching(scene: Scene, width: int) -> Iterator[tuple[int, Row]]:
    """The time and the text of each event that has all words of the filter, the newest first."""
    # A word of the filter matches at the start of a word, so "change" doesn't find "exchange".
    patterns = {
        word: re.compile(rf"(?<![^\W_]){re.escape(word)}", re.IGNORECASE)
        for word in scene.filter.split()
    }
    for record in reversed(scene.model.events() if scene.filter else scene.model.news):
        time = stamp(scene.info.clock, record.at_us)
        # A whole number is a height or an amount, and would match too many times.
        wanted = [it for word, it in patterns.items() if word.isdecimal() or word not in time]
        for text, searched in _texts(scene, record, width):
            if all(pattern.search(searched) for pattern in wanted):
                yield record.at_us, text


def _texts(scene: Scene, record: Record, width: int) -> Iterator[tuple[Row, str]]:
    """Each row of a record, with its words in every wording that a panel may show."""
    if isinstance(record, Business):
        for line in lines_of(scene, record):
            mark, style = ("$", "") if line.outcome == "settled" else ("✗", "bad")
            label = f"{mark} {line.outcome} "
            searched = " ".join((label, record.receipt.client, record.receipt.code, *line.wordings))
            yield row(span(label + line.fitting(width - len(label)), style)), searched
    else:
        mark, style, text = describe(record, scene.info)
        who = f"{shown_node(record.node):<10} " if record.node else ""
        searched = f"{mark} {who}{text} {topic(record, scene.info)}"
        yield row(span(f"{mark} ", style), who, span(text, style)), searched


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
