"""Reports the steps of a scenario that ended unexpectedly, in one clause and as rows of a table.

A *step* here is an action that the scenario plans, such as ``pay``, with the outcome that it
expects. A party is *absent* if a fault kept it from sending its part of a step.
"""

from collections.abc import Iterator
from typing import NamedTuple

from chainsim.report.wording.names import Names
from chainsim.report.wording.network.faults import sole_absence
from chainsim.results.values.summary import ExpectationLine, RunSummary
from chainsim.results.wording.branches import scope
from chainsim.support.text.quantities import plural
from nodes.ledger.values.codes import E_CONTRACT, OK


class FailedStep(NamedTuple):
    """A row of the table. A step that ``is_dependent`` failed because of a step above it."""

    place: str
    """The step's place in the scenario file, such as ``line 17``."""
    text: str
    outcome: str
    is_dependent: bool


def failed_steps(summary: RunSummary, names: Names) -> list[FailedStep]:
    """Returns a row for each step with an unexpected outcome, grouped by root cause."""
    by_root: dict[object, list[FailedStep]] = {}
    first_source: dict[object, str] = {}
    for line in _unmet_step_expectations(summary):
        if not (step := line.step):
            continue
        root = line.root_cause
        rows = by_root.setdefault(root or line, [])
        first = first_source.setdefault(root or line, step.source)
        # The steps of a group share a root cause. If that cause is the group's first step, the
        # later ones failed only because they depend on it.
        is_dependent = bool(root and rows and first == root.source)
        absent = _absent_party(line, names)
        outcome = f"{f'{absent} was absent' if absent else step.fate()} ({step.code})"
        if step.code == E_CONTRACT and line.wanted == OK:  # Authors often test their refusals.
            outcome += f'; if that is intended, add expect_code = "{E_CONTRACT}"'
        if is_dependent:
            outcome = f"it needs {rows[0].place}"
        rows.append(FailedStep(_source_without_file(step.source), step.text, outcome, is_dependent))
    return [row for rows in by_root.values() for row in rows]


def step_clauses(summary: RunSummary, names: Names) -> Iterator[str]:
    """Yields at most one clause, which covers all steps with an unexpected outcome. If a settlement
    failed, the summary opens with that instead, so there is normally no clause."""
    lines = _unmet_step_expectations(summary)
    if summary.money.count("failed") and not summary.fork and all(line.step for line in lines):
        return
    branch = f"{scope(summary.fork)}, " if summary.fork else ""
    if len(lines) > 1:
        cause = common_cause(summary, names)
        because = f", because {cause}" if cause else ""
        yield f"{branch}{plural(len(lines), 'step')} did not end as expected{because}"
    elif lines and (step := lines[0].step):
        yield f'{branch}the step "{step.text}" {step.fate(common_cause(summary, names))}'
    elif lines:  # A summary saved by release 0.13.0 has no ``step``, only the finished clause.
        yield str(lines[0].clause)


def common_cause(summary: RunSummary, names: Names) -> str:
    """If one party's absence caused all unexpected outcomes, returns a clause on it; else ""."""
    parties = {_absent_party(line, names) for line in _unmet_step_expectations(summary)}
    if len(parties) != 1 or not (party := parties.pop()):
        return ""
    return sole_absence(summary, names).get(party, f"{party} was absent")


def _source_without_file(source: str) -> str:
    """A step's place without its file: ``line 17``."""
    return source.rpartition(", ")[2]


def _unmet_step_expectations(summary: RunSummary) -> list[ExpectationLine]:
    """Returns the summary's unmet expectations that are about a step. Only those have a clause."""
    if summary.ended == "interrupted":
        return []
    return [line for line in summary.expectations if line.clause and not line.is_met]


def _absent_party(line: ExpectationLine, names: Names) -> str:
    root = line.root_cause
    return names.party(root.party) if root and root.kind == "absent" else ""
