"""Supplies the fields that a test leaves out of a message, with the values that its sender would
give them. The result should be valid but for what the test has stated.

The values come from the sender's state, from the run's *true* messages (those that its nodes have
sent), and from the messages that the test has sent. A *change* is PBFT's VIEW-CHANGE or QBFT's
ROUND-CHANGE. The two protocols are told apart by their declarations.
"""

from collections.abc import Callable
from typing import Any, Final

from chainsim.runs.build import Simulation
from chainsim.simulation.faults.sending.archive import digest_of
from chainsim.testing.crafting.fields import first_vote
from consensus.messages import (
    Batch,
    CertifiedBatch,
    Checkpoint,
    Message,
    NewView,
    PreparedCertificate,
    Proposal,
    Request,
    ViewChange,
    Vote,
)
from consensus.types import Digest, NodeId, Sequence, View
from nodes.validator import Validator

Fields = dict[str, Any]


class OwnMessages:
    """The messages that a test has made, on which its later ones build."""

    def __init__(self) -> None:
        self.by_digest: Final[dict[Digest, Batch | Message]] = {}
        self.new_batches: Final[dict[tuple[Sequence, NodeId], Batch]] = {}
        """The default batch for each sequence number and proposer, so that votes agree on it."""
        self.accepted: Final[dict[Sequence, dict[View, Proposal]]] = {}
        """The proposals that a receiver has accepted or kept."""
        self.changes: Final[dict[tuple[View, Sequence], dict[NodeId, Message]]] = {}
        """The changes that were sent and not refused, by slot and sender."""

    def note_made(self, message: Message) -> None:
        if not isinstance(message, Checkpoint):  # its digest is a state's, and has no recipe
            self.by_digest[digest_of(message)] = message
        if (batch := getattr(message, "batch", None)) is not None:
            self.by_digest[batch.digest] = batch


def _prepared_views(given: Fields) -> list[View]:
    """The views in which the given fields of a change say that blocks were prepared."""
    certificates = [part for part in given.get("prepared", ()) if type(part) is PreparedCertificate]
    views = [certificate.pre_prepare.view for certificate in certificates]
    if given.get("prepared_view") is not None:
        views.append(given["prepared_view"])
    elif vote := first_vote(given.get("prepares")):
        views.append(vote.view)
    return views


