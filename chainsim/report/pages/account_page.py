"""Renders the HTML report of a run of the consensus protocol alone, without ledger and clients.

The page shows the run's *account*, which is a narrative and not a bank account: a list of lines
such as "v1 and v2 send a vote". Beside it is a sequence diagram, with a vertical *lane* for each
node. A Byzantine validator may have a *twin*, a second process with its key and its own lane.
"""

from typing import Final, NamedTuple

from chainsim.report.drawing.templates import environment, report_style
from chainsim.report.wording.network import schedule as wording
from chainsim.report.wording.outcome.verdict import full_verdict
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.schedule import Line, ScheduleRun
from chainsim.results.values.summary import RunSummary
from consensus.types import TWIN

LANE_PX: Final = 56
SYMBOLS: Final = {
    "token": "+",
    "timer": "◷",
    "send": "●",
    "late": "○",
    "lie": "◆",
    "crash": "†",
    "restart": "↻",
    "reset": "⌁",
    "decide": "★",
    "note": "¶",
}
"""The mark for each kind of line. "token" hands a node something to propose, "late" is a late
arrival, "lie" a forged message, and "reset" a reset connection."""


class AccountRow(NamedTuple):
    """A line of the account, with the horizontal positions of its marks in pixels."""

    label: str
    sentence: str
    action: str
    actors: list[int]
    """The lanes of the nodes that act."""
    arrows: list[tuple[int, int]]
    """The (sender, receiver) lanes of each delivered message."""
    missed: list[int]
    """The lanes of the nodes that never got the message."""


def account_page(summary: RunSummary, run: ScheduleRun) -> str:
    """Returns the report as one HTML page that needs no other file."""
    named = {node for line in run.account for node in line.nodes}
    named |= {arrival.node for line in run.account for arrival in line.arrivals}
    # Every validator has a lane, but its twin only if the account mentions it.
    lanes = [
        name for id_ in summary.views for name in (id_, id_ + TWIN) if name == id_ or name in named
    ]
    lane_xs = {name: LANE_PX * place + LANE_PX // 2 for place, name in enumerate(lanes)}
    return (
        environment()
        .get_template("account.html")
        .render(
            summary=summary,
            tone=outcome_of(summary).tone,
            verdict=full_verdict(summary),
            opening=wording.describe_participants(run),
            ending="" if summary.first_violation else wording.describe_ending(run),
            byzantine={*run.byzantine, *(id_ + TWIN for id_ in run.byzantine)},
            lanes=lane_xs,
            width=LANE_PX * len(lanes),
            symbols=SYMBOLS,
            rows=[
                _row(label, line, text, lane_xs) for label, line, text in wording.rows(run.account)
            ],
            chains=wording.draw_forked_chains(run.account),
            style=report_style(),
        )
    )


def _row(label: str, line: Line, sentence: str, lane_xs: dict[str, int]) -> AccountRow:
    arrows = []
    for arrival in line.arrivals:
        senders = [sender for sender in arrival.senders if sender != arrival.node]
        arrows += [(lane_xs[sender], lane_xs[arrival.node]) for sender in senders]
    actors = [lane_xs[node] for node in line.nodes]
    # Several nodes may send in one line. Don't mark a sender as having missed the message, because
    # it has at least its own.
    missed = [lane_xs[node] for node in line.missed if node not in line.nodes]
    return AccountRow(label, sentence, line.action, actors, arrows, missed)
