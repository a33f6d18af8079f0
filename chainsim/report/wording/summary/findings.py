"""Reports a run's failed checks in a few rows, which fit on one screen with the verdict.

A fork or a stall breaks many checks at once. The rows explain one failure of each kind, and name
the others. The separate table of checks lists every *finding*, which is one violation of a check.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.checks.base import Stall
from chainsim.checks.suite import RANKS
from chainsim.report.wording.outcome.alarms import BROKEN
from chainsim.report.wording.outcome.verdict import counted
from chainsim.report.wording.summary.check_tables import FAILS
from chainsim.report.wording.summary.table import Row
from chainsim.results.values.summary import CheckLine, RunSummary
from chainsim.support.text.names import fit_names, node_display_name
from chainsim.support.text.quantities import plural

MAX_FAILURES: Final = 3
"""The number of failed checks that the rows explain."""
NAME_CELLS: Final = 40
"""The maximum width of a list of validators, in terminal columns."""
_BUILT_IN: Final = {check.name for check in RANKS} - {"claims", "contracts", "invariant"}
"""The names of the checks whose rules are chainsim's own. The other checks test a user's rules."""


def findings(summary: RunSummary) -> list[Row]:
    """Returns the rows that explain the main failed checks, and one that names the rest."""
    failed = [check for check in counted(summary) if not check.ok]
    explained = _main_failures(failed, is_forked=bool(summary.fork))[:MAX_FAILURES]
    rows = [row for check in explained for row in _explanation(summary, check)]
    if others := [check.name for check in failed if check not in explained]:
        count = plural(len(others), "more check" if explained else "check")
        rows.append(_failure_row(f"{count}: {fit_names(others, 2 * NAME_CELLS)}"))
    return rows


def _failure_row(text: str) -> Row:
    return Row(FAILS.text, text, style="bad")


def _explanation(summary: RunSummary, check: CheckLine) -> Iterator[Row]:
    first = check.findings[0] if check.findings else None
    if first and first.stall:
        yield _failure_row(f"{check.name}: {first.stall.stuck}")
        yield from _other_stalled_rows(check)
        yield Row("cause", first.stall.short_explanation or first.stall.explanation)
    elif first and check.kind == "safety" and check.name in _BUILT_IN:
        # The finding's own text is full of hashes, so use the check's plain wording in ``BROKEN``.
        place = f"at {summary.clock.at(first.at_us)}"
        if first.node:
            place += f", at {node_display_name(first.node)}"
        yield _failure_row(f"{check.name}: {BROKEN[check.name]} (first seen {place})")
    else:
        yield _failure_row(f"{check.name}: {check.detail}")


def _other_stalled_rows(check: CheckLine) -> Iterator[Row]:
    """Yield rows that name the stalled nodes, except the one in the check's first finding."""
    first, *later = check.findings
    stalls: dict[str, Stall] = {}
    for finding in later:
        if finding.stall and finding.node not in ("", first.node, *stalls):
            stalls[finding.node] = finding.stall
    if stalls and not first.node:  # the first finding is about the whole network
        yield Row("waiting", stalls.pop(next(iter(stalls))).stuck)
    if stalls:
        nodes = fit_names([node_display_name(node) for node in stalls], NAME_CELLS)
        yield Row("", f"Others that waited include {nodes}.")


def _main_failures(failed: Sequence[CheckLine], *, is_forked: bool) -> list[CheckLine]:
    """Chooses the failed checks to explain: all that test a user's rules, and then the earliest
    built-in one of each kind (such as safety, liveness or money)."""
    earliest: dict[str, CheckLine] = {}
    for check in sorted(failed, key=_first_failure_us):
        if check.name in _BUILT_IN:
            earliest.setdefault(check.kind, check)
    if is_forked:
        # The separate description of the fork already explains these two. A failed check of money
        # stays, because a fork doesn't excuse it: each branch must keep correct books on its own.
        earliest.pop("safety", None)
        earliest.pop("liveness", None)
    return [check for check in failed if check.name not in _BUILT_IN] + list(earliest.values())


def _first_failure_us(check: CheckLine) -> int:
    return min((finding.at_us for finding in check.findings), default=0)
