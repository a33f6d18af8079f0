"""Forges the messages (*lies*) of Byzantine nodes, in a fuzzing run of a user's consensus protocol.

Receivers refuse nearly all random values. So a lie is usually the liar's true message with some
fields copied from an earlier one: for example, a new proposal with an old certificate. Most lies go
to all nodes. That includes the liar, which runs the honest code, and so may vote for its own lie.

A correct receiver ignores an invalid message. Several lies can therefore precede the true message,
and each tests another rule in the same state.

A ``Change`` is (field name, the message to copy it from or the name of an operation). A *phase* is
all messages of one kind in one round, an *index* is a position in the log, and a *token* is a value
to be decided. ``Moves`` has the run's chances of each fault, and a ``Reading`` the fields of a
message that a liar may change. ``has_secret`` means that just one honest node has decided so far,
which is when a lie is most likely to cause a fork.
"""

from collections import Counter
from collections.abc import Iterable
from typing import Final

from chainsim.explore.protocol.moves import PERCENT, Moves
from chainsim.explore.protocol.rounds import EVERYONE, mask_of
from chainsim.users_protocols.external.port import INDEX_FIELDS, TERM_FIELDS
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.lies import NEW_TOKEN, ON_LISTS, Change, Lies, Reading
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process
from consensus.declaring.external import Path
from nodes.byzantine.forging.signed_parts import containers
from scenarios.support.rng import Stream

MAX_PHASES: Final = 3
"""For each kind of message, the maximum number of phases with lies, which are slow to build."""
BUILDS: Final = ("own-repeated", "own-alone", "own-added", "own-first", "below-quorum")
"""The ways to build a false certificate: the liar's own vote repeated, alone, after true votes or
before them; or one vote fewer than a quorum."""

Told = tuple[Message, int]
"""A lie, and the bit mask of the processes that get it."""


