"""Describes a running replica's view, checkpoint and log as rows of text.

The dashboard shows them, through ``Replica.inside``, when the user looks into a validator.
"""

from collections.abc import Iterator
from typing import Final

from consensus.pbft.core import Core
from consensus.pbft.slot import Slot

HEAD: Final = "   seq view phase         prepares commits prepared-cert. decided by"


def inside(core: Core, most: int) -> Iterator[tuple[str, str]]:
    """Describe the replica's state as (label, text) rows, at most about ``most`` of them."""
    lines = [*_state_rows(core)]
    yield from lines
    yield HEAD, ""
    max_slots = max(1, (most - len(lines)) * 2 // 3)
    slots = list(core.slots.items())[-max_slots:]
    for sequence, slot in slots:
        yield "", _describe_slot(core, sequence, slot)
    if not slots:
        yield "   the log is empty", ""


def _state_rows(core: Core) -> Iterator[tuple[str, str]]:
    state = "active in" if core.active else "wants"
    progress = f"{state} view {core.view}; stable {core.stable}, executed {core.executed}, "
    yield "replica", f"{progress}may propose to {core.high}"
    if core.halted:
        yield "halted", core.halted
    view_changes = ", ".join(
        f"{id_} for {vc.view}" for id_, vc in sorted(core.views.received.items())
    )
    if view_changes:
        yield "view chg.", f"holds VIEW-CHANGEs of {view_changes}"
    proof = ", ".join(vote.sender for vote in core.checkpoints.proof)
    if proof:
        yield "checkpoint", f"{core.stable} proven by {proof}"


def _describe_slot(core: Core, sequence: int, slot: Slot) -> str:
    digest = slot.pre_prepare.digest if slot.pre_prepare is not None else b""
    certificate = "-" if slot.certificate is None else f"view {slot.certificate.view}"
    decided = "-"
    if slot.decision is not None:
        decided = ", ".join(vote.sender for vote in slot.decision.commits)
    return (
        f" {sequence:>5} {slot.view:>4} {slot.phase.value:<13} "
        f"{slot.prepares.count(digest):>5}/{core.committee.quorum - 1} "
        f"{slot.commits.count(digest):>5}/{core.committee.quorum} {certificate:<14} {decided}"
    )
