"""Adapts a user's own consensus protocol to the replica interface that a validator expects.

The protocol runs in a child process, or as a Python ``Node`` class, with one *instance* for each
boot of a validator. This adapter sends the validator's events to the instance as ``wire`` messages,
and translates the answers into the validator's effects (``do``).

The protocol orders *tokens*: short strings that stand for batches of requests. Its decision at
index n becomes block n, and a no-op becomes an empty block. ``NodeRules`` checks what the instance
reports.
"""

from collections import deque
from collections.abc import Iterator
from functools import partial
from typing import Final

from msgspec import Raw

from chainsim.support.text.foreign import sanitise_text
from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.node import Node
from chainsim.users_protocols.external.rules import COMMITTED, NodeRules, SharedRun
from chainsim.users_protocols.external.session import Session
from consensus import effects as do
from consensus import events
from consensus.common.submitter import Submitter
from consensus.declaring.external import LOOPBACK, DiskRecord, Packet, token_of
from consensus.declaring.opaque import Decision
from consensus.idle import Idle
from consensus.messages import NULL_BATCH, Batch, Request
from consensus.protocol import Environment
from consensus.types import NodeId, Sequence, View

TIMER: Final = "protocol"
"""The last part of the keys of the protocol's own timers."""
SYNCED: Final = "synced"
RECENT_PACKETS: Final = 16
"""The number of received packets that are kept for the dashboard."""
IDLE_TIMEOUTS: Final = 4
"""An idle protocol is observed for this many time-outs, to learn which of its timers repeat."""
SIGNATURE: Final = do.Compute(signatures=1)
VERIFICATION: Final = do.Compute(verifications=1)

Effects = list[do.Effect]


