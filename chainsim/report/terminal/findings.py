"""What went wrong in a run, in few enough lines to share the last screen with the verdict.

A fork or a stall breaks many checks at once. The table explains one failure of each kind, and names
the others. The full summary has every finding, with its hashes, rule numbers and quoted faults.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from rich.console import Console, RenderableType
from rich.padding import Padding
from rich.text import Text

from chainsim.checks.base import Stall
from chainsim.checks.suite import RANKS
from chainsim.report.story.alarms import BROKEN
from chainsim.report.terminal.layout import ASCII, UNICODE, grid
from chainsim.report.terminal.stall import observations
from chainsim.report.wording.fork import contrast, guilt
from chainsim.report.wording.names import Names
from chainsim.report.wording.verdict import counted
from chainsim.results.values.fork import Fork
from chainsim.results.values.summary import CheckLine, RunSummary
from chainsim.support.text.names import fit_names, shown_node
from chainsim.support.text.prose import listed
from chainsim.support.text.quantities import plural

MAX_FAILURES: Final = 3
"""The number of failed checks that the table explains."""
MAX_BRANCHES: Final = 4
NAME_CELLS: Final = 40
"""The room for a list of validators."""
_BUILT_IN: Final = {check.name for check in RANKS} - {"claims", "invariant"}
"""The checks whose rules are chainsim's. The others test a user's rules, in the user's words."""

Entry = tuple[str, str]
"""The label and the text of a row."""


def findings(summary: RunSummary, names: Names, console: Console) -> Iterator[RenderableType]:
    """Yield what is known of a stall, and the table of the fork and the failed checks."""
    violation = summary.first_violation
    if violation and violation.stall and violation.stall.observations:
        # The cause of an opaque protocol's stall is often unknown, and these are the only clues.
        yield Padding(Text(violation.stall.activity), (0, 0, 0, 2))
        yield observations(violation.stall.observations)
    table = grid("", "", header=False)
    table.columns[0].style, table.columns[0].no_wrap = "bold red", True
    table.columns[1].overflow = "fold"
    for label, words in _Findings(summary, names, console).entries():
        table.add_row(label, Text(words))
    if table.rows:
        yield Padding(table, (0, 0, 0, 2))


class _Findings:
    """The rows of the table."""

    def __init__(self, summary: RunSummary, names: Names, console: Console) -> None:
        self._summary: Final = summary
        self._names: Final = names
        self._fails: Final = f"{(ASCII if console.options.ascii_only else UNICODE).bad} FAILS"

    def entries(self) -> list[Entry]:
        return [*self._fork(), *self._checks()]

    def _listed(self, ids: Sequence[str]) -> str:
        """Lists validators by their full names if all of those fit, and otherwise by their ids."""
        names = listed([self._names.party(id_) for id_ in ids])
        return names if len(names) <= NAME_CELLS else fit_names(ids, NAME_CELLS)

    def _fork(self) -> Iterator[Entry]:
        fork = self._summary.fork
        if not fork:
            return
        yield "fork", f"at {self._summary.clock.at(fork.at_us)}, into {len(fork.branches)} branches"
        held_first = sorted(fork.branches, key=lambda branch: not branch.validators)
        for branch in held_first[:MAX_BRANCHES]:
            nodes = self._listed(branch.validators or branch.abandoned_by)
            if branch.behind:
                nodes += f" ({len(branch.behind):,} of them behind)"
            verb = "held" if branch.validators else "abandoned"
            yield f"branch {branch.name}", f"up to block {branch.height:,}, {verb} by {nodes}"
        if omitted := held_first[MAX_BRANCHES:]:
            yield "", f"and {len(omitted):,} more"
        finding, *caveats = guilt(fork, (), str)
        if fork.culprits:
            finding = f"signed votes prove {self._listed(fork.culprits)} guilty"
        yield "culprits", "; ".join((finding, *caveats))
        if self._summary.has_assets:
            yield "disputed", self._largest_dispute(fork)

    def _largest_dispute(self, fork: Fork) -> str:
        differences = fork.differences
        if differences is None:
            return "unknown: the recorded blocks don't show which balances differ"
        when = f"as of block {differences.height:,}"
        if not differences.balances:
            return "; ".join((f"no balance differs {when}", *contrast(differences, fork)))
        balance, *others = differences.balances
        account = self._names.account(balance.account)
        if balance.partition != "free":
            account += f" ({balance.partition})"
        extremes = []
        for minor in (max(balance.amounts), min(balance.amounts)):
            branch = differences.branches[balance.amounts.index(minor)]
            extremes.append(f"{differences.units.text(minor, balance.asset)} on branch {branch}")
        rank = "the only difference"
        if others:
            rank = f"the largest of {len(differences.balances):,} differences"
        return f"{account} has {' but '.join(extremes)}: {rank} {when}"

    def _checks(self) -> Iterator[Entry]:
        failed = [check for check in counted(self._summary) if not check.ok]
        explained = _main_failures(failed, is_forked=bool(self._summary.fork))[:MAX_FAILURES]
        for check in explained:
            yield from self._explanation(check)
        if others := [check.name for check in failed if check not in explained]:
            count = plural(len(others), "more check" if explained else "check")
            yield self._fails, f"{count}: {fit_names(others, 2 * NAME_CELLS)}"

    def _explanation(self, check: CheckLine) -> Iterator[Entry]:
        first = check.findings[0] if check.findings else None
        if first and first.stall:
            yield self._fails, f"{check.name}: {first.stall.stuck}"
            yield from self._others_waiting(check)
            yield "cause", first.stall.short_explanation or first.stall.explanation
        elif first and check.kind == "safety" and check.name in _BUILT_IN:
            # Its finding is about digests and the protocol's rules, so say what it means instead.
            place = f"at {self._summary.clock.at(first.at_us)}"
            if first.node:
                place += f", at {shown_node(first.node)}"
            yield self._fails, f"{check.name}: {BROKEN[check.name]} (first seen {place})"
        else:
            yield self._fails, f"{check.name}: {check.detail}"

    def _others_waiting(self, check: CheckLine) -> Iterator[Entry]:
        """Who waited, besides any node that the first finding of a stall names."""
        first, *later = check.findings
        stalls: dict[str, Stall] = {}
        for finding in later:
            if finding.stall and finding.node not in ("", first.node, *stalls):
                stalls[finding.node] = finding.stall
        if stalls and not first.node:  # the first finding is about the whole network
            yield "waiting", stalls.pop(next(iter(stalls))).stuck
        if stalls:
            nodes = fit_names([shown_node(node) for node in stalls], NAME_CELLS)
            yield "", f"Others that waited include {nodes}."


def _main_failures(failed: Sequence[CheckLine], *, is_forked: bool) -> list[CheckLine]:
    """The checks to explain: all of a user's rules, then the earliest failure of each kind."""
    earliest: dict[str, CheckLine] = {}
    for check in sorted(failed, key=_failed_us):
        if check.name in _BUILT_IN:
            earliest.setdefault(check.kind, check)
    if is_forked:
        # The fork stands for the violations of safety and liveness. It doesn't
        # explain a failed check of money, because each branch must be lawful by itself.
        earliest.pop("safety", None)
        earliest.pop("liveness", None)
    return [check for check in failed if check.name not in _BUILT_IN] + list(earliest.values())


def _failed_us(check: CheckLine) -> int:
    return min((finding.at_us for finding in check.findings), default=0)
