"""The state that the nodes of a user's protocol share in one run: process, tokens and transcript.

A user's consensus protocol runs in a *child* process, which is sent events and answers each with a
list of effects. If the protocol is a Python ``Node`` class, an ``ObjectHost`` in this process
stands in for the child. The protocol never sees requests, only *tokens*: short strings that each
stand for a batch of them. The *transcript* of events and answers is replayed to check for
determinism.
"""

import weakref
from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import closing
from typing import Final, NoReturn

from chainsim.users_protocols.external import commands, determinism, wire
from chainsim.users_protocols.external.child import Child, ChildFailure, difference
from chainsim.users_protocols.external.forging import Grammar
from chainsim.users_protocols.external.host import ObjectHost
from chainsim.users_protocols.external.node_class import allows_skipping
from consensus.declaring.external import TOKEN, Packet, command_of, packet_type, token_of
from consensus.declaring.lookup import declaration_of
from consensus.effects import Effect
from consensus.encoding import digest_of
from consensus.messages import Batch, Message
from consensus.types import Digest, NodeId, Sequence, View
from nodes.byzantine.forging.signed_parts import Layout

TRANSCRIPT_BYTES: Final = 1 << 25
"""The determinism check replays at most this many bytes from the start of a run."""
CHECK_EVERY: Final = 16
"""Of the passing runs in a process, the first and then every 16th are checked for determinism."""
MAX_KINDS: Final = 100
"""The number of message kinds that a run tells apart. Any more are shown as plain packets."""
NOTES_DIFFER: Final = (
    "the protocol's notes are not deterministic, though all its other answers were repeated"
)
SEEMS_DISKLESS: Final = (
    "a node restarted in this run, but no node wrote to its disk. If the protocol has no disk, "
    'declare has_disk = False (an external process: the feature "diskless"); sweeps then leave '
    "crashed nodes down"
)

Exchange = tuple[wire.Event, list[wire.Effect], str, int | None]
"""(an event, the child's answer, what it wrote to stderr meanwhile, ``ObjectHost.deferred`` or None
for a real child process)."""

_runs: Final[Counter[str]] = Counter()
"""The number of finished runs of each protocol in this process."""
_line_by_line: Final[set[str]] = set()
"""The protocols whose transcripts must be replayed line by line, because a bulk replay failed."""
_repeated_elsewhere: Final[set[tuple[str, bool]]] = set()
"""(``Node`` class, whether the run failed) for the runs that a new process has already replayed."""
DETERMINISM_GAPS: Final[dict[str, str]] = {}
"""Protocol -> the reason why its determinism couldn't be checked in a new process; "" if it was."""


