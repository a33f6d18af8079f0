"""The adversary model: an honest node inside a wrapper that alters its input and output.

A behaviour may change its own node's events and effects. It holds only its own keys and those of
accomplices that the scenario names (``collude``), so it cannot sign for other nodes. It knows the
public chain id, parameters and committee. It has its own random stream, so adding or removing it
changes no other random choice.

A behaviour gets an ``Attacker`` and has no other access to the simulation.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from collections.abc import Sequence as Items
from operator import is_
from typing import Any, ClassVar, Final, Protocol, TypeVar

import msgspec

from consensus.crypto import Signer
from consensus.declaration import Declaration
from consensus.effects import Broadcast, Effect, Send, SetTimer, TimerKey
from consensus.events import Event, Receive, TimerFired
from consensus.messages import Message, Request, Statement, signed
from consensus.protocol import DEFAULT, Parameters, declaration_of
from consensus.types import Committee, NodeId, View
from nodes.byzantine.alterations import alterations, difference, sendings
from nodes.entry import EntryRequest
from nodes.ledger.transactions import type_of
from nodes.node import Node
from nodes.touched import DISTORTED, IGNORED, Act, Deeds, Touched

SENDING: Final = (Send, Broadcast)
MAX_STEPS: Final = 4_096
"""Maximum number of steps for which a behaviour's first signed content is remembered."""

T = TypeVar("T")
M = TypeVar("M", bound=Message)


class Draws(Protocol):
    """Seeded random numbers for the decisions of one Byzantine node."""

    def below(self, limit: int) -> int:
        """Return a uniformly random integer from 0 to ``limit - 1``."""
        ...

    def chance(self, ppm: int) -> bool:
        """Return True with a probability of ``ppm`` parts per million."""
        ...

    def pick(self, items: Items[T]) -> T: ...


class Options(msgspec.Struct, frozen=True, kw_only=True):
    """A scenario's settings for a Byzantine behaviour; each behaviour uses a subset."""

    groups: tuple[tuple[NodeId, ...], ...] = ()
    """Groups of peers that receive different messages; default: two halves."""
    receivers: tuple[NodeId, ...] = ()
    """The targeted peers; default: all."""
    types: tuple[str, ...] = ()
    """The targeted message types; the default depends on the behaviour."""
    chance_ppm: int = 250_000
    """Probability that the behaviour acts at each opportunity, in parts per million."""
    view: View | None = None
    """The only view in which the behaviour acts; default: all."""
    field: str = "digest"
    """The message field to mutate."""
    step: int = 1
    """The amount added to a mutated numeric field."""
    clients: tuple[str, ...] = ()
    """The parties whose transactions are targeted."""
    transactions: tuple[str, ...] = ()
    """The targeted transaction types."""
    delay_us: int = 0
    """The delay or time offset to apply; 0 selects the behaviour's default."""
    changes: tuple[str, ...] = ()
    """The alterations to make, from ``Behaviour.CHANGES``; empty selects the default."""
    members: tuple[NodeId, ...] = ()
    """All validators that the same fault makes Byzantine, including this one."""


class Accessory(msgspec.Struct, frozen=True):
    """Another Byzantine validator of the attacker's coalition, whose keys the attacker may use."""

    id: NodeId
    keys: Callable[[], tuple[Signer, ...]]


