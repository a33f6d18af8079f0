"""Decides whether rules for messages excuse a validator that doesn't catch up.

A *laggard* lacks a block that others have, and a *source* is a validator that could send it. A
*rule* is a fault that drops, holds or damages selected messages. A filter doesn't tell which
messages it will meet, so a rule excuses a laggard only by what it has really withheld.
"""

from typing import Final, NamedTuple

from chainsim.checks.context import CheckContext, WithheldMessages
from consensus.messages import CertifiedBatch, FetchState, State, StateProof, Status
from consensus.types import NodeId

_QUESTIONS: Final = (Status.TYPE, FetchState.TYPE)
"""The messages with which a laggard asks for help under PBFT and QBFT."""
_STATE_ANSWERS: Final = (StateProof.TYPE, State.TYPE)
"""The answers with which it skips blocks, instead of fetching the next one."""


class Laggard(NamedTuple):
    """A validator at ``height`` that has made no progress since ``since_us``."""

    node: NodeId
    height: int
    since_us: int


def is_denied(
    context: CheckContext, withheld: WithheldMessages, laggard: Laggard, source: NodeId
) -> bool:
    """Whether a rule has withheld the laggard's question to ``source``, or its answer."""
    sent = withheld.get((laggard.node, source), {})
    received = withheld.get((source, laggard.node), {})
    # On an ordered link, all messages wait behind a withheld one. Under a user's protocol, any
    # message may have been the one that the laggard needed.
    if context.link_recovery_us or context.protocol.family not in ("pbft", "qbft"):
        return bool(sent or received)
    times_us = [sent.get((type_, 0), -1) for type_ in _QUESTIONS]
    times_us += [received.get((type_, 0), -1) for type_ in _STATE_ANSWERS]
    is_next_block_withheld = (CertifiedBatch.TYPE, laggard.height + 1) in received
    return is_next_block_withheld or max(times_us) >= laggard.since_us
