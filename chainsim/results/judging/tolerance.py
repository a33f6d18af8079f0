"""Compares a run's faulty validators with the number, f, that its validator set tolerates.

The set can change during a run; ``Voters`` records it over time. Reports use this to say whether an
attack stayed within the protocol's bound.
"""

from collections.abc import Sequence

from chainsim.results.figures.legacy import legacy_voters
from chainsim.results.judging.outcome import serious_censorship
from chainsim.results.values.service.voters import Voters
from chainsim.results.values.spans import NEVER_US
from chainsim.results.values.summary import FaultLine, RunSummary
from consensus.types import NodeId


def voters_of(summary: RunSummary) -> Voters:
    """Returns a summary's ``Voters``, which are reconstructed if an older release stored none."""
    return summary.service.voters or legacy_voters(summary)


def censoring_faults(summary: RunSummary) -> list[FaultLine]:
    """Returns the faults that censored a request for a long time, or faked its result.

    All validators of such a fault count against the tolerance, even those that never led and so
    never censored: they shielded the censor by not asking for another leader.
    """
    return [fault for fault in summary.faults if serious_censorship(fault)]


def worst_coalition(
    voters: Voters, faults: Sequence[FaultLine], *, lasting: bool, until_us: int = NEVER_US
) -> tuple[list[NodeId], int]:
    """Finds the moment up to ``until_us`` at which the number of faulty validators, minus f, was
    largest. Returns the validators that were under ``faults`` then, and the moment.

    With ``lasting``, a fault also counts after its end. Otherwise, no set counts that began only
    after the last misdeed.
    """
    coalitions = []
    last_us = NEVER_US if lasting else max(map(_last_deed_us, faults), default=0)
    changes_us = {fault.from_us for fault in faults}
    changes_us.update(each.from_us for each in voters.sets if each.from_us <= last_us)
    for at_us in sorted(at_us for at_us in changes_us if at_us <= until_us):
        faulty: set[NodeId] = set()
        for fault in faults:
            if fault.from_us <= at_us and (lasting or at_us < (fault.until_us or NEVER_US)):
                faulty.update(fault.nodes)
        if members := [node for node in voters.set_at(at_us).members if node in faulty]:
            coalitions.append((members, at_us))
    return max(
        coalitions,
        key=lambda pair: len(pair[0]) - voters.set_at(pair[1]).tolerated,
        default=([], 0),
    )


def _last_deed_us(fault: FaultLine) -> int:
    """The time of the last misdeed under a fault; ``NEVER_US`` if none was recorded."""
    return max((deeds.last_us or 0 for deeds in fault.deeds or ()), default=0) or NEVER_US
