"""Runs one real replica for the model checker, with a simple clock, timers and no real ledger.

The host feeds the replica the events that the search chooses. It records what the replica sends,
prepares and executes, and notices violations that show in one replica alone. A *slot* is the place,
such as (view, sequence), for which an honest replica signs only one message of a type.
"""

from typing import Any, Final, NamedTuple

import msgspec

import nodes.host
from chainsim.explore.exhaust.bound import Bound, Setting
from consensus.checkpoint_state import CheckpointState
from consensus.declaring.lookup import declaration_of, find_protocol
from consensus.effects import Broadcast, Deliver, Effect, Milestone, Report, Send, TimerKey
from consensus.encoding import digest_of
from consensus.events import Boot, Event, Executed, Receive, TimerFired
from consensus.messages import BatchReply, Checkpoint, FetchBatch, Message
from consensus.protocol import Environment
from consensus.types import ZERO_DIGEST
from nodes.mempool import Mempool

DEADLINES: Final = ("request", "new-view")
"""The names of the timers that the search may fire."""

Sent = tuple[Message, tuple[str, ...]]
"""A message and its receivers."""


class Facts(NamedTuple):
    """The digests that one replica prepared and executed; compared between replicas for safety."""

    prepared: dict[tuple[int, int], bytes]
    """The prepared digest for each (view, sequence)."""
    executed: tuple[bytes, ...]
    """The digests of the executed batches, in order."""


def clash(one: Facts, other: Facts) -> tuple[str, str] | None:
    """The property that two honest replicas violate together, and how; None if there is none."""
    for height, (here, there) in enumerate(zip(one.executed, other.executed, strict=False), 1):
        if here != there:
            return "agreement", f"different batches are executed at {height}"
    for (view, sequence), digest in one.prepared.items():
        if other.prepared.get((view, sequence), digest) != digest:
            return "one-prepared-digest", f"two digests are prepared at ({view}, {sequence})"
    return None


class ReplicaHost:
    """Boots one honest replica, feeds it events, and records its messages and decisions."""

    def __init__(self, bound: Bound, setting: Setting, name: str) -> None:
        self.name: Final = name
        self._bound: Final = bound
        self._setting: Final = setting
        self.pool: Final = Mempool()
        declared = declaration_of(setting.protocol)
        self._signed_once: Final[tuple[type[Message], ...]] = (
            declared.proposal,
            *declared.votes,
            *declared.changes,
            Checkpoint,
        )
        """Message types that an honest replica signs at most once per slot (PBFT rule 24)."""
        self._delivered: Final[tuple[type[Message], ...]] = (
            *self._signed_once,
            FetchBatch,
            BatchReply,
        )
        """Message types that the search delivers. It leaves out requests, which replicas get at the
        start. It also leaves out STATUS, which only causes resends: the search can deliver a sent
        message at any later time anyway."""
        self.replica: Final[Any] = find_protocol(setting.protocol)(
            Environment(
                id=name,
                chain=setting.chain,
                committee=declaration_of(setting.protocol).as_followed(setting.committee),
                signer=setting.keys.validator(name),
                verifier=setting.verifier,
                parameters=setting.parameters,
                pool=self.pool,
                tuning=setting.tuning,
                keeps_leader=lambda: False,  # This host has no ledger, and so no later epoch.
            )
        )
        self.now_us = 0
        self.fired = 0
        """The number of timers that have fired."""
        self._effect_host: Final = nodes.host.EffectHost(nodes.host.Disk())
        """Applies effects in order. Replicas never crash here, so no effect waits for the disk."""
        self.sent: list[Sent] = []
        self.prepared: dict[tuple[int, int], bytes] = {}
        self.executed: list[bytes] = []
        self.fault = ""
        """A violation that shows in this replica alone; empty if there is none."""
        self.progress = 0
        """The number of observable steps so far: milestones and sent messages."""
        self._header = ZERO_DIGEST
        self._statements: dict[tuple[str, int, int], bytes] = {}
        """The digest that this replica has signed for each message type and slot."""
        self._handle(Boot(0))
        # A backup needs the requests only to start its timers. So if the search allows no
        # time-outs, only the first primary gets them.
        if bound.timeouts or setting.primary(0) == name:
            for request in setting.requests:
                self.receive(request)

    @property
    def facts(self) -> Facts:
        return Facts(self.prepared, tuple(self.executed))

    @property
    def timers(self) -> dict[str, int]:
        """The expiry times of the replica's running request and new-view timers, by name."""
        due_us = self._effect_host.timers.due_us
        return {name: due_us[key] for name, key in self._deadlines.items()}

    @property
    def _deadlines(self) -> dict[str, TimerKey]:
        return {key[0]: key for key in self._effect_host.timers.due_us if key[0] in DEADLINES}

    def receive(self, message: Message) -> None:
        self._handle(Receive(self.now_us, message))

    def fire(self, timer: str) -> None:
        """Advance the clock to the timer's expiry, and fire the timer."""
        key = self._deadlines[timer]
        self.now_us = max(self.now_us, self._effect_host.timers.due_us.pop(key))
        self.fired += 1
        self._handle(TimerFired(self.now_us, key))

    def _handle(self, event: Event) -> None:
        for effect in self._effect_host.apply(self.now_us, self.replica.handle(event)):
            self._apply(effect)

    def _apply(self, effect: Effect) -> None:
        match effect:
            case Send(to, message):
                self._send(message, (to,))
            case Broadcast(to, message):
                self._send(message, to)
            case Milestone():
                self._reached(effect)
            case Report(misbehaviour):
                if misbehaviour.culprit not in self._bound.hostile and not self._conflicts(effect):
                    self.fault = f"{self.name} accuses {misbehaviour.culprit}, which is honest"
            case Deliver():
                self._execute(effect)

    def _conflicts(self, report: Report) -> bool:
        """Whether a misbehaviour report shows two different messages for one slot.

        The search merges equivalent states, so a replica may get messages from two different
        histories of an honest sender, and report it falsely. Such reports are therefore ignored.
        ``_send`` detects real conflicts at the sender.
        """
        first, second = report.misbehaviour.first, report.misbehaviour.second
        one, other = (
            getattr(message, "digest", message.digest_bytes) for message in (first, second)
        )
        same_slot = (first.TYPE, first.slot()) == (second.TYPE, second.slot())
        return isinstance(first, self._signed_once) and same_slot and one != other

    def _reached(self, milestone: Milestone) -> None:
        self.progress += 1
        if milestone.event == "prepared":
            self.prepared[milestone.view, milestone.sequence] = milestone.digest
        elif milestone.event == "halted":
            self.fault = f"{self.name} stops: {milestone.cause}"

    def _send(self, message: Message, to: tuple[str, ...]) -> None:
        if not isinstance(message, self._delivered):
            return
        self.progress += 1
        self.sent.append((message, to))
        if message.sender == self.name and isinstance(message, self._signed_once):
            digest = getattr(message, "digest", message.digest_bytes)
            if self._statements.setdefault((message.TYPE, *message.slot()), digest) != digest:
                self.fault = f"{self.name} signs a second {message.TYPE} at {message.slot()}"

    def _execute(self, delivery: Deliver) -> None:
        # The running hash stands in for both the block's hash and the ledger's state root.
        self.executed.append(delivery.batch.digest)
        self._header = digest_of("exhaust-header", self._header, delivery.batch.digest)
        members = self._setting.committee.members
        proposer = delivery.batch.proposer or msgspec.UNSET
        state = CheckpointState(
            delivery.sequence, self._header, self._header, 0, members, None, proposer
        )
        self._handle(Executed(self.now_us, state))
