"""The *origin* of a stored chain: its genesis, and the other facts that verification starts from.

The origin is the only row of the table ``origin``. A ``Declaration`` describes a protocol's
messages; an *opaque* protocol is one whose messages chainsim can't read.
"""

import zlib
from collections.abc import Callable, Mapping
from typing import NamedTuple

import msgspec

from chainsim.chain.database import Database
from chainsim.chain.later_genesis import later_release_hint
from chainsim.chain.packing import decompress_capped
from chainsim.chain.schema import Row
from consensus.crypto import SCHEMES, FastScheme, Scheme, Verifier
from consensus.declaration import Declaration
from consensus.declaring.lookup import PROTOCOLS, declaration_of
from consensus.encoding import digest_of, encode
from consensus.messages import Vote
from nodes.ledger.genesis import Genesis


class Origin(msgspec.Struct, frozen=True, kw_only=True):
    """Describes a chain well enough to verify it without the code of its protocol."""

    genesis: Genesis
    protocol: str
    """The protocol's name. It may name any module, so a reader never imports it."""
    signatures: str
    """The name of the signature scheme."""
    vote_type: str | None
    """The message type of the votes that decide a block. It is empty if the protocol shows no
    signed votes, and None if only the protocol's own code knows what its votes sign."""
    evidence_rules: str | None
    """The built-in protocol whose rules for evidence of misbehaviour apply to this chain, if
    any."""
    is_seeded: bool
    """Whether the keys derive from a scenario's seed, so that anyone can sign with them."""
    fast_keys: tuple[bytes, ...] = ()
    """The secret keys, if the chain uses ``fast``: a cheap simulated scheme that needs them to
    verify."""
    later_release: str = ""
    """A hint to append to errors if a later release seems to have written the genesis."""
    code_doubts: Callable[[Genesis], str] | None = None
    """Says which of the loaded contracts may differ from the code that made the chain, if any."""

    def verifier(self) -> Verifier:
        if self.signatures == FastScheme.name:
            return FastScheme(self.fast_keys).verifier()
        return SCHEMES[self.signatures]().verifier()


class Extent(NamedTuple):
    """The size of a chain when it was written, so that verification can notice lost rows.

    Checkpoints are counted because a gap among them proves nothing: some never get a quorum.
    """

    blocks: int
    tip: int
    """The last block's height; more than ``blocks`` if the chain has a gap."""
    checkpoints: int


def build_origin(
    genesis: Genesis, protocol: str, declared: Declaration, scheme: Scheme, *, is_seeded: bool
) -> Origin:
    """The origin of a chain that runs the protocol with this name and declaration."""
    return Origin(
        genesis=genesis,
        protocol=protocol,
        signatures=scheme.name,
        vote_type=_vote_type(declared),
        evidence_rules=_evidence_rules(protocol, declared),
        is_seeded=is_seeded,
        fast_keys=scheme.secrets() if isinstance(scheme, FastScheme) else (),
    )


def _vote_type(declared: Declaration) -> str | None:
    if declared.opaque:
        return ""
    # The last kind of vote decides. Its signed bytes are known unless it overrides ``body``.
    vote = declared.votes[-1]
    return vote.TYPE if vote.body is Vote.body else None


def _evidence_rules(protocol: str, declared: Declaration) -> str | None:
    if protocol in PROTOCOLS:
        return protocol
    for name in PROTOCOLS:
        built_in = declaration_of(name)
        if (built_in.messages, built_in.evidence) == (declared.messages, declared.evidence):
            return name
    return None


def origin_row(origin: Origin, extent: Extent, meta: Mapping[str, str]) -> Row:
    """The only row of the table ``origin``."""
    row = (
        zlib.compress(msgspec.json.encode(origin.genesis), level=1),
        origin.protocol,
        origin.signatures,
        origin.vote_type,
        origin.evidence_rules,
        int(origin.is_seeded),
        encode(origin.fast_keys),
        *extent,
    )
    return (*row, _checksum(row, meta))


def _checksum(row: Row, meta: Mapping[str, str]) -> str:
    """A hash of the descriptions that no signature covers. It shows damage, but not forgery."""
    return digest_of("origin", row, sorted(meta.items())).hex()


def read_origin(database: Database) -> Origin | None:
    """The chain's origin; None if a release before 0.12.0 stored it. Raises ``ValueError``."""
    if not database.columns("origin"):
        return None
    try:
        [(*row, checksum)] = database.rows("origin")
        meta: dict[str, str] = dict(database.rows("meta"))
        if checksum != _checksum(tuple(row), meta):
            raise ValueError
        read_extent(database)  # raises if those columns have the wrong types
        return _decode_origin(tuple(row), meta.get("chain"))
    except ValueError, TypeError, OverflowError, RecursionError:
        raise ValueError("the table origin or meta was changed after it was written") from None


def _decode_origin(row: Row, chain_id: str | None) -> Origin:
    packed, protocol, signatures, vote_type, evidence_rules, is_seeded, fast_keys, *_ = row
    if signatures not in SCHEMES or evidence_rules not in (None, *PROTOCOLS):
        raise ValueError
    text = decompress_capped(packed)
    genesis = msgspec.json.decode(text, type=Genesis)
    has_own_hash = genesis.hash.hex() == chain_id
    return Origin(
        genesis=genesis,
        later_release="" if has_own_hash else later_release_hint("the genesis", text),
        protocol=str(protocol),
        signatures=signatures,
        vote_type=vote_type and str(vote_type),
        evidence_rules=evidence_rules,
        is_seeded=bool(is_seeded),
        fast_keys=msgspec.msgpack.decode(fast_keys, type=tuple[bytes, ...]),
    )


def read_extent(database: Database) -> Extent:
    """The recorded size of a chain whose origin ``read_origin`` has accepted."""
    [row] = database.rows("origin", Extent._fields)
    return msgspec.convert(row, Extent)
