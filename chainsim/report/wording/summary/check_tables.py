"""Builds the two tables in a run's summary that list its checks and its expectations.

A *check* tests a property, such as agreement. An *expectation* is a result that the scenario asks
for, such as the outcome of a *verb* (an action such as ``pay``) or of a single scripted step.
"""

from typing import Final

from chainsim.report.wording.outcome.verdict import counted
from chainsim.report.wording.summary.table import Cell, Table
from chainsim.results.values.summary import CheckLine, ExpectationLine, RunSummary
from chainsim.support.text.quantities import plural

MAX_VERBS: Final = 20
"""Limit on the rows for verbs. Beyond it, verbs that end as expected only add to the count of
passed steps."""
HOLDS: Final = Cell("✓", "good")
FAILS: Final = Cell("✗ FAILS", "bad")
MISSED: Final = Cell("! missed", "warning")
"""The mark of an unmet expectation that doesn't fail the run."""
UNTESTED: Final = Cell("! untested", "warning")
NOT_JUDGED: Final = Cell("○", "dim")


def check_table(summary: RunSummary) -> Table:
    """Builds a table with a row for each check. A failed check lists its findings (violations)."""
    rows: list[tuple[Cell | str, ...]] = []
    for check in counted(summary):
        if not check.judged:
            detail = Cell(f"{check.abstention}: {check.detail}", "dim")
            rows.append((NOT_JUDGED, Cell(check.name, "dim"), check.kind, detail))
            continue
        # The detail has the first finding.
        lines = [check.detail, *(f"· {text}" for text in _findings(check)[1:])]
        if check.findings_omitted:
            lines.append(f"{check.findings_omitted:,} not listed")
        rows.append((HOLDS if check.ok else FAILS, check.name, check.kind, "\n".join(lines)))
    return Table("Checks", ("", "", "kind", ""), rows, page_only=["kind"])


def _findings(check: CheckLine) -> list[str]:
    """Returns the text of each finding. A *stall* is a liveness finding, whose text says who is
    stuck and why. If the reason repeats that of the previous stall, it is left out."""
    texts, previous = [], None
    for finding in check.findings:
        stall = finding.stall
        diagnosis = stall and (finding.category, finding.height, stall.cause)
        texts.append(stall.stuck if stall and diagnosis == previous else finding.text)
        previous = diagnosis
    return texts


def expectation_table(summary: RunSummary) -> Table:
    """Builds a table with a row for each expectation; the scripted steps that passed share one row.
    The table is empty for an interrupted run, whose expectations are not judged."""
    rows: list[tuple[Cell | str, ...]] = []
    passed_steps = 0
    verbs = 0
    expectations = () if summary.ended == "interrupted" else summary.expectations
    for line in expectations:
        if line.subject == "verb":
            verbs += 1
        is_surplus = line.subject == "verb" and line.asked and verbs > MAX_VERBS
        if line.is_met and (line.subject == "step" or is_surplus):
            passed_steps += 1
        elif not line.applicable:
            text = f"{line.title}: {line.shown.wanted}: {line.shown.got}"
            rows.append((NOT_JUDGED, Cell(text, "dim")))
        elif not line.asked:  # the scenario accepts any result
            rows.append((Cell("·", "dim"), f"{line.name}: {line.got}; this doesn't fail the run"))
        elif line.missed or (line.ok and line.untested):  # only in the runs of earlier releases
            rows.append((MISSED if line.missed else UNTESTED, _comparison(line)))
        else:
            rows.append((HOLDS if line.ok else FAILS, _comparison(line)))
    if passed_steps:
        steps = plural(passed_steps, "scripted step")
        rows.append((HOLDS, f"{steps} got the code that the script expects"))
    return Table("Expectations", ("", ""), rows)


def _comparison(line: ExpectationLine) -> str:
    """Describe an expectation's required value and, if it differs, the actual value."""
    is_refusal = line.subject == "verb" and line.got != line.wanted  # ``got`` then adds a reason
    label = "wanted " if is_refusal or not line.is_met else ""
    text = f"{line.title}: {label}{line.shown.wanted}"
    if not line.is_met or not (line.got == line.wanted or line.subject == "liveness"):
        text += f", got {line.shown.got}"
    return f"{text} ({line.covered})" if line.covered else text
