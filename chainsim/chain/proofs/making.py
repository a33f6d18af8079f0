"""Makes a proof of a transaction or of holdings, while it verifies a stored chain block by block.

Transaction results are signed only through checkpoints, which a quorum signs every so many blocks.
A proof therefore consists of *segments*: a checkpoint, and the headers and receipts that lead up to
it. Its *claim* names what it is about, and its *fact* is what a verifier learns from it.

A transaction is proven as of the first checkpoint at which its outcome is final. Holdings, and a
payment, trade or bid that has not ended, are proven as of the last checkpoint.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Final, NamedTuple

from chainsim.chain.proofs.checking import SignedFact, check_proof
from chainsim.chain.proofs.facts import Executed, Fact, Unproven, deal_key, ends_payment, read_fact
from chainsim.chain.proofs.file import FORMAT, VERSION, Claim, Proof, Segment, StateEntry
from chainsim.chain.rows import all_receipts
from chainsim.chain.source import BlockSource
from chainsim.chain.walk import Progress, Walk
from chainsim.support.exit_codes import Refused
from chainsim.trace.unsafe_quorum import unsafe_quorum
from consensus.crypto import Ed25519Scheme
from consensus.declaring.lookup import PROTOCOLS
from consensus.encoding import encode
from consensus.messages import CertifiedState, ReceiptEvidence
from consensus.types import Digest
from nodes import light_proofs
from nodes.block import Block
from nodes.ledger.genesis import Genesis
from nodes.ledger.outcomes.deals import ENDED
from nodes.ledger.store.kinds import ACCOUNT, BALANCE, SERIES, Key, decode_entry
from nodes.ledger.store.state import key_bytes
from nodes.state_tree import StateTree


class Subject(NamedTuple):
    """What to prove: a receipt (by block height and position), the balances of some (account,
    asset) pairs, or the balances of all holders of an asset."""

    height: int = 0
    position: int = 0
    holdings: tuple[tuple[str, str], ...] = ()
    asset: str | None = None


class MadeProof(NamedTuple):
    """A proof that has passed its own check."""

    proof: Proof
    signed: SignedFact
    is_outdated: bool | None
    """Whether the proven fact has changed in the blocks after the last checkpoint. None if this is
    unknown, because blocks are missing from the source."""


class _Collector:
    """Is given a chain's blocks and checkpoints in order, and keeps what the proof will need."""

    def __init__(self, subject: Subject, genesis: Genesis) -> None:
        self._genesis: Final = genesis
        self._subject: Final = subject
        self._segments: Final[list[Segment]] = []
        self._is_last_needed = True
        """Whether the last segment must stay: it has receipts, or changes the validator set."""
        self._receipts: Final[list[Executed]] = []
        self._evidence: list[ReceiptEvidence] = []
        """The receipts since the last checkpoint, with their Merkle paths."""
        self._headers: list[bytes] = []
        """The encoded headers since the first of those receipts."""
        self._deal: Key | None = None
        """The state's key of the queued payment, trade or bid that the subject belongs to."""
        self.height = 0
        self.state = StateTree()
        """The last checkpoint's height and state."""

    def add_block(self, block: Block) -> None:
        """Keeps the subject's receipt if it is in this block. If the subject is a queued payment,
        also keeps the later receipt that ends that payment."""
        subject = self._subject
        for position, receipt in enumerate(all_receipts(block)):
            is_subject = (receipt.height, position) == (subject.height, subject.position)
            if is_subject or (self._deal and ends_payment(receipt, self._receipts[0])):
                [evidence] = light_proofs.receipt_proofs_at(block, [position])
                self._evidence.append(evidence)
                self._receipts.append(Executed(receipt, evidence.request))
                self._deal = deal_key(self._receipts[0])
        if self._evidence:
            self._headers.append(encode(block.header))

    def add_checkpoint(self, block: Block, checkpoint: CertifiedState, state: StateTree) -> None:
        """Closes a segment at this checkpoint, and drops the previous segment if it is unneeded."""
        if not self._is_last_needed:
            self._segments.pop()
        headers = self._headers or [encode(block.header)]
        self._segments.append(Segment(checkpoint, tuple(headers), tuple(self._evidence)))
        self._is_last_needed = bool(self._evidence) or checkpoint.state.epoch != block.header.epoch
        self._evidence, self._headers = [], []
        self.height, self.state = checkpoint.sequence, state

    def is_final(self) -> bool:
        """Whether the subject's outcome is final at the last checkpoint, so the scan can stop."""
        if self._deal is not None:
            return _state_value(self.state, self._deal).status in ENDED
        return bool(self._receipts)

    def claim_in(self, state: StateTree) -> Claim:
        """Returns the claim about the subject, limited to the accounts and assets that exist in
        ``state``. An earlier state may lack some that exist at the chain's end."""
        subject = self._subject
        if subject.asset is not None:
            keys = (decode_entry(key, None)[0] for key, _ in state.items())
            # The key of a balance is (BALANCE, account, asset).
            holders = sorted(
                key[1] for key in keys if key[0] == BALANCE and key[2] == subject.asset
            )
            return Claim(None, tuple((id_, subject.asset) for id_ in holders), subject.asset)
        holdings = tuple(
            (account, asset)
            for account, asset in subject.holdings
            if _state_value(state, (ACCOUNT, account))
            and (asset in self._genesis.currencies or _state_value(state, (SERIES, asset)))
        )
        return Claim(self._receipts[0].receipt.digest if self._receipts else None, holdings)

    def fact_in(self, state: StateTree) -> Fact | None:
        """Returns the fact that a proof from ``state`` would show; None if it would show none."""
        lookup = partial(_state_value, state)
        try:
            return read_fact(self.claim_in(state), self._receipts, self._genesis, lookup, lookup)
        except Unproven:
            return None

    def proof(self, claim: Claim) -> Proof:
        """The proof of a claim as of the last checkpoint."""
        entries = {}

        def lookup(key: Key) -> object:
            name = key_bytes(key)
            entries[key] = StateEntry(key, self.state.get(name), self.state.prove(name))
            return _state_value(self.state, key)

        genesis = self._genesis
        # Called for its side effect: `lookup` records each state entry that a verifier will read.
        fact = read_fact(claim, self._receipts, genesis, lookup, lookup)
        # A proof that needs nothing of the latest version stays readable for older verifiers.
        version = VERSION if any(fact.tokens.values()) else 1
        segments = tuple(self._segments)
        return Proof(FORMAT, version, genesis.hash, claim, segments, tuple(entries.values()))


