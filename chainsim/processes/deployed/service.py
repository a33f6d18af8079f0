"""``chainsim node``: runs one deployed validator until SIGTERM or SIGINT.

The base classes (the *driver*) connect the consensus code to sockets, files and the clock. Their
*gate* decides which peers may connect. ``Service`` adds what a long-running process needs: a log,
metrics, answers to queries and retries on a full disk. It also stops for good if its *vote log*,
the record of what it has signed, proves to be outdated, as after restoring a backup.
"""

import logging
import signal
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

import msgspec
import trio

from chainsim.processes import log
from chainsim.processes.deployed import monitoring, queries, releases
from chainsim.processes.deployed.candidates import Followers
from chainsim.processes.deployed.diagnosis import WITHOUT_QUORUM, checked_records, shared_settings
from chainsim.processes.deployed.driver import amnesia
from chainsim.processes.deployed.folder import DATA, NODE_KEY, SETTINGS, Folder, Unusable, address
from chainsim.processes.deployed.own_votes import OwnVotes, Signed
from chainsim.processes.driver import Role
from chainsim.processes.files import OUTDATED, replace_file
from chainsim.processes.gate import RELEASE
from chainsim.processes.journal import Journal
from chainsim.support.exit_codes import DISK_FULL
from chainsim.trace.records import Accused, Executed, Installed, NodeChanged, Reached, Record
from consensus.effects import Broadcast, Effect, Send
from consensus.encoding import encode
from consensus.events import Event
from consensus.messages import Message, Request, Status
from consensus.records import MutedRecord
from consensus.replica_state.observers import Observers
from consensus.types import NodeId
from nodes.ledger.request_checks.unknown_rules import UnknownRules
from nodes.repair import Repair, ReplayDiffers
from nodes.validator import BLOCKS_KEPT, Validator
from nodes.wal import decode_or_none

RETRY_S: Final = 1.0
"""Delay between attempts to write to a full disk."""
REREAD_S: Final = 1.0
"""Interval for rereading the list of observers (nodes that get blocks, but don't vote) from
``peers.toml``."""
_LEVELS: Final = {
    "new-view-entered": logging.INFO,
    "epoch-entered": logging.INFO,
    "view-change-started": logging.WARNING,
    "disk-repaired": logging.WARNING,
    "state-piece-refused": logging.WARNING,
    "halted": logging.ERROR,
}
"""The log level of each protocol event that matters to operators; the others get ``debug``."""


def validator_role(folder: Folder) -> Role:
    """Builds the validator of a deployment folder, with its keys. Raises ``Unusable``."""
    # A validator is *muted* if it has stopped voting after a miscalculation. If that happened under
    # release 0.4.0 or earlier, ``Repair`` may correct its disk at boot, and let it vote again.
    is_muted = any(isinstance(record, MutedRecord) for record in checked_records(folder)[0])
    repair = Repair(
        is_muted_by_earlier_release=is_muted and releases.is_muted_by_earlier_release(folder)
    )
    signers, rewrite_after = folder.signers(NODE_KEY), folder.scenario.disk.rewrite_after
    spec = msgspec.structs.replace(folder.spec, observers=Observers(folder.observers))
    validator = Validator(folder.id, spec, signers, rewrite_after=rewrite_after, repair=repair)
    return Role(validator, signers, spec, folder.observers)


class _Notes(msgspec.Struct):
    """Data that one validator sends another in the handshake of a connection."""

    settings: dict[str, str]
    """The sender's settings that should be the same on all validators, by name."""
    vote: bytes
    """The latest vote that the sender has seen from the receiver, encoded; empty if there is none.
    A receiver whose own vote log lacks this vote knows that the log is outdated."""


_NOTES: Final = msgspec.msgpack.Decoder(_Notes)


