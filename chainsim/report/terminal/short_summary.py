"""The short summary of a run: the same parts in the same order, on one screen."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from rich.console import Console, Group, RenderableType
from rich.text import Text

from chainsim.report.story.facts import story_of
from chainsim.report.story.opening import opening
from chainsim.report.terminal.brief import tables
from chainsim.report.terminal.findings import findings
from chainsim.report.terminal.fork import fork_view
from chainsim.report.terminal.lanes import timeline
from chainsim.report.terminal.layout import (
    ASCII,
    UNICODE,
    verdict_line,
)
from chainsim.report.wording.names import Names, party_names
from chainsim.report.wording.verdict import result_line
from chainsim.results.values.summary import (
    RunSummary,
)
from chainsim.results.values.window import lengthening
from chainsim.support.text.parties import with_labels
from chainsim.support.text.prose import sentences
from chainsim.support.text.quantities import long_duration, plural
from consensus.protocol import PROTOCOLS
from scenarios.schema import Scenario

SCREEN_LINES: Final = 23
"""The lines that a terminal of 80x24 shows above its prompt."""


def short_summary(
    summary: RunSummary, scenario: Scenario | None, console: Console, offers: list[Text]
) -> tuple[Group, list[Text]]:
    """The short summary and its commands. Its parts are always the same, and each has a limit."""
    marks = ASCII if console.options.ascii_only else UNICODE
    labelled, story = with_labels(summary, summary.party_names), story_of(summary, scenario)
    names = Names(summary, party_names(summary, scenario) if scenario else None)
    phrases = opening(labelled, story, names)
    has_failed = story.fork or story.outcome.violated
    digest = "" if has_failed else f"digest {summary.digest[:16]} {marks.dot} "
    lanes = list(timeline(summary, story.recovery, scenario, console))
    parts: list[Sequence[RenderableType]] = [
        [_heading(summary)],
        [fork_view(story.fork, console)] if story.fork else [],
        [Text(text)] if (text := sentences(phrase.text for phrase in phrases)) else [],
        lanes,
        *tables(labelled, names, {phrase.topic for phrase in phrases}, len(lanes), console),
        list(findings(summary, names, console)),
        [
            verdict_line(summary, marks, result_line(labelled)),
            Text(f"  {digest}--verbose prints everything", style="dim"),
        ],
    ]
    groups = [Group(*part) for part in parts if part]
    # What is said never depends on the room. A full screen only does without further commands,
    # and then without empty lines. A violation scrolls anyway.
    gaps = len(groups) - 1
    if not has_failed and len(console.render_lines(Group(*groups, *offers))) + gaps > SCREEN_LINES:
        offers = offers[:1]
        gaps = min(gaps, SCREEN_LINES - len(console.render_lines(Group(*groups, *offers))))
    body: list[RenderableType] = []
    for place, group in enumerate(groups):
        body.append(group)
        if 0 < len(groups) - 1 - place <= gaps:
            body.append(Text())
    return Group(*body), offers


def _heading(summary: RunSummary) -> Text:
    """Names the scenario, the network, the measured time and the seed."""
    # The story tells who joined or left later.
    founders = [node for node in summary.nodes if not node.terms or node.terms[0].from_height <= 1]
    size = plural(len(founders), "validator")
    protocol = summary.protocol.upper() if summary.protocol in PROTOCOLS else summary.protocol
    time = long_duration(summary.service.length_us or summary.virtual_time_us)
    if summary.world == "processes":
        time += " of real processes"
    if lengthened := lengthening(summary.service):  # The date would make the line too long.
        time += f" ({lengthened})"
    elif summary.clock.is_real and summary.world != "processes":
        time += f" from {summary.clock.date(0)}"
    facts = f": {size} under {protocol}, {time}, seed {summary.seed}"
    return Text.assemble((summary.scenario, "bold"), facts)