class ExternalReplica:
    """Implements ``consensus.protocol.ConsensusProtocol``. Raises ``ChildFailure``."""

    active: Final = True
    stable: Final = 0

    def __init__(self, session: Session, environment: Environment) -> None:
        self._session: Final = session
        self._env: Final = environment
        self.committee: Final = environment.committee
        self._keys: Final = {id_: self.committee.public_key(id_) for id_ in self.committee.ids}
        run = SharedRun(
            self.committee.ids, session.log, session.digest_of, self._in_flight_sizes, session.fail
        )
        self._rules: Final = NodeRules(run, environment.id, is_byzantine=False)  # until it boots
        self.executed: Sequence = 0
        self._instance = 0
        self._signs = False
        """Whether packets cost signatures; a crash-tolerant protocol relies on its connections."""
        self._executing: Final[deque[Batch]] = deque()
        self._postponed: Effects = []
        """Effects that wait until the pending decisions are executed. They followed the last
        decision in an answer, and must still come before the effects of any new submission."""
        self._unsynced: Effects = []
        """The protocol's writes since its last sync. They are kept back until it asks for the next
        one, so that the validator's other fsyncs don't make them durable by accident."""
        self._syncs: Final[deque[tuple[int, int]]] = deque()
        """The serial number and the protocol's id of each running sync."""
        self._last_sync = 0
        self._loopback: Final[deque[Raw]] = deque()
        """The messages that the instance has sent to itself and not yet received."""
        self._received: Final[deque[Packet]] = deque(maxlen=RECENT_PACKETS)
        self._submitter: Final = Submitter(environment, self._submit)
        self._started_us: Final[dict[str, int]] = {}
        """The time at which the protocol last set each of its running timers, by name."""

    @property
    def view(self) -> View:
        """The term of ``elected_leader``."""
        return self._rules.term

    @property
    def elected_leader(self) -> NodeId:
        """The last leader that the instance named."""
        return self._rules.elected

    @property
    def halted(self) -> str:
        return self._rules.halted

    @property
    def node(self) -> Node | None:
        """The author's running object, if the protocol is a ``Node`` class."""
        host = self._session.host
        return None if host is None else host.nodes.get(self._instance)

    def handle(self, event: events.Event) -> Effects:
        now_us = event.now_us
        effects: Effects = []
        if type(event) is events.Receive:
            message = event.message
            if isinstance(message, Packet):
                effects = self._receive(now_us, message)
            elif type(message) is Request:
                effects = self._submitter.add(message)
        elif type(event) is events.TimerFired:
            effects = self._handle_timer(now_us, event.key)
        elif type(event) is events.Executed:
            self.executed = event.sequence
            self._submitter.executed(self._executing.popleft())
            if self._executing:
                return []
            effects, self._postponed = self._postponed, []
        elif type(event) is events.LinkChanged and event.peer in self.committee:
            effects = self._ask(wire.Link(self._instance, now_us, event.peer, event.up))
        elif type(event) is events.Boot:
            effects = self._boot(event)
        if not self._executing:
            return effects + self._submitter.submit_due(now_us)
        # Decisions are executed first, so that their requests aren't submitted again.
        decisions = (
            place for place, effect in enumerate(effects, 1) if isinstance(effect, do.Deliver)
        )
        end = max(decisions, default=len(effects))
        self._postponed = effects[end:]
        return effects[:end]

    def idle(self, now_us: int) -> Idle | None:
        """Describe the periodic activity of an idle protocol, so that the simulator can skip time.
        Returns None if there is work, or if the protocol doesn't declare ``skip_idle``."""
        has_work = len(self._env.pool) or self._unsynced or self._syncs or self._loopback
        if has_work or not self._session.allows_skipping:
            return None
        period_us = IDLE_TIMEOUTS * self._env.parameters.view_change_timeout_us
        # A timer that was set within the last period counts as periodic. Skipping stops at any
        # other.
        timers: dict[do.TimerKey, int] = {
            (name, TIMER): period_us
            for name, started_us in sorted(self._started_us.items())
            if 0 <= now_us - started_us <= period_us
        }
        state = self.executed, self.view, self.elected_leader
        return Idle(state=state, timers=timers, period_us=period_us, knows_periods=False)

    def on_process_end(self, now_us: int) -> None:
        """Tell the child process that this node has crashed, so that it can free its state."""
        if self._instance:
            self._session.ask(wire.Stop(self._instance, now_us))

    def inside(self, most: int) -> list[tuple[str, str]]:
        """At most ``most`` (label, text) rows with the last received packets, the newest first."""
        rows = []
        for packet in list(reversed(self._received))[: max(0, most)]:
            labels = f"{packet.KIND} from {packet.sender}".lstrip()
            labels += f", term {packet.view}, index {packet.sequence}"
            rows.append(("received", f"{labels}: {' '.join(sanitise_text(packet.text()).split())}"))
        return rows

    # Events

    def _boot(self, event: events.Boot) -> Effects:
        env, greeting = self._env, self._session.child.greeting
        self._signs = greeting.fault_model == "byzantine"
        if greeting.progress_us:  # a promised time to decide leaves no room for backing off
            self._submitter.max_retry_gap = 1
        self._instance, seed = self._session.new_instance(env.id)
        is_hostile = self._rules.is_byzantine = env.id in self._session.hostile
        if is_hostile:
            self._submitter.offset_us = self._instance
        if "mempool" in greeting.features:  # only honest nodes share their batches
            self._submitter.undecided = {} if is_hostile else self._session.undecided
        self.executed = event.blocks[-1].sequence if event.blocks else 0
        boot = wire.Boot(
            instance=self._instance,
            now_us=event.now_us,
            id=env.id,
            peers=self.committee.ids,
            seed=seed,
            timeout_us=env.parameters.view_change_timeout_us,
            decided=self.executed,
            disk=tuple(Raw(record.data) for record in event.log),
        )
        host = self._session.host
        refuse_sends = None if host is None else partial(host.refuse_sends, self._instance)
        self._rules.begin(boot, greeting, refuse_sends)
        self._submitter.follow(self._rules.leader)
        return self._ask(boot)

    def _receive(self, now_us: int, packet: Packet) -> Effects:
        env, sender = self._env, packet.sender
        key = self._keys.get(sender)
        if key is None or packet.to != env.id or packet.chain != env.chain:
            return []
        effects: Effects = [VERIFICATION] if self._signs else []
        if env.verifier.verify(key, packet.signing_bytes, packet.signature):
            self._received.append(packet)
            effects += self._ask(wire.Receive(self._instance, now_us, sender, Raw(packet.data)))
        return effects

    def _handle_timer(self, now_us: int, key: do.TimerKey) -> Effects:
        self._rules.count_own_event(now_us)
        if key[-1] == TIMER:
            self._rules.count_expiry(key[0])
            self._started_us.pop(key[0], None)
            return self._ask(wire.Timer(self._instance, now_us, key[0]))
        effects: Effects = []
        if key[0] == SYNCED:
            while self._syncs and self._syncs[0][0] <= int(key[1]):
                effects += self._ask(wire.Synced(self._instance, now_us, self._syncs.popleft()[1]))
        elif key == LOOPBACK:
            for _ in range(len(self._loopback)):
                data = self._loopback.popleft()
                effects += self._ask(wire.Receive(self._instance, now_us, self._env.id, data))
        else:
            effects = self._submitter.on_timer(now_us, key)
        return effects

    def timer_names(self, key: do.TimerKey) -> dict[str, int]:
        """Name the protocol's own timers as it does, and hide those that this adapter sets."""
        return {key[0]: 0} if key[-1] == TIMER else {}

    def _submit(self, now_us: int, batch: Batch) -> Effects:
        self._session.submissions.append((now_us, self._env.id, batch))
        return self._ask(wire.Submit(self._instance, now_us, self._session.token_of(batch)))

    def _ask(self, event: wire.Event) -> Effects:
        """Pass an event to the instance, and return its answer as the validator's effects."""
        effects: Effects = []
        rules = self._rules
        sends = sent_bytes = 0
        for effect in () if rules.halted else self._session.ask(event):
            if type(effect) is wire.Send:
                effects += self._send(effect)
                sends += 1
                sent_bytes += len(effect.data)
            else:
                rules.count(effect)
                if not rules.halted:
                    effects += self._translate_effect(event.now_us, effect)
            if rules.halted:
                break
        if sends:
            rules.count_sends(sends, sent_bytes)
        self._session.check_invariant(self._env.id, event)
        return effects

    def _in_flight_sizes(self) -> Iterator[tuple[str, int]]:
        """Yield (sender, size in bytes) of each of the protocol's undelivered messages."""
        for data in self._loopback:
            yield self._env.id, len(data)
        for message in self._session.take_census():
            if isinstance(message, Packet):
                yield message.sender, len(message.data)

    # Effects

    def _translate_effect(self, now_us: int, effect: wire.Effect) -> Effects:
        """Translate any effect but a send. Comparing types is much faster than ``match``."""
        if type(effect) is wire.SetTimer:
            self._started_us[effect.name] = now_us
            return [do.SetTimer((effect.name, TIMER), effect.after_us)]
        if type(effect) is wire.Write:
            return self._write(do.Persist("log", DiskRecord(bytes(effect.data))))
        if type(effect) is wire.Sync:
            return self._sync(effect)
        if type(effect) is wire.Cancel:
            self._started_us.pop(effect.name, None)
            return [do.CancelTimer((effect.name, TIMER))]
        if type(effect) is wire.Replace:
            return self._write(
                do.Compact(tuple(DiskRecord(bytes(record)) for record in effect.records))
            )
        if type(effect) is wire.Note:
            return self._session.note(self._env.id, now_us, self.view, sanitise_text(effect.text))
        return self._report(effect)

    def _send(self, send: wire.Send) -> Effects:
        env, session, to = self._env, self._session, send.to
        if to == env.id and not (send.mutable and to in session.altering):
            self._loopback.append(send.data.copy())
            return [do.SetTimer(LOOPBACK, 0)]
        if not self._rules.may_send_to(to):
            return []
        view = self.view if send.term is None else send.term
        size = 0
        for token in send.tokens:
            size += session.sizes.get(token, 0)
        kind = session.packet_type(send.kind)
        packet = kind(env.chain, 0, env.id, to, view, send.index, bytes(send.data), size)
        packet.sign_in_place(env.signer.sign)
        if not self._signs:
            return [do.Send(to, packet)]
        # Notes for Byzantine behaviours that alter packets; they are not sent or signed.
        packet.__dict__["signer_keys"] = session.child.greeting.signers
        session.keep_types(packet, self.committee.ids)
        if send.mutable:
            packet.__dict__["mutable"] = send.mutable
            if missing := session.missing_fields(packet):
                self._rules.fail("misuse", f'declared "{missing}" mutable, but its data lacks it')
                return []
            if env.id in session.altering:
                packet.__dict__["rivals"] = session.rivals_in(packet)
                packet.__dict__["ranges"] = session.child.greeting.ranges
        return [do.Send(to, packet), SIGNATURE]

    def _write(self, write: do.Persist | do.Compact) -> Effects:
        self._unsynced.append(write)
        return [do.Buffer(write)]

    def _sync(self, sync: wire.Sync) -> Effects:
        writes, self._unsynced = self._unsynced, []
        self._last_sync += 1
        self._syncs.append((self._last_sync, sync.id))
        return [*writes, do.AwaitSync((SYNCED, str(self._last_sync)), 0)]

    def _report(self, effect: wire.Effect) -> Effects:
        """Apply the rules to a report, and pass each new decision to the ledger."""
        rules = self._rules
        decided = rules.decided
        leader_changes = rules.leader_changes
        effects: Effects = []
        for fact in rules.report(effect):
            effects.append(fact)
            if type(fact) is do.Milestone and fact.event == COMMITTED and fact.sequence > decided:
                effects.append(self._deliver(fact))
        if rules.leader_changes != leader_changes:
            self._submitter.follow(rules.leader)
        return effects

    def _deliver(self, committed: do.Milestone) -> do.Deliver:
        batch = NULL_BATCH
        if committed.digest != NULL_BATCH.digest:
            batch = self._session.batches[token_of(committed.digest)]
        self._executing.append(batch)
        decision = Decision(0, self.view, committed.sequence, batch.digest)
        return do.Deliver(committed.sequence, self.view, batch, decision)