class Attacker(msgspec.Struct, frozen=True, kw_only=True):
    """The keys, knowledge and options of a Byzantine behaviour; it has access to nothing else."""

    id: NodeId
    chain: bytes
    committee: Committee
    """The current committee, as known to the attacker's node."""
    signer: Signer
    """The attacker's key in the current committee."""
    draws: Draws
    options: Options = Options()
    parameters: Parameters = Parameters()
    """The public consensus parameters."""
    keys: Callable[[], tuple[Signer, ...]] | None = None
    """Returns all of the attacker's current keys, oldest first; None means only ``signer``."""
    protocol: Declaration = msgspec.field(default_factory=lambda: declaration_of(DEFAULT))
    """The declaration of the protocol in use."""
    proposer: NodeId = ""
    """The last block's original proposer, in protocols where it determines the next leader."""
    accessories: tuple[Accessory, ...] = ()
    """Accomplices whose keys the attacker holds; used only by ``collude``."""

    @property
    def peers(self) -> tuple[NodeId, ...]:
        """The other members of the committee."""
        return self.committee.others(self.id)

    def sign(self, message: M, **changes: Any) -> M:
        """Apply ``changes`` to ``message`` and sign it, bypassing the check against
        equivocation."""
        if changes:
            message = msgspec.structs.replace(message, **changes)
        return signed(message, self.signer)

    def leader(self, view: View) -> NodeId:
        """The leader of ``view``, as known to the attacker's node."""
        return self.protocol.leader(self.committee, view, self.proposer)

    def votes_for(self, statement: Statement) -> list[Message]:
        """Sign one vote of each phase for the slot and digest of ``statement``."""
        head, what = (
            (self.chain, statement.epoch, self.id),
            (statement.view, statement.sequence, statement.digest),
        )
        return [self.sign(kind(*head, *what)) for kind in self.protocol.votes]

    def opened(self, view: View, view_changes: Items[Message]) -> Any:
        """Build and sign the new-view message for ``view`` from view-change messages."""
        opens = self.protocol.opens
        assert opens is not None, "only of protocols that have such a message"
        return opens((self.chain, view_changes[0].epoch, self.id), view, view_changes, self.sign)

    def for_committee(self, committee: Committee) -> Attacker:
        """A copy of this attacker for another committee, with the key listed there (rule 27)."""
        held = (self.signer,) if self.keys is None else self.keys()
        mine = _key_in(committee, self.id, held) or held[-1]
        return msgspec.structs.replace(self, committee=committee, signer=mine)

    def sign_for(self, message: M) -> M:
        """Sign ``message`` with its sender's key. Raises ``KeyError`` unless the sender is the
        attacker or a member of its coalition."""
        if message.sender == self.id:
            return self.sign(message)
        held = {accessory.id: accessory.keys for accessory in self.accessories}
        keys = held[message.sender]()
        return signed(message, _key_in(self.committee, message.sender, keys) or keys[-1])

    def concerns(self, request: Request) -> bool:
        """Whether the attack targets this request; an attack without a filter targets all."""
        clients, kinds = self.options.clients, self.options.transactions
        if not clients and not kinds:
            return True
        return request.sender in clients or type_of(request.operation) in kinds

    def halves(self) -> tuple[tuple[NodeId, ...], tuple[NodeId, ...]]:
        """Two groups of peers to send conflicting messages to: as configured, or else halves."""
        if len(self.options.groups) >= 2:
            return self.options.groups[0], self.options.groups[1]
        middle = len(self.peers) // 2
        return self.peers[:middle], self.peers[middle:]


