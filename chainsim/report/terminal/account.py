"""Lays out for the terminal what happened in a run of the consensus protocol alone.

Such a run has no ledger or clients. Its *account* is a list of sentences on what the nodes did,
such as sending, crashing and deciding. A margin on the left names the round.
"""

import textwrap
from typing import Final

from chainsim.report.wording.network import schedule as wording
from chainsim.results.values.schedule import ScheduleRun

MAX_BRIEF_LINES: Final = 160
"""A longer account is printed only if the user asks for the run's timeline."""


def account_lines(run: ScheduleRun, width: int) -> list[str]:
    """Returns the participants, the account and the decided chains, wrapped to ``width``."""
    rows = list(wording.rows(run.account))
    margin = max((len(label) + 2 for label, _, _ in rows if label), default=0)
    lines = textwrap.wrap(wording.describe_participants(run), width)
    for label, _, sentence in rows:
        lines += textwrap.wrap(
            sentence,
            max(width, margin + 20),
            initial_indent=label.ljust(margin),
            subsequent_indent=" " * (margin + 2),
            break_on_hyphens=False,
        )
    return lines + [f"{' ' * margin}{row}" for row in wording.draw_forked_chains(run.account)]


def is_brief(run: ScheduleRun) -> bool:
    """Whether the account is short enough to be printed unasked."""
    return len(run.account) <= MAX_BRIEF_LINES
