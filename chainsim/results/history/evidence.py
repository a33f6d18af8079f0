"""Writes, reads and verifies evidence files: proofs that a validator misbehaved.

A proof consists of messages that the validator signed, such as two conflicting votes. A file can be
verified without its run, because it contains the chain's id, the keys of the *committee* (the
validator set) and PBFT's window size. The verifier must confirm that these are authentic; the chain
id is the hash of the genesis, which contains the first committee's keys. An *epoch* is a period
with one committee and one order of leaders. Under a false order, an honest validator's message
could look bogus, so a later epoch's order comes from the signed checkpoint that began the epoch.
"""

from collections.abc import Iterable, Mapping
from functools import partial
from hashlib import sha256
from pathlib import Path
from typing import Final, Literal, Self

import msgspec

from chainsim.results.storage.run_folder import EVIDENCE
from chainsim.results.values.summary import MisbehaviourLine
from chainsim.support.exit_codes import Refused
from chainsim.support.output_files import write_file
from consensus.accountability.evidence import Rules, Verdict, verify
from consensus.certificates import certified_state_is_valid, signed_by_member
from consensus.crypto import Scheme
from consensus.declaration import Declaration
from consensus.declaring.lookup import DEFAULT, PROTOCOLS, declaration_of
from consensus.messages import CertifiedState
from consensus.messages.common import Message
from consensus.misbehaviour import Misbehaviour
from consensus.settings import UNCHANGED
from consensus.types import Committee, FaultBound, Member, Quorum

MAX_EVIDENCE_BYTES: Final = 1 << 26
"""Larger evidence files are rejected without being read (64 MiB)."""

MAX_WINDOW: Final = 1 << 20
"""Largest window accepted from a file; verifying a view change allocates that many slots."""

# The two texts for ``EvidenceFile.who_can_check``.
PUBLIC: Final = "Anybody can check this with the public keys of the committee."
PRIVATE: Final = (
    'The signatures are "fast" ones: keyed hashes that only the simulation itself can check, and '
    "that whoever can check them could have made. This convinces nobody outside of the run; "
    'run with consensus.signatures = "ed25519" for a proof that does.'
)


class Malformed(Refused):
    """An evidence file is unreadable, incomplete or modified."""


class Origin(msgspec.Struct, frozen=True, kw_only=True):
    """The chain parameters and keys needed to verify a run's signed messages."""

    chain: bytes
    committees: Mapping[int, Committee]
    window: int
    scheme: Scheme
    protocol: str = DEFAULT
    beginnings: Mapping[int, CertifiedState] = {}
    """The signed checkpoint with which each later epoch began."""

    def rules(self, epoch: int) -> Rules:
        """Verification rules for ``epoch``. Raises ``KeyError`` if its committee is unknown."""
        before = self.committees.get(epoch - 1)
        verifier = self.scheme.verifier()
        protocol, committee = declaration_of(self.protocol), self.committees[epoch]
        return protocol.evidence_rules(self.chain, committee, before, self.window, verifier)


class EvidenceFile[M: Message = Message](msgspec.Struct, frozen=True, kw_only=True):
    """The JSON content of a file in ``evidence/``; bytes are base64."""

    format: Literal[1] = 1
    """The version of the file's format."""
    culprit: str
    """The validator that misbehaved."""
    kind: str
    """The kind of proof."""
    proven: str
    """Explanation of how the messages prove the misbehaviour."""
    who_can_check: str
    """A sentence on whom the signatures can convince."""
    signatures: Literal["ed25519", "fast"]
    """The signature scheme."""
    chain: bytes
    """The chain id: hash of the genesis."""
    epoch: int
    """The number of changes of validators or settings before the misbehaviour."""
    committee: tuple[Member, ...]
    """The validators of ``epoch`` in proposer order, with their public keys."""
    committee_before: tuple[Member, ...] = ()
    """Previous epoch's validators, whose CHECKPOINTs a VIEW-CHANGE may cite; empty in epoch 0."""
    window: int
    """The scenario's ``consensus.window`` (L in the PBFT paper)."""
    misbehaviour: Misbehaviour[M]
    """The signed messages."""
    protocol: str | msgspec.UnsetType = msgspec.UNSET
    """The protocol's name; unset for PBFT."""
    quorum: Quorum | msgspec.UnsetType = msgspec.UNSET
    """The run's ``consensus.quorum``. A validator that follows it does not misbehave."""
    leaders: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The validators that the genesis lets lead; unset if all may."""
    beginning: CertifiedState | msgspec.UnsetType = msgspec.UNSET
    """The checkpoint that began ``epoch``, signed by ``committee_before``. It has the epoch's
    changed leaders and its first leader. Unset in epoch 0."""
    sha256: str = ""
    """Checksum of the other fields. Detects corruption, not forgery."""

    def sealed(self) -> Self:
        """Return a copy of the file's content with its ``sha256`` checksum filled in."""
        bare = msgspec.structs.replace(self, sha256="")
        return msgspec.structs.replace(bare, sha256=sha256(_pretty_json(bare)).hexdigest())