class Behaviour:
    """Base class of Byzantine behaviours. By default it changes nothing."""

    STOPPED_BY: ClassVar[tuple[int, ...]] = ()
    """The PBFT rules that make this behaviour harmless."""
    AS_PRIMARY: ClassVar[bool] = False
    """Whether the behaviour acts only while its node is the leader."""
    IDLE: ClassVar[str] = ""
    """A reason that is true whenever the behaviour handled events without any effect. By default,
    the kinds of message that it left unchanged are reported."""
    ATTACKS_WITH: ClassVar[tuple[type[Message], ...]] = (Message,)
    """The messages whose alteration is the attack. Any other one is a side effect."""
    CONFLICTS: ClassVar[bool] = False
    """Whether only such a message is an attack that conflicts with an earlier one of its signer."""
    NO_ATTACK: ClassVar[str] = ""
    """Replaces ``IDLE`` as the reason why a validator that had its chance did not attack."""
    STEADY: ClassVar[bool] = False
    """Whether the behaviour treats each repetition of a message alike, without counting it or
    drawing what to send. The simulator may then skip idle time."""
    NEEDS: ClassVar[tuple[type[Message], ...]] = ()
    """The message types that a protocol must have for this behaviour to apply."""
    CHANGES: ClassVar[tuple[str, ...]] = ()
    """The valid values of ``options.changes``, unless they depend on the protocol."""

    def __init__(self, attacker: Attacker) -> None:
        self.attacker = attacker
        self.is_leader = False
        """With ``AS_PRIMARY``: whether the node leads, after the event that it has just handled."""
        self._signed: Final[dict[object, bytes]] = {}
        """With ``CONFLICTS``: the first content that was sent for each signer and step."""

    def is_attack(self, act: Act, message: Message) -> bool:
        """Whether this act on ``message`` is what the behaviour is named for."""
        return not self.CONFLICTS and isinstance(message, self.ATTACKS_WITH)

    def conflicts(self, message: Message) -> bool:
        """Note an outgoing message; return whether its signer has sent another for that step."""
        if not (self.CONFLICTS and isinstance(message, self.ATTACKS_WITH)):
            return False
        if message.sender not in (self.attacker.id, *(it.id for it in self.attacker.accessories)):
            return False  # it is only relayed
        step = message.sender, message.TYPE, message.epoch, message.slot()
        content = message.digest if isinstance(message, Statement) else message.digest_bytes
        if step not in self._signed:
            remember(self._signed, step, content, MAX_STEPS)
        return content != self._signed[step]

    def inbound(self, event: Event) -> Iterable[Event]:
        """Return the events that the wrapped node receives in place of ``event``."""
        if isinstance(event, Receive):
            self.hear(event.message)
        return (event,)

    def hear(self, message: Message) -> None:
        """Observe an incoming message."""

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        """Return the effects to perform in place of the wrapped node's ``effects``."""
        return effects

    def woken(self, now_us: int) -> list[Effect]:
        """Return the effects to perform when the timer set by ``alarm`` fires."""
        return []

    def alarm(self, delay_us: int) -> SetTimer:
        """Return the effect that calls ``woken`` after ``delay_us``, replacing any earlier one."""
        return SetTimer(self.alarm_key, max(1, delay_us))

    @property
    def alarm_key(self) -> TimerKey:
        return ("alarm", type(self).__name__)


class Rewriter(Behaviour):
    """A behaviour that rewrites each outgoing message separately for each receiver."""

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        """Return the messages to send to ``to`` in place of ``message``."""
        raise NotImplementedError

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        done: list[Effect] = []
        for effect in effects:
            if isinstance(effect, SENDING):
                for to in receivers(effect):
                    for message in self.rewrite(to, effect.message):
                        done.append(Send(to, message))
            else:
                done.append(effect)
        return done


def _key_in(committee: Committee, id_: NodeId, keys: tuple[Signer, ...]) -> Signer | None:
    return next((key for key in keys if committee.holds(id_, key.public_key)), None)


class HostileNode(Node, Protocol):
    """A Byzantine wrapper around the honest node ``inner``, which may be replaced."""

    inner: Node
    touched: Touched
    """The effect counters of the fault that installed this wrapper."""

    def timers(self) -> tuple[TimerKey, ...]:
        """The keys of the wrapper's own armed timers."""
        ...


Disguise = Callable[[Node], HostileNode]
"""A function that wraps a node in a Byzantine behaviour; called again after each restart."""


