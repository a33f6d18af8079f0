"""Decides which peers may connect to a real (not simulated) node, and runs their handshake.

A peer is admitted if it has proved, in TLS, that it holds the key that is known for its name:

- A member of the *committee* (the validator set) needs its key in the newest committee.
- An *observer*, which follows the ledger without voting, must be *listed* in the node's
  configuration. It needs the listed key or, if it was a member, its last key as a member.
- The client of a *party*, such as a bank, needs the party's key in the ledger, and a release
  that can read its results.

An *epoch* is the period of one committee. In the handshake, each side first sends the proofs of the
epochs that the other lacks (PBFT rule 29). So a member that was offline while all keys changed
still learns the current committee. Only an admitted peer gets anything else, such as members'
addresses.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Annotated, Final

import msgspec

from chainsim._version import __version__
from chainsim.processes import log
from chainsim.processes.certificates import MAX_KEYS, PeerRejected, ProvenPeer
from consensus.crypto import Signer, is_weak_key
from consensus.encoding import digest_of
from consensus.messages import CertifiedState
from consensus.replica_state.configurations import Configurations
from consensus.types import Committee, NodeId
from nodes.chain_spec import ChainSpec
from nodes.client import Client
from nodes.ledger.rules import RuleSet
from nodes.ledger.store.kinds import PARTY
from nodes.ledger.versions import LATEST_RULES, RULES_V1
from nodes.observer import Observer
from nodes.validator import Validator
from scenarios.values.client_ids import client_id

MAX_EPOCHS: Final = 16
"""Epoch proofs per greeting. A node that is further behind gets the rest on reconnecting."""


class Announcement(msgspec.Struct, frozen=True):
    """The address of a validator that joined after the deployment, signed with each of its keys."""

    id: NodeId
    address: Annotated[str, msgspec.Meta(max_length=300)]
    clock_us: int
    """The time of signing; a later announcement replaces an earlier one."""
    signatures: Annotated[dict[str, bytes], msgspec.Meta(max_length=MAX_KEYS)] = {}
    """The signature of each of the validator's public keys, which are in hexadecimal."""

    def digest(self, chain: bytes) -> bytes:
        """The bytes that the signatures cover."""
        return digest_of("address", chain, self.id, self.address, self.clock_us)


class Release(msgspec.Struct, frozen=True):
    """The release of chainsim that a process runs, and the latest rules version that it knows."""

    name: Annotated[str, msgspec.Meta(pattern=r"^[ -~]{1,64}\Z")]
    rules: int


RELEASE: Final = Release(__version__, LATEST_RULES)
_CLIENT_RULES: Final = RuleSet.leader_stays.since
"""From this rules version on, an epoch's proof may have settings. A client that doesn't know them
can't verify the proof, and so accepts no result, although its requests execute."""


class Follower(msgspec.Struct, frozen=True):
    """An observer's progress, as one validator sees it."""

    key: bytes
    height: int
    is_current: bool


class Greeting(msgspec.Struct, frozen=True):
    """Handshake message after TLS. The two sides alternate, and send two each."""

    chain: bytes
    clock_us: int
    epoch: int
    """The newest epoch for which the sender has a proof."""
    ends: Annotated[tuple[CertifiedState, ...], msgspec.Meta(max_length=MAX_EPOCHS)]
    """Certified final states of the epochs from the receiver's epoch on."""
    admits: bool
    """Whether the sender knows the receiver's key."""
    notes: bytes = b""
    """Extra data for an admitted peer, which the gate passes on unread. Old releases ignore it."""
    addresses: Annotated[tuple[Announcement, ...], msgspec.Meta(max_length=1024)] = ()
    is_successor: bool = False
    """In a refusal: whether the sender's chain continues the receiver's after a recovery."""
    release: Release | None = None
    """Sent to admitted peers only. Releases up to 0.4.0 neither send nor read it."""
    followers: dict[NodeId, Follower] | None = None
    """A deployed validator's observers, for admitted peers. Releases up to 0.13.0 send none."""


class OtherNetwork(PeerRejected):
    """A peer runs another chain; it may claim, without proof, that its chain is the successor."""

    def __init__(self, peer: NodeId, *, is_successor: bool) -> None:
        super().__init__(f"{peer} belongs to another network: its genesis differs")
        self.is_successor: Final = is_successor