class Defaults:
    """The omitted fields of one sender's messages, at one moment."""

    def __init__(
        self, simulation: Simulation, own: OwnMessages, sender: NodeId, process: Validator
    ) -> None:
        """``process`` is the sender's process, or another validator's if it has none."""
        self._own: Final = own
        self._sender: Final = sender
        self._process: Final = process
        self._archive: Final = simulation.world.faults.courier().archive
        self._context: Final = simulation.context
        self._protocol: Final = simulation.context.protocol
        self._parameters: Final = simulation.context.parameters_of(process.committee)
        self._now_us: Final = simulation.world.now_us
        self._view, self._is_active, self._executed, self._stable = process.status()

    def completed(self, kind: type[Message], given: Fields, sign: Callable[[Any], Any]) -> Fields:
        """Return ``given`` with the defaults for ``kind``, of which some may be no fields of it.
        ``sign`` signs a part with the sender's key."""
        protocol = self._protocol
        is_leaving = kind in protocol.changes and self._is_active
        fields: Fields = {
            "chain": self._context.chain,
            "epoch": self._process.committee.epoch,
            "view": self._view + 1 if is_leaving else self._view,
            "sequence": self._executed + 1,
        }
        if kind in protocol.changes:  # a change leaves the views in which its blocks were prepared
            fields["view"] = max([fields["view"], *(view + 1 for view in _prepared_views(given))])
        fields |= self._slot_of_parts(given) | given
        if issubclass(kind, Vote):
            return {"digest": self._batch_at(fields["view"], fields["sequence"]).digest} | fields
        if issubclass(kind, Proposal):
            return self._proposal(fields)
        if kind is ViewChange:
            return self._view_change(fields)
        if kind is NewView:
            return self._new_view(fields, sign)
        if kind in protocol.changes and protocol.justification is not None:
            return self._round_change(fields)
        if kind is Checkpoint:
            return self._checkpoint(fields, given)
        if kind is CertifiedBatch:
            return self._certified_batch(fields, given)
        return fields

    def batch_of(self, requests: tuple[Request, ...], proposer: NodeId) -> Batch:
        """A new batch, with the earliest time from now on that is valid for the next block."""
        time_us = self._now_us
        if self._context.conduct.max_lead_us is not None:
            due_us = self._process.chain.tip_time_us + self._parameters.block_interval_us
            time_us = max(time_us, due_us)
        if self._protocol.rounds:
            return Batch(time_us, requests, proposer)
        return Batch(time_us if requests else 0, requests)

    def _slot_of_parts(self, given: Fields) -> Fields:
        """The view and sequence number that follow from the parts which the test has given."""
        if changes := [part for part in given.get("changes", ()) if isinstance(part, Message)]:
            return dict(zip(("view", "sequence"), changes[0].slot(), strict=True))
        if changes := self._named_changes(given.get("view_changes", ())):
            return {"view": changes[0].slot()[0]}
        if vote := first_vote(given.get("prepares") or given.get("certificate")):
            return {"sequence": vote.sequence}
        return {}

    # Blocks

    def _proposals(self, sequence: Sequence) -> dict[View, Proposal]:
        """Each view's proposal. One of the test's that was accepted replaces the true one."""
        true = self._archive.at(self._protocol.proposal, sequence)
        first = {proposal.view: proposal for proposal in reversed(true)}
        return first | self._own.accepted.get(sequence, {})

    def _batch_named(self, digest: Digest) -> Batch | None:
        source = self._archive.source_of(digest) or self._own.by_digest.get(digest)
        return source if isinstance(source, Batch) else None

    def _batch_at(self, view: View, sequence: Sequence) -> Batch:
        """The batch that was proposed in ``view``, or else in the latest view, or else the one that
        the leader would propose."""
        proposals = self._proposals(sequence)
        if proposals:
            proposal = proposals.get(view) or proposals[max(proposals)]
            if batch := self._batch_named(proposal.digest):
                return batch
        leader = self._protocol.leader_of(self._process.committee, view, self._process.proposer)
        return self._new_batch(sequence, leader)

    def _new_batch(self, sequence: Sequence, proposer: NodeId) -> Batch:
        key = sequence, proposer if self._protocol.rounds else ""
        if key not in self._own.new_batches:
            waiting = self._process.mempool.requests()
            requests = self._process.mempool.fitting(waiting, self._parameters.block_max_txs)
            batch = self._own.new_batches[key] = self.batch_of(requests, proposer)
            self._own.by_digest[batch.digest] = batch
        return self._own.new_batches[key]

    def _proposal(self, fields: Fields) -> Fields:
        view, sequence = fields["view"], fields["sequence"]
        batch = self._batch_at(view, sequence)
        if self._protocol.justification is not None:
            changes = fields.setdefault("changes", self._changes(view, sequence))
            claims = [part for part in changes if getattr(part, "prepared_view", None) is not None]
            if best := max(claims, key=lambda change: change.prepared_view, default=None):
                batch = self._batch_named(best.prepared_digest) or batch
                fields.setdefault("prepares", self._proof_of(best))
            elif batch.proposer != self._sender:  # a new block names its proposer
                batch = self._new_batch(sequence, self._sender)
            fields["changes"] = tuple(getattr(part, "header", part) for part in changes)
        batch = fields.setdefault("batch", batch) or batch
        return {"digest": batch.digest} | fields

    def _certified_batch(self, fields: Fields, given: Fields) -> Fields:
        """By default the sender's last block. ``certificate`` may be a list of COMMITs."""
        if vote := first_vote(given.get("certificate")):
            place = vote.epoch, vote.view, vote.sequence, vote.digest
            fields["certificate"] = self._protocol.certificate(*place, given["certificate"])  # type: ignore[call-arg]
            return {"batch": self._batch_named(vote.digest)} | fields
        sequence = fields["sequence"] = given.get("sequence", self._executed)
        for block in self._process.chain.between(sequence, sequence):
            fields = {"batch": block.batch, "certificate": block.certificate} | fields
        return fields

    def _checkpoint(self, fields: Fields, given: Fields) -> Fields:
        """By default the first checkpoint after the stable one, with its true digest if any."""
        following = self._stable + self._parameters.checkpoint_interval
        fields["sequence"] = given.get("sequence", following)
        true = self._archive.at(Checkpoint, fields["sequence"])
        return {"digest": true[0].digest} | fields if true else fields

    # Changes of view

    def _prepared(self, sequence: Sequence, before: View) -> Proposal | None:
        """The proposal that the sender has prepared last before a view; its COMMIT shows that."""
        commits = self._archive.at(self._protocol.votes[-1], sequence)
        views = [
            vote.view for vote in commits if vote.sender == self._sender and vote.view < before
        ]
        return self._proposals(sequence).get(max(views)) if views else None

    def _prepares(self, view: View, sequence: Sequence, digest: Digest) -> tuple[Vote, ...]:
        """The true PREPAREs for a block, but no more than a certificate needs."""
        votes = self._archive.at(self._protocol.votes[0], sequence)
        matching = [vote for vote in votes if (vote.view, vote.digest) == (view, digest)]
        quorum = self._process.committee.quorum
        needed = quorum - 1 if self._protocol.proposal_votes else quorum
        return tuple(sorted(matching[:needed], key=lambda vote: vote.sender))

    def _proof_of(self, change: Any) -> tuple[Vote, ...]:
        """The PREPAREs behind a ROUND-CHANGE, even if it is given without them."""
        whole: Any = self._archive.source_of(change.digest_bytes)
        whole = whole or self._own.by_digest.get(change.digest_bytes)
        place = change.prepared_view, change.sequence, change.prepared_digest
        return getattr(whole, "prepares", ()) or self._prepares(*place)

    def _round_change(self, fields: Fields) -> Fields:
        """Claim the block that the test names, or else the one that the sender has prepared."""
        sequence = fields["sequence"]
        shown = first_vote(fields.get("prepares"))
        view = fields.setdefault(
            "prepared_view", shown.view if shown else self._claimed_view(fields)
        )
        if view is None:
            return fields
        batch = fields.get("batch") or self._batch_at(view, sequence)
        if shown is not None:
            fields.setdefault("prepared_digest", shown.digest)
        digest: Any = fields.setdefault("prepared_digest", batch.digest)
        fields.setdefault("batch", self._batch_named(digest) or batch)
        return {"prepares": self._prepares(view, sequence, digest)} | fields

    def _claimed_view(self, fields: Fields) -> View | None:
        """The round in which a ROUND-CHANGE without PREPAREs claims to have prepared a block."""
        sequence, view = fields["sequence"], fields["view"]
        prepared = self._prepared(sequence, view)
        batch = fields.get("batch")
        digest = fields.get("prepared_digest") or (batch.digest if batch else b"")
        if not digest or (prepared is not None and prepared.digest == digest):
            return None if prepared is None else prepared.view
        proposals = self._proposals(sequence).values()
        views = [proposal.view for proposal in proposals if proposal.digest == digest]
        return max((earlier for earlier in views if earlier < view), default=max(0, view - 1))

    def _stable_proof(self, stable: Sequence | None) -> tuple[Checkpoint, ...]:
        """The proof of the checkpoint ``stable``; for None, that of the sender's stable one."""
        states = self._process.full.states_since(self._process.committee.epoch)
        if stable is None or stable == self._stable:
            return states[-1].proof if states else ()
        true = self._archive.at(Checkpoint, stable)[: self._process.committee.quorum]
        return tuple(sorted(true, key=lambda vote: vote.sender))

    def _view_change(self, fields: Fields) -> Fields:
        """Show the stable checkpoint, and the blocks that the sender has prepared above it."""
        proof = fields.setdefault("checkpoints", self._stable_proof(fields.get("stable")))
        is_proved = proof and isinstance(proof[0], Checkpoint)
        stable: Any = fields.setdefault("stable", proof[0].sequence if is_proved else 0)
        certificates = []
        for sequence in range(stable + 1, stable + self._parameters.window + 1):
            proposal: Any = self._prepared(sequence, fields["view"])
            if proposal is not None:
                prepares: Any = self._prepares(proposal.view, sequence, proposal.digest)
                certificates.append(PreparedCertificate(proposal.header, prepares))
        return {"prepared": tuple(certificates)} | fields

    def _changes(self, view: View, sequence: Sequence) -> tuple[Message, ...]:
        """The changes for a view so far, true or sent by the test, but no more than a quorum."""
        true = self._archive.at(self._protocol.changes[0], sequence)
        epoch = self._process.committee.epoch
        by_sender = {
            change.sender: change for change in true if (change.epoch, change.view) == (epoch, view)
        }
        by_sender |= self._own.changes.get((view, sequence), {})
        senders = sorted(by_sender)[: self._process.committee.quorum]
        return tuple(by_sender[sender] for sender in senders)

    def _named_changes(self, references: tuple[Any, ...]) -> list[Message]:
        """The known VIEW-CHANGEs among a NEW-VIEW's (sender, digest) pairs."""
        digests = [pair[-1] for pair in references if isinstance(pair, tuple) and pair]
        sources = (self._archive.source_of(key) or self._own.by_digest.get(key) for key in digests)
        return [source for source in sources if isinstance(source, ViewChange)]

    def _new_view(self, fields: Fields, sign: Callable[[Any], Any]) -> Fields:
        """Propose again what follows from the VIEW-CHANGEs."""
        known = tuple((part.sender, part.digest_bytes) for part in self._changes(fields["view"], 0))
        changes = self._named_changes(fields.setdefault("view_changes", known))
        if not changes or self._protocol.opens is None:
            return {"pre_prepares": ()} | fields
        origin = fields["chain"], fields["epoch"], self._sender
        opened: Any = self._protocol.opens(origin, fields["view"], changes, sign)
        return {"pre_prepares": opened.pre_prepares} | fields
