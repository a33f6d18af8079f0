"""The adversary model: an honest node inside a wrapper that lies (law 5).

A behaviour sees the events that reach its own node and the effects that its own node returns, and
may change both. It holds its own keys, and those of accomplices that the scenario names
(``collude``), but no others. So it can say anything in its own name, and nothing in another's. It
knows what everybody knows: chain id, parameters, and the committee in force. It draws from its own
random stream, so adding or removing it changes no other draw.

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
from nodes.ledger.transactions import type_of
from nodes.node import Node
from nodes.touched import DISTORTED, IGNORED, Touched

_SENDING: Final = (Send, Broadcast)

T = TypeVar("T")
M = TypeVar("M", bound=Message)


class Draws(Protocol):
    """The random stream of one hostile node."""

    def below(self, limit: int) -> int:
        """Evenly one of 0 to ``limit - 1``."""
        ...

    def chance(self, ppm: int) -> bool:
        """True ``ppm`` times in a million."""
        ...

    def pick(self, items: Items[T]) -> T:
        """Evenly one of ``items``."""
        ...


class Options(msgspec.Struct, frozen=True, kw_only=True):
    """What a scenario can choose about a behaviour."""

    groups: tuple[tuple[NodeId, ...], ...] = ()
    """Whom to tell what, where the behaviour treats peers differently; default: two halves."""
    receivers: tuple[NodeId, ...] = ()
    """The peers concerned; default: all."""
    types: tuple[str, ...] = ()
    """The message types concerned; default: the behaviour's own."""
    chance_ppm: int = 250_000
    """How often it acts, where it doesn't always."""
    view: View | None = None
    """The only view it acts in, where that can be chosen; default: all."""
    field: str = "digest"
    """The field of a message that it changes, where that can be chosen."""
    step: int = 1
    """By how much it changes a number."""
    clients: tuple[str, ...] = ()
    """The parties whose transactions are concerned."""
    transactions: tuple[str, ...] = ()
    """The types of transactions concerned."""
    delay_us: int = 0
    """How much too late, or too early, where that can be chosen; 0: the behaviour's own."""
    changes: tuple[str, ...] = ()
    """What is different, of ``Behaviour.CHANGES``; default: the behaviour's own."""
    members: tuple[NodeId, ...] = ()
    """All those whom the same fault put into hostile hands, itself among them."""


class Accessory(msgspec.Struct, frozen=True):
    """An accomplice whose keys an attacker holds, because the scenario names both in one
    coalition."""

    id: NodeId
    keys: Callable[[], tuple[Signer, ...]]


