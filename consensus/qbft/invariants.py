"""Self-checks of a QBFT replica, which the simulator runs between events to find bugs early.

``violations`` describes each way in which the replica's state is inconsistent, such as a quorum of
*seals* (COMMITs) that it has not acted on. ``promises`` lists what the replica has committed itself
to, and so must still know after a crash. Both read the components' private tables and change
nothing. The checks that all protocols share are in ``consensus.common.self_checks.invariants``.

Rule numbers are those of ``consensus/qbft/README.md``. In the code, a QBFT round is called ``view``
and a height ``sequence``; ``Height.own`` is the replica's own latest ROUND-CHANGE.
"""

from collections.abc import Iterator

from consensus.common.self_checks import invariants as common
from consensus.common.self_checks.invariants import Timers, support
from consensus.messages import Message, Vote
from consensus.qbft.agreement import HELD
from consensus.qbft.core import Core
from consensus.qbft.height import Height
from consensus.qbft.messages import RoundChange
from consensus.qbft.proposing import BLOCK
from consensus.qbft.rounds import ROUND
from consensus.qbft.schedule import EMPTY
from consensus.replica_state.promises import Promises


def promises(core: Core) -> Promises:
    """Return the round, votes and prepared block that the replica must restore after a crash."""
    height, votes, locks, voted = Height(core.height), {}, {}, 0
    if core.options.remember_round:
        # ``restored`` is a height read from the vote log, which waits for the blocks before it.
        height = core.agreement.restored or core.agreement.current
        votes = core.guard.signed_at((core.committee.epoch, height.sequence, height.view))
        voted = core.guard.reached[1]  # of the highest (epoch, height, round) that it signed in
    if height.proposal is not None:
        votes["accepted PROPOSAL", height.sequence] = height.proposal.digest
    if height.own is not None and height.own.view == height.view:
        votes["ROUND-CHANGE to resend", height.sequence] = height.own.digest_bytes
    if height.prepared is not None:
        locks[height.sequence] = height.prepared.view, height.prepared.proposal.digest
    return common.promises(
        core,
        turn=(height.sequence, height.view, True),  # True: the round counts as entered
        votes=votes,
        locks=locks,
        settled=max(core.passed, height.sequence - 1),  # ``passed``: the highest decided height
        voted=max(core.passed, voted),
    )


def violations(core: Core, timers: Timers) -> Iterator[str]:
    """Describe each invariant that the replica breaks."""
    yield from common.violations(core, timers)
    agreement, current = core.agreement, core.agreement.current
    if (current.sequence, current.view) != (core.height, core.view):
        yield f"holds the votes of round {current.view} at height {current.sequence}"
    # The next height is open for voting if the replica isn't behind, and its window has room.
    is_open = max(core.stable, core.decided) <= core.executed < core.high
    # Timer -> whether it should be running. ``HELD`` ends the wait of a proposal whose block time
    # is ahead of the local clock.
    awaited = {
        HELD: agreement._held is not None,
        BLOCK: core.proposer._armed,
        ROUND: core.rounds.started_us is not None,
    }
    yield from common.timer_defects(timers, awaited)
    yield from _check_buffers(core, is_open=is_open)
    if current.proposal is not None:
        yield from common.batch_defects(core, current.proposal)
    for height in filter(None, (current, agreement.restored)):
        # A later round may need the prepared block, and this replica may have the only copy.
        prepared = height.prepared and height.prepared.proposal
        if prepared and (prepared.batch is None or prepared.batch.digest != prepared.digest):
            yield f"has lost the block that it prepared at height {height.sequence} (rule 8)"
    if is_open and core.may.sign and agreement.restored is None:
        yield from _votes(core, current)
        yield from _check_round(core, current, timers)
        yield from common.stranded_request_defects(core, [current.proposal])
        # This check is costly, so it runs only at a sample of the opportunities.
        if current.own is not None and core.options.remember_round and common.is_sampled(core):
            yield from _check_false_evidence(core, current, current.own)
        # A peer that reports missing messages must get them again.
        if core.options.resend:
            yield from common.withheld(core, _own_messages(core, current), core.catch_up.resend)
        if core.options.gossip:
            yield from common.withheld(core, _messages_to_relay(core, current), core.gossip.resend)


