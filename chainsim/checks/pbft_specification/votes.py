"""The PBFT specification's rules for accepting, preparing, committing and buffering messages.

Each ``…_violation`` function judges one step of an honest validator against ``Facts``, the known
state of the run. It yields each reason why the step is forbidden. The decorator ``first_unwaived``
makes it return the first reason whose rule the protocol under test has not opted out of, or "" if
there is none. The rule numbers refer to consensus/pbft/README.md.

Q is the size of a quorum, h the last stable checkpoint, and L the window of sequence numbers above
it. An *epoch* is a period with one validator set, which an ``era`` describes. A validator's
``place`` is (epoch, view, whether the view is active), or None while it is unknown after a restart.
Its ``left`` is the highest (epoch, view) for which it has sent a VIEW-CHANGE. A *statement* is a
vote's content, and is ``justified`` once the validator has taken the step that permits it.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from chainsim.checks.pbft_specification.facts import (
    CHECKPOINT,
    COMMIT,
    NEW_VIEW,
    PREPARE,
    PROPOSAL,
    VIEW_CHANGE,
    Facts,
    Statement,
    Validator,
)
from chainsim.checks.pbft_specification.waivers import first_unwaived

MESSAGES_PER_SLOT: Final = 3
"""Messages per sender and sequence number: a proposal, a PREPARE and a COMMIT (rule 32)."""

_BUFFERS: Final[dict[str, tuple[str, Callable[[int], int]]]] = {
    "slots": ("sequence numbers in its log, above h", lambda window: window),
    "future": (
        "votes and proposals of one sender for later",
        # There is room for two windows: one of a later view, and the next L sequence numbers.
        lambda window: MESSAGES_PER_SLOT * 2 * window,
    ),
    "early": (
        "votes and proposals of one sender for the next epoch",
        lambda window: MESSAGES_PER_SLOT * window,
    ),
}
"""Buffer name -> (description, capacity as a function of the window L)."""


@first_unwaived
def accept_violation(
    facts: Facts, node: Validator, view: int, sequence: int, digest: bytes
) -> Iterator[str]:
    """Rules 3 and 14: an accepted proposal must come from the active view's primary, lie in the
    window, be the only one for its slot, and agree with the NEW-VIEW."""
    era = facts.era_at(sequence)
    here = (era.epoch, view)
    if node.place is not None and node.place != (*here, True):
        epoch, current, active = node.place
        how = "in" if active else "changing to"
        yield (
            f"rule 3: accepted a proposal in view {view} while {how} view {current} of epoch "
            f"{epoch}"
        )
    if here not in node.entered:
        yield f"rule 3: accepted a proposal in view {view}, which it never entered"
    if here < node.left:
        yield (
            f"rule 12: accepted a proposal in view {view} after its VIEW-CHANGE for {node.left[1]}"
        )
    if sequence > node.max_stable + facts.window:
        yield (
            f"rule 3: accepted a proposal above the high watermark {node.max_stable + facts.window}"
        )
    if facts.scheduled is not None and sequence > facts.scheduled:
        yield f"rule 27: accepted a proposal after the epoch's last block, {facts.scheduled}"
    if node.stable is not None and sequence <= node.stable:
        yield f"rule 3: accepted a proposal at or below the stable checkpoint {node.stable}"
    known = node.accepted.get((era.epoch, view, sequence))
    if known is not None and known != digest:
        yield f"rule 3: accepted a second digest at ({view}, {sequence})"
    reproposals = node.prescribed.get(here, ())
    if reproposals and not any(_follows(digests, sequence, digest) for digests in reproposals):
        yield f"rule 15: accepted a digest at {sequence} that NEW-VIEW {view} lacks"
    primary = era.primary(view)
    proposal = (PROPOSAL, era.epoch, view, sequence, digest)
    if node.name != primary and primary not in node.heard.get(proposal, ()):
        yield node.flawed.get(proposal) or (
            f"rule 3: accepted a batch that {primary}, primary of view {view}, never gave it"
        )


def _follows(digests: Mapping[int, frozenset[bytes]], sequence: int, digest: bytes) -> bool:
    """Whether a NEW-VIEW's re-proposals allow ``digest`` at ``sequence``, or end before it."""
    return sequence > max(digests, default=0) or digest in digests.get(sequence, ())