class Liar:
    """Chooses the lies of all Byzantine processes in a run. ``kernel`` executes that run."""

    def __init__(self, kernel: Kernel, moves: Moves, stream: Stream) -> None:
        self._kernel: Final = kernel
        self._moves: Final = moves
        self._stream: Final = stream
        self._lies: Final = Lies(kernel)
        self._affected: Final[dict[str, bool]] = {}
        self._told: Final[dict[tuple[str, int, int, str], tuple[list[Told], bool]]] = {}
        """(liar, index, round, kind) -> the result of ``before`` for that phase."""
        self._phases: Final[Counter[str]] = Counter()

    def renew(self) -> None:
        """Reset the counts that ``MAX_PHASES`` limits."""
        self._phases.clear()

    def before(self, liar: Process, true: Message, has_secret: bool) -> tuple[list[Told], bool]:
        """Return the lies to send before the message ``true``, and whether to withhold the true
        message from their receivers."""
        stream, moves = self._stream, self._moves
        if not moves.lying or (moves.waits_for_secret and not has_secret):
            return [], False
        phase = liar.name, true.index, true.round, true.kind
        if phase in self._told:  # a message that is sent again gets the same lies
            return self._told[phase]
        self._told[phase] = [], False
        if not self._is_affected(true.kind) or self._phases[true.kind] >= MAX_PHASES:
            return [], False
        if not (has_secret or stream.chance(moves.lying)):
            return [], False

        self._phases[true.kind] += 1
        count = stream.between(3, 5) if has_secret else stream.between(1, 2)
        variants = [self._draw_changes(liar, true) for _ in range(count)]
        lies = []
        for changes in sorted(variants, key=lambda variant: self._mildness(true, variant)):
            if changes and (lie := self._lies.tell(liar, true, changes)):
                lies.append((lie, self._draw_receivers(liar)))
        self._told[phase] = lies, stream.chance(25 * PERCENT)
        return self._told[phase]

    def _mildness(self, true: Message, changes: list[Change]) -> tuple[bool, int]:
        """The sort key that puts drastic lies first, since a receiver acts on the first valid one.
        Replacing a whole structure is most drastic, and then copying from an older message."""
        values = self._lies.read(true).values
        changes_part = any(isinstance(values[name], dict | list) for name, _ in changes)
        ages = [origin.step for _, origin in changes if isinstance(origin, Message)]
        return not changes_part, min(ages, default=true.step)

    def _is_affected(self, kind: str) -> bool:
        """Whether this run forges messages of this kind. Some kinds are left true, so that the
        protocol can still make progress."""
        if kind not in self._affected:
            self._affected[kind] = self._stream.chance(60 * PERCENT)
        return self._affected[kind]

    def _draw_receivers(self, liar: Process) -> int:
        if self._stream.chance(75 * PERCENT):
            return EVERYONE
        processes = self._kernel.processes.values()
        return liar.bit | mask_of(
            peer for peer in processes if peer is not liar and self._stream.bits(1)
        )

    def _draw_changes(self, liar: Process, true: Message) -> list[Change]:
        """Draw the changes of one lie."""
        stream, reading = self._stream, self._lies.read(true)
        changes = self._copied_fields(liar, true) if stream.chance(70 * PERCENT) else []
        if stream.chance(30 * PERCENT if changes else 70 * PERCENT):
            changes += self._new_tokens(reading, changes)
        if stream.chance(25 * PERCENT):
            changes += self._false_collection(reading)
        if not changes or stream.chance(25 * PERCENT):
            changes += self._other_number(true)
        return changes

    def _copied_fields(self, liar: Process, true: Message) -> list[Change]:
        """Take some fields from an earlier message, but stay in the true message's round."""
        stream, reading = self._stream, self._lies.read(true)
        known = [message for message in self._kernel.known[liar.id] if message is not true]
        alike = [message for message in known if message.kind == true.kind]
        earlier = alike if alike and stream.chance(70 * PERCENT) else known
        if not earlier:
            return []
        # Favour the first message of a kind: it dates from before any lock or real certificate.
        source = (
            earlier[0] if earlier is alike and stream.chance(40 * PERCENT) else stream.pick(earlier)
        )

        # Choose among the outermost differing fields, except those that hold the round or index.
        paths = {name: reading.paths[name] for name in self._differing_fields(reading, source)}
        outer = [name for name in paths if not _is_inside(paths[name], paths.values())]
        outer = [name for name in outer if not _is_label(reading.values[name], true)]
        count = stream.pick((1, 1, 1, 2, len(outer)))
        names = []
        for name in stream.sample(outer, count):
            inner = [field for field in paths if _is_inside(paths[field], [paths[name]])]
            kept = [field for field in inner if not _is_label(reading.values[field], true)]
            # Copy a certificate whole. If the field contains the round, as a block does, copy only
            # its other parts, so that the message stays in its round.
            if (kept == inner and stream.chance(85 * PERCENT)) or not inner:
                names.append(name)
            else:
                names += [field for field in kept if stream.chance(80 * PERCENT)]
        return [(name, source) for name in names]

    def _differing_fields(self, reading: Reading, other: Message) -> list[str]:
        theirs = self._lies.read(other).values
        return [name for name, value in reading.values.items() if theirs.get(name, value) != value]

    def _new_tokens(self, reading: Reading, earlier: list[Change]) -> list[Change]:
        """Replace the tokens that the message has after the ``earlier`` changes."""
        values = dict(reading.values)
        for name, source in earlier:
            if isinstance(source, Message):
                values[name] = self._lies.read(source).values[name]
        return [(name, NEW_TOKEN) for name in values if self._lies.tokens_in(values[name])]

    def _false_collection(self, reading: Reading) -> list[Change]:
        """Falsify one certificate or list."""
        stream, layout = self._stream, self._lies.layout
        choices: list[Change] = []
        for name, value in reading.values.items():
            holder = {reading.paths[name][-1]: value}
            if any(layout.certificates(part) for part in containers(holder)):
                choices += [(name, build) for build in BUILDS]
            if type(value) is list and value:
                choices += [(name, operation) for operation in ON_LISTS]
        return [stream.pick(choices)] if choices else []

    def _other_number(self, true: Message) -> list[Change]:
        """Change a number. A message of another round is mostly ignored, so prefer other fields."""
        values = self._lies.read(true).values
        names = [name for name, value in values.items() if type(value) is int]
        if self._stream.chance(70 * PERCENT):
            names = [name for name in names if name not in (*TERM_FIELDS, *INDEX_FIELDS)] or names
        if not names:
            return []
        name = self._stream.pick(names)
        # The protocol may declare a field's minimum and maximum.
        ends = ("min", "max") if name in self._kernel.program.greeting.ranges else ()
        return [(name, self._stream.pick(("next", "next", "next", "previous", "far", *ends)))]


def _is_label(value: object, message: Message) -> bool:
    """Whether a field's value may be the message's round or index."""
    return type(value) is int and value in (message.round, message.index or message.round)


def _is_inside(path: Path, others: Iterable[Path]) -> bool:
    """Whether a field is a part of one of the fields at ``others``."""
    return any(len(other) < len(path) and path[: len(other)] == other for other in others)
