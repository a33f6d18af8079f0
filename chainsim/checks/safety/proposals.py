"""Honest validators accept only proposals that their view-change messages justify.

Such a proposal must have the batch with the highest prepared view in those messages. Under QBFT,
the check fully verifies each proposal that honest validators accept or send, and each ROUND-CHANGE
that they send. It runs only for protocols whose proposals carry view-change messages.
"""

from typing import Final, cast

from chainsim.checks.base import Check, Text, Words
from chainsim.checks.context import CheckContext
from chainsim.checks.safety.profiles import safety_profile_of
from chainsim.checks.safety.rules import SafetyRules, one_of
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Reached, Record, Sent
from consensus.declaration import Place
from consensus.messages import Proposal
from consensus.types import NodeId, Sequence


class ValidProposals(Check):
    """Checks the proposals that honest validators send and accept."""

    name = "valid-proposals"
    phrase = "an honest validator sent or accepted a proposal that the protocol forbids"
    runs = "with-justifications"
    needs = "votes or certificates"
    subscribes = (Reached,)
    names = ("pre-prepare-accepted",)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._has_accepted = False
        self._justifications: Final = Justifications(self)
        self._proposals: Final = safety_profile_of(context).proposals(self)

    def listen(self, recorder: Recorder) -> None:
        super().listen(recorder)
        self._justifications.listen(recorder)
        if self.context.lossless:
            self._proposals.listen(recorder)

    def on_record(self, record: Record) -> None:
        if record.node in self.context.honest:
            self._has_accepted = True

    def forget(self, last: Sequence) -> None:
        self._justifications.forget(last)
        self._proposals.forget(last)

    def empty(self) -> str:
        return "" if self._has_accepted else "no proposal was accepted"

    def held(self) -> str:
        return "honest validators accepted only justified proposals"


class Justifications(SafetyRules):
    """Checks that a batch accepted after view 0 had a valid *justification*: the view-change
    messages that its proposal carries. It doesn't verify signatures or quorum sizes, and reports
    only once a second honest validator has accepted the proposal."""

    def __init__(self, check: Check) -> None:
        super().__init__(check)
        self._flaws: dict[Place, list[Words]] = {}
        """(view, sequence, digest) of a proposal -> the defects of the justifications with which it
        was sent. "" stands for a valid one, so ``all(flaws)`` means that none was valid."""
        self._first: dict[Place, NodeId] = {}
        """The first validator to accept each proposal. It isn't judged, because it may be the
        proposer, which accepts before it has sent any justification."""

    def listen(self, recorder: Recorder) -> None:
        protocol = self._context.protocol
        if protocol.justification is not None and protocol.prepared is not None:
            recorder.subscribe(Sent, self._on_sent, (protocol.proposal.TYPE,))
            recorder.subscribe(Reached, self._on_accepted, ("pre-prepare-accepted",))

    def forget(self, last: Sequence) -> None:
        self._flaws = {place: flaws for place, flaws in self._flaws.items() if place[1] > last}
        self._first = {place: node for place, node in self._first.items() if place[1] > last}

    def _on_sent(self, record: Sent) -> None:
        proposal = cast("Proposal", record.message)
        place = (proposal.view, proposal.sequence, proposal.digest)
        if proposal.view and proposal.batch is not None:
            flaws = self._flaws.setdefault(place, [])
            if all(flaws) and (flaw := self._flaw(proposal)) not in flaws:
                flaws.append(flaw)

    def _on_accepted(self, record: Reached) -> None:
        if not record.view or record.node not in self._context.honest:
            return
        place = (record.view, record.sequence, record.digest)
        flaws = self._flaws.get(place)
        if self._first.setdefault(place, record.node) != record.node and flaws and all(flaws):
            flaw = one_of(flaws)
            what = Text("accepted a proposal in view {} whose justification {}", record.view, flaw)
            self._check.fail_at(record, what, "unjustified-proposal")

    def _flaw(self, proposal: Proposal) -> Words:
        """Describe what is wrong with a proposal's justification; "" if nothing is."""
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
        shown = Text("votes of view {}", ", ".join(map(str, proven))) if proven else "no votes"
        what = Text("has {} for its batch, though one {} in it ", shown, changes[0].TYPE.upper())
        what += Text("names view {} as prepared", max(views))
        return what + ": the highest wasn't chosen, or its proof wasn't checked"
