"""The dashboard's panels for the event log, and for the status of the checks.

A check tests one *property* of the run, such as agreement. It passes, is violated, or is *not
judged* because nothing relevant has happened yet.
"""

import re
from collections.abc import Iterator
from itertools import islice

from chainsim.dashboard.model.facts import column_time
from chainsim.dashboard.model.notices import Business
from chainsim.dashboard.model.scene import Property, Scene
from chainsim.dashboard.panels.deals import receipt_lines
from chainsim.dashboard.panels.rows import Row, cells, row, span, wrap_lines
from chainsim.dashboard.sentences.wording import describe_record, topic
from chainsim.support.text.names import node_display_name
from chainsim.trace.records import Record


def log(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the events that match the filter, or else the important ones, newest last."""
    text_width = width - len(f" {scene.stamps([scene.now_us])[0]} ")
    shown = list(islice(_matching(scene, text_width), scene.log_back + height))[::-1][:height]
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
        time = column_time(scene.info.clock, record.at_us)
        # A word of the filter may also match the event's time, unless it is a whole number: that
        # means a height or an amount, and would be found in too many times.
        wanted = [
            pattern for word, pattern in patterns.items() if word.isdecimal() or word not in time
        ]
        for text, searched in _searchable_rows(scene, record, width):
            if all(pattern.search(searched) for pattern in wanted):
                yield record.at_us, text


def _searchable_rows(scene: Scene, record: Record, width: int) -> Iterator[tuple[Row, str]]:
    """Yields each row of a record, together with the text in which the filter searches."""
    if isinstance(record, Business):
        for line in receipt_lines(scene, record):
            mark, style = ("$", "") if line.outcome == "settled" else ("✗", "bad")
            label = f"{mark} {line.outcome} "
            searched = " ".join((label, record.receipt.client, record.receipt.code, *line.wordings))
            yield row(span(label + line.fitting(width - len(label)), style)), searched
    else:
        mark, style, text = describe_record(record, scene.info)
        who = f"{node_display_name(record.node):<10} " if record.node else ""
        searched = f"{mark} {who}{text} {topic(record, scene.info)}"
        yield row(span(f"{mark} ", style), who, span(text, style)), searched


def properties(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the violated properties in full, then the others as space allows."""
    broken = [p for p in scene.properties if p.breaches]
    fine = [p for p in scene.properties if not p.breaches]
    rows: list[Row] = []
    for check in broken:
        rows += _violated_check_rows(check, width)
    if scene.info.has_market:
        passing = sum(not check.unjudged for check in fine)
        others = f"  ○ {len(fine) - passing} not judged" if passing < len(fine) else ""
        rows.append(row(span(f" ✓ {passing} checks pass", "ok"), span(others, "dim")))
    elif height - len(rows) >= len(fine):
        rows += [_unviolated_check_row(check, width) for check in fine]
    elif fine:
        names = " ".join(f"{'○' if check.unjudged else '✓'} {check.name}" for check in fine)
        rows += [row(span(f" {line}", "ok")) for line in wrap_lines(names, width - 2, height)]
    return rows[:height]


def _unviolated_check_row(check: Property, width: int) -> Row:
    """The row of a check that is not violated."""
    if check.unjudged:
        state = "not judged" if check.applicable else "not applicable"
        return row(span(cells(f" ○ {check.name:<24}  {state}: {check.unjudged}", width), "dim"))
    verdict = f"  {check.verdict}" if check.verdict else ""
    return row(span(f" ✓ {check.name:<24}", "ok"), span(cells(verdict, max(0, width - 28)), "dim"))


def _violated_check_rows(check: Property, width: int) -> list[Row]:
    """The rows of a violated check: its name, and a description of the first violation."""
    many = f" ({check.breaches} times)" if check.breaches > 1 else ""
    first = row(span(cells(f" ✗ {check.name} IS VIOLATED{many}", width), "alarm"))
    lines = wrap_lines(check.first, width - 6, 3)
    return [first, *(row(span(f"     {line}", "bad")) for line in lines)]