class Attacker(msgspec.Struct, frozen=True, kw_only=True):
    """Everything that a behaviour is given. Nothing else reaches it."""

    id: NodeId
    chain: bytes
    committee: Committee
    """In office, as far as its own node knows."""
    signer: Signer
    """Its key in that committee."""
    draws: Draws
    options: Options = Options()
    parameters: Parameters = Parameters()
    """The protocol's, which everybody knows."""
    keys: Callable[[], tuple[Signer, ...]] | None = None
    """All keys that it holds now, the oldest first; None: ``signer`` for ever."""
    protocol: Declaration = msgspec.field(default_factory=lambda: declaration_of(DEFAULT))
    """What it says of itself: its messages, and who leads."""
    proposer: NodeId = ""
    """Who proposed the last block first, in protocols where that matters."""
    accessories: tuple[Accessory, ...] = ()
    """Empty for all behaviours but ``collude``."""

    @property
    def peers(self) -> tuple[NodeId, ...]:
        """The other members of the committee."""
        return self.committee.others(self.id)

    def sign(self, message: M, **changes: Any) -> M:
        """``message`` with these ``changes``, under the attacker's own key; no guard stops it."""
        if changes:
            message = msgspec.structs.replace(message, **changes)
        return signed(message, self.signer)

    def leader(self, view: View) -> NodeId:
        """Who leads in a view, as far as its own node knows."""
        return self.protocol.leader(self.committee, view, self.proposer)

    def votes_for(self, statement: Statement) -> list[Message]:
        """All votes for what somebody stated, in its own name."""
        head, what = (
            (self.chain, statement.epoch, self.id),
            (statement.view, statement.sequence, statement.digest),
        )
        return [self.sign(kind(*head, *what)) for kind in self.protocol.votes]

    def opened(self, view: View, wishes: Items[Message]) -> Any:
        """What begins a view for which these are the wishes, in its own name."""
        opens = self.protocol.opens
        assert opens is not None, "only of protocols that have such a message"
        return opens((self.chain, wishes[0].epoch, self.id), view, wishes, self.sign)

    def in_office(self, committee: Committee) -> Attacker:
        """The same one under another committee, with the key that it has there (rule 27)."""
        held = (self.signer,) if self.keys is None else self.keys()
        mine = _key_in(committee, self.id, held) or held[-1]
        return msgspec.structs.replace(self, committee=committee, signer=mine)

    def sign_for(self, message: M) -> M:
        """``message`` in its sender's name, with that one's key: its own or an accessory's.
        Raises ``KeyError`` for anybody else."""
        if message.sender == self.id:
            return self.sign(message)
        held = {accessory.id: accessory.keys for accessory in self.accessories}
        keys = held[message.sender]()
        return signed(message, _key_in(self.committee, message.sender, keys) or keys[-1])

    def concerns(self, request: Request) -> bool:
        """Whether the options name the request's client or type; with neither named, all are."""
        clients, kinds = self.options.clients, self.options.transactions
        if not clients and not kinds:
            return True
        return request.sender in clients or type_of(request.operation) in kinds

    def halves(self) -> tuple[tuple[NodeId, ...], tuple[NodeId, ...]]:
        """The two groups of the options, or the other members split in the middle."""
        if len(self.options.groups) >= 2:
            return self.options.groups[0], self.options.groups[1]
        middle = len(self.peers) // 2
        return self.peers[:middle], self.peers[middle:]


class Behaviour:
    """What a hostile node does. The default changes nothing."""

    STOPPED_BY: ClassVar[tuple[int, ...]] = ()
    """The rules of PBFT by which it does no harm."""
    AS_PRIMARY: ClassVar[bool] = False
    """It can only do it while it leads."""
    IDLE: ClassVar[str] = "it had no occasion"
    """Why it did nothing wrong, in a run in which it did nothing wrong."""
    NEEDS: ClassVar[tuple[type[Message], ...]] = ()
    """Messages without which a protocol gives it nothing to lie about."""
    CHANGES: ClassVar[tuple[str, ...]] = ()
    """What ``options.changes`` may name, where that doesn't depend on the protocol."""

    def __init__(self, attacker: Attacker) -> None:
        self.attacker = attacker

    def inbound(self, event: Event) -> Iterable[Event]:
        """What its honest part is told when ``event`` comes."""
        if isinstance(event, Receive):
            self.hear(event.message)
        return (event,)

    def hear(self, message: Message) -> None:
        """Takes note of a message that arrives."""

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        """What is done instead of what its honest part asked for."""
        return effects

    def woken(self, now_us: int) -> list[Effect]:
        """What it does when its own alarm rings (``alarm``)."""
        return []

    def alarm(self, delay_us: int) -> SetTimer:
        """To be among the effects: ``woken`` is called ``delay_us`` later. One at a time."""
        return SetTimer(self.alarm_key, max(1, delay_us))

    @property
    def alarm_key(self) -> TimerKey:
        """Its one timer beside its node's."""
        return ("alarm", type(self).__name__)


class Rewriter(Behaviour):
    """A behaviour that decides on each message for each of its receivers, in order."""

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        """What is sent to ``to`` instead of ``message``."""
        raise NotImplementedError

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        done: list[Effect] = []
        for effect in effects:
            if isinstance(effect, _SENDING):
                for to in receivers(effect):
                    done += [Send(to, message) for message in self.rewrite(to, effect.message)]
            else:
                done.append(effect)
        return done


def _key_in(committee: Committee, id_: NodeId, keys: tuple[Signer, ...]) -> Signer | None:
    return next((key for key in keys if committee.holds(id_, key.public_key)), None)


