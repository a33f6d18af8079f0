"""Lists the ways in which a run differs from what its scenario's ``[expect]`` table requires."""

from collections.abc import Sequence

from chainsim.checks.base import CheckResult
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.expectations import tolerated
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.summary import CheckLine, RunSummary
from scenarios.tables.expect_spec import Expect


def complaints(result: RunResult | RunSummary, expect: Expect) -> list[str]:
    """Returns a line for each check that fails unexpectedly, and for each unmet expectation."""
    checks: Sequence[CheckResult | CheckLine] = result.checks
    lines = [f"{c.name}: {c.detail}" for c in checks if not c.ok and not tolerated(c, expect)]
    # Expectations about checks are skipped here: the lines above and below report them.
    lines += [
        f"expected {row.title}: wanted {row.shown.wanted}, got {row.shown.got}"
        for row in result.expectations
        if not row.ok and (row.untested or row.subject not in ("safety", "liveness", "sometimes"))
    ]
    violated = outcome_of(result).violated
    unjudged = {row.subject for row in result.expectations if not row.applicable}
    if expect.safety == "violated" and "safety" not in (*violated, *unjudged):
        lines.append("expected a safety violation, but none occurred")
    if expect.liveness == "stalls" and "liveness" not in (*violated, *unjudged):
        lines.append("expected a stall, but the network made progress")
    return lines