def _state_value(state: StateTree, key: Key) -> Any:
    return decode_entry(key_bytes(key), state.get(key_bytes(key)))[1]


def make_proof(
    source: BlockSource,
    subject: Subject,
    extra_checkpoints: Mapping[Digest, CertifiedState],
    progress: Progress | None = None,
    on_block: Callable[[Block], None] = lambda _block: None,
) -> MadeProof:
    """Proves ``subject`` from a chain. ``extra_checkpoints`` has checkpoints that the source lacks,
    by the hash of their block. ``on_block`` gets each block that is read, and so the whole chain
    if the proof gives a token's backing. Raises ``Refused`` and ``Damage``."""
    _require_signed_results(source)
    genesis = source.origin.genesis
    walk, collector = Walk(source), _Collector(subject, genesis)
    blocks = walk.blocks(progress)
    for block, stored in blocks:
        on_block(block)
        collector.add_block(block)
        checkpoint = stored or extra_checkpoints.get(block.header.hash)
        if checkpoint is not None and walk.ledger is not None:
            # The first of the ledger's Merkle trees holds its state.
            collector.add_checkpoint(block, checkpoint, walk.ledger.trees[0])
            if collector.is_final():
                break
    # Refuse if no checkpoint covers the subject, or if there is nothing to prove at it.
    needed = max(subject.height, 1)
    if collector.height < needed and not walk.gaps:
        signed = f"the last is at block {collector.height:,}" if collector.height else "none exists"
        what = f"block {needed:,}" if subject.height else "the holding"
        raise Refused(
            f"{what} has no proof: only checkpoints sign results, and {signed}. "
            f"{checkpoint_remedy(source, needed)}"
        )
    claim = collector.claim_in(collector.state)
    if not (subject.height or claim.holdings or walk.gaps):
        exists_later = walk.ledger is not None and collector.claim_in(walk.ledger.trees[0]).holdings
        remedy = checkpoint_remedy(source, source.height) if exists_later else "Name an account."
        raise Refused(
            f"it has no holdings to prove at block {collector.height:,}, the last whose results a "
            f"checkpoint signs. {remedy}"
        )
    try:
        proof = collector.proof(claim)
        signed_fact = check_proof(proof, genesis)
    except Unproven as error:
        reason = walk.gap_message() if walk.gaps else error
        raise Refused(
            f"this folder gives no valid proof: {reason}. Use another validator's folder."
        ) from None
    is_outdated = None
    if walk.ledger is not None:
        is_outdated = collector.fact_in(walk.ledger.trees[0]) != signed_fact.fact
    if any(token and token.backing for token in signed_fact.fact.tokens.values()):
        for block, _ in blocks:
            on_block(block)
    return MadeProof(proof, signed_fact, is_outdated)


def checkpoint_remedy(source: BlockSource, height: int) -> str:
    """Says how to get a checkpoint that covers the block at ``height``."""
    interval = source.origin.genesis.checkpoint_interval
    due = height + -height % interval  # rounded up to a multiple of the interval
    # The keys of a simulation derive from its seed. Otherwise these are real validators.
    if not source.origin.is_seeded:
        return f"Try again once the validators have signed the checkpoint of block {due:,}."
    if due <= source.height:
        return (
            f"No quorum signed the checkpoint of block {due:,} before the run ended. Run it "
            "again without the faults that last to its end, or with a longer duration."
        )
    return (
        f"The next checkpoint would be at block {due:,}. Run the scenario again with "
        "--set consensus.checkpoint_interval=1."
    )


def _require_signed_results(source: BlockSource) -> None:
    """Raises ``Refused`` if a chain can't give proofs. The message names every obstacle at once, so
    that one more run is enough."""
    origin = source.origin
    reasons, settings = [], []
    if next(source.slots(), None) is None:
        raise Refused("the chain has no blocks, so its validators have signed nothing")
    if origin.protocol not in PROTOCOLS or not origin.vote_type:
        reasons.append(f"proofs need the checkpoints of pbft or qbft, not {origin.protocol}")
        settings.append("--set consensus.protocol=pbft")
    if origin.signatures != Ed25519Scheme.name:
        reasons.append(f'"{origin.signatures}" signatures can\'t be checked without their secrets')
        settings.append("--set consensus.signatures=ed25519")
    if unsafe := unsafe_quorum([origin.genesis.committee]):
        reasons.append(unsafe.blame)
        settings.append("--set consensus.quorum=n-f")
    if not reasons:
        return
    remedy = "Run its scenario again" + (f" with {' '.join(settings)}" if settings else "")
    if not origin.is_seeded:
        remedy = "Use verify FOLDER to check it" if settings else "Use a validator's folder"
    raise Refused(f"this chain gives no proofs: {', and '.join(reasons)}. {remedy}.")