class Service(monitoring.Monitored):
    """A deployed validator that logs, serves metrics, and retries writes to a full disk."""

    def __init__(self, folder: Folder, role: Role, journal: Journal) -> None:
        super().__init__(folder, role, journal)
        self._votes: Final = OwnVotes(role, self._found.log)
        self._settings: Final = shared_settings(folder)
        self.differing = {}
        self.outdated = ""
        """Empty, or a sentence on why the vote log is outdated. Once this is set, the validator
        handles no events and sends no messages, because it could contradict its earlier votes."""
        self._ends: Final = trio.CancelScope()
        """Cancelled to stop the validator without a signal."""
        self.gate.notes_for, self.gate.on_notes = self._notes_for, self._on_notes
        self.counts = Counter()
        self.blocked = 0
        self.waits = monitoring.RequestWaits(self.validator, self.now_us)
        self._followers: Final = Followers(self, self.validator)
        """Tracks the height that each observer has reached."""
        self.gate.own_followers = self._followers.report

    def start(self, nursery: trio.Nursery) -> None:
        super().start(nursery)
        nursery.start_soon(self._followers.run)
        nursery.start_soon(self.waits.run)
        nursery.start_soon(self._reread_observers)

    async def _reread_observers(self) -> None:
        """Applies edits of the observers in ``peers.toml`` while the validator runs. A restart
        would halt the network if its quorum depends on this validator."""
        observers, logged = self.folder.observers, ""
        while True:
            await trio.sleep(REREAD_S)
            try:
                listed = self.folder.read_observers()
            except Unusable as error:
                if str(error) != logged:
                    log.warning("peers-unreadable", reason=str(error))
                logged = str(error)
                continue
            logged = ""
            if listed != observers:
                observers.clear()  # in place, because the gate and the replica share it
                observers.update(listed)
                self.gate.relist()
                self._record_access()
                log.info("observers-changed", observers=",".join(listed))

    async def live(self) -> None:
        """Listens and runs the validator until SIGTERM or SIGINT, then shuts down cleanly."""
        settings, node = self.folder.settings, self.validator
        with trio.open_signal_receiver(signal.SIGTERM, signal.SIGINT) as signals:
            async with trio.open_nursery() as nursery:
                listeners = await self._listen("listen")
                nursery.start_soon(trio.serve_listeners, self.endpoint.answer, listeners)
                if settings.metrics:
                    answer = monitoring.Monitor(self).answer
                    nursery.start_soon(trio.serve_listeners, answer, await self._listen("metrics"))
                self.start(nursery)
                log.info(
                    "started",
                    listen=settings.listen,
                    metrics=settings.metrics,
                    height=node.ledger.height,
                    release=RELEASE.name,
                )
                with self._ends:
                    signum = await anext(signals)
                nursery.cancel_scope.cancel()
            self.stop()
            if self.outdated:
                raise amnesia(self.folder, self.id, self.outdated)
            log.info("stopped", signal=signal.Signals(signum).name, height=node.ledger.height)

    def boot(self, at_us: int) -> None:
        super().boot(at_us)
        if self.validator.repair is not None:
            releases.log_repair(self.validator.repair)

    def _handle(self, event: Event) -> list[Effect]:
        """Passes an event to the validator. Raises ``Unusable`` if the validator can't go on.
        Nothing is then written or sent for the event, as if the process had been killed before
        it."""
        try:
            return super()._handle(event)
        except UnknownRules as error:
            log.error("rules-unknown", release=RELEASE.name, reason=str(error))
            raise Unusable(f"{self.id} has stopped: {error}") from None
        except ReplayDiffers as error:
            raise Unusable(
                f"{self.folder.path / DATA}: {error}. Delete that folder, and give {self.id} "
                f"another key: chainsim node {self.folder.quoted} --new-key. {WITHOUT_QUORUM}"
            ) from None

    def stop(self) -> None:
        """Stops the validator. On a full disk, it drops unsynced writes, as a kill would."""
        try:
            super().stop()
        except OSError as error:
            if error.errno not in DISK_FULL:
                raise
            remedy = "free some space and start it again; nothing that it has confirmed is lost"
            log.error(
                "disk-full", folder=str(self.folder.path), reason=error.strerror, remedy=remedy
            )

    async def take(self, sender: str, payload: bytes) -> None:
        """Handles a received payload, which is either a query or a protocol message."""
        if payload.startswith(queries.MARK):
            await queries.respond(self, sender, payload)
        else:
            await super().take(sender, payload)

    async def _listen(self, setting: str) -> list[trio.SocketListener]:
        """Opens TCP listeners at the address in ``setting``, which is "listen" or "metrics"."""
        where = f"{self.folder.path / SETTINGS}: {setting}"
        listen_at = address(getattr(self.folder.settings, setting), where)
        try:
            return await trio.open_tcp_listeners(listen_at.port, host=listen_at.host)
        except OSError as error:
            remedy = "name an address of this machine, and a free port"
            raise Unusable(f"{where}: can't use {listen_at} ({error.strerror}); {remedy}") from None

    def _notes_for(self, peer: NodeId) -> bytes:
        """Returns the handshake data for a peer: ``_Notes`` for a node, and the version of the
        ledger's rules for a client."""
        if not self.gate.has_right(peer):
            return bytes([self.validator.ledger.rules_version])
        vote = self._votes.latest_of(peer, self.validator.chain.last(BLOCKS_KEPT))
        return encode(_Notes(self._settings, b"" if vote is None else encode(vote)))

    def _on_notes(self, peer: NodeId, data: bytes) -> None:
        """Handles a peer's handshake data. Warns of settings that differ from ours, and stops if
        the peer has seen a vote of ours that our vote log lacks."""
        notes = decode_or_none(data, _NOTES) if self.gate.has_right(peer) else None
        if notes is None:
            self.archivists.discard(peer)
            self.differing.pop(peer, None)
            return
        self.archivists.add(peer)  # every validator that sends notes also keeps a block archive
        ours, theirs = self._settings, notes.settings
        names = sorted(name for name in ours | theirs if ours.get(name) != theirs.get(name))
        if names != self.differing.get(peer):  # don't repeat the warnings at each reconnection
            for name in names:
                here, there = ours.get(name, "default"), theirs.get(name, "default")
                log.warning("settings-differ", peer=peer, setting=name, here=here, there=there)
        self.differing[peer] = names
        if isinstance(vote := decode_or_none(notes.vote, self._protocol.decoder), Signed):
            self._on_evidence(self._votes.evidence(peer, [vote]))

    def _received(self, sender: NodeId, message: Message, size: int) -> None:
        # A client that connected before the rules were upgraded stays connected, so that it gets
        # the results of its earlier requests.
        if type(message) is Request and self.gate.refuses_release_of(sender):
            return
        self._on_evidence(self._votes.on_received(sender, message))
        if type(message) is Status:
            self._followers.on_status(sender, message.executed)
        super()._received(sender, message, size)

    def _on_evidence(self, evidence: str) -> None:
        """Stops the validator permanently if ``evidence`` is not empty. It is a sentence that says
        why the vote log must be outdated, and is saved to a file for later starts."""
        if evidence and not self.outdated:
            self.outdated = evidence
            self._outgoing.clear()
            log.error("vote-log-outdated", reason=evidence)
            with suppress(OSError):  # on a full disk, peers show the evidence at the next start
                replace_file(self.folder.path / DATA / self.id / OUTDATED, evidence.encode())
            self._ends.cancel()

    async def _step(self, event: Event) -> None:
        if not self.outdated:
            await super()._step(event)

    def _send(self, effect: Send | Broadcast) -> None:
        if self.outdated:
            return
        if isinstance(effect.message, Signed) and effect.message.sender == self.id:
            self._votes.on_signed(effect.message)
        super()._send(effect)

    async def _store(self, work: Callable[[], None], *, slow: bool = True) -> None:
        """Retries a write while the disk is full. Meanwhile the validator is silent, because
        messages wait for the writes that they depend on, and its trace shows it as paused."""
        is_blocked = False  # whether this write is counted in ``self.blocked``
        while True:
            try:
                await super()._store(work, slow=slow)
                break
            except OSError as error:
                if error.errno not in DISK_FULL:
                    raise
                if not self.blocked:
                    log.error("disk-full", folder=str(self.folder.path), reason=error.strerror)
                    self._record(NodeChanged(self.now_us(), self.id, "paused"))
            if not is_blocked:
                self.blocked += 1
                is_blocked = True
            await trio.sleep(RETRY_S)
        if is_blocked:
            self.blocked -= 1
        if is_blocked and not self.blocked:
            log.info("disk-writable")
            self._record(NodeChanged(self.now_us(), self.id, "resumed"))

    def _record(self, record: Record) -> None:
        """Writes a trace record, and derives the operator's log and the counters from it."""
        super()._record(record)
        match record:
            case Executed(replayed=False):
                self.counts["transactions"] += record.transactions
                hash_, count = record.header_hash[:8].hex(), record.transactions
                log.info("block", height=record.sequence, transactions=count, hash=hash_)
            case Installed(replayed=False):
                log.info("state-fetched", height=record.sequence, hash=record.header_hash[:8].hex())
            case Reached():
                self.counts[record.event] += 1
                emit = partial(log.event, _LEVELS.get(record.event, logging.DEBUG), record.event)
                emit(view=record.view, sequence=record.sequence or "", cause=record.cause)
            case Accused():
                self.counts["misbehaviour"] += 1
                log.error("misbehaviour", culprit=record.culprit, kind=record.kind)
