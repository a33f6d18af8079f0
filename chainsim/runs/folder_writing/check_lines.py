"""Converts the results of a run's checks to the plain records ("lines") of its saved summary.

A *check* tests one property of a run, such as agreement. Each violation is a *finding*.
"""

from collections.abc import Iterable

import msgspec

from chainsim.checks.base import CheckResult
from chainsim.results.values.summary import CheckLine, ClaimLine, FindingLine, FirstViolation
from chainsim.users_protocols.timeline.steps import claimed_value


def check_line(check: CheckResult) -> CheckLine:
    """A check's verdict, with some of its findings and the number of those left out."""
    listed = tuple(
        FindingLine(
            at_us=f.at_us,
            node=f.node,
            height=f.height,
            category=f.category,
            text=str(f),
            stall=f.stall,
        )
        for f in check.selection()
    )
    return CheckLine(
        name=check.name,
        kind=check.kind,
        ok=check.ok,
        detail=check.detail,
        judged=check.judged,
        applicable=check.applicable,
        categories=tuple(dict.fromkeys(f.category for f in check.findings if f.category)),
        findings=listed,
        findings_omitted=len(check.findings) + check.omitted - len(listed),
        doubt=check.doubt,
        repair=check.repair or msgspec.UNSET,
        reverted=check.reverted or msgspec.UNSET,
    )


def first_violation(checks: Iterable[CheckResult]) -> FirstViolation | None:
    """The earliest finding of any check."""
    violations = [
        FirstViolation(
            check=check.name,
            at_us=finding.at_us,
            node=finding.node,
            height=finding.height,
            meaning=finding.what,
            stall=finding.stall,
            claims=tuple(
                ClaimLine(
                    claimed.node, claimed.at_us, claimed.claim.key, claimed_value(claimed.claim)
                )
                for claimed in finding.claims
            ),
        )
        for check in checks
        if not check.ok
        for finding in check.findings
    ]
    return min(violations, key=lambda violation: violation.at_us, default=None)