def evidence_file(misbehaviour: Misbehaviour, origin: Origin) -> EvidenceFile | None:
    """Builds the evidence file for a proof; None if the proof doesn't verify."""
    epoch = misbehaviour.first.epoch
    if epoch not in origin.committees or (epoch and epoch - 1 not in origin.committees):
        return None
    verdict = verify(misbehaviour, origin.rules(epoch))
    if not verdict.holds:
        return None
    signatures: Literal["ed25519", "fast"] = "fast" if origin.scheme.name == "fast" else "ed25519"
    return EvidenceFile(
        culprit=misbehaviour.culprit,
        kind=misbehaviour.kind,
        proven=verdict.why,
        who_can_check=PRIVATE if signatures == "fast" else PUBLIC,
        signatures=signatures,
        chain=origin.chain,
        epoch=epoch,
        committee=origin.committees[epoch].members,
        committee_before=origin.committees[epoch - 1].members if epoch else (),
        window=origin.window,
        misbehaviour=misbehaviour,
        protocol=_protocol_field(origin.protocol),
        quorum=origin.committees[epoch].fault_bound.quorum or msgspec.UNSET,
        leaders=origin.committees[0].listed_leaders or msgspec.UNSET,
        beginning=origin.beginnings.get(epoch, msgspec.UNSET),
    ).sealed()


def write_evidence(
    folder: Path, proofs: Mapping[tuple[str, str], Misbehaviour | None], origin: Origin
) -> tuple[MisbehaviourLine, ...]:
    """Creates ``evidence/`` in a run's folder, and writes a file for each valid proof.

    ``proofs`` is keyed by (culprit, kind of misbehaviour). Returns a line of the run's summary for
    each entry, which names no file if the proof is missing or invalid.
    """
    place = folder / EVIDENCE
    place.mkdir(exist_ok=True)
    lines = []
    for number, ((culprit, kind), proof) in enumerate(proofs.items(), start=1):
        content = None if proof is None else evidence_file(proof, origin)
        name = ""
        if content is not None:
            name = f"{number:02d}-{culprit}-{kind}.json"
            write_file(place / name, _pretty_json(content))
        lines.append(
            MisbehaviourLine(node=culprit, kind=kind, evidence=f"{EVIDENCE}/{name}" if name else "")
        )
    return tuple(lines)


def write_found(folder: Path, found: Iterable[Misbehaviour], origin: Origin) -> tuple[Path, ...]:
    """Writes the proofs that an analysis after the run (*forensics*) has found, overwriting files
    of the same name. Returns their paths."""
    place = folder / EVIDENCE
    place.mkdir(exist_ok=True)
    paths = []
    for number, proof in enumerate(found, start=1):
        content = evidence_file(proof, origin)
        assert content is not None, "forensics returns only valid proofs"
        path = place / f"forensics-{number:02d}-{proof.culprit}-{proof.kind}.json"
        write_file(path, _pretty_json(content))
        paths.append(path)
    return tuple(paths)


def _protocol_field(protocol: str) -> str | msgspec.UnsetType:
    """Returns a file's ``protocol`` field. It stays unset if the protocol has PBFT's rules for
    evidence and for choosing leaders."""
    declared = declaration_of(protocol)
    same = declared.evidence is declaration_of(DEFAULT).evidence and not declared.follows_leader
    return msgspec.UNSET if same else protocol


def _protocol_declaration(name: str | msgspec.UnsetType) -> Declaration:
    return declaration_of(DEFAULT if name is msgspec.UNSET else name)


