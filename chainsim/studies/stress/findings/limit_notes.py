"""Words a stress test's verdicts on the scenario's *limits*: its upper bounds on held-up, late or
failed value. The terminal, the HTML page and the Python API share these sentences."""

from collections.abc import Iterator

from chainsim.studies.stress.findings.analysis import Analysis
from chainsim.studies.stress.findings.notes import Note
from chainsim.studies.stress.findings.values import Findings
from chainsim.support.text.prose import join_with_and, sentences
from scenarios.tables.metrics import METRICS


def limit_notes(analysis: Analysis) -> Iterator[Note]:
    """Yield a note on each limit under each setting. That of a breach has its run as an example."""
    findings = analysis.findings
    for limit in findings.limits:
        subject = f"the limit on {METRICS[limit.figure].label} ({limit.wanted})"
        if limit.settings:
            subject += f", with {join_with_and(list(limit.settings))}"
        outage = f"an outage of {limit.outage.target}"
        if limit.outage.when:
            outage += f" from {limit.outage.when}"
        if limit.verdict == "breached":
            text = sentences([f"{subject}: breached by {outage}, with {limit.got}"])
            yield Note("bad", text, analysis.row(limit.outage))
        elif limit.verdict == "unconfirmed":
            text = sentences([f"{subject}: {outage} may breach it, but was only estimated"])
            yield Note("warning", text)
        elif findings.is_complete:
            yield Note("good", sentences([f"{subject}: no breach found"]))
        else:
            yield Note("warning", sentences([f"{subject}: no breach found so far"]))


def not_judged_note(findings: Findings) -> str:
    """The line that names the scenario's other expectations; empty if it has none."""
    names = ", ".join(findings.not_judged)
    return f"Not judged without --strict: {names}." if names else ""
