"""Request files, with which several parties sign one transaction without sharing private keys.

The sender writes the file with ``chainsim submit --request``. Each co-signer inspects it, and signs
with the key in its own *folder* (an institution's directory of keys and settings). Then the sender
submits it. The file holds the encoded transaction and the *approvals* (co-signatures) so far. It
has no free-text description that could mislead, and each signature covers the whole request.

Under version 1 of the ledger's rules, only RULES_UPGRADE can be signed in this way.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Annotated, Final, Literal, Self

import msgspec
from msgspec.structs import replace

from chainsim.processes.deployed.cosigning import signers_needed
from chainsim.processes.deployed.cosigning.request_text import (
    block_time,
    escape_control_chars,
    transaction_rows,
)
from chainsim.processes.deployed.folder import (
    NEXT_KEY,
    PARTY_KEY,
    Folder,
    Unusable,
    later_release_hint,
)
from chainsim.support import wall_clock
from chainsim.support.output_files import has_content, write_file
from chainsim.support.text.columns import align_columns
from consensus.limits import MAX_COSIGNATURES, MAX_OPERATION_BYTES
from nodes.ledger.request_checks.approvals import approved_digest
from nodes.ledger.transactions import Approval, Approvals, KeyRotate, Name, Transaction, decode
from scenarios.values.units import CLOCK_DAY_US

VALID_US: Final = 7 * CLOCK_DAY_US
"""The time from writing a request file until it expires: seven days."""
MAX_FILE_BYTES: Final = 1 << 20


class _Stored(msgspec.Struct, forbid_unknown_fields=True):
    """The JSON content of a request file. ``chain`` is the hash of the network's genesis."""

    format: Literal[1]
    chain: bytes
    sender: Name
    transaction: bytes
    signatures: Annotated[tuple[Approval, ...], msgspec.Meta(max_length=MAX_COSIGNATURES)]


