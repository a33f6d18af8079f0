"""Distinguishes the milestones that a restart replays from disk from those that are new.

A *milestone* is a step of the protocol, such as "committed block 7"; ``Reached`` is its record in
the trace. A booting validator announces old milestones again, which a test must not take for
progress.
"""

from collections.abc import Iterable, Sequence

from chainsim.trace.records import NodeChanged, Reached, Record
from consensus.effects import Milestone


def is_replayed(
    record: Reached, boot_milestones: Iterable[Milestone], earlier: Sequence[Record]
) -> bool:
    """Whether a boot announces a milestone that its validator had reached before the restart.

    Neither fact is enough by itself. A boot can take a new step, such as halting on a damaged disk.
    And a validator that has lost a decision in the crash really commits it again.
    """
    step = _milestone_key(record)
    if not any(_milestone_key(milestone) == step for milestone in boot_milestones):
        return False
    # Search backwards for the same milestone, and note whether a boot lies in between.
    is_before_boot = False
    for other in reversed(earlier):
        if other.node != record.node:
            continue
        if isinstance(other, NodeChanged) and other.state == "up":
            is_before_boot = True
        elif isinstance(other, Reached) and _milestone_key(other) == step:
            return is_before_boot
    return False


def _milestone_key(milestone: Reached | Milestone) -> tuple[str, int, int, bytes]:
    return milestone.event, milestone.view, milestone.sequence, milestone.digest
