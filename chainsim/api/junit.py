"""Writes results as JUnit XML, in the dialect that Jenkins, GitLab and GitHub's actions read.

A run, or a *sweep* (many runs under random faults), becomes a test suite. Its cases are the
*checks* (built-in properties, such as agreement) and the *expectations* that its scenario states.
A case passes only if it was *judged* (the run gave it something to test) and holds. A case that was
not judged is skipped, and so is a violation that the scenario expects or ignores.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from chainsim.report.wording.outcome.verdict import full_verdict
from chainsim.report.wording.settlements import money as wording
from chainsim.results.judging.expectations import tolerated
from chainsim.results.values.money.totals import Settlements
from chainsim.results.values.summary import CheckLine, ExpectationLine, RunSummary
from chainsim.support.exit_codes import ExitCode
from chainsim.support.text.foreign import sanitise_text
from scenarios.tables.expect_spec import Expect

if TYPE_CHECKING:
    from chainsim.explore.sweep.call_report import CallSearchReport
    from chainsim.explore.sweep.failures import Group
    from chainsim.explore.sweep.report import SweepReport
    from chainsim.studies.planning.variation import RunRow

Status = Literal["passed", "failure", "error", "skipped"]
_COUNTS: Final[dict[Status, str]] = {"failure": "failures", "error": "errors", "skipped": "skipped"}
"""Status -> the XML attribute that counts it."""


class Case(NamedTuple):
    """A test case; the first line of ``message`` is its headline."""

    name: str
    status: Status
    message: str = ""


class Suite(NamedTuple):
    """The cases of one run or sweep. Names must be stable, because CI tracks cases by name."""

    name: str
    cases: Sequence[Case]
    wall_s: float = 0.0
    output: str = ""


def unfinished(name: str, status: Status, message: str) -> Suite:
    """A JUnit suite with one case, for a run or sweep that gave no result."""
    return Suite(name, [Case("run", status, message)])


def suite_of_run(name: str, summary: RunSummary, expect: Expect) -> Suite:
    """A JUnit suite with a case for each check and each expectation of a run."""
    cases = [_case_of_check(check, expect) for check in summary.checks]
    cases += [_case_of_expectation(line, summary) for line in summary.expectations]
    if summary.ended == "interrupted":
        # In an unfinished run, keep the violated checks and skip all other cases. A coverage check
        # only demands that something happens at some time, so its failure is not final either.
        conclusive = {f"check {check.name}" for check in summary.checks if check.kind != "coverage"}
        cases = [
            case
            if case.status == "failure" and case.name in conclusive
            else Case(case.name, "skipped", "the run was interrupted")
            for case in cases
        ]
        cases.append(Case("run", "error", "the run was interrupted"))
    # GitLab ignores a suite's output, so each failure names the folder too.
    folder = f"run folder: {summary.run_dir}"
    cases = [
        case._replace(message=f"{case.message}\n{folder}")
        if case.status in ("failure", "error")
        else case
        for case in cases
    ]
    lines = full_verdict(summary), *_money(summary.money), folder
    return Suite(name, cases, summary.wall_s, "\n".join(lines))


def _money(money: Settlements) -> Iterator[str]:
    """Yields a line for each asset, with the settlements that were due and their outcomes."""
    for line in money.totals:
        outcomes = ", ".join(words for _, words in wording.outcomes(money, line))
        due = line.shown("due")
        yield f"{due.count:,} due ({wording.value(money, due, line.asset)}): {outcomes}"


def _case_of_check(check: CheckLine, expect: Expect) -> Case:
    name = f"check {check.name}"
    if not check.ok and tolerated(check, expect):
        return Case(name, "skipped", f"violated, as the scenario allows: {check.detail}")
    if not check.ok:
        return Case(name, "failure", check.detail)
    if not check.judged:
        return Case(name, "skipped", f"{check.abstention}: {check.detail}")
    return Case(name, "passed")


def _case_of_expectation(line: ExpectationLine, summary: RunSummary) -> Case:
    name, message = f"expect {line.name}", f"wanted {line.shown.wanted}, got {line.shown.got}"
    if not line.applicable:
        return Case(name, "skipped", f"not applicable: {message}")
    if not line.ok:
        return Case(name, "failure", message)
    if line.missed:
        return Case(name, "skipped", f"missed, which doesn't fail the run: {message}")
    # ``expect.sometimes`` requires coverage checks to pass, so it proves nothing if none was
    # judged.
    is_vacuous = line.name == "sometimes" and not any(
        check.judged for check in summary.checks if check.kind == "coverage"
    )
    return Case(name, "passed" if line.asked and not is_vacuous else "skipped", message)


def suite_of_rows(
    name: str, rows: Sequence[RunRow], planned: int = 0, *, is_interrupted: bool = False
) -> Suite:
    """A JUnit suite with a case for each run of ``run --vary``.

    The suite gets an error case if the command was interrupted: either there are fewer ``rows``
    than ``planned``, or some rows are only quick estimates (*screened*) that no full run has
    confirmed.
    """
    cases = [_case_of_row(row) for row in rows]
    if len(rows) < planned:
        message = f"interrupted: only {len(rows):,} of {planned:,} runs are included"
        cases.append(Case("run", "error", message))
    elif is_interrupted:
        cases.append(Case("run", "error", "interrupted: the worst runs are not confirmed"))
    harms = (f"{row.title}: {row.money.text}" for row in rows if row.money.text)
    return Suite(name, cases, output="\n".join(harms))


def _case_of_row(row: RunRow) -> Case:
    if row.is_screened:
        return Case(row.title, "skipped", "screened: only the market ran, and nothing was checked")
    if row.exit_code:
        return Case(row.title, "failure", "\n".join(row.failures) or row.verdict)
    if row.verdict in ("STALLS", "UNSAFE"):
        return Case(row.title, "skipped", f"{row.verdict}, as the scenario allows")
    if row.verdict == "unmet":
        return Case(row.title, "skipped", "; ".join(row.warnings))
    if row.verdict == "not judged":
        return Case(row.title, "skipped", "not judged: nothing happened")
    if row.undecided:
        return Case(row.title, "skipped", "liveness is not judged, and requests are still open")
    return Case(row.title, "passed")


def suite_of_sweep(name: str, report: SweepReport) -> Suite:
    """A JUnit suite with a case for each kind of property, and one for the sweep's completion."""
    from chainsim.explore.sweep.terminal import caveats, headline  # a single run needs no sweeps

    cases = [_case_of_property_kind(report, kind) for kind in report.property_kinds]
    if report.failures_by_kind.get("error"):
        cases.append(Case("run", "error", _failures_text(report, "error")))
    elif report.interrupted:
        cases.append(Case("run", "error", report.lost or "the sweep was interrupted"))
    elif report.nothing_decided:
        cases.append(Case("run", "failure", "no run decided anything"))
    else:
        cases.append(Case("run", "passed" if report.runs else "failure", "no seed was run"))
    if undecided := report.undecided_seeds:
        message = f"not judged in {len(undecided)} of {report.runs} seeds, first in {undecided[0]}"
        cases.append(Case("liveness of undecided runs", "skipped", message))
    if cut := report.interrupted_seeds:
        message = f"not judged: {len(cut)} seeds were cut short, first seed {cut[0]}"
        cases.append(Case("interrupted seeds", "skipped", message))
    return Suite(name, cases, report.wall_s, "\n".join((headline(report), *caveats(report))))


