"""Assembles the short summary of a run, with which the terminal and the HTML report both begin.

``overview_of`` collects all its texts in an ``Overview``, so that those outputs only lay them out.
"""

from typing import NamedTuple

from chainsim.report.wording.names import Names, names_of
from chainsim.report.wording.story.explanations import setback_explanations
from chainsim.report.wording.story.facts import Story, story_of
from chainsim.report.wording.story.opening import opening
from chainsim.report.wording.story.result_line import result_line
from chainsim.report.wording.summary.details import details
from chainsim.report.wording.summary.findings import findings
from chainsim.report.wording.summary.lanes import Timeline, timeline_of
from chainsim.report.wording.summary.rows import figures, unexpected_result_rows
from chainsim.report.wording.summary.table import Row
from chainsim.results.values.summary import RunSummary
from chainsim.results.values.window import lengthened_run_note
from chainsim.support.text.parties import with_party_labels
from chainsim.support.text.prose import describe_implied, sentences
from chainsim.support.text.quantities import long_duration, plural
from consensus.declaring.lookup import PROTOCOLS
from scenarios.schema import Scenario


class Overview(NamedTuple):
    """The parts of the short summary, from top to bottom. Rows are sorted worst first, so that an
    output with too little room can show the first ones and count the rest."""

    setting: str
    """A line with the network's size and protocol, the run's length and the seed."""
    implied: str
    """A line on what the scenario's top-level ``parties`` implied; empty without that field."""
    opening: str
    """One or two sentences on the most important thing that happened."""
    timeline: Timeline | None
    """None if no fault had an effect, no setting changed, and the network always served."""
    steps: list[Row]
    """The scenario's steps that ended unexpectedly, and its unmet expectations."""
    figures: list[Row]
    findings: list[Row]
    """The failed checks."""
    verdict: str
    details: list[Row]
    """The rows that only the longer forms add."""
    story: Story
    """The facts from which the opening was written, including the texts on any fork."""


def overview_of(
    summary: RunSummary, scenario: Scenario | None = None, names: Names | None = None
) -> Overview:
    """Returns the overview of a run. The parties' names come from ``names``, or else from the
    ``scenario``; without either, only validators have names."""
    names = names or names_of(summary, scenario)
    labelled, story = with_party_labels(summary, summary.party_names), story_of(summary, names)
    phrases = opening(labelled, story, names)
    # The figures omit the topics that the opening covers, and add the causes that it leaves out.
    topics = {phrase.topic for phrase in phrases}
    causes = [cause.text for cause in setback_explanations(story, phrases) if cause.is_main]
    heading = story.fork.heading if story.fork else ""
    return Overview(
        setting=_describe_run_setup(summary),
        implied=describe_implied(scenario.implied) if scenario else "",
        opening=f"{heading} {sentences(phrase.text for phrase in phrases)}".strip(),
        timeline=timeline_of(summary, story.recovery, scenario),
        steps=list(unexpected_result_rows(labelled, names)),
        figures=_distinct_rows(list(figures(labelled, scenario, topics, causes))),
        findings=findings(summary),
        verdict=result_line(labelled),
        details=_distinct_rows(list(details(summary, story, names, scenario, phrases))),
        story=story,
    )


def _distinct_rows(rows: list[Row]) -> list[Row]:
    """Drops empty and duplicate rows, such as the same note on two periods of a fault."""
    return [row for row in dict.fromkeys(rows) if row.text]


def _describe_run_setup(summary: RunSummary) -> str:
    """Names the network, the measured time and the seed."""
    # The size is that of the first validator set. The table of business events has later changes.
    founders = [node for node in summary.nodes if not node.terms or node.terms[0].from_height <= 1]
    size = plural(len(founders), "validator")
    last = sum(node.terms[-1].until_height is None for node in summary.nodes if node.terms)
    if last >= 2 * len(founders) > 0:  # The first size alone would mislead.
        size = f"{len(founders)} to {last} validators"
    protocol = summary.protocol.upper() if summary.protocol in PROTOCOLS else summary.protocol
    time = long_duration(summary.service.length_us or summary.virtual_time_us)
    if summary.world == "processes":
        time += " of real processes"
    # If an added fault made the run longer than planned, say so. The date then doesn't fit.
    if lengthened := lengthened_run_note(summary.service):
        time += f" ({lengthened})"
    elif summary.clock.is_real and summary.world != "processes":
        time += f" from {summary.clock.date(0)}"
    return f"{size} under {protocol}, {time}, seed {summary.seed}"
