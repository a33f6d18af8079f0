"""Lays out the account of a run of the protocol alone, with the rounds in the margin."""

from __future__ import annotations

import textwrap
from typing import Final

from chainsim.report.wording.network import schedule as wording
from chainsim.results.values.schedule import ScheduleRun

MAX_BRIEF_LINES: Final = 160
"""Outputs other than the timeline leave out an account with more lines."""


def account_lines(run: ScheduleRun, width: int) -> list[str]:
    """The account as lines of at most ``width`` characters."""
    rows = list(wording.rows(run.account))
    margin = max((len(label) + 2 for label, _, _ in rows if label), default=0)
    lines = textwrap.wrap(wording.participants(run), width)
    for label, _, sentence in rows:
        lines += textwrap.wrap(
            sentence,
            max(width, margin + 20),
            initial_indent=label.ljust(margin),
            subsequent_indent=" " * (margin + 2),
            break_on_hyphens=False,
        )
    return lines + [f"{' ' * margin}{row}" for row in wording.chains(run.account)]


def is_brief(run: ScheduleRun) -> bool:
    """Whether the account is short enough to be printed unasked."""
    return len(run.account) <= MAX_BRIEF_LINES