def suite_of_call_search(name: str, search: CallSearchReport, *, is_alone: bool) -> Suite:
    """A JUnit suite with the one case ``calls``. The search ``is_alone`` if no seeds followed."""
    from chainsim.explore.calls.terminal import find_text, headline, remarks

    verdict = headline(name, search)
    status: Status = "passed" if search.has_tested else "skipped"
    if code := search.exit_code(is_alone=is_alone):
        status = "error" if code in (ExitCode.INTERNAL, ExitCode.INTERRUPTED) else "failure"
    case = Case("calls", status, "\n".join(map(find_text, search.finds)) or verdict)
    return Suite(name, [case], search.cpu_s, "\n".join((verdict, *remarks(search))))


def _case_of_property_kind(report: SweepReport, kind: str) -> Case:
    """The case for one kind of property, such as safety or liveness, over all runs of a sweep."""
    if report.failures_by_kind.get(kind):
        return Case(kind, "failure", _failures_text(report, kind))
    if ("safety" if kind == "money" else kind) in report.not_judged:
        return Case(kind, "skipped", "not judged: the scenario allows a violation")
    if report.interrupted:
        return Case(kind, "skipped", f"the sweep stopped after {report.runs} seeds")
    # A run that raised an exception judged nothing.
    unjudged = report.failures_by_kind.get("error", 0)
    undecided = len(report.undecided_seeds) if kind == "liveness" else 0
    unjudged += max(undecided, report.unjudged_by_kind.get(kind, 0))
    if unjudged >= report.runs:
        return Case(kind, "skipped", "not judged in any run")
    return Case(kind, "passed")