@first_unwaived
def prepare_violation(
    facts: Facts, node: Validator, view: int, sequence: int, digest: bytes
) -> Iterator[str]:
    """Rule 4: preparing needs the accepted proposal and Q-1 PREPAREs of distinct backups."""
    era = facts.era_at(sequence)
    if node.accepted.get((era.epoch, view, sequence)) != digest:
        yield f"rule 4: prepared a digest at ({view}, {sequence}) that it had not accepted"
    voters = facts.backers(node, (PREPARE, era.epoch, view, sequence, digest))
    voters.discard(era.primary(view))
    if len(voters) < era.quorum - 1:
        yield (
            f"rule 4: prepared at ({view}, {sequence}) with {len(voters)} PREPAREs of distinct "
            f"backups, {era.quorum - 1} are needed"
        )


@first_unwaived
def commit_violation(
    facts: Facts, node: Validator, view: int, sequence: int, digest: bytes
) -> Iterator[str]:
    """Rule 5: committing needs a prepared batch and Q COMMITs of distinct members."""
    era = facts.era_at(sequence)
    statement = (COMMIT, era.epoch, view, sequence, digest)
    if statement not in facts.justified[node.name]:
        yield f"rule 5: committed a digest at ({view}, {sequence}) that it had not prepared"
    voters = facts.backers(node, statement)
    if len(voters) < era.quorum:
        yield (
            f"rule 5: committed at ({view}, {sequence}) with {len(voters)} COMMITs of distinct "
            f"members, {era.quorum} are needed"
        )


@first_unwaived
def send_vote_violation(
    facts: Facts, node: Validator, statement: Statement, known: bytes | None
) -> Iterator[str]:
    """Rules 4, 5, 9, 12 and 24: a vote must be justified, and not be for a view that its signer has
    left. It must also match ``known``, the digest that was signed earlier for that slot."""
    kind, epoch, view, sequence, digest = statement
    if known is not None and known != digest:
        yield f"rule 24: signed a second {kind} at ({view}, {sequence})"
    if kind in (VIEW_CHANGE, NEW_VIEW):
        return
    if epoch != facts.era_at(sequence).epoch:
        yield f"rule 27: {kind} at {sequence} under epoch {epoch}"
    if kind == CHECKPOINT:
        yield from _send_checkpoint_faults(facts, node, sequence, digest)
        return
    if (epoch, view) < node.left:
        yield f"rule 12: {kind} at ({view}, {sequence}) after its VIEW-CHANGE for {node.left[1]}"
    if statement not in facts.justified[node.name]:
        step = {PROPOSAL: "proposed", PREPARE: "accepted", COMMIT: "prepared"}[kind]
        yield (
            f"rules 4 and 5: {kind} at ({view}, {sequence}) for a batch that its disk doesn't show "
            f"as {step}"
        )


def signing_slot(kind: str, epoch: int, view: int, sequence: int) -> tuple[str, int, int, int]:
    """The slot for which an honest validator signs at most one digest (rule 24)."""
    if kind == CHECKPOINT:
        return kind, 0, 0, sequence
    if kind in (VIEW_CHANGE, NEW_VIEW):
        return kind, epoch, view, 0
    return kind, epoch, view, sequence


def _send_checkpoint_faults(
    facts: Facts, node: Validator, sequence: int, digest: bytes
) -> Iterator[str]:
    """Rule 9: a CHECKPOINT must be at a multiple of the checkpoint interval, for an executed block,
    and must agree with those of other honest validators."""
    if sequence % facts.interval:
        yield f"rule 9: signed a CHECKPOINT at {sequence}, not a multiple of {facts.interval}"
    if sequence > node.max_executed:
        yield f"rule 9: signed a CHECKPOINT at {sequence}, but executed only {node.max_executed}"
    if not facts.beyond_f and facts.checkpoints.get(sequence, digest) != digest:
        yield f"rule 9: its CHECKPOINT at {sequence} differs from another honest validator's"


@first_unwaived
def buffer_size_violation(facts: Facts, table: str, peak: int) -> Iterator[str]:
    """Rules 3, 10 and 32: a buffer's peak size must not exceed its capacity.

    The log covers the L sequence numbers above h. Early messages are capped per sender, so that a
    flood cannot displace those of others.
    """
    what, capacity = _BUFFERS[table]
    limit = capacity(facts.window)
    if peak > limit:
        yield f"rule 32: kept {peak} {what}; {limit} are allowed"
