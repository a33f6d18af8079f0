"""Assembles the short summary of a run. No other module tells a run as a whole."""

from __future__ import annotations

from typing import NamedTuple

from chainsim.report.wording.names import Names, names_of
from chainsim.report.wording.story.cost import explanations
from chainsim.report.wording.story.facts import Story, story_of
from chainsim.report.wording.story.opening import opening
from chainsim.report.wording.story.result_line import result_line
from chainsim.report.wording.summary.details import details
from chainsim.report.wording.summary.findings import findings
from chainsim.report.wording.summary.lanes import Timeline, timeline_of
from chainsim.report.wording.summary.rows import figures, unexpected
from chainsim.report.wording.summary.table import Row
from chainsim.results.values.summary import RunSummary
from chainsim.results.values.window import lengthening
from chainsim.support.text.parties import with_labels
from chainsim.support.text.prose import sentences
from chainsim.support.text.quantities import long_duration, plural
from consensus.declaring.lookup import PROTOCOLS
from scenarios.schema import Scenario


class Overview(NamedTuple):
    """The parts of the short summary, in their order. Rows come the worst first, and a medium that
    has no room for all of them counts the rest."""

    setting: str
    opening: str
    timeline: Timeline | None
    """None for a calm run."""
    steps: list[Row]
    """The steps that ended unexpectedly, and the missed limits."""
    figures: list[Row]
    findings: list[Row]
    """The failed checks."""
    verdict: str
    details: list[Row]
    """The rows that only the longer forms add."""
    story: Story
    """The facts behind the opening, among them the account of any fork."""


def overview_of(
    summary: RunSummary, scenario: Scenario | None = None, names: Names | None = None
) -> Overview:
    """The overview of a fresh or stored run. The ``scenario`` names the parties, unless ``names``
    does; without either, only validators have names."""
    names = names or names_of(summary, scenario)
    labelled, story = with_labels(summary, summary.party_names), story_of(summary, names)
    phrases = opening(labelled, story, names)
    told = {phrase.topic for phrase in phrases}
    causes = [cause.text for cause in explanations(story, phrases) if cause.is_main]
    heading = story.fork.heading if story.fork else ""
    return Overview(
        setting=_setting(summary),
        opening=f"{heading} {sentences(phrase.text for phrase in phrases)}".strip(),
        timeline=timeline_of(summary, story.recovery, scenario),
        steps=list(unexpected(labelled, names)),
        figures=_distinct(list(figures(labelled, scenario, told, causes))),
        findings=findings(summary),
        verdict=result_line(labelled),
        details=_distinct(list(details(summary, story, names, scenario, phrases))),
        story=story,
    )


def _distinct(rows: list[Row]) -> list[Row]:
    """The rows that have a text. Two facts that read alike, such as the notes on two periods of
    a fault, share a line."""
    return [row for row in dict.fromkeys(rows) if row.text]


def _setting(summary: RunSummary) -> str:
    """Names the network, the measured time and the seed."""
    # The table of business events tells who joined or left later.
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
    return f"{size} under {protocol}, {time}, seed {summary.seed}"
