"""Describes what preceded a sweep's finding, where that often points to the cause.

A check names the rule that was broken, but the bug usually lies earlier. So a finding's
*background* gives the epoch (the period of one validator set), a recent state transfer, and a
message that one honest validator refused from another. These are facts, not a diagnosis: a correct
validator also refuses messages, for example while it lags behind.
"""

import re
from collections import defaultdict
from collections.abc import Container
from typing import Final, NamedTuple

from chainsim.checks.base import Finding, seconds
from chainsim.support.text.quantities import plural
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import MessageRefused, Reached, Record
from consensus.outcomes import PROOF_FLAWS, Reason
from consensus.types import NodeId
from scenarios.schema import Scenario

EPOCH_ENTERED: Final = "epoch-entered"
EPOCH: Final = re.compile(r"epoch (\d+): (.+)")
"""The cause of an ``EPOCH_ENTERED`` record. A user's protocol may write anything there."""
TRANSFERRED: Final = "state-transferred"
RECENT_TIMEOUTS: Final = 16
"""An event is recent if it is at most this many time-outs before the finding, or before the start
of the finding's stall."""
REASONS: Final[dict[str, str]] = {
    Reason.NOT_A_MEMBER: "the sender was not in its validator set",
    Reason.NOT_THE_LEADER: "it expected another leader",
    Reason.BAD_SIGNATURE: "a signature was invalid",
    Reason.FORGED_REQUEST: "the client's signature was invalid",
    Reason.UNCOUNTED_VOTE: "its `counts_vote` returned False",
    Reason.UNACCEPTED_PROPOSAL: "its `accepts_proposal` returned False",
    Reason.UNACCEPTED_CERTIFICATE: "it did not accept a certificate",
    **{flaw: f"it did not accept a certificate ({flaw})" for flaw in PROOF_FLAWS},
}
"""The refusals that can explain a finding. Others, such as rate limits, are routine."""


class RefusalKind(NamedTuple):
    """The key by which refused messages are counted: their receiver, sender, type and reason."""

    receiver: NodeId
    sender: NodeId
    type: str
    reason: str


class EpochEntry(NamedTuple):
    """A node's entry into an epoch."""

    record: Reached
    epoch: int
    members: str


class Background:
    """Collects a run's changes of epoch, state transfers and refused messages."""

    def __init__(self, scenario: Scenario, recorder: Recorder) -> None:
        consensus = scenario.consensus
        timeout_us = max(consensus.request_timeout, consensus.view_change_timeout)
        self._recent_us: Final = RECENT_TIMEOUTS * timeout_us
        self._milestones: Final[list[Reached]] = []
        self._refused_us: Final = defaultdict[RefusalKind, list[int]](list)
        recorder.subscribe(Reached, self._on_record, (EPOCH_ENTERED, TRANSFERRED))
        recorder.subscribe(MessageRefused, self._on_record)

    def _on_record(self, record: Record) -> None:
        if isinstance(record, Reached):
            self._milestones.append(record)
        elif isinstance(record, MessageRefused) and record.reason in REASONS:
            kind = RefusalKind(record.node, record.sender, record.type, record.reason)
            self._refused_us[kind].append(record.at_us)

    def of(self, finding: Finding, honest: Container[NodeId]) -> tuple[str, ...]:
        """Return up to three sentences about the ``honest`` nodes before ``finding``. Each is about
        the finding's own node if possible."""
        began_us = finding.stall.since_us if finding.stall else finding.at_us
        recent = range(began_us - self._recent_us, finding.at_us + 1)
        earlier = [
            record
            for record in self._milestones
            if record.node in honest and record.at_us <= finding.at_us
        ]
        entries = [
            EpochEntry(record, int(match[1]), match[2])
            for record in earlier
            if record.event == EPOCH_ENTERED and (match := EPOCH.fullmatch(record.cause))
        ]
        transfers = [
            record for record in earlier if record.event == TRANSFERRED and record.at_us in recent
        ]
        sentences = (
            _epoch_sentence(entries, finding.node, honest),
            _transfer_sentence(transfers, finding.node),
            self._refusal_sentence(finding.node, honest, recent),
        )
        return tuple(filter(None, sentences))

    def _refusal_sentence(self, node: NodeId, honest: Container[NodeId], recent: range) -> str:
        """Describe the most frequent recent refusal, of those that involve ``node`` if any does."""
        times_us: dict[RefusalKind, list[int]] = {}
        for kind, all_us in self._refused_us.items():
            recent_us = [at_us for at_us in all_us if at_us in recent]
            if recent_us and kind.receiver in honest and kind.sender in honest:
                times_us[kind] = recent_us
        if not times_us:
            return ""
        own = [kind for kind in times_us if node in (kind.receiver, kind.sender)]
        kind = max(own or times_us, key=lambda kind: len(times_us[kind]))
        messages = plural(len(times_us[kind]), f"{kind.type.upper()} message")
        # A forger can write any name, so the sender that a message names may not have sent it.
        origin = "in the name of" if kind.reason == "bad-signature" else "from"
        return (
            f"{kind.receiver} refused {messages} {origin} {kind.sender}, last at "
            f"{seconds(times_us[kind][-1])}, because {REASONS[kind.reason]}."
        )


def _epoch_sentence(entries: list[EpochEntry], node: NodeId, honest: Container[NodeId]) -> str:
    """Describe the newest epoch, and whether ``node`` had reached it. Empty in the first epoch."""
    if not entries:
        return ""
    first, epoch, members = max(entries, key=lambda entry: entry.epoch)
    sentence = (
        f"Epoch {epoch} began at {seconds(first.at_us)}, after block "
        f"{first.sequence}, with the validators {members}."
    )
    own_epoch = max((entry.epoch for entry in entries if entry.record.node == node), default=0)
    if node in honest and own_epoch < epoch:
        sentence += f" {node} was still in epoch {own_epoch}."
    return sentence


def _transfer_sentence(transfers: list[Reached], node: NodeId) -> str:
    """Describe the last state transfer of ``node``, or else the last of any node."""
    if not transfers:
        return ""
    last = ([record for record in transfers if record.node == node] or transfers)[-1]
    return (
        f"{last.node} caught up to block {last.sequence} by a state transfer at "
        f"{seconds(last.at_us)}."
    )