class _Head(msgspec.Struct, frozen=True):
    """The field of an evidence file that is decoded first, to select the message type."""

    protocol: str | msgspec.UnsetType = msgspec.UNSET


def read_evidence(path: Path, protocol: str = DEFAULT) -> EvidenceFile:
    """Reads an evidence file and checks its integrity. Raises ``Malformed``.

    ``protocol`` is the run's protocol, if known. A file may name only that or a built-in one,
    because looking up another name would import a module that the untrusted file has chosen.
    """
    try:
        if path.stat().st_size > MAX_EVIDENCE_BYTES:
            raise Malformed(f"{path} is larger than {MAX_EVIDENCE_BYTES:,} bytes")
        text = path.read_bytes()
    except OSError as error:
        raise Malformed(f"can't read {path}: {error.strerror}") from None
    try:
        name = msgspec.json.decode(text, type=_Head).protocol
        if name is not msgspec.UNSET and name not in (*PROTOCOLS, protocol):
            raise Malformed(
                f"{path} is about the protocol {name}: verify it with its run (--run RUN)"
            )
        message = _protocol_declaration(name).message
        content = msgspec.json.decode(text, type=EvidenceFile[message])  # type: ignore[valid-type]
        msgspec.msgpack.encode(content)  # raises for integers too large for a message
    except (msgspec.MsgspecError, ValueError, RecursionError, OverflowError) as error:
        raise Malformed(f"{path} is not an evidence file: {error}") from None
    if content.sealed().sha256 != content.sha256:
        raise Malformed(f"{path} was changed: its content doesn't match its sha256")
    if _pretty_json(content) != text:
        raise Malformed(f"{path} was changed: its formatting is not canonical")
    return content


def judge(content: EvidenceFile, scheme: Scheme) -> Verdict:
    """Checks that the file's messages prove its claim, using the keys in the file."""
    proof = content.misbehaviour
    if (proof.culprit, proof.kind) != (content.culprit, content.kind):
        return Verdict(False, "the file's culprit or kind differs from that of its proof")
    if proof.first.epoch != content.epoch:
        return Verdict(False, f"the messages are not of epoch {content.epoch}")
    if not content.committee or bool(content.epoch) != bool(content.committee_before):
        return Verdict(False, "the file lacks the committee of its epoch, or of the previous epoch")
    if not 0 < content.window <= MAX_WINDOW:
        return Verdict(False, f"the file's consensus window, {content.window}, is out of range")
    bound = FaultBound(quorum=content.quorum or None)
    try:
        committee = Committee(content.epoch, content.committee, bound, content.leaders or ())
        before = content.committee_before
        # The previous committee only verifies signatures, so its settings don't matter.
        earlier = committee.successor(content.epoch - 1, before, UNCHANGED) if before else None
    except ValueError as error:
        return Verdict(False, f"the file's committee is invalid: {error}")
    if content.beginning:
        state = content.beginning.state
        is_signed = earlier is not None and _is_signed(content.beginning, earlier, content, scheme)
        if not is_signed or (state.epoch, state.members) != (content.epoch, content.committee):
            return Verdict(False, f"no quorum signed the file's beginning of epoch {content.epoch}")
        committee = committee.successor(state.epoch, state.members, state.settings)
    rules = _protocol_declaration(content.protocol).evidence_rules(
        content.chain, committee, earlier, content.window, scheme.verifier()
    )
    verdict = verify(proof, rules)
    if verdict.holds and verdict.why != content.proven:
        return Verdict(False, f"the file's claim differs from what it proves: {verdict.why}")
    return verdict


def _is_signed(
    checkpoint: CertifiedState, signers: Committee, content: EvidenceFile, scheme: Scheme
) -> bool:
    """Whether a quorum of ``signers`` signed ``checkpoint``. A variant may collect more votes."""
    votes = max(len(checkpoint.proof), signers.quorum)
    authentic = partial(signed_by_member, content.chain, signers, scheme.verifier().verify)
    return certified_state_is_valid(checkpoint, signers.under(FaultBound(quorum=votes)), authentic)


def _pretty_json(content: EvidenceFile) -> bytes:
    return msgspec.json.format(msgspec.json.encode(content), indent=2) + b"\n"