class Session:
    """One run of an external protocol. The child starts with the first event."""

    def __init__(
        self, protocol: str, seed: int, note: Callable[[NodeId, int, View, str], list[Effect]]
    ) -> None:
        """The callback ``note`` traces a log line, given its node, local time, term and text."""
        commands.require_allowed(protocol)
        self._protocol: Final = protocol
        self._seed: Final = seed
        self.note: Final = note
        self.hostile: frozenset[NodeId] = frozenset()
        """The Byzantine validators, whose panics and misuse are no failures of the protocol."""
        self.altering: frozenset[NodeId] = frozenset()
        """The Byzantine validators that may alter their messages to themselves. Those messages must
        therefore go through the network, instead of being delivered directly."""
        self.batches: Final[dict[str, Batch]] = {}
        """The batch of each submitted token."""
        self.submissions: Final[list[tuple[int, NodeId, Batch]]] = []
        """The local time, node and batch of each submission."""
        self.sizes: Final[dict[str, int]] = {}
        """The size in bytes of each token's requests."""
        self.undecided: Final[dict[Digest, Batch]] = {}
        """With the feature ``mempool``: the honest nodes' batch for each waiting request."""
        self.log: Final[dict[Sequence, str | None]] = {}
        """The token of the first honest decision at each index."""
        self.exchanges: list[Exchange] | None = None
        """The exchanges that a debugging tool has not collected yet; None if no tool is
        watching."""
        self._boots: Final[Counter[NodeId]] = Counter()
        self._has_written = False
        self._examined: Final[set[str]] = set()
        self._kinds: Final[dict[str | None, type[Packet]]] = {}
        self._transcript: Final[list[tuple[bytes, bytes]]] = []
        self._transcript_bytes = 0
        self.host: Final = ObjectHost(protocol) if command_of(protocol) is None else None
        """The objects of a ``Node`` class, in the place of the child; None for a command."""
        self.allows_skipping: Final = allows_skipping(protocol)
        self.on_invariant: Callable[[NodeId, int, str], None] | None = None
        """Traces a test of the host's invariant, given its node, local time and any violation."""
        self.take_census: Callable[[], Iterable[Message]] = tuple
        """Lists the messages that were sent, and neither handled nor lost so far."""
        self._grammar: Grammar | None = None
        self._child: Child | None = None
        self._release: weakref.finalize[[Child], Session] | None = None

    @property
    def child(self) -> Child | ObjectHost:
        if self.host is not None:
            return self.host
        if self._child is None:
            assert self._release is None, "the run is over"
            self._child = commands.acquire(self._protocol)
            self._release = weakref.finalize(self, commands.release, self._child)
        return self._child

    @property
    def seems_diskless(self) -> bool:
        """Whether an honest node has restarted, and no node has written to its declared disk."""
        restarted = {node for node, boots in self._boots.items() if boots > 1} - self.hostile
        return bool(restarted) and not self._has_written and declaration_of(self._protocol).has_disk

    def new_instance(self, node: NodeId) -> tuple[int, int]:
        """The number and the 32-bit random seed of a node's next instance."""
        self._boots[node] += 1
        digest = digest_of("instance", str(self._seed), node, self._boots[node])
        return self._boots.total(), int.from_bytes(digest[:4], "big")

    def token_of(self, batch: Batch) -> str:
        """Register a batch of requests, and return the token by which the protocol refers to it."""
        token = token_of(batch.digest)
        self.batches[token] = batch
        self.sizes[token] = sum(request.wire_size for request in batch.requests)
        return token

    def digest_of(self, token: str) -> Digest | None:
        """The digest of a token's batch; None if the token was never submitted."""
        batch = self.batches.get(token)
        return None if batch is None else batch.digest

    def fail(self, kind: str, what: str, node: NodeId) -> NoReturn:
        """End the run, because the protocol did ``what`` in its last handler."""
        self.child.fail(kind, f"at node {node} {what}")

    def rivals_in(self, packet: Packet) -> dict[str, str]:
        """Map each token in a packet to a conflicting one that a Byzantine sender can put in its
        place: a new batch with the same requests, but another time and proposer."""
        return {
            token: self.token_of(Batch(batch.time_us + 1, batch.requests, packet.sender))
            for token in TOKEN.findall(packet.data.decode(errors="replace"))
            if (batch := self.batches.get(token))
        }

    def keep_types(self, packet: Packet, ids: tuple[NodeId, ...]) -> None:
        """Learn the field types of a ``Node``'s genuine packet, and attach a test to the packet
        that admits only forgeries with known types."""
        if self.host is None or not self.altering:
            return
        if self._grammar is None:
            self._grammar = Grammar(self.host.codec, Layout(packet.signer_keys, ids), self.batches)
        self._grammar.learn(packet.data)
        packet.__dict__["admits"] = self._grammar.admits

    def packet_type(self, kind: str | None) -> type[Packet]:
        """The ``Packet`` subclass for the protocol's messages of this ``kind``."""
        if kind not in self._kinds and len(self._kinds) < MAX_KINDS:
            self._kinds[kind] = packet_type((kind or "").strip())
        return self._kinds.get(kind, Packet)

    def missing_fields(self, packet: Packet) -> str:
        """Name the fields that a packet declares mutable but lacks; checks one packet per kind."""
        if packet.KIND in self._examined:
            return ""
        self._examined.add(packet.KIND)
        values = packet.mutable_values()
        return ", ".join(name for name in packet.mutable if name not in values)

    def ask(self, event: wire.Event) -> list[wire.Effect]:
        """Give the child an event and return its effects. Raises ``ChildFailure``."""
        child, line = self._child or self.child, wire.ENCODER.encode(event)
        effects: list[wire.Effect] = []
        try:
            answer = child.exchange(line)
            if answer != b"[]":
                effects = child.decode(wire.EFFECTS, answer)
        finally:
            if self.exchanges is not None:
                deferred = self.host.deferred(event.instance) if self.host else None
                self.exchanges.append((event, effects, child.take_stderr(), deferred))
        if not self._has_written:
            self._has_written = any(
                type(effect) in (wire.Write, wire.Replace) for effect in effects
            )
        if self._transcript_bytes < TRANSCRIPT_BYTES:
            self._transcript_bytes += len(line) + len(answer)
            self._transcript.append((line, answer))
        return effects

    def check_invariant(self, node: NodeId, event: wire.Event) -> None:
        """Test the invariant of a ``Node`` class, if ``event`` may have changed an honest node."""
        if self.host is None or not self.host.has_invariant or self.on_invariant is None:
            return
        if node in self.hostile or type(event) is wire.Synced:
            return
        violation = self.host.invariant_violation(self.hostile)
        self.on_invariant(node, event.now_us, violation)
        if violation:  # report only the first, because the wrong state usually persists
            self.on_invariant = None

    def check_determinism(self, *, has_failed: bool, must_return: bool) -> str:
        """Replay the run's events in a new process, and raise ``ChildFailure`` if it answers
        differently. If only its log lines (*notes*) differ, return a warning instead.

        With ``must_return``, every difference gives only a warning, so that an exception can't hide
        a violation that the run has found. Every failed run is checked, because its author will
        want to replay it; passing runs are only sampled.
        """
        _runs[self._protocol] += 1
        if not has_failed and _runs[self._protocol] % CHECK_EVERY != 1:
            return ""
        DETERMINISM_GAPS.setdefault(self._protocol, "")
        try:
            if self.host is not None:
                self._check_node_determinism(self.host, has_failed=has_failed)
                return ""
            return "" if self._repeats_in_bulk() else self._repeat()
        except ChildFailure as failure:
            if not must_return:
                raise
            return f"nondeterminism, so a replay may differ: {' '.join(str(failure).split())}"

    def _check_node_determinism(self, host: ObjectHost, *, has_failed: bool) -> None:
        determinism.check_in_process(host, self._transcript)
        # Starting Python is slow, so a new process replays only one passing and one failing run.
        if (self._protocol, has_failed) not in _repeated_elsewhere:
            if reason := determinism.check_in_new_process(host, self._transcript):
                DETERMINISM_GAPS[self._protocol] = reason
            _repeated_elsewhere.add((self._protocol, has_failed))

    def _repeats_in_bulk(self) -> bool:
        """Whether a new child that gets all events at once gives the same answers. False proves
        nothing; ``_repeat`` must then decide."""
        if self._protocol in _line_by_line:
            return False
        with closing(commands.acquire(self._protocol, fresh=True)) as second:
            if second.repeats(self._transcript):
                return True
        _line_by_line.add(self._protocol)
        return False

    def _repeat(self) -> str:
        """Replay the transcript line by line. Returns a warning or "", or raises
        ``ChildFailure``."""
        warning = ""
        with closing(commands.acquire(self._protocol, fresh=True)) as second:
            for line, answer in self._transcript:
                again = second.exchange(line)
                if again == answer:
                    continue
                second.decode(wire.EFFECTS, again)  # fails if it is malformed
                if wire.without_notes(again) != wire.without_notes(answer):
                    second.fail(
                        "nondeterminism",
                        "is not deterministic: a new process answered the same events differently. "
                        "Look for clocks, unseeded randomness, map order and state kept by reset",
                        *difference(answer, again),
                    )
                warning = NOTES_DIFFER
        return warning

    def close(self) -> None:
        """Return the child process to the pool, for the next run."""
        self._child = None
        if self._release is not None:
            self._release()
