"""An honest VIEW-CHANGE includes everything for which its sender had sent a COMMIT.

Suppose that a validator sent a COMMIT in view 3. Until a checkpoint covers that height, its
VIEW-CHANGEs must show the height as prepared in view 3 or later (rules 13 and 23). Otherwise the
next leader could replace a decided batch.

If a proposal carries view-change messages, honest validators accept only the batch with the highest
prepared view in those messages. Under QBFT, the check fully verifies each proposal that honest
validators accept or send, and each ROUND-CHANGE that they send.
"""

from collections import defaultdict
from typing import Final, cast

from chainsim.checks.base import Check, Text, Words, one
from chainsim.checks.context import CheckContext
from chainsim.checks.safety.profiles import safety_profile_of
from chainsim.checks.safety.rules import SafetyRules, one_of
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import CertificatesShown, NodeChanged, Reached, Record, Sent, Signed
from consensus.declaration import Place
from consensus.messages import Proposal
from consensus.types import NodeId, Sequence, View

_EpochView = tuple[int, View]
"""(epoch, view)"""


class RememberedCommits(Check):
    """Checks that an honest VIEW-CHANGE holds a certificate of the same or a later view for each
    COMMIT that its sender sent above the stable checkpoint."""

    name = "remembered-commits"
    phrase = "an honest validator sent or accepted a message that the protocol forbids"
    needs = "votes or certificates"
    subscribes = (Signed, CertificatesShown, NodeChanged)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        protocol = context.protocol
        self._rounds: Final = protocol.rounds
        self._vote: Final = protocol.votes[-1].TYPE
        self._change: Final = protocol.changes[0].TYPE if protocol.changes else ""
        self.names = (self._vote,)
        self._sent: dict[NodeId, dict[Sequence, _EpochView]] = defaultdict(dict)
        """Honest validator -> sequence -> (epoch, view) of its last COMMIT."""
        self._shown: dict[tuple[NodeId, int, Sequence, View], None] = {}
        """View changes already checked: (node, epoch, height, view). The height is 0 unless the
        protocol numbers its views anew at each height, as QBFT does with its rounds."""
        self._commits = 0
        self._justifications: Final = Justifications(self)
        self._proposals: Final = safety_profile_of(context).proposals(self)

    def listen(self, recorder: Recorder) -> None:
        super().listen(recorder)
        self._justifications.listen(recorder)
        if self.context.lossless:
            self._proposals.listen(recorder)

    def on_record(self, record: Record) -> None:
        if record.node not in self.context.honest:
            return
        if type(record) is Signed:
            sent = self._sent[record.node]
            where = (record.epoch, record.view)
            if where >= sent.get(record.sequence, where):
                sent[record.sequence] = where
        elif type(record) is CertificatesShown:
            self._on_view_change(record)
        elif type(record) is NodeChanged and record.state == "up":
            self._on_start(record.node)

    def _on_start(self, node: NodeId) -> None:
        if not self.context.conduct.remembers_votes:  # a restart may forget votes (QBFT rule 19)
            self._sent.get(node, {}).clear()
            self._shown = {key: None for key in self._shown if key[0] != node}

    def _on_view_change(self, record: CertificatesShown) -> None:
        sent = self._sent[record.node]
        height = record.stable if self._rounds else 0
        key = (record.node, record.epoch, height, record.view)
        if key in self._shown:
            return  # a resent copy can't be expected to show the COMMITs sent since the original
        self._shown[key] = None
        # A stable checkpoint covers these heights, so they need no certificate.
        for sequence in [height_sent for height_sent in sent if height_sent <= record.stable]:
            del sent[sequence]
        prepared_views = dict(record.prepared)
        for sequence, (epoch, view) in sent.items():
            if epoch != record.epoch or view >= record.view:
                continue
            self._commits += 1
            if prepared_views.get(sequence, -1) < view:
                what = Text("sent {} in view {}, ", one(self._vote), view)
                what += Text("but its {} for view {} ", self._change.upper(), record.view)
                what += _prepared_instead_clause(prepared_views.get(sequence))
                # Messages don't show whether the certificate was lost, or only left out.
                what += Text(" (PBFT rule 13)")
                self.fail(record.at_us, record.node, sequence, what)

    def forget(self, last: Sequence) -> None:
        self._justifications.forget(last)
        self._proposals.forget(last)
        for sent in self._sent.values():
            for sequence in [known for known in sent if known <= last]:
                del sent[sequence]

    def empty(self) -> str:
        return "" if self._shown else self.say("no view was changed")

    def held(self) -> str:
        return (
            f"{self._commits:,} {self._vote.upper()}s were kept through {len(self._shown):,} "
            f"{self._change.upper()}s "
            "of honest validators"
        )


def _prepared_instead_clause(view: View | None) -> Words:
    if view is None:
        return "says that nothing was prepared there"
    return Text("holds a certificate of view {} only", view)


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