class Byzantine:
    """A ``Node`` that filters the events and effects of ``inner`` through ``behaviour``."""

    def __init__(self, inner: Node, behaviour: Behaviour) -> None:
        self.inner = inner
        self.behaviour = behaviour
        self.touched = Touched()
        self._armed = False

    @property
    def id(self) -> NodeId:
        return self.inner.id

    def handle(self, event: Event) -> list[Effect]:
        """Pass the filtered event to the wrapped node and return its rewritten effects."""
        behaviour = self.behaviour
        committee = getattr(self.inner, "committee", None)
        if committee is not None and committee is not behaviour.attacker.committee:
            behaviour.attacker = behaviour.attacker.for_committee(committee)
        proposer = getattr(self.inner, "proposer", "")
        if proposer != behaviour.attacker.proposer:
            behaviour.attacker = msgspec.structs.replace(behaviour.attacker, proposer=proposer)
        if self._armed and isinstance(event, TimerFired) and event.key == behaviour.alarm_key:
            self._armed = False
            due = behaviour.woken(event.now_us)
            if not self.touched.counts:  # else they may be messages that were counted as withheld
                self._count(True, [], due)
            self._record(event.now_us, [], due, is_ignored=False)
            return self._track_alarm(due)
        effects: list[Effect] = []
        heard = False
        for passed in behaviour.inbound(event):
            heard = heard or passed is event
            effects.extend(self.inner.handle(passed))
        behaviour.is_leader = behaviour.AS_PRIMARY and is_leading(self.inner)
        done = behaviour.outbound(event.now_us, effects)
        is_entrusted = not heard and type(getattr(event, "message", None)) is EntryRequest
        if is_entrusted and behaviour.AS_PRIMARY and not behaviour.is_leader:
            self.touched.add(IGNORED)  # an entry node needn't lead to keep a request out
        self._count(heard, effects, done)
        is_ignored = not heard and (is_entrusted or behaviour.is_leader)
        self._record(event.now_us, effects, done, is_ignored=is_ignored)
        return self._track_alarm(done)

    def _record(
        self, local_us: int, honest: list[Effect], done: list[Effect], *, is_ignored: bool
    ) -> None:
        """Add what the behaviour did at one event to the deeds of the validators."""
        behaviour, deeds, leads = self.behaviour, self.touched.nodes, is_leading(self.inner)
        own = deeds.setdefault(self.id, Deeds(self.id))
        at_us = self.touched.virtual_us(self.id, local_us)
        own.has_led = own.has_led or leads
        if is_ignored:
            own.add("ignored", at_us, is_attack=True, leads=leads)
        for _, message in sendings(done):
            if behaviour.conflicts(message):  # in a coalition, the key may be another member's
                signer = deeds.setdefault(message.sender, Deeds(message.sender))
                signer.add("conflicting", at_us, is_attack=True, leads=leads and signer is own)
        # A behaviour may send its own votes in place of the node's broadcasts, and do no harm. But
        # the node sends a vote to a single peer only if that peer lacks it.
        lacked = [effect.message for effect in honest if isinstance(effect, Send)]
        for act, message in alterations(honest, done):
            is_attack = behaviour.is_attack(act, message)
            if is_attack or act == "changed" or (act == "withheld" and message in lacked):
                own.add(act, at_us, is_attack=is_attack, leads=leads)

    def _count(self, heard: bool, honest: list[Effect], done: list[Effect]) -> None:
        """Add the events ignored and messages altered by the behaviour to the fault's counters."""
        touched = self.touched
        if not touched.chances or not heard:
            leads = not self.behaviour.AS_PRIMARY or self.behaviour.is_leader
            touched.chances += leads
            if leads and not heard:
                touched.add(IGNORED)
        if done is not honest and (len(done) != len(honest) or not all(map(is_, done, honest))):
            distorted = difference(honest, done)
            if distorted:
                touched.add(DISTORTED, distorted)
        if not touched.counts:
            sent = (effect.message for effect in honest if isinstance(effect, SENDING))
            touched.unchanged.update(message.KIND or message.TYPE for message in sent)

    def _track_alarm(self, effects: list[Effect]) -> list[Effect]:
        for effect in effects:
            if type(effect) is SetTimer and effect.key == self.behaviour.alarm_key:
                self._armed = True
        return effects

    def timers(self) -> tuple[TimerKey, ...]:
        """The key of the behaviour's timer, if it is armed."""
        return (self.behaviour.alarm_key,) if self._armed else ()


def is_leading(node: Any) -> bool:
    """Whether a validator is the leader of a view that it has entered."""
    while hasattr(node, "inner"):  # the wrappers of other faults
        node = node.inner
    return getattr(node, "leader", "") == node.id and bool(node.status()[1])


def remember(table: dict[Any, T], key: object, value: T, limit: int) -> None:
    """Add an entry to ``table``, evicting the oldest to keep at most ``limit``."""
    while len(table) >= limit:
        del table[next(iter(table))]
    table[key] = value


def receivers(effect: Send | Broadcast) -> tuple[NodeId, ...]:
    """The recipients of a ``Send`` or ``Broadcast``."""
    return (effect.to,) if isinstance(effect, Send) else effect.to


def sent(effects: Iterable[Effect]) -> list[Message]:
    """The messages that ``effects`` send, once each."""
    return [effect.message for effect in effects if isinstance(effect, SENDING)]
