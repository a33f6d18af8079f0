"""Restates the violation of a run of the protocol alone in the names and words of its account."""

from __future__ import annotations

from msgspec.structs import replace

from chainsim.checks.base import CheckResult, Text
from chainsim.protocols.protocol_run.notation import Notation
from chainsim.results.events.schedule_wording import with_blocks


def restated(check: CheckResult, notation: Notation) -> CheckResult:
    """The result of a check, with the names that ``notation`` has given in the account."""
    if not check.findings:
        return check
    first = check.findings[0]  # such a run ends at its first violation
    what = str(_named(first.text or first.what, notation))
    if blocks := notation.definitions():
        what = with_blocks(f"{what}.", blocks)
    finding = replace(first, what=what, text=None)
    # The account has no heights, and the finding itself names the index.
    return replace(check, detail=str(replace(finding, height=0)), findings=(finding,))


def _named(part: object, notation: Notation) -> object:
    if isinstance(part, Text):
        arguments = [_named(argument, notation) for argument in part.arguments]
        return Text(part.template.replace(" in term ", " in round "), *arguments)
    return notation.named(part) if isinstance(part, str) else part
