"""Decides at random which messages get through, in a fuzzing run of a consensus protocol.

The run is *blind*: its adversary doesn't read the messages. It begins with some *stormy* rounds, in
which messages are lost or late, and goes on with calm ones. ``Moves`` has the run's probabilities.
Two choices apply to each message:

- The sender's *audience* is the processes that hear it in this round, as under a partition.
- A ``Fate`` adds losses or delays to one *phase*, which is all messages of one kind in one round.

A Byzantine validator may run as *twins*: two honest processes with one key, which contradict each
other if they hear different things. Sets of processes are bit masks, for speed.
"""

from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from chainsim.explore.protocol.moves import PERCENT, Moves
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process
from scenarios.support.rng import Stream

EVERYONE: Final = -1
"""The mask with all bits set."""
HALF: Final = 50 * PERCENT
MAX_PHASES: Final = 5
"""The maximum number of phases that a round usually has, including those that change the leader."""


class Fate(NamedTuple):
    """The losses and delays that are drawn for all messages of one kind in one round."""

    senders: int = 0
    reach: int = EVERYONE
    """The messages of ``senders`` reach only these processes."""
    hidden_phases: int = 0
    """If above 0, the phase is *hidden*: only one node gets it, and nobody hears that node for this
    many phases. That node thus knows something, such as a decision, that the others don't."""
    hides_sender: bool = False
    """Whether that node is the phase's first sender, rather than any receiver."""
    deafens: bool = False
    """Whether a hidden sender doesn't hear the others either."""
    late_us: int = 0
    """The delay of the messages that would be lost; 0 if they are lost."""
    repeats: bool = False
    """Whether the other messages also arrive a second time, after that delay."""


def mask_of(processes: Iterable[Process]) -> int:
    """The bit mask of some processes."""
    return sum(process.bit for process in processes)


