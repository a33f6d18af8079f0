"""Lets users write their own attacks by Byzantine validators.

Users subclass ``Attack``. ``UsersBehaviour`` adapts such a class to ``Behaviour``, the internal
interface of attacks. The two are separate so that internal effects and timers don't become public
API.
"""

from __future__ import annotations

from bisect import insort
from collections.abc import Callable, Iterable
from operator import call, itemgetter
from typing import TYPE_CHECKING, Any, ClassVar, Final

import msgspec

from consensus.declaring.external import Packet
from consensus.effects import Effect, Send, TimerKey
from consensus.encoding import encode
from consensus.errors import ReturnedValue
from consensus.events import Boot, Event
from consensus.messages import Message
from consensus.types import NodeId, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import SENDING, Behaviour, receivers
from nodes.byzantine.pending import Pending, own_call, program_of
from nodes.byzantine.sampling import ALWAYS

if TYPE_CHECKING:
    from nodes.ledger.execution import Ledger


class Attack:
    """Base class of your own Byzantine behaviour, which a fault names as ``"module:Class"``.

    An honest validator runs as usual, but the attack decides what it sends. Each validator gets a
    new instance whenever the fault begins. The instance survives the validator's crashes. Make
    random choices with ``chance``, because other randomness, or state outside the instance, breaks
    replays.

    ``message.TYPE`` is a name such as "pre-prepare", "commit" or "reply"; ``consensus.messages``
    has the classes. Proposals and votes have ``sender``, ``view``, ``sequence`` and ``digest``. A
    proposal also has ``batch.requests``, unless ``batch`` is None, and each request has its party
    as ``sender``. The packets of a ``chainsim.Node`` or an external protocol can be dropped,
    delayed and repeated, but not signed.
    """

    STEADY: ClassVar[bool] = False
    """Set this if the attack doesn't depend on time, counts or chance, and so treats the periodic
    messages of an idle network alike. The simulator may then skip idle hours."""

    _behaviour: UsersBehaviour

    def on_send(self, to: NodeId, message: Message) -> None:
        """The validator wants to send ``message`` to ``to``. It is dropped unless you send it.

        If the fault sets ``types`` or ``receivers``, only the matching messages come here.
        """
        self.send(to, message)

    def on_receive(self, message: Message) -> None:
        """The validator is about to handle ``message``, whose signature is not verified yet."""

    def on_propose(self, pending: list[Pending]) -> Iterable[Pending]:
        """The validator leads, and would put ``pending`` into a new block. Return or yield the
        block's transactions instead: any of these, in any order, and your own from ``call``.

        Each has a ``sender``, a ``name`` such as "escrow.fund" or "TRANSFER", and a call's typed
        ``arguments``. The block is cut off at its size limit. What you leave out is pending again
        for the next block, until the other validators time out and replace this leader.
        """
        return pending

    def call(self, name: str, /, **arguments: object) -> Pending:
        """A call such as "escrow.fund" for ``on_propose`` to return, with arguments of the types
        that the contract declares. Its sender is the party that runs this validator. The call is
        left out of a block while it would push an open request of that party's own client out of
        the ledger's ``request_window``."""
        return own_call(self._behaviour.own_ledger().genesis, self.id, name, arguments)

    def contract(self, name: str) -> Any:
        """A contract whose tables you can read, as of the last block that this validator has
        executed. Blocks that are only proposed are not in it yet. Changes are discarded."""
        ledger = self._behaviour.own_ledger()
        return program_of(ledger.genesis, name).instance(ledger.reader(self.now_us))

    def send(self, to: NodeId, message: Message, *, delay_us: int = 0) -> None:
        """Send a message to one node. A crash or the fault's end loses those that still wait."""
        self._behaviour.queue(to, message, delay_us)

    def sign[M: Message](self, message: M, **changes: Any) -> M:
        """Return a copy of ``message`` with other values, signed with this validator's key."""
        if isinstance(message, Packet):
            # Its data may name other signers without signatures, so a change could forge a vote.
            raise TypeError("only the behaviour alter-messages can alter this protocol's messages")
        changed = msgspec.structs.replace(message, **changes)
        # The simulator passes messages as objects, so it would deliver values that no real node
        # could decode. Encoding and decoding the message here rejects such values.
        attacker = self._behaviour.attacker
        # Decode with the protocol's own type if possible: only that can decode nested certificates.
        is_known = type(changed) in attacker.protocol.types.values()
        kind = attacker.protocol.message if is_known else type(changed)
        decoded: M = msgspec.msgpack.decode(encode(changed), type=kind)
        return attacker.sign(decoded)

    def chance(self, probability: float) -> bool:
        """Return True with a probability from 0 to 1. The run's seed determines the results."""
        if not 0 <= probability <= 1:
            raise ValueError(f"expected a probability from 0 to 1, got {probability}")
        return self._behaviour.attacker.draws.chance(round(probability * ALWAYS))

    def leader(self, view: View) -> NodeId:
        """The leader of ``view``, as far as this validator knows."""
        return self._behaviour.attacker.leader(view)

    @property
    def id(self) -> NodeId:
        """This validator's name."""
        return self._behaviour.attacker.id

    @property
    def peers(self) -> tuple[NodeId, ...]:
        """The other validators."""
        return self._behaviour.attacker.peers

    @property
    def now_us(self) -> int:
        """The time on this validator's clock, in microseconds."""
        return self._behaviour.now_us