def _check_buffers(core: Core, *, is_open: bool) -> Iterator[str]:
    """Check that stored messages are authentic, and that those buffered for later can't be handled
    yet: they must be for a later height or round, unless the height isn't open for voting."""
    early = [m for kept in core.agreement.early.kept._kept.values() for m in kept.values()]
    yield from common.signature_defects(core, (*early, *core.agreement.current.changes.values()))
    for message in early:
        is_later = not is_open or (isinstance(message, Vote) and message.view > core.view)
        ahead = message.sequence - core.height
        if not (0 if is_later else 1) <= ahead <= core.limits.heights_ahead:
            yield f"buffers a {message.TYPE.upper()} for height {message.sequence} (rule 14)"


def _votes(core: Core, current: Height) -> Iterator[str]:
    """Check that the replica has taken every step that the votes at this height allow."""
    proposal, prepared, quorum = current.proposal, current.prepared, core.committee.quorum
    if proposal is not None and core.position not in current.prepares.votes:
        yield "accepted a proposal without a PREPARE (rule 5)"
    if prepared is None or prepared.view != core.view:
        if proposal is not None and support(current.prepares, proposal.digest) >= quorum:
            yield "has a quorum of PREPAREs for a block that is not prepared (rule 5)"
    elif core.position not in current.commits[core.view].votes:
        yield "prepared a block without a COMMIT (rule 5)"
    if core.options.late_commits and prepared is not None and prepared.view not in current.commits:
        yield f"no longer counts the seals of round {prepared.view}, in which it prepared (rule 6)"
    for known in filter(None, (proposal, None if prepared is None else prepared.proposal)):
        ballot = current.commits.get(known.view)
        if ballot is not None and support(ballot, known.digest) >= quorum:
            yield f"has a quorum of seals in round {known.view}, and has not decided (rule 6)"


def _check_round(core: Core, current: Height, timers: Timers) -> Iterator[str]:
    """Check that the round timer runs if there is work, that the replica joins enough peers in a
    later round, and that it proposes when it is the proposer and may do so."""
    options, committee = core.options, core.committee
    is_empty_due = options.empty_block_interval_us is not None and (
        core.view > 0 or EMPTY not in timers
    )
    # ``must_fill``: blocks are needed, even empty ones, until a scheduled validator set starts.
    has_work = core.pool.oldest() or core.membership.must_fill or is_empty_due
    if (has_work or current.proposal or current.prepared) and ROUND not in timers:
        yield "has something to decide, and no round timer (rule 10)"
    changes = current.changes.values()
    later = [change.view for change in changes if change.view > core.view]
    ahead = len(later) if options.early_round_change else max(map(later.count, later), default=0)
    if ahead >= (committee.weak_quorum if options.early_round_change else committee.quorum):
        yield f"has not joined {ahead} others that ask for a later round (rule 11)"
    if core.leader != core.id or current.proposal is not None or not has_work:
        return
    present = sum(change.view == core.view for change in changes)
    is_scheduled = BLOCK in timers and (core.view == 0 or options.execute_before_voting)
    if (core.view == 0 or present >= committee.quorum) and not is_scheduled:
        yield f"may propose in round {core.view}, has work, and doesn't propose (rules 3 and 9)"


def _check_false_evidence(core: Core, current: Height, change: RoundChange) -> Iterator[str]:
    """Check that the replica's own COMMITs and its ROUND-CHANGE ``change`` don't contradict each
    other, which would be evidence of misbehaviour against an honest replica."""
    votes = [vote for ballot in current.commits.values() for vote in ballot.votes.values()]
    if seals := core.agreement.decisions.get(core.executed):
        votes += seals.commits
    return common.framing_defects(core, votes, change.header)


def _own_messages(core: Core, current: Height) -> list[Message]:
    """The replica's own messages that it must resend to a peer that lacks them (rule 16)."""
    sent: list[Message | None] = [current.prepares.votes.get(core.position)]
    sent += (ballot.votes.get(core.position) for ballot in current.commits.values())
    if current.own is not None and current.own.view == core.view:
        sent.append(current.own)
    # While the pacer limits the size of blocks, a proposal may still be under way.
    if core.leader == core.id and not core.pacer.is_limiting:
        sent.append(current.proposal)
    return list(filter(None, sent))


def _messages_to_relay(core: Core, current: Height) -> list[Message]:
    """Others' messages that the replica must relay to a peer that lacks them (rule 20)."""
    held: list[Message] = [c for c in current.changes.values() if c.view >= core.view]
    held += (*current.prepares.votes.values(), *current.commits[core.view].votes.values())
    return [message for message in held if message.sender != core.id]
