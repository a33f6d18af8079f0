"""No honest validator is ever proven to have misbehaved (rule 33)."""

# An *accusation* is a validator's report of misbehaviour, usually with two conflicting signed
# messages as evidence. The rule number refers to consensus/pbft/README.md.

from chainsim.checks.base import Check, Text
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.trace.records import Accused, NodeChanged, Record, Signed
from consensus.accountability.evidence import verify
from consensus.misbehaviour import Misbehaviour
from consensus.types import NodeId


class Accusations(Check):
    """Checks that honest validators accuse only Byzantine ones."""

    name = "no-honest-accused"
    phrase = "an honest validator was accused of cheating"
    needs = "signed evidence"
    subscribes = (Accused, Signed, NodeChanged)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        protocol = context.protocol
        # The message types for which ``Signed`` records are wanted: proposals and view changes.
        self.names = (protocol.proposal.TYPE, *(kind.TYPE for kind in protocol.changes[:1]))
        self._culprits: dict[NodeId, None] = {}
        """The validators that honest ones have accused, as an ordered set."""
        self._forgetful: set[NodeId] = set()
        """Validators that lost their votes in a restart (QBFT rule 19)."""
        self._acted = False
        """Whether the run had any proposal, view change or accusation."""

    def on_record(self, record: Record) -> None:
        if isinstance(record, NodeChanged):
            if record.state == "down" and not self.context.conduct.remembers_votes:
                self._forgetful.add(record.node)
            return
        self._acted = True
        if not isinstance(record, Accused):
            return
        if record.node not in self.context.honest:
            return  # a Byzantine node's accusation proves nothing
        self._culprits[record.culprit] = None
        # A validator that forgot its votes may contradict them, but its checkpoints can't change.
        forgot = record.culprit in self._forgetful and record.kind != "conflicting-checkpoint"
        if record.culprit in self.context.honest and not forgot:
            what = Text("accused {0} of {1}, but {0} is honest", record.culprit, record.kind)
            self.fail(record.at_us, record.node, 0, what + self._describe(record.evidence))

    def _describe(self, evidence: Misbehaviour | None) -> str:
        """A clause on whether an accusation's evidence verifies; empty without evidence."""
        context = self.context
        if evidence is None or evidence.first.epoch != context.committee.epoch:
            return "" if evidence is None else f" (in epoch {evidence.first.epoch})"
        rules = context.protocol.evidence_rules(
            context.chain, context.committee, None, context.parameters.window, context.verifier
        )
        verdict = verify(evidence, rules)
        return f": {verdict.why}" if verdict.holds else f", and it proves nothing: {verdict.why}"

    def at_end(self, end: RunEnd) -> None:
        # A leader's two proposals prove its guilt even if each validator received only one.
        self._culprits.update(dict.fromkeys(end.proven))

    def empty(self) -> str:
        return "" if self._acted else self.say("nothing was proposed, and no view was changed")

    def held(self) -> str:
        if not self._culprits:
            return "no validator was accused"
        restarted = "" if self._forgetful.isdisjoint(self._culprits) else " or restarted"
        return f"only Byzantine{restarted} validators were accused: {', '.join(self._culprits)}"
