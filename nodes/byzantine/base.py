"""The base classes of Byzantine behaviours.

A *behaviour* is one kind of attack. It sits between an honest validator and the network, and may
change the events that the validator receives (``inbound``) and the effects that it emits
(``outbound``). A scenario's *fault* gives a behaviour to one or more validators. Class attributes,
the *traits*, describe the behaviour to scenario validation, to reports, and to *sweeps* (searches
over many random runs).
"""

from collections.abc import Collection, Iterable
from typing import Any, ClassVar, Final

from consensus.declaration import Declaration
from consensus.effects import Broadcast, Effect, Send, SetTimer, TimerKey
from consensus.events import Event, Receive
from consensus.messages import Message, Request, Statement
from consensus.types import NodeId, Sequence, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.sampling import Sampling
from nodes.ledger.transactions import operation_type_name
from nodes.touched import Act

SENDING: Final = (Send, Broadcast)
MAX_STEPS: Final = 4_096
"""Maximum number of protocol steps (signer, message type, epoch and slot) for which a behaviour
remembers the first signed content."""


class Behaviour:
    """Base class of Byzantine behaviours. By default it changes nothing.

    Validation, sweeps, outputs and the manual know a behaviour only by the traits below. The first
    line of its module's docstring describes it in the manual and on the dashboard.
    """

    # What a scenario may ask of it
    NAME: ClassVar[str] = ""
    """The value of ``behaviour`` in a scenario."""
    OPTIONS: ClassVar[tuple[str, ...]] = ()
    """The fields of the fault that it reads. A scenario that sets another one gets a warning."""
    CHANGES: ClassVar[tuple[str, ...]] = ()
    """The valid values of ``options.changes``, unless ``valid_changes`` computes them."""
    NEEDS: ClassVar[tuple[type[Message], ...]] = ()
    """The message types that a protocol must have for this behaviour to apply."""
    READS_MESSAGES: ClassVar[bool] = True
    """Whether the behaviour must parse consensus messages. That rules out *opaque* protocols, such
    as Raft, whose messages chainsim can't read."""
    NEEDS_PARTNER: ClassVar[bool] = False
    """Whether its fault must select at least two validators."""
    SAMPLING: ClassVar[Sampling] = Sampling()
    """How often, and with which options, random sweeps choose the behaviour."""

    # What it does
    SHARES_KEYS: ClassVar[bool] = False
    """Whether the validators of one fault are a coalition, and hold each other's keys."""
    TAKES_LEAD: ClassVar[bool] = False
    """Whether the validators of one fault change views on purpose, through ``wanted_view``."""
    DEFENDS_MEMBERS: ClassVar[bool] = False
    """Whether the coalition's members neither propose nor sign the removal of one of them."""
    HAS_TWIN: ClassVar[bool] = False
    """Whether a second copy of the validator runs with the same key."""
    VOTES_FOR_ALL: ClassVar[bool] = False
    """Whether a member that leads signs every block with the keys of all members."""
    CENSORS: ClassVar[bool] = False
    """Whether it keeps the requests that ``clients`` and ``transactions`` select out of blocks."""
    REORDERS: ClassVar[bool] = False
    """Whether it decides the order of the requests in every batch that it proposes."""
    MUTES: ClassVar[bool] = False
    """Whether the validator sends nothing at all, unless ``types`` limits the behaviour."""
    ONLY_DECEIVES_CLIENTS: ClassVar[bool] = False
    """Whether it sends false results to clients, and leaves the ledger intact."""
    STOPPED_BY: ClassVar[tuple[int, ...]] = ()
    """The PBFT rules that make this behaviour harmless."""
    AS_PRIMARY: ClassVar[bool] = False
    """Whether the behaviour acts only while its node is the leader."""
    STEADY: ClassVar[bool] = False
    """Whether the behaviour reacts to a repeated message in the same way each time, without
    counters or random choices. The simulator may then skip idle time."""

    # How a run reports it
    DEED: ClassVar[str] = ""
    """The phrase for the attack in a run's report, such as "signed conflicting votes"."""
    ALTERS_OR_DROPS: ClassVar[bool] = False
    """Whether the options decide between altering and dropping messages, so that the report must
    say which of the two happened."""
    IDLE: ClassVar[str] = ""
    """The explanation to report if the behaviour handled events but had no effect. If it is empty,
    the report lists the kinds of message that the behaviour left unchanged."""
    ATTACKS_WITH: ClassVar[tuple[type[Message], ...]] = (Message,)
    """The messages whose alteration is the attack. Any other one is a side effect."""
    CONFLICTS: ClassVar[bool] = False
    """Whether a message counts as an attack only if it contradicts an earlier one of its signer."""
    NO_ATTACK: ClassVar[str] = ""
    """The explanation to report, in place of ``IDLE``, if a validator could have attacked but did
    not."""

    def __init__(self, attacker: Attacker) -> None:
        self.attacker = attacker
        self.is_leader = False
        """With ``AS_PRIMARY``: whether the node leads, after the event that it has just handled."""
        self.irregularities = 0
        """How often a ``STEADY`` behaviour has acted differently from usual. The simulator skips no
        time while this number grows."""
        self._signed: Final[dict[object, bytes]] = {}
        """With ``CONFLICTS``: the first content that was sent for each signer and step."""

    @classmethod
    def fits(cls, protocol: Declaration) -> bool:
        """Whether the behaviour can attack ``protocol``."""
        if protocol.opaque and cls.READS_MESSAGES:
            return False
        if cls.TAKES_LEAD and not protocol.leaves_on_request:
            return False
        return set(cls.NEEDS) <= set(protocol.messages)

    @classmethod
    def selects(
        cls, clients: Collection[str], transactions: Collection[str], party: str, type_: str
    ) -> bool:
        """Whether the options ``clients`` and ``transactions`` aim at a party's transaction."""
        if not clients and not transactions:
            return True
        return party in clients or type_ in transactions

    @classmethod
    def valid_changes(cls, protocol: Declaration, asked: tuple[str, ...]) -> tuple[str, ...]:
        """The valid values of the option ``changes``, given those that a scenario ``asked`` for."""
        return cls.CHANGES

    def is_target(self, request: Request) -> bool:
        """Whether the scenario aims the behaviour at ``request``."""
        options, type_ = self.attacker.options, operation_type_name(request.operation)
        return self.selects(options.clients, options.transactions, request.sender, type_)

    def is_attack(self, act: Act, message: Message) -> bool:
        """Whether this act on ``message`` counts as the attack itself, and not as a side effect."""
        return not self.CONFLICTS and isinstance(message, self.ATTACKS_WITH)

    def conflicts(self, message: Message) -> bool:
        """Note an outgoing message; return whether its signer has sent another for that step."""
        if not (self.CONFLICTS and isinstance(message, self.ATTACKS_WITH)):
            return False
        accomplices = (accessory.id for accessory in self.attacker.accessories)
        if message.sender not in (self.attacker.id, *accomplices):
            return False  # another node's message, which is only relayed
        step = message.sender, message.TYPE, message.epoch, message.slot()
        content = message.digest if isinstance(message, Statement) else message.digest_bytes
        if step not in self._signed:
            put_bounded(self._signed, step, content, MAX_STEPS)
        return content != self._signed[step]

    def inbound(self, event: Event) -> Iterable[Event]:
        """Return the events that the wrapped node receives in place of ``event``."""
        if isinstance(event, Receive):
            self.hear(event.message)
        return (event,)

    def hear(self, message: Message) -> None:
        """Observe an incoming message."""

    def wanted_view(self, height: Sequence, view: View) -> View:
        """With ``TAKES_LEAD``: the view to move to, for a node at ``height`` in ``view``."""
        return view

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


def put_bounded[T](table: dict[Any, T], key: object, value: T, limit: int) -> None:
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
