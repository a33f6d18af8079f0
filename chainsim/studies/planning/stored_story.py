"""The *story* of one run in a stress test: the part of its summary on harm and its causes.

A stress test has too many runs to keep their whole summaries. It stores this excerpt with each full
run, for its HTML page and for the journal from which it can resume.
"""

from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.report.wording.names import names_of
from chainsim.report.wording.network.fork import ForkAccount
from chainsim.report.wording.outcome.recovery import Recovery, interruptions
from chainsim.report.wording.settlements.parties import PartyTable, party_tables
from chainsim.report.wording.summary.overview import overview_of
from chainsim.report.wording.summary.table import Topic
from chainsim.report.wording.summary.validator_rows import cut_off_cause
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.money.totals import Settlements
from chainsim.results.values.outcome import Outcome
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.moments import Clock
from scenarios.schema import Scenario

MAX_FAULTS: Final = 7
"""The maximum number of faults that a story describes."""
ROUTINE: Final = (Topic.PERFORMANCE, Topic.ROUTINE)
"""The topics of the summary's rows that say nothing about harm, and so aren't stored."""


class StoredStory(msgspec.Struct, frozen=True, kw_only=True):
    """The facts and texts of one run, ready for display. Its size doesn't grow with the run's."""

    outcome: Outcome
    clock: Clock = Clock()
    """Converts the run's times to dates."""
    is_cut_short: bool
    money: Settlements
    """The run's totals and what the faults cost, without details by party or settlement."""
    parties: tuple[PartyTable, ...]
    recovery: Recovery
    fork: ForkAccount | None = None
    cut_off_by: str = ""
    """The cause of the longest outage, if no party could reach the ledger in it."""
    alarms: tuple[str, ...] = ()
    """The opening sentences of the summary, which describe the run's worst problem."""
    faults: tuple[str, ...] = ()
    """The timeline's description of each fault that had an effect."""
    moves: tuple[str, ...] = ()
    """The timeline's descriptions of the nodes that restarted at their standby sites."""
    rows: tuple[tuple[str, str], ...] = ()
    """The label and text of the summary's rows on harm and its causes."""


def stored_story(summary: RunSummary, scenario: Scenario) -> StoredStory:
    """The story of a run whose faults a study has chosen."""
    names = names_of(summary, scenario)
    # Keep only the expected results of single actions (*verbs*, such as ``pay``). The scenario's
    # other expectations, such as a limit on latency, were written for its own faults and not the
    # study's.
    verbs = tuple(line for line in summary.expectations if line.subject == "verb")
    overview = overview_of(replace(summary, expectations=verbs), scenario, names)
    story, timeline = overview.story, overview.timeline
    outages = interruptions(summary, summary.service.of_longest_outage)
    longest = max(outages, key=lambda outage: outage.length_us, default=None)
    rows = [*overview.figures, *overview.findings, *overview.details]
    return StoredStory(
        outcome=outcome_of(summary),
        clock=summary.clock,
        is_cut_short=summary.is_cut_short,
        money=story.money,
        parties=tuple(party_tables(summary.money, names)),
        recovery=story.recovery,
        fork=story.fork,
        cut_off_by=cut_off_cause(longest, names.party) if longest else "",
        alarms=(overview.opening,),
        faults=tuple(timeline.fault_texts(MAX_FAULTS)) if timeline else (),
        moves=tuple(lane.remark for lane in timeline.standbys) if timeline else (),
        rows=tuple((row.label, row.text) for row in rows if row.topic not in ROUTINE),
    )
