"""Blocks form one chain, match their Merkle roots, and are certified by a quorum.

The check follows each validator's chain from its first block or downloaded state, and again after a
restart. Heights have no gap, and each header names the previous header's hash. Block times neither
fall nor run further ahead than honest clocks allow (rule 8). Each certificate contains valid
COMMITs from a quorum of distinct validators. Certificates are not checked for opaque protocols, nor
clocks for opaque or crash-tolerant ones.
"""

# An *opaque* protocol is one whose messages the checks can't read, such as Raft. An *epoch* is a
# period with one validator set. "Rule N" refers to the project's PBFT specification. Each
# ``_…_problem`` method returns the description of a violation, or "".

from msgspec.structs import replace

from chainsim.checks.base import Check, CheckResult, Text, Words, format_exact_time, short
from chainsim.checks.context import CheckContext
from chainsim.trace.epochs import Epochs
from chainsim.trace.records import Diverged, Executed, Installed, NodeChanged, Record
from chainsim.trace.unsafe_quorum import unsafe_quorum
from consensus.messages import Certificate, Vote
from consensus.types import Committee, Digest, NodeId, Sequence
from nodes.block import Block, Header
from nodes.merkle import root as merkle_root


class ChainIntegrity(Check):
    """Checks each block's parent hash, height, time, roots and certificate."""

    name = "chain-integrity"
    phrase = "the ledger's record has gaps, or lacks the signatures that prove it"
    doubts_ownership = True
    subscribes = (Executed, Installed, NodeChanged, Diverged)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._epochs = Epochs(context.committee)
        self._tips: dict[NodeId, Header] = {}
        """The header of each validator's latest block."""
        self._wrong_tips: dict[NodeId, Sequence] = {}
        """The height of the last block that each validator has miscalculated. To repair its ledger,
        it may install a state at or below that height (rule 11)."""
        self._verified: dict[Digest, Sequence] = {}
        """Header hash -> height of the blocks whose contents are already verified."""
        self._valid_votes: dict[tuple[Sequence, int, int, Digest], dict[NodeId, Vote]] = {}
        """The votes already verified, by (height, epoch, view, batch digest) and signer."""
        self._height: Sequence = 0
        self._certificates = 0
        self._ignored_change = ""
        """A note on the first change of the validator set, if the protocol has a fixed set."""

    def on_record(self, record: Record) -> None:
        if record.node not in self.context.honest:
            return
        if type(record) is NodeChanged:
            if record.state == "up":
                self._tips.pop(record.node, None)  # it reads its chain from disk, from the start
        elif type(record) is Diverged and not self.context.protocol.opaque:
            self._wrong_tips[record.node] = record.block.header.height
        elif type(record) is Installed and record.header is not None:
            self._on_installed(record, record.header)
        elif type(record) is Executed and record.block is not None:
            problem = self._problem(record, record.block)
            self._tips[record.node] = record.block.header
            self._height = max(self._height, record.sequence)
            if problem:
                self.fail_at(record, problem)
            elif record.block.system_receipts:
                self._epochs.learn(record.block)

    def _on_installed(self, record: Installed, header: Header) -> None:
        """Check that an installed state advances the height and matches its header."""
        before = self._tips.get(record.node)
        self._tips[record.node] = header
        if before is not None and before.height == self._wrong_tips.get(record.node):
            before = None
        problem: Words = ""
        if (header.height, header.hash) != (record.sequence, record.header_hash):
            problem = _misreported_text("header", header)
        elif header.state_root != record.state_root:
            roots = short(record.state_root), short(header.state_root)
            problem = Text("installed state {} under a header for {}", *roots)
        elif before is not None and before.height >= header.height:
            problem = Text("went back from height {} to a fetched state", before.height)
        if problem:
            self.fail_at(record, problem)

    def _problem(self, record: Executed, block: Block) -> Words:
        header = block.header
        if header.height != record.sequence or header.hash != record.header_hash:
            return _misreported_text("block", header)
        return (
            self._parent_link_problem(self._tips.get(record.node), header, block)
            or self._date_problem(record, header)
            or self._content_problem(block)
            or self._certificate_problem(header, block.certificate)
        )

    def _parent_link_problem(self, parent: Header | None, header: Header, block: Block) -> Words:
        height, parent_hash, time_us = 0, self.context.chain, 0
        if parent is not None:
            height, parent_hash, time_us = parent.height, parent.hash, parent.time_us
        if header.height != height + 1:
            return Text("executed height {} after {}", header.height, height)
        if header.parent != parent_hash:
            hashes = short(header.parent), short(parent_hash)
            return Text("names parent {}, the block before is {}", *hashes)
        proposed_us = block.batch.time_us if block.batch.requests else time_us
        if header.time_us != max(time_us, proposed_us):
            times = header.time_us, time_us, proposed_us
            stated, last, proposed = (
                format_exact_time(self.context.clock, at_us) for at_us in times
            )
            return Text("block time {}, not the later of {} and {}", stated, last, proposed)
        return ""

    def _date_problem(self, record: Executed, header: Header) -> Words:
        """Describe a block time that is further ahead than any honest clock allows (rule 8)."""
        drift_us = self.context.parameters.clock_drift_us
        latest_us = record.at_us + drift_us + (self.context.conduct.max_lead_us or drift_us)
        protocol = self.context.protocol
        if header.time_us <= latest_us or protocol.opaque or protocol.fault_model == "crash":
            return ""
        stated, now = (
            format_exact_time(self.context.clock, at_us) for at_us in (header.time_us, record.at_us)
        )
        return Text("block time {} at time {} exceeds the drift bound", stated, now)

    def _content_problem(self, block: Block) -> Words:
        header, requests, receipts = block.header, block.batch.requests, block.receipts
        if header.hash in self._verified:
            return ""
        if block.batch.digest != header.batch_digest:
            digests = short(block.batch.digest), short(header.batch_digest)
            return Text("batch {} under digest {}", *digests)
        expected = [(r.sender, r.number, header.height, i) for i, r in enumerate(requests)]
        if expected != [(r.client, r.number, r.height, r.index) for r in receipts]:
            counts = len(receipts), len(requests)
            return Text("{} receipts don't answer its {} requests in order", *counts)
        if merkle_root([request.digest for request in requests]) != header.transactions_root:
            return "the transactions root isn't that of its requests"
        leaves = [receipt.digest for receipt in receipts + block.system_receipts]
        if merkle_root(leaves) != header.receipts_root:
            return "the receipts root isn't that of its receipts"
        self._verified[header.hash] = header.height
        return ""

    def _certificate_problem(self, header: Header, certificate: Certificate) -> Words:
        committee = self._epochs.at(header.height)
        # An opaque protocol may ignore changes of the validator set. That earns only a note.
        if committee.epoch and not header.epoch and self.context.protocol.opaque:
            self._ignored_change = self._ignored_change or (
                f"the ledger changed the validator set at height {header.height}, but this "
                "protocol has a fixed set: the original validators went on deciding"
            )
        elif header.epoch != committee.epoch:
            epochs = header.epoch, committee.epoch
            return Text("is of epoch {}, but epoch {} decides that height", *epochs)
        if self.context.protocol.opaque:
            return ""
        if (certificate.sequence, certificate.digest) != (header.height, header.batch_digest):
            certified = certificate.sequence, short(certificate.digest)
            return Text("its certificate is for {} {}", *certified)
        signers, wrong = self._check_votes(header, certificate, committee)
        self._certificates += 1
        if len(signers) >= committee.safe_quorum:
            return ""
        votes = f"{self.context.protocol.votes[-1].TYPE.upper()}s"
        what = "its certificate holds {} valid {} of distinct validators, {} are needed"
        problem = Text(what + " (PBFT rules 2 and 5)", len(signers), votes, committee.safe_quorum)
        if unsafe := unsafe_quorum([committee]):
            wrong.append(unsafe.blame)
        return problem + f": {', '.join(wrong) or 'there are no others'}"

    def _check_votes(
        self, header: Header, certificate: Certificate, committee: Committee
    ) -> tuple[set[NodeId], list[str]]:
        """Returns the signers of the valid votes, and what is wrong with each other vote."""
        wanted = (self.context.chain, certificate.epoch, certificate.view, header.height)
        signers = set()
        wrong = []
        key = (header.height, certificate.epoch, certificate.view, header.batch_digest)
        valid = self._valid_votes.setdefault(key, {})
        for vote in certificate.votes:
            # Validators share vote objects, so one that has been verified before needs no second
            # look.
            if valid.get(vote.sender) is vote and vote.sender not in signers:
                signers.add(vote.sender)
            elif (vote.chain, vote.epoch, vote.view, vote.sequence) != wanted:
                wrong.append(
                    self.say("{}'s is for view {}, sequence {}", vote.sender, *vote.slot())
                )
            elif vote.digest != header.batch_digest:
                wrong.append(f"{vote.sender}'s is for batch {short(vote.digest)}")
            elif vote.epoch != committee.epoch or vote.sender not in committee:
                wrong.append(f"{vote.sender} is not a member in epoch {committee.epoch}")
            elif not self.context.verifier.verify(
                committee.public_key(vote.sender), vote.signing_bytes, vote.signature
            ):
                wrong.append(f"{vote.sender}'s signature is wrong")
            elif vote.sender in signers:
                wrong.append(f"{vote.sender}'s is there twice")
            else:
                signers.add(vote.sender)
                valid[vote.sender] = vote
        return signers, wrong

    def forget(self, last: Sequence) -> None:
        """Free the memory of the verified blocks and votes up to the height ``last``."""
        self._verified = {digest: n for digest, n in self._verified.items() if n > last}
        self._valid_votes = {at: votes for at, votes in self._valid_votes.items() if at[0] > last}

    def result(self) -> CheckResult:
        notes = (self._ignored_change,) if self._ignored_change else ()
        return replace(super().result(), notes=notes)

    def empty(self) -> str:
        """Return the reason why there was nothing to check, or ""."""
        return "" if self._height else "no block was executed"

    def held(self) -> str:
        """Describe what was examined, for the report of a check that passed."""
        if self.context.protocol.opaque:
            return f"{self._height:,} blocks link up; the protocol shows no certificates"
        return f"{self._height:,} blocks link up; {self._certificates:,} certificates verify"


def _misreported_text(part: str, header: Header) -> Text:
    return Text("its {} is {} {}, not what it reports", part, header.height, short(header.hash))
