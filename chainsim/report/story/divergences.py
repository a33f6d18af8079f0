"""Says which validators miscalculated, what became of them, and how that stopped the chain."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from chainsim.report.story.faults import moment
from chainsim.report.wording.names import Names
from chainsim.results.values.service.periods import Outage
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.quantities import plural
from chainsim.trace.inability import Inability

MAX_DIVERGENCES: Final = 2


def divergence_clauses(summary: RunSummary, names: Names) -> Iterator[tuple[int, str]]:
    """Yield clauses with their times. Each names its subject, as faults may come between them."""
    lines = summary.divergences
    for line in lines[:MAX_DIVERGENCES]:
        who, finals = names.of([line.node]), plural(line.finals, "transaction")
        deed = f"miscalculated the balance of {line.account} in block {line.height:,}"
        yield line.at_us, f"at {moment(summary, line.at_us)}, {who} {deed}"
        if line.noticed_us is not None:
            end_us, end = line.noticed_us, "noticed its error, and stopped voting "
            end += "for good" if line.node in summary.muted else "until its data was replaced"
        elif line.replaced_us is not None:
            end_us = line.replaced_us
            end = "had the correct ledger again, so the unnoticed error did not bar it from voting"
        else:
            yield line.at_us, f"it never noticed, and {finals} became final afterwards"
            continue
        yield end_us, f"at {moment(summary, end_us)}, {who} {end}"
        yield end_us, f"since the error, {finals} had become final"
    if rest := lines[MAX_DIVERGENCES:]:
        noticed = sum(line.noticed_us is not None for line in rest)
        who = names.of(line.node for line in rest)
        if rest[1:]:
            end = f"{noticed or 'none'} of them noticed"
        else:
            end = "noticed its error" if noticed else "never noticed"
        yield rest[0].at_us, f"likewise, {who} miscalculated, and {end}"


def disputed_checkpoints(outage: Outage | None, names: Names) -> Iterator[str]:
    """Yield clauses on why validators that still vote were of no use to a quorum in an outage."""
    if outage is None or outage.origin.state != "no-quorum":
        return
    reason = outage.origin.reason
    states = zip(reason.nodes, reason.states, strict=False)
    if nodes := [node for node, state in states if state == Inability.DISPUTING.words]:
        yield (
            f"the checkpoints (signed summaries of the ledger) of {names.of(nodes)} matched no "
            "other validator's, and too few validators agreed to make one stable"
        )
        yield "without a new stable checkpoint, the chain stops once its window of blocks is full"
