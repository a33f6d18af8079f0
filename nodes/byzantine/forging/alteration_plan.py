"""The choices of ``alter-messages``: which fields and certificates change, how, and for whom.

Without ``changes``, the attacker draws changes and receivers at random, and also withholds messages
and proposes rival batches. Each change is a note in the timeline.
"""

from collections.abc import Sequence
from typing import Any, Final

from consensus.types import NodeId, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.forging.false_certificates import BUILDS
from nodes.byzantine.forging.signed_parts import Key

# The Byzantine behaviour ``alter-messages`` attacks a user's protocol whose JSON messages chainsim
# doesn't understand. The protocol declares which fields are *mutable*: those that a sender could
# falsify. A scenario may list the ``changes`` to make. A *build* is a way to falsify a certificate;
# see ``false_certificates``.
REPLAY: Final = "replay"
ECHO: Final = "echo"
ANOTHER: Final = "another"
OPERATIONS: Final[dict[type, tuple[str, ...]]] = {
    int: ("next", "previous", "far", ANOTHER),
    list: ("shorter", "repeated", "empty", ANOTHER),
}
"""A change is ``replay``, ``echo``, or ``NAME=value`` for a mutable field, as in ``round=next``.
The fault's ``receivers`` get the altered messages. Without ``receivers``, the attacker's messages
to itself change too, so that it votes for its own false proposal. ``types = ["packet:KIND"]`` and
``view`` limit the fault to some messages. A number stays within its declared ``ranges``.

- ``next``, ``previous``: A number that is one more or less. Without a declared range, it falls
  below 0 only as far as a validator has sent it.
- ``min``, ``max``: An end of the field's declared range. Without one, it is -1 or 2^31 - 1, and is
  never drawn at random.
- ``far``: A number about 1,000 more. If it is a round and leaders rotate, the attacker leads that
  round.
- ``shorter``: A list without its last item.
- ``repeated``: A list with its first item in all places.
- ``empty``: An empty list.
- ``another``: A recent value of a field of that name, from any validator; for a Boolean, the
  opposite. This is the only change that suits a value of any type.
- ``replay``: One of the attacker's last 64 messages is sent as well, whoever it was for.
- ``echo``: For each message that it receives, the attacker sends its own last one of that ``kind``
  with the peer's values.
"""
ENDS: Final = ("min", "max")
"""Two more changes of a number. They are drawn only for a field whose range is declared."""
FAR: Final = 1000
"""The approximate amount that the change ``far`` adds to a number."""
PPM: Final = 1_000_000
HALF: Final = PPM // 2
FIELD_COUNTS: Final = (0, 1, 1, 1, 1, 2, 2, 3)
"""The choices for the number of fields that the attacker alters."""
AFFECTED: Final = 850_000
"""Probability (ppm) that a plan applies to a given kind of message."""
EXTRA: Final = 250_000
"""Probability (ppm) of each extra deviation: replaying, withholding, adding the true message."""
DRAWN_BUILDS: Final = (*BUILDS, "own-repeated", "own-added", "", "", "", "")
"""The random choices for a certificate. "" keeps it valid, so that a receiver goes on to check the
next certificate in the message."""


class Plan:
    """The alterations that an attacker applies: the fault's ``changes``, or else random ones.

    The same field changes in the same way in every message, because a single false message rarely
    does harm: a false proposal also needs its sender's votes.
    """

    def __init__(self, attacker: Attacker, fields: Sequence[str], term: View) -> None:
        draws, options = attacker.draws, attacker.options
        self._draws: Final = draws
        self._is_given: Final = bool(options.changes)
        self._operations: Final = dict(change.partition("=")[::2] for change in options.changes)
        count = 0 if self._is_given or not fields else draws.pick(FIELD_COUNTS)
        self._fields: Final = [draws.pick(fields) for _ in range(count)]
        self._kinds: Final[dict[str, bool]] = {}
        self._builds: Final[dict[Key, str]] = {}
        self.substitutes: Final[dict[tuple[str, bytes], Any]] = {}
        """The replacement for each field and true value; chosen at random once, and then kept."""
        far_turn = attacker.next_turn(term + FAR)
        self.offset: Final = FAR if far_turn is None else far_turn - term
        """The amount that the change ``far`` adds, to reach a term that the attacker leads."""
        self.receivers: Final = options.receivers or (*self._some(attacker.peers), attacker.id)
        """The nodes that get altered messages. By default they include the attacker itself."""
        self.replays: Final = REPLAY in options.changes or self.drawn(EXTRA)
        self.echoes: Final = ECHO in options.changes or self.drawn(HALF)
        self.withholds: Final = self.drawn(EXTRA)
        """Whether messages without mutable fields, which may reveal the truth, are dropped."""
        self.adds_original: Final = self.drawn(EXTRA)
        """Whether the true message follows the altered one."""

    def drawn(self, ppm: int) -> bool:
        """Return True with probability ``ppm``; always False if the scenario lists ``changes``."""
        return not self._is_given and self._draws.chance(ppm)

    def _some(self, peers: tuple[NodeId, ...]) -> tuple[NodeId, ...]:
        """A random non-empty subset of ``peers``, or else all of them."""
        some = tuple(peer for peer in peers if self.drawn(HALF))
        return some if some and self.drawn(HALF) else peers

    def affects(self, kind: str) -> bool:
        """Whether the plan applies to messages of ``kind``; drawn once for each kind."""
        if kind not in self._kinds:
            self._kinds[kind] = self._is_given or self._draws.chance(AFFECTED)
        return self._kinds[kind]

    def operation(self, name: str, value: Any, *, has_range: bool) -> str:
        """The name of the alteration to apply to the field ``name``; empty to leave it alone."""
        suitable = OPERATIONS.get(type(value), (ANOTHER,))
        if type(value) is int and (has_range or self._is_given):
            suitable += ENDS
        if name in self._fields and name not in self._operations:
            self._operations[name] = self._draws.pick(suitable)
        operation = self._operations.get(name, "")
        return operation if operation in suitable else ""

    def build(self, name: str, key: Key) -> str:
        """The build for the certificate under ``key`` in the field ``name``; empty to keep it."""
        if self._is_given:
            return self._operations[name] if self._operations.get(name) in BUILDS else ""
        if key not in self._builds:
            self._builds[key] = self._draws.pick(DRAWN_BUILDS)
        return self._builds[key]
