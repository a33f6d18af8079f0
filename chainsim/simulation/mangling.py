"""The state of the faults that buffer, drop, delay or corrupt single messages.

The simulated network consults these objects for each message on an affected link. There are three
kinds of fault. ``clog`` buffers all messages until it ends. ``priorities`` delays each receiver by
its rank. ``mangle`` acts on the messages that match a filter; if it buffers them, it is a *hold*.

The simulator skips idle time that merely repeats itself. The ``counted`` properties grow while a
fault still treats messages differently by their count or by chance, which prevents such skipping.
"""

from collections.abc import Callable
from functools import cache
from typing import Any, Final

import msgspec
from msgspec import inspect

from chainsim.simulation.draws import ATTEMPT_SHIFT, Identity
from consensus.accountability.rejections import DAMAGED
from consensus.messages import Batch, CertifiedBatch, Message
from scenarios.faults.primitives import PICKED, Mangle, Priorities
from scenarios.support.rng import PPM

Arrival = tuple[int, int, Any, Message, "Claims"]
"""A buffered message: (undelayed arrival time, event id, ``links.Target``, message, claims)."""
Chooser = Callable[[int, int, Identity, Message], bool]
"""(number among the matches, time, identity, message) -> whether a fault acts on the message."""
Selections = dict[tuple[int, int], dict[tuple[str, int], int]]
"""(sender, receiver) -> (type, height or 0) -> when a fault last acted on such a message."""


class Clogged:
    """The messages that a ``clog`` fault buffers until it ends."""

    __slots__ = ("held",)

    def __init__(self) -> None:
        self.held: list[Arrival] = []


class Holding(Clogged):
    """The messages that a hold buffers. Each is released when the fault ends, or when its receiver
    shows that it has left the message's view, by sending one of ``types`` in a later view."""

    __slots__ = ("_views", "types")

    def __init__(self, types: tuple[str, ...]) -> None:
        super().__init__()
        self.types: Final = types
        self._views: Final[dict[int, int]] = {}
        """By host index: the view of its last message of these types since the fault began."""

    def holds(self, receiver: int, message: Message) -> bool:
        """Whether ``message`` must stay buffered. ``slot()`` is its (view, sequence number)."""
        return self._views.get(receiver, 0) <= message.slot()[0]

    def released_by(self, sender: int, sent: Message) -> list[Arrival]:
        """Note a message that a host sends; remove and return those that waited for it."""
        if not sent.is_of(self.types):
            return []
        self._views[sender] = sent.slot()[0]
        waiting, self.held, released = self.held, [], list[Arrival]()
        for arrival in waiting:
            _, _, target, message, _ = arrival
            (self.held if self.holds(target.instance, message) else released).append(arrival)
        return released


class Claims(msgspec.Struct):
    """Whether each hold has selected one message. A buffered message is checked against the holds
    repeatedly, but each hold must count it and decide on it only once."""

    identity: Identity
    is_selected: dict[Holding, bool] = {}


class Flapping(msgspec.Struct, frozen=True):
    """The schedule of a link that alternates between down and up, starting down at ``since_us``."""

    since_us: int
    down_us: int
    up_us: int

    def is_down(self, now_us: int) -> bool:
        return (now_us - self.since_us) % (self.down_us + self.up_us) < self.down_us


class Ranks:
    """The extra delay per receiver under a ``priorities`` fault; ``order`` is fastest first."""

    __slots__ = ("_changes", "_seen", "_step_us", "order")

    def __init__(self, action: Priorities, order: list[int]) -> None:
        self.order: Final = order
        self._step_us: Final = action.step_us
        self._changes: Final = frozenset(action.changes)
        self._seen = 0

    @property
    def longest_us(self) -> int:
        """The extra delay of the lowest-ranked receiver."""
        return (len(self.order) - 1) * self._step_us

    @property
    def counted(self) -> int:
        """The number of messages so far. It stops growing after the last change of ranks."""
        return min(self._seen, max(self._changes, default=0))

    def add(self, receiver: int) -> None:
        """Give a receiver that has just joined the lowest rank, unless it has one from earlier."""
        if receiver not in self.order:
            self.order.append(receiver)

    def wait_us(self, receiver: int) -> int:
        """Count a message to ``receiver`` and return its extra delay. If the fault's ``changes``
        lists this count, the receiver first drops to the lowest rank."""
        self._seen += 1
        if self._seen in self._changes:
            self.order.remove(receiver)
            self.order.append(receiver)
        return self.order.index(receiver) * self._step_us


