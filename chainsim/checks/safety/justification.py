"""Checks the justification attached to proposals, in protocols that have one, such as QBFT."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, cast

from chainsim.checks.context import CheckContext
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Reached, Sent
from consensus.declaration import Place
from consensus.messages import Proposal
from consensus.types import NodeId, Sequence

Fail = Callable[[int, NodeId, Sequence, str, str], None]
"""Reports a finding: (time, node, height, description, category)."""


class Justifications:
    """Checks that a batch accepted after view 0 had a justified proposal. Ignores signatures,
    quorum sizes, and proposals that only one honest validator accepts."""

    def __init__(self, context: CheckContext, fail: Fail) -> None:
        self._context: Final = context
        self._fail: Final = fail
        self._flaws: dict[Place, str] = {}
        """The defect in each proposal's justification; "" once any copy was valid."""
        self._first: dict[Place, NodeId] = {}
        """The first validator to accept each proposal; possibly its proposer, before sending it."""

    def listen(self, recorder: Recorder) -> None:
        """Subscribe to sent and accepted proposals."""
        protocol = self._context.protocol
        if protocol.justification is not None and protocol.prepared is not None:
            recorder.subscribe(Sent, self._on_sent, (protocol.proposal.TYPE,))
            recorder.subscribe(Reached, self._on_accepted, ("pre-prepare-accepted",))

    def forget(self, last: Sequence) -> None:
        """Prune heights up to ``last``."""
        self._flaws = {place: flaw for place, flaw in self._flaws.items() if place[1] > last}
        self._first = {place: node for place, node in self._first.items() if place[1] > last}

    def _on_sent(self, record: Sent) -> None:
        proposal = cast("Proposal", record.message)
        place = (proposal.view, proposal.sequence, proposal.digest)
        if proposal.view and proposal.batch is not None and self._flaws.get(place) != "":
            self._flaws[place] = self._flaw(proposal)

    def _on_accepted(self, record: Reached) -> None:
        if not record.view or record.node not in self._context.honest:
            return
        place = (record.view, record.sequence, record.digest)
        flaw = self._flaws.get(place)
        if self._first.setdefault(place, record.node) != record.node and flaw:
            what = f"accepted a proposal in view {record.view} whose justification {flaw}"
            self._fail(record.at_us, record.node, record.sequence, what, "unjustified-proposal")

    def _flaw(self, proposal: Proposal) -> str:
        protocol = self._context.protocol
        assert protocol.justification is not None
        assert protocol.prepared is not None
        changes, votes = protocol.justification(proposal)
        for messages in (changes, votes):
            if len({message.sender for message in messages}) < len(messages):
                return f"counts one signer's {messages[0].TYPE.upper()} more than once"
        views = [view for change in changes for _, view in protocol.prepared(change)[1]]
        proven = sorted({vote.view for vote in votes if vote.digest == proposal.digest})
        if not views or proven == [max(views)]:
            return ""
        shown = f"votes of view {', '.join(map(str, proven))}" if proven else "no votes"
        return (
            f"has {shown} for its batch, though one {changes[0].TYPE.upper()} in it names view "
            f"{max(views)} as prepared: the highest wasn't chosen, or its proof wasn't checked"
        )