def arranges_blocks(kind: type[Attack]) -> bool:
    """Whether an attack has the hook ``on_propose``."""
    return kind.on_propose is not Attack.on_propose


class UsersBehaviour(Behaviour):
    """Carries out a user's ``Attack``. The class attributes are the same for all attacks, so a
    stored run can be described without the user's code."""

    OPTIONS = ("receivers", "types")
    READS_MESSAGES = False

    def __init__(
        self, attacker: Attacker, kind: type[Attack], guard: Callable[..., Any] = call
    ) -> None:
        """Each call of the user's code goes through ``guard(function, *arguments)``."""
        super().__init__(attacker)
        self._guard: Final = guard
        self.now_us = 0
        self.ledger: Ledger | None = None
        """The validator's ledger, which ``ArrangingLeader`` supplies at each event."""
        self._contacts: Final[set[NodeId]] = set()
        """The nodes that the validator has written to or heard of, such as clients."""
        self._queue: Final[list[tuple[int, Send]]] = []
        """The unsent messages with their due times, earliest first."""
        self._attack: Final = guard(kind.__new__, kind)
        self._attack._behaviour = self  # noqa: SLF001  (set first, so that __init__ can use it)
        guard(kind.__init__, self._attack)

    def queue(self, to: object, message: object, delay_us: int) -> None:
        """Validate and queue a message that the attack sends. Raising here, and not when the
        message leaves, puts the user's line into the traceback."""
        if not (isinstance(to, str) and isinstance(message, Message)):
            raise TypeError("send takes the name of one node, and then one message")
        if to not in self._contacts and to not in self.attacker.committee.ids:
            peers = ", ".join(self.attacker.peers)
            raise ValueError(f'{self.attacker.id} knows no node "{to}"; its peers are {peers}')
        if type(delay_us) is not int or delay_us < 0:
            raise ValueError(f"delay_us must be an integer of at least 0, got {delay_us!r}")
        insort(self._queue, (self.now_us + delay_us, Send(to, message)), key=itemgetter(0))

    def own_ledger(self) -> Ledger:
        """The ledger that the attack may read."""
        if self.ledger is None:
            raise RuntimeError(
                "call and contract work only in the hooks of an attack with on_propose"
            )
        return self.ledger

    def propose(self, pending: list[Pending]) -> list[Pending]:
        """Ask the attack for the transactions of a block."""

        def run_hook() -> object:
            result: object = self._attack.on_propose(pending)
            # A generator runs only now, and must do so under the guard.
            return list(result) if isinstance(result, Iterable) else result

        block = self._guard(run_hook)
        if isinstance(block, list) and all(isinstance(item, Pending) for item in block):
            return block
        raise ReturnedValue(
            f"on_propose of the attack {type(self._attack).__name__} must return or yield the "
            "block's transactions, each from pending or from self.call(...)"
        )

    def inbound(self, event: Event) -> Iterable[Event]:
        self.now_us = event.now_us
        if isinstance(event, Boot):
            self._queue.clear()
        return super().inbound(event)

    def hear(self, message: Message) -> None:
        self._contacts.add(message.sender)
        self._call("on_receive", message)

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        result: list[Effect] = []
        for effect in effects:
            if not isinstance(effect, SENDING):
                result.append(effect)
                continue
            self._contacts.update(receivers(effect))
            for to in receivers(effect):
                if self._is_selected(to, effect.message):
                    self._call("on_send", to, effect.message)
                else:
                    self.queue(to, effect.message, 0)
            # Send at this point in the list, so that the messages stay behind earlier disk writes.
            result += self._due(now_us)
        return result + self.woken(now_us)

    def woken(self, now_us: int) -> list[Effect]:
        """Return the sends that are due, and a timer for the next delayed one."""
        effects = self._due(now_us)
        if self._queue:
            effects.append(self.alarm(self._queue[0][0] - now_us))
        return effects

    @property
    def alarm_key(self) -> TimerKey:
        # Several attacks on one validator must not replace each other's timers.
        options = self.attacker.options
        return ("alarm", type(self._attack).__name__, *options.receivers, *options.types)

    def _is_selected(self, to: NodeId, message: Message) -> bool:
        options = self.attacker.options
        if options.receivers and to not in options.receivers:
            return False
        return not options.types or message.is_of(options.types)

    def _due(self, now_us: int) -> list[Effect]:
        due: list[Effect] = []
        while self._queue and self._queue[0][0] <= now_us:
            due.append(self._queue.pop(0)[1])
        return due

    def _call(self, hook: str, *arguments: object) -> None:
        if self._guard(getattr(self._attack, hook), *arguments) is not None:
            raise ReturnedValue(
                f"{hook} of the attack {type(self._attack).__name__} must not return or yield a "
                "value; call self.send(to, message) to send a message"
            )
