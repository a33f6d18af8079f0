"""Reads a summary's validator sets, and compares faulty validators with what each set tolerates."""

from __future__ import annotations

from collections.abc import Sequence

from chainsim.results.figures.legacy import recorded_voters
from chainsim.results.judging.outcome import gravely_censored
from chainsim.results.values.service.voters import ValidatorSet, Voters
from chainsim.results.values.spans import NEVER_US
from chainsim.results.values.summary import FaultLine, RunSummary
from consensus.types import NodeId


def voters_of(summary: RunSummary) -> Voters:
    """A summary's record of voters, also that of an older release."""
    return summary.service.voters or recorded_voters(summary)


def shielding(summary: RunSummary) -> list[FaultLine]:
    """The faults that kept a request out for long, with all their validators. Those that never led
    have no deeds, yet they count against the tolerance: they didn't ask for another leader."""
    return [fault for fault in summary.faults if gravely_censored(fault)]


def worst_coalition(
    voters: Voters, faults: Sequence[FaultLine], *, lasting: bool, until_us: int = NEVER_US
) -> tuple[list[NodeId], ValidatorSet]:
    """The members under ``faults``, and their set, at the time up to ``until_us`` at which they
    were most in relation to its tolerance. With ``lasting``, a fault also counts after its end."""
    coalitions = []
    changes_us = {fault.from_us for fault in faults} | {each.from_us for each in voters.sets}
    for at_us in sorted(at_us for at_us in changes_us if at_us <= until_us):
        faulty: set[NodeId] = set()
        for fault in faults:
            if fault.from_us <= at_us and (lasting or at_us < (fault.until_us or NEVER_US)):
                faulty.update(fault.nodes)
        validators = voters.set_at(at_us)
        if members := [node for node in validators.members if node in faulty]:
            coalitions.append((members, validators))
    return max(
        coalitions, key=lambda pair: len(pair[0]) - pair[1].tolerated, default=([], voters.sets[0])
    )
