"""The full summary's tables of checks and expectations."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from rich.table import Table
from rich.text import Text

from chainsim.report.terminal.layout import (
    MISSED,
    Marks,
    grid,
)
from chainsim.results.values.summary import (
    CheckLine,
    ExpectationLine,
)
from chainsim.support.text.quantities import plural

MAX_VERBS: Final = 20
"""Later verbs that end as expected are counted among the scripted steps, and not listed."""


def _findings(check: CheckLine) -> list[str]:
    """The text of each finding. A stall like the one before it only says who is stuck."""
    texts, previous = [], None
    for finding in check.findings:
        stall = finding.stall
        diagnosis = stall and (finding.category, finding.height, stall.cause)
        texts.append(stall.stuck if stall and diagnosis == previous else finding.text)
        previous = diagnosis
    return texts


def check_table(checks: Iterable[CheckLine], marks: Marks) -> Table:
    """A row for each check, and for each further finding of a failed one."""
    table = grid("", "", "", header=False)
    for check in checks:
        if check.judged:
            table.add_row(_mark(check.ok, marks), check.name, check.detail)
            for text in _findings(check)[1:]:  # the detail has the first
                table.add_row("", "", Text(f"{marks.dot} {text}"))
            if check.findings_omitted:
                table.add_row("", "", Text(f"{check.findings_omitted:,} not listed", style="dim"))
        else:
            detail = Text(f"{check.abstention}: {check.detail}", style="dim")
            table.add_row(Text(marks.open, style="dim"), Text(check.name, style="dim"), detail)
    return table


def _mark(ok: bool, marks: Marks) -> Text:
    if ok:
        return Text(marks.good, style="green")
    return Text(f"{marks.bad} FAILS", style="bold red")


def expectation_table(lines: Iterable[ExpectationLine], marks: Marks) -> Table:
    """A table of expectations, with all passed script steps collapsed into one row."""
    table = grid("", "", header=False)
    smooth = 0
    verbs = 0
    for line in lines:
        verbs += line.subject == "verb"
        is_surplus = line.subject == "verb" and line.asked and verbs > MAX_VERBS
        if line.is_met and (line.subject == "step" or is_surplus):
            smooth += 1
            continue
        if not line.applicable:
            found = Text(f"{line.title}: {line.wanted}: {line.got}", style="dim")
            table.add_row(Text(marks.open, style="dim"), found)
            continue
        if not line.asked:
            found = Text(f"{line.name}: {line.got}; this doesn't fail the run")
            table.add_row(Text(marks.dot, style="dim"), found)
            continue
        words = Text(line.title)
        is_refusal = line.subject == "verb" and line.got != line.wanted  # it adds the reason
        label = "wanted " if is_refusal or not line.is_met else ""
        words.append(f": {label}{line.shown.wanted}", style="dim")
        if not line.is_met or not (line.got == line.wanted or line.subject == "liveness"):
            words.append(f", got {line.shown.got}")
        if line.covered:
            words.append(f" ({line.covered})", style="dim")
        table.add_row(Text(MISSED, "yellow") if line.missed else _mark(line.ok, marks), words)
    if smooth:
        steps = plural(smooth, "scripted step")
        table.add_row(_mark(True, marks), f"{steps} got the code that the script expects")
    return table