class Picker:
    """Numbers the messages that match a fault, and asks a ``Chooser`` which of them it acts on."""

    def __init__(self, choose: Chooser) -> None:
        self._choose: Final = choose
        self._count = 0
        self._choices: Final[dict[Identity, bool]] = {}

    def picks(self, now_us: int, identity: Identity, message: Message) -> bool:
        """Whether the fault acts on a message. A retransmission gets the original's answer."""
        sender, receiver, key, era, occurrence = identity
        # The high bits of ``era`` count retransmissions; without them, this is the first attempt.
        first = sender, receiver, key, era % (1 << ATTEMPT_SHIFT), occurrence
        if identity == first or first not in self._choices:
            self._count += 1
            self._choices[first] = self._choose(self._count, now_us, first, message)
        return self._choices[first]


class Mangler:
    """Matches messages against a ``mangle`` fault's filter, counting matches for ``nth``."""

    __slots__ = ("action", "chance", "picker", "seen", "selections")

    def __init__(self, action: Mangle, chance: int, picker: Picker | None = None) -> None:
        self.action: Final = action
        self.picker: Final = picker
        self.chance: Final = chance
        """The probability, in units of ``2**-CHANCE_BITS``."""
        self.seen = 0
        self.selections: Final[Selections] = {}

    def note_selected(self, now_us: int, identity: Identity, message: Message) -> None:
        """Note that the fault acts on a message."""
        # Only these heights matter to a lagging node, and all would grow with the chain.
        height = message.sequence if isinstance(message, CertifiedBatch) else 0
        self.selections.setdefault(identity[:2], {})[message.TYPE, height] = now_us

    @property
    def counted(self) -> int:
        """The number of matches so far. It stops growing once all matches are treated alike."""
        if self.picker is not None:
            return self.seen
        if self.action.nth is not None:
            return min(self.seen, self.action.nth)
        return self.seen if self.action.ppm < PPM else 0

    def matches(self, message: Message) -> bool:
        """Whether the message matches the filter, ignoring chance and picks; counts matches."""
        action = self.action
        if action.types and not message.is_of(action.types):
            return False
        view, sequence = message.slot()
        if action.view is not None and view != action.view:
            return False
        if action.sequence is not None and sequence != action.sequence:
            return False
        if action.field is not None and action.field not in message.__struct_fields__:
            return False
        self.seen += 1
        # With ``PICKED``, the picker decides later which of the matches are affected.
        return action.nth in (None, PICKED, self.seen)


def corrupt_field(message: Message, field: str) -> Message:
    """Return a copy of ``message`` with a minimal change to ``field``, to simulate corruption.

    The change depends on the field's type: for example, a number is incremented, and a list loses
    its last item. The copy keeps its declared types, since a receiver would decode no other.
    """
    value = getattr(message, field)
    if isinstance(value, tuple) and _has_fixed_length(type(message), field):
        value = (*value[:-1], _damaged_value(value[-1]))
    else:
        value = _damaged_value(value)
    copy = msgspec.structs.replace(message, **{field: value})
    copy.__dict__[DAMAGED] = True
    return copy


def corrupted_by(message: Message, draw: int) -> Message:
    """A copy of ``message`` with one field corrupted, chosen by the random number ``draw``."""
    fields = [name for name in message.__struct_fields__ if _can_be_damaged(message, name)]
    return corrupt_field(message, fields[draw % len(fields)])


@cache
def _has_fixed_length(kind: type[Message], field: str) -> bool:
    """Whether a field is declared as a tuple such as a pair, which may be optional."""
    (annotation,) = (
        declared_field.type
        for declared_field in msgspec.structs.fields(kind)
        if declared_field.name == field
    )
    declared = inspect.type_info(annotation)
    options = declared.types if isinstance(declared, inspect.UnionType) else (declared,)
    return any(isinstance(option, inspect.TupleType) for option in options)


def _can_be_damaged(message: msgspec.Struct, field: str) -> bool:
    value = getattr(message, field)
    return bool(value) or isinstance(value, int)


def _damaged_value(value: Any) -> Any:
    if isinstance(value, bool):
        return not value
    if isinstance(value, int):
        return value + 1
    if value is msgspec.UNSET:  # absent padding
        return b"\x01"
    if isinstance(value, bytes):
        return bytes([value[0] ^ 1]) + value[1:] if value else b"\x01"
    if isinstance(value, str):
        return value[:-1] + ("y" if value.endswith("x") else "x")
    if isinstance(value, tuple):
        return value[:-1]
    if isinstance(value, Batch):
        return Batch(value.time_us + 1, value.requests)
    if isinstance(value, msgspec.Struct):
        field = [name for name in value.__struct_fields__ if _can_be_damaged(value, name)][-1]
        return msgspec.structs.replace(value, **{field: _damaged_value(getattr(value, field))})
    return value