class HostileNode(Node, Protocol):
    """A node with a lying wrapper. ``inner`` is the honest node, and may be replaced."""

    inner: Node
    touched: Touched
    """Of the fault that put it there, which is told how often it lies."""

    def timers(self) -> tuple[TimerKey, ...]:
        """Armed timers that ``inner`` knows nothing of."""
        ...


Disguise = Callable[[Node], HostileNode]
"""Wraps a node; again after each restart of it."""


class Byzantine:
    """Implements ``nodes.node.Node``: ``inner`` as ``behaviour`` lets it be seen."""

    def __init__(self, inner: Node, behaviour: Behaviour) -> None:
        self.inner = inner
        self.behaviour = behaviour
        self.touched = Touched()
        self._armed = False

    @property
    def id(self) -> NodeId:
        """The name of the node inside."""
        return self.inner.id

    def handle(self, event: Event) -> list[Effect]:
        """Let the honest part act on what the behaviour passes on, then distort what it does."""
        liar = self.behaviour
        committee = getattr(self.inner, "committee", None)
        if committee is not None and committee is not liar.attacker.committee:
            liar.attacker = liar.attacker.in_office(committee)
        proposer = getattr(self.inner, "proposer", "")
        if proposer != liar.attacker.proposer:
            liar.attacker = msgspec.structs.replace(liar.attacker, proposer=proposer)
        if self._armed and isinstance(event, TimerFired) and event.key == liar.alarm_key:
            self._armed = False
            return self._noted(liar.woken(event.now_us))
        effects: list[Effect] = []
        heard = False
        for passed in liar.inbound(event):
            heard = heard or passed is event
            effects.extend(self.inner.handle(passed))
        done = liar.outbound(event.now_us, effects)
        self._count(heard, effects, done)
        return self._noted(done)

    def _count(self, heard: bool, honest: list[Effect], done: list[Effect]) -> None:
        """Tells the fault what of an event went otherwise than with an honest node."""
        touched = self.touched
        if not touched.chances or not heard:
            leads = not self.behaviour.AS_PRIMARY or self._leads()
            touched.chances += leads
            if leads and not heard:
                touched.add(IGNORED)
        if len(done) != len(honest) or not all(map(is_, done, honest)):
            distorted = difference(honest, done)
            if distorted:
                touched.add(DISTORTED, distorted)

    def _leads(self) -> bool:
        status = getattr(self.inner, "status", None)
        if status is None:
            return False
        view, active = status()[:2]
        return active and self.behaviour.attacker.leader(view) == self.id

    def _noted(self, effects: list[Effect]) -> list[Effect]:
        for effect in effects:
            if isinstance(effect, SetTimer) and effect.key == self.behaviour.alarm_key:
                self._armed = True
        return effects

    def timers(self) -> tuple[TimerKey, ...]:
        """The behaviour's own alarm, if it is set."""
        return (self.behaviour.alarm_key,) if self._armed else ()


def remember(table: dict[Any, T], key: object, value: T, most: int) -> None:
    """Adds an entry to a table that holds only the ``most`` newest ones."""
    while len(table) >= most:
        del table[next(iter(table))]
    table[key] = value


def difference(honest: Iterable[Effect], done: Iterable[Effect]) -> int:
    """How many messages, counted per receiver, were sent otherwise than asked for: others, more
    or fewer."""
    asked, told = _sendings(honest), _sendings(done)
    if asked == told:
        return 0
    left: dict[NodeId, list[Message]] = {}
    for to, message in told:
        left.setdefault(to, []).append(message)
    missing = 0
    for to, message in asked:
        given = left.get(to, [])
        same = next((place for place, other in enumerate(given) if other is message), None)
        if same is None:
            missing += 1
        else:
            del given[same]
    return max(missing, sum(map(len, left.values())))


def _sendings(effects: Iterable[Effect]) -> list[tuple[NodeId, Message]]:
    return [(to, e.message) for e in effects if isinstance(e, _SENDING) for to in receivers(e)]


def receivers(effect: Send | Broadcast) -> tuple[NodeId, ...]:
    """To whom a message goes."""
    return (effect.to,) if isinstance(effect, Send) else effect.to


def sent(effects: Iterable[Effect]) -> list[Message]:
    """The messages that ``effects`` send, once each."""
    return [effect.message for effect in effects if isinstance(effect, _SENDING)]