class Gate:
    """Tracks the peer keys that one node accepts."""

    def __init__(
        self,
        node: Validator | Client | Observer,
        spec: ChainSpec,
        listed: Mapping[NodeId, bytes],
        clock_us: Callable[[], int],
    ) -> None:
        self._node: Final = node
        self._chain: Final = spec.genesis.hash
        last = spec.genesis.predecessor
        self._predecessor: Final = last.chain if last else None
        self._drift_us: Final = spec.parameters.clock_drift_us
        self._clock_us: Final = clock_us
        self._proven: Final = Configurations(spec.genesis.committee, self._chain, spec.verifier)
        self._listed: Final = listed
        self._ledger_nodes: Final = spec.directory
        self.keys: Final = dict(listed)
        """The accepted public key of each peer."""
        self.notes_for: Callable[[NodeId], bytes] = lambda _peer: b""
        """Returns the ``notes`` to send to a peer. The node's event loop may set this callback."""
        self.on_notes: Callable[[NodeId, bytes], None] = lambda _peer, _notes: None
        """Receives the notes of an admitted peer's greeting, before any of its messages."""
        self.releases: Final[dict[NodeId, Release | None]] = {}
        """The release that each admitted peer stated in its latest handshake."""
        self.own_followers: Callable[[], dict[NodeId, Follower] | None] = lambda: None
        """Returns the ``followers`` to send. The node's event loop may set this callback."""
        self.followers: Final[dict[NodeId, dict[NodeId, Follower] | None]] = {}
        """The observers that each admitted peer stated in its latest handshake."""
        self.member_keys: Final[dict[NodeId, bytes]] = {}
        """The last key of each present or former member."""
        self._verifier: Final = spec.verifier
        self._first_parties: Final = frozenset(party.id for party in spec.genesis.parties)
        self._clients: Final[dict[str, NodeId]] = {}
        """Party -> the node id under which its client has connected."""
        self.announced: Final[dict[NodeId, Announcement]] = {}
        """The newest signed address of each validator that joined after the deployment."""
        self._observer_addrs: Final[dict[NodeId, Announcement]] = {}
        """The addresses that observers announced. They are kept because an observer that becomes a
        member stays connected, and doesn't announce its address again."""
        self.on_change: Callable[[Committee], None] = lambda _committee: None
        """Called with the newest committee, after that or an address has changed."""
        self._committee = spec.genesis.committee
        self._adopt(spec.genesis.committee)

    @property
    def committee(self) -> Committee:
        """The newest validator set for which this node has a proof."""
        if self._node.committee.epoch > self._committee.epoch:
            # The node itself has moved on. Walk through the epochs in between, so that
            # ``member_keys`` also gets the members that have joined and left meanwhile.
            while self._learn_committees(self._ends(self._proven.newest.epoch)):
                pass
            self._adopt(self._node.committee)
        return self._committee

    def relist(self) -> None:
        """Takes up the keys of the listed peers, after that mapping has changed."""
        self.keys.update({**self._listed, **self.member_keys})

    def has_right(self, peer: NodeId) -> bool:
        """Whether a peer may receive ledger data: it is a validator or a listed observer."""
        return peer in self.committee or peer in self._listed

    def admits(self, peer: ProvenPeer) -> bool:
        """Whether the peer holds the key that is currently valid for its name."""
        node = self._node
        if not self.has_right(peer.id):
            # The peer can only be a party's client. Its id is the party's name, plus a dot and a
            # suffix if a validator already has that name.
            name = peer.id.partition(".")[0]
            party = node.ledger.get(PARTY, name) if isinstance(node, Validator) else None
            # A party that joined after the genesis may use the suffix for a validator of its own
            # that this node doesn't know yet, so both spellings are accepted.
            own_validator = () if name in self._first_parties else (name,)
            ids = client_id(name, self._ledger_nodes), client_id(name, own_validator)
            if party is None or peer.id not in ids:
                return False
            if party.public_key in peer.keys:
                self._clients[name] = peer.id
            self.keys[peer.id] = party.public_key
        key = self.keys.get(peer.id, b"")
        # Anybody can prove in TLS that it holds a weak key.
        return peer.id != node.id and key in peer.keys and not is_weak_key(key)

    def refuses_release_of(self, peer: NodeId) -> bool:
        """Whether the peer is a client whose release is too old to read its results; logs it."""
        node = self._node
        if peer not in self.releases or self.has_right(peer) or not isinstance(node, Validator):
            return False
        release = self.releases[peer] or Release("0.4.0 or earlier", RULES_V1)
        if not release.rules < _CLIENT_RULES <= node.ledger.rules_version:
            return False
        log.warning("client-outdated", peer=peer, release=release.name)
        return True

    def client_of(self, party: str) -> NodeId:
        """The node id of a party's client."""
        nodes = self._committee.ids if party in self._committee else self._ledger_nodes
        return self._clients.get(party) or client_id(party, nodes)

    def announce(self, address: str, signers: Sequence[Signer]) -> None:
        """Adds this node's signed address to its handshake messages."""
        unsigned = Announcement(self._node.id, address, self._clock_us())
        signed = {
            signer.public_key.hex(): signer.sign(unsigned.digest(self._chain))
            for signer in signers[-MAX_KEYS:]
        }
        self.announced[unsigned.id] = msgspec.structs.replace(unsigned, signatures=signed)

    def greeting(self, peer: ProvenPeer, heard: Greeting | None) -> Greeting:
        """Builds the next handshake message, with proofs of the epochs that the peer lacks."""
        admits = self.admits(peer) and not self.refuses_release_of(peer.id)
        ends = () if heard is None else self._ends(heard.epoch)
        epoch, notes = self._proven.newest.epoch, self.notes_for(peer.id) if admits else b""
        addresses = tuple(self.announced.values()) if admits else ()
        release, clock_us = RELEASE if admits else None, self._clock_us()
        followers = self.own_followers() if admits else None
        return Greeting(
            self._chain, clock_us, epoch, ends, admits, notes, addresses, False, release, followers
        )

    def refusal(self, heard: Greeting) -> Greeting:
        """The handshake reply that rejects a peer of another network, hiding this chain's id."""
        follows = heard.chain == self._predecessor
        return Greeting(b"", 0, 0, (), admits=False, is_successor=follows)

    def on_greeting(self, peer: ProvenPeer, greeting: Greeting) -> None:
        """Learns the committees that a peer's greeting proves. Raises ``PeerRejected``."""
        if greeting.chain != self._chain:
            raise OtherNetwork(peer.id, is_successor=greeting.is_successor)
        self._learn_committees(greeting.ends)
        if greeting.addresses and self.admits(peer):
            self._learn_addresses(greeting.addresses)
            if peer.id not in self._committee:
                its_addresses = (address for address in greeting.addresses if address.id == peer.id)
                self._observer_addrs.update((address.id, address) for address in its_addresses)
        if greeting.admits and self.admits(peer):
            self.releases[peer.id] = greeting.release
            self.followers[peer.id] = greeting.followers
            self.on_notes(peer.id, greeting.notes)
        ahead_us = greeting.clock_us - self._clock_us()
        if ahead_us > self._drift_us and self.admits(peer):
            log.warning("clocks-differ", peer=peer.id, its_lead_ms=ahead_us // 1000)

    def _learn_addresses(self, addresses: tuple[Announcement, ...]) -> None:
        """Keeps each member's newest address, if the member's current key signed it."""
        for address in addresses:
            known = self.announced.get(address.id)
            if address.id not in self._committee or address.id == self._node.id:
                continue
            if known is not None and known.clock_us >= address.clock_us:
                continue
            key = self._committee.public_key(address.id)
            signature = address.signatures.get(key.hex(), b"")
            if self._verifier.verify(key, address.digest(self._chain), signature):
                self.announced[address.id] = address
                self.on_change(self._committee)

    def _ends(self, epoch: int) -> tuple[CertifiedState, ...]:
        """The signed states that end each epoch from ``epoch`` on, and name the next committee."""
        if not isinstance(self._node, Validator):
            return ()
        states = self._node.full.states_since(max(0, epoch))
        return tuple(end for end in states if end.state.epoch > epoch)[:MAX_EPOCHS]

    def _learn_committees(self, ends: tuple[CertifiedState, ...]) -> bool:
        """Adopts each next validator set whose proof is valid; returns whether any was adopted."""
        proven = self._proven
        before = proven.newest
        for end in ends:
            if end.state.epoch != proven.newest.epoch + 1:
                continue
            if len(end.proof) > proven.newest.n or not proven.is_valid(end):
                break
            proven.learn(end)
            self._adopt(proven.newest)
        return proven.newest is not before

    def _adopt(self, committee: Committee) -> None:
        if committee.epoch >= self._committee.epoch:
            self._committee = committee
            self.member_keys.update((member.id, member.public_key) for member in committee.members)
            self.keys.update(self.member_keys)
            self._learn_addresses(tuple(self._observer_addrs.values()))
            self.on_change(committee)