def _failures_text(report: SweepReport, kind: str) -> str:
    """Describes a sweep's failures of one ``kind``, a line for each group of similar failures. If
    no group has that kind, all groups are listed."""
    groups = [group for group in report.groups if group.kind == kind] or report.groups
    count = f"{report.failures_by_kind[kind]} of {report.runs} seeds fail"
    return "\n".join((count, *map(_failure_group_line, groups)))


def _failure_group_line(group: Group) -> str:
    path = group.repeat or group.shrunk or group.run_dir
    saved = f" ({path})" if path and not group.is_mismatch else ""
    return f"seed {group.seed} violates {group.check}: {group.detail}{saved}"


def to_xml(suites: Sequence[Suite]) -> bytes:
    """Serialises the suites as one JUnit XML document in UTF-8."""
    from xml.etree import ElementTree

    root = ElementTree.Element("testsuites", {"name": "chainsim", **_totals(suites)})
    del root.attrib["skipped"]  # Jenkins' schema allows it only on a suite
    names = _distinct(suite.name for suite in suites)
    classes = _distinct(_class_name(suite.name) for suite in suites)
    for suite, name, class_name in zip(suites, names, classes, strict=True):
        element = ElementTree.SubElement(root, "testsuite", {"name": name, **_totals([suite])})
        for case, title in zip(
            suite.cases, _distinct(case.name for case in suite.cases), strict=True
        ):
            child = ElementTree.SubElement(
                element, "testcase", classname=class_name, name=title, time="0"
            )
            if case.status != "passed":
                text = sanitise_text(case.message)
                first = " ".join(text.replace(":\n", ": ").partition("\n")[0].split())
                ElementTree.SubElement(child, case.status, message=first).text = text
        if suite.output:
            ElementTree.SubElement(element, "system-out").text = sanitise_text(suite.output)
    ElementTree.indent(root)
    document: bytes = ElementTree.tostring(root, encoding="utf-8", xml_declaration=True)
    return document + b"\n"


def _class_name(suite_name: str) -> str:
    """A suite's name without dots, because Jenkins takes all before the last dot for a package."""
    return suite_name.replace(".toml", "").removeprefix("./").replace(".", "_")


def _totals(suites: Sequence[Suite]) -> dict[str, str]:
    by_status = Counter(case.status for suite in suites for case in suite.cases)
    return {
        "tests": str(by_status.total()),
        **{name: str(by_status[status]) for status, name in _COUNTS.items()},
        "time": f"{sum(suite.wall_s for suite in suites):.3f}",
    }


def _distinct(names: Iterable[str]) -> Iterator[str]:
    """Adds numbers to repeated test case names, because some JUnit readers drop duplicates."""
    seen = Counter[str]()
    for name in map(sanitise_text, names):
        seen[name] += 1
        yield name if seen[name] == 1 else f"{name} ({seen[name]})"