class RequestFile:
    """A request file, opened by the owner of ``folder``. Raises ``Unusable`` and ``OSError``."""

    def __init__(self, folder: Folder, path: Path, sender: str, transaction: Transaction) -> None:
        assert transaction.approvals, "a request file has a nonce and a deadline"
        self.folder: Final = folder
        self.path: Final = path
        self.sender: Final = sender
        self.terms: Final = replace(transaction.approvals, signatures=())
        """The request's nonce and deadline, without any signature."""
        self.transaction: Final = Transaction(
            transaction.body, transaction.expiry_height, transaction.units, approvals=self.terms
        )
        self.digest: Final = approved_digest(folder.spec.genesis.hash, sender, self.transaction)
        self.valid: Final[dict[str, Approval]] = {}
        """The signatures that verify, by party."""
        self.invalid: Final[dict[str, Path]] = {}
        """The file of each party's signature that doesn't verify."""

    @classmethod
    def create(cls, folder: Folder, path: Path, operation: bytes) -> Self:
        """Writes a new request of the folder's party to ``path``."""
        if has_content(path):
            raise Unusable(f"{path} exists and may hold signatures: name another file")
        transaction = decode(operation)
        assert transaction is not None, "the caller has encoded it"
        now_us = max(0, wall_clock.calendar_us() - folder.began_us)
        terms = Approvals(now_us.to_bytes(16), now_us + VALID_US)
        request = cls(folder, path, folder.id, replace(transaction, approvals=terms))
        # A KEY_ROTATE must be co-signed with the new key, which the sender itself holds.
        if isinstance(transaction.body, KeyRotate) and (folder.path / NEXT_KEY).exists():
            request.sign()
        else:
            request._save()
        return request

    @classmethod
    def read(cls, folder: Folder, paths: Sequence[Path]) -> Self:
        """Reads copies of one request, and merges their signatures."""
        request = None
        for path in paths:
            stored, transaction = _load(path)
            if stored.chain != folder.spec.genesis.hash:
                hint = later_release_hint(folder)
                raise Unusable(f"{path} is a request for another network than {folder.path}{hint}")
            copy = cls(folder, path, stored.sender, transaction)
            request = request or copy
            if copy.digest != request.digest:
                raise Unusable(f"{request.path} and {path} are different requests")
            for signed in stored.signatures:
                if folder.spec.verifier.verify(signed.public_key, request.digest, signed.signature):
                    request.valid[signed.party] = signed
                else:
                    request.invalid[signed.party] = path
        assert request is not None, "there is at least one path"
        for party in request.valid:
            request.invalid.pop(party, None)
        return request

    @property
    def missing(self) -> list[str]:
        """Descriptions of the signatures that the request still needs."""
        return signers_needed.missing(self.folder, self.sender, self.transaction, self.valid)

    def text(self) -> str:
        """Describes the request and the state of its signatures, for the person who signs."""
        genesis = self.folder.spec.genesis
        keys = {party.id: party.public_key for party in genesis.parties}
        signed = [
            escape_control_chars(id_)
            + ("" if keys.get(id_) == entry.public_key else " (key not in genesis)")
            for id_, entry in self.valid.items()
        ]
        rows = [
            ("request", self.digest[:8].hex()),
            ("network", f"{genesis.chain} ({genesis.hash[:8].hex()})"),
            ("sender", escape_control_chars(self.sender)),
            *transaction_rows(self.folder, self.transaction),
            ("valid until", block_time(self.folder, self.terms.deadline_us)),
            ("signed by", ", ".join(signed) or "no co-signer"),
            ("invalid", ", ".join(map(escape_control_chars, self.invalid))),
            ("missing", "; ".join(self.missing)),
        ]
        lines = zip(align_columns(rows), rows, strict=True)
        return "".join(f"{line}\n" for line, (_, text) in lines if text)

    def approval(self) -> Approval:
        """Creates this party's co-signature; raises ``Unusable`` if the party must not sign."""
        folder, body = self.folder, self.transaction.body
        self._check_time()
        signer = folder.signers(PARTY_KEY)[-1]
        if folder.id == self.sender:
            if not isinstance(body, KeyRotate):
                raise Unusable(
                    f"{folder.id} is the sender, not a co-signer: --send adds its signature"
                )
            signer = folder.next_signer() or signer
            if signer.public_key != body.new_public_key:
                raise Unusable(f"{folder.path} doesn't hold the new key that {self.path} names")
        signers_needed.check_node_key(folder, self.transaction)
        return Approval(folder.id, signer.public_key, signer.sign(self.digest))

    def sign(self) -> None:
        """Adds the approval of the folder's party to the file, and drops invalid ones."""
        self.valid[self.folder.id] = self.approval()
        self.invalid.clear()
        self._save()

    def operation(self) -> bytes:
        """Encodes the transaction with its co-signatures. Raises ``Unusable`` if it isn't ready."""
        if self.sender != self.folder.id:
            raise Unusable(
                f"{self.path} must be sent from the folder of {escape_control_chars(self.sender)}"
            )
        self._check_time()
        problems = [
            f"the signature of {escape_control_chars(party)} in {path} is invalid: it or the "
            "request was changed after signing"
            for party, path in self.invalid.items()
        ]
        problems += [f"missing signature: {signer}" for signer in self.missing]
        if problems:
            raise Unusable(f"nothing was sent: {'; '.join(problems)}")
        signatures = tuple(approval for _, approval in sorted(self.valid.items()))
        approvals = replace(self.terms, signatures=signatures)
        operation = replace(self.transaction, approvals=approvals).encode()
        if len(operation) > MAX_OPERATION_BYTES or len(signatures) > MAX_COSIGNATURES:
            raise Unusable(
                f"{self.path}: with its signatures, the transaction is too large "
                f"(at most {MAX_OPERATION_BYTES:,} bytes and {MAX_COSIGNATURES} signatures)"
            )
        return operation

    def _check_time(self) -> None:
        if wall_clock.calendar_us() - self.folder.began_us > self.terms.deadline_us:
            when = block_time(self.folder, self.terms.deadline_us)
            raise Unusable(f"{self.path} expired at {when}: the sender must write a new request")

    def _save(self) -> None:
        chain, signatures = self.folder.spec.genesis.hash, tuple(self.valid.values())
        stored = _Stored(1, chain, self.sender, self.transaction.encode(), signatures)
        try:
            write_file(self.path, msgspec.json.format(msgspec.json.encode(stored)) + b"\n")
        except OSError as error:
            raise Unusable(f"can't write {self.path}: {error.strerror}") from None


def _load(path: Path) -> tuple[_Stored, Transaction]:
    with path.open("rb") as file:
        data = file.read(MAX_FILE_BYTES)
    try:
        stored = msgspec.json.decode(data, type=_Stored)
    except (ValueError, msgspec.DecodeError) as error:
        raise Unusable(f"{path} is not a request file of submit --request: {error}") from None
    transaction = decode(stored.transaction)
    if transaction is None or not transaction.approvals:
        raise Unusable(f"{path}: the transaction is damaged, or needs a later chainsim")
    return stored, transaction