class Rounds:
    """The choices of one blind run. Each is drawn when a message first needs it."""

    def __init__(
        self,
        moves: Moves,
        copies: Sequence[Sequence[Process]],
        quorum: int,
        timeout_us: int,
        stream: Stream,
    ) -> None:
        """``copies`` has the processes of each validator."""
        self.moves: Final = moves
        self.stormy = 0 if moves.starts_late else moves.stormy
        """The number of rounds that may still be disturbed. Later ones are calm, so that the run
        decides."""
        self.needs_twins = False
        """Whether a quorum needs the twins' votes, so that one copy must keep up in calm rounds."""
        self._copies: Final = copies
        self._processes: Final = [process for twins in copies for process in twins]
        self._quorum: Final = quorum
        self._timeout_us: Final = timeout_us
        self._stream: Final = stream
        self._audiences: Final[dict[int, dict[str, int]]] = {}
        self._fates: Final[dict[tuple[int, int, str], Fate]] = {}
        self._until_hiding: Final[dict[int, int]] = {}
        """For each round, the number of new phases up to the one that is hidden."""
        self._hidden_kind: str | None = None
        """With ``moves.hides_alike``: the kind of phase that is hidden again in later rounds."""
        self._last_speaker: Final[dict[str, Process]] = {}
        self._partition: dict[str, int] = {}
        self._twin_masks: dict[str, tuple[int, int]] = {}
        """Twin's name -> (its audience, its own bit if it hears nothing or else 0)."""

    def redraw(self) -> None:
        """Forget all choices, so that a round which they have blocked can go on."""
        self._audiences.clear()
        self._fates.clear()
        self._until_hiding.clear()
        self._partition = {}
        self._twin_masks = {}

    def audience(self, message: Message) -> int:
        """The processes that hear a message's sender in its round."""
        round_ = self._round_key(message)
        if round_ not in self._audiences:
            self._audiences[round_] = self._draw_audiences()
        return self._audiences[round_][message.sender]

    def fate(self, message: Message) -> Fate:
        phase = message.index, self._round_key(message), message.kind
        if phase not in self._fates:
            self._fates[phase] = self._draw_delivery(*phase[1:])
        return self._fates[phase]

    def _round_key(self, message: Message) -> int:
        """The key under which the choices for a message's round are stored. With ``moves.period``,
        stormy rounds reuse earlier choices, whose keys are negative to keep them from calm
        rounds."""
        if self.moves.period and self.stormy > 0:
            return -1 - message.round % self.moves.period
        return message.round

    def _draw_audiences(self) -> dict[str, int]:
        """Draw a round's audience for each process: by a partition, or else only for the twins."""
        stream = self._stream
        if self.stormy > 0 and stream.chance(self.moves.partitioning):
            # A partition often lasts, because one side needs several rounds to decide.
            if not self._partition or stream.chance(self.moves.switching):
                self._partition = self._draw_partition()
            self._twin_masks = {}
            return self._partition

        may_switch = self.stormy > 0 or not self.needs_twins
        if not self._twin_masks or (may_switch and stream.chance(self.moves.switching)):
            self._twin_masks = {}
            for copies in self._copies:
                if len(copies) == 2:
                    self._twin_masks |= self._draw_twin(*copies)
        deaf = sum(mask for _, mask in self._twin_masks.values())
        audiences = {member.name: ~deaf for member in self._processes}
        for process in self._processes:
            if process.name in self._twin_masks:
                audiences[process.name] = self._twin_masks[process.name][0] & ~deaf | process.bit
        return audiences

    def _draw_partition(self) -> dict[str, int]:
        stream = self._stream
        side = self._some_quorum() if stream.chance(80 * PERCENT) else self._random_mask()
        # Two quorums may share just one honest node. As a bridge it hears both sides, so safety
        # then depends on its remembering its votes.
        inside = [
            member for member in self._processes if member.bit & side and not member.is_byzantine
        ]
        bridge = stream.pick(inside).bit if inside and stream.chance(self.moves.bridging) else 0
        audiences = {}
        for process in self._processes:
            own_side = side if process.bit & side else ~side
            audiences[process.name] = EVERYONE if process.bit == bridge else own_side | bridge
        return audiences

    def _draw_twin(self, first: Process, second: Process) -> dict[str, tuple[int, int]]:
        """Draw the ``_twin_masks`` of two twins. Usually only one twin is heard; otherwise they
        split the audience, or both are heard."""
        stream = self._stream
        others = ~(first.bit | second.bit)
        way = stream.pick(("one", "one", "one", "one", "one", "split", "split", "both"))
        if way == "both":
            return {first.name: (others, 0), second.name: (others, 0)}
        if way == "split":
            half = self._random_mask()
            return {first.name: (half & others, 0), second.name: (~half & others, 0)}
        # The passive twin is usually deaf too, so that it later acts as if it had missed the round.
        active = self._pick_next_twin((first, second))
        passive = second if active is first else first
        return {
            active.name: (others, 0),
            passive.name: (0, passive.bit if stream.chance(70 * PERCENT) else 0),
        }

    def _draw_delivery(self, round_: int, kind: str) -> Fate:
        stream, moves = self._stream, self.moves
        if self.stormy <= 0:
            return Fate()
        if self._is_hidden(round_, kind):
            phases = stream.pick((2, 3, 4, 6, 9, 14))
            return Fate(
                hidden_phases=phases,
                hides_sender=stream.chance(60 * PERCENT),
                deafens=stream.chance(30 * PERCENT),
            )
        late_us = 0
        if stream.chance(moves.delaying):
            # The delay is between half a time-out and four time-outs.
            late_us = self._timeout_us * stream.pick((2, 4, 5, 6, 8, 12, 16)) // 4
            if stream.chance(20 * PERCENT):
                return Fate(late_us=late_us, repeats=True)
            if stream.chance(HALF):
                return Fate(EVERYONE, 0, late_us=late_us)
        elif not stream.chance(moves.damaging):
            return Fate()
        single = stream.pick(self._processes).bit
        chosen = stream.sample(self._copies, self._quorum)
        quorum = mask_of(process for copies in chosen for process in copies)
        senders, reach = stream.pick(
            (
                (EVERYONE, 0),
                (EVERYONE, single),
                (EVERYONE, quorum),
                (EVERYONE, self._random_mask()),
                (single, 0),
            )
        )
        return Fate(senders, reach, late_us=late_us)

    def _is_hidden(self, round_: int, kind: str) -> bool:
        """Whether to hide this phase, which is new in its round. The hidden phase's position is
        drawn in advance, so that a late phase is as likely to be hidden as an early one."""
        if round_ not in self._until_hiding:
            is_cut = self._stream.chance(self.moves.hiding)
            self._until_hiding[round_] = self._stream.between(1, MAX_PHASES) if is_cut else 0
        if self._until_hiding[round_] <= 0:
            return False
        if self._hidden_kind is not None:
            is_hidden = kind == self._hidden_kind
        else:
            self._until_hiding[round_] -= 1
            is_hidden = self._until_hiding[round_] == 0
        if is_hidden:
            self._until_hiding[round_] = 0
            if self.moves.hides_alike:
                self._hidden_kind = kind
        return is_hidden

    def _some_quorum(self) -> int:
        """A quorum of validators, with one copy of each twin."""
        chosen = self._stream.sample(self._copies, self._quorum)
        return mask_of(map(self._pick_next_twin, chosen))

    def _pick_next_twin(self, copies: Sequence[Process]) -> Process:
        """Pick the twin that speaks next: usually not the last speaker, which knows more."""
        others = [copy for copy in copies if copy is not self._last_speaker.get(copy.id)]
        speaker = self._stream.pick(others if others and self._stream.bits(3) else copies)
        self._last_speaker[speaker.id] = speaker
        return speaker

    def _random_mask(self) -> int:
        """A random mask, which includes each process with probability one half."""
        return self._stream.bits(max(process.bit for process in self._processes).bit_length())
