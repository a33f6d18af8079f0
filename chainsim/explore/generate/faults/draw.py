"""The random choices that all fault generators share: targets, times and triggers.

A fault begins at a time (``at``) or on a *trigger* (``when``): the nth occurrence of an event, such
as a validator's third commit. Several methods return a dict of keyword arguments for a fault's
class. Probabilities are in parts per million.
"""

from typing import Any, Final

from chainsim.explore.generate.model import Cast, FaultModel, last_beginning_us
from consensus.declaration import LEADER_ELECTED
from consensus.types import max_byzantine
from scenarios.faults.base import SENT, When
from scenarios.support.rng import Stream

TRIGGERS: Final[dict[str, int]] = {
    "pre-prepare-accepted": 8,
    "prepared": 8,
    "committed": 8,
    "executed": 8,
    "persisted": 16,
    "checkpoint-stable": 2,
    "view-change-started": 2,
    "new-view-entered": 2,
}
"""The events that can trigger a fault -> the largest n drawn for "its nth time at a validator"."""
OPAQUE_TRIGGERS: Final = {"committed": 8, "executed": 8, "persisted": 16, "timer-fired": 16}
"""Replaces ``TRIGGERS`` for an *opaque* protocol, whose messages the simulator can't read."""
ELECTION_TRIGGERS: Final = {SENT: 48, LEADER_ELECTED: 1}
"""Further events of protocols that elect their leaders."""
MAX_MILESTONE_COUNT: Final = 8
"""The largest n for a *milestone*, an event that a protocol declares and reports itself."""

_LONGEST_TIMEOUTS: Final = 6
"""The longest duration of a fault, in time-outs."""
_HALVINGS: Final = 8
"""A fault's duration is halved 0 to 7 times, with equal probability. The shortest is a few
hundredths of a time-out, about one message trip."""


class Draw:
    """The state for generating one scenario's faults: the random number streams, the validators,
    and the budget, which keeps the number of Byzantine validators within f."""

    def __init__(
        self,
        stream: Stream,
        cast: Cast,
        model: FaultModel,
        rare: Stream | None = None,
        later: Stream | None = None,
    ) -> None:
        self.stream: Final = stream
        self.rare: Final = rare or stream
        """A separate stream for rare choices, so that making one doesn't shift the main stream."""
        self.later: Final = later
        """The stream for attacks by several validators together, and for other occasional Byzantine
        behaviours. If it is None, no such faults are generated."""
        self.cast: Final = cast
        """The validators, the protocol and the length of a time-out."""
        self.model: Final = model
        self.budget = max_byzantine(len(cast.ids), cast.protocol.fault_bound) - len(cast.hostile)
        """The number of validators that may still become Byzantine."""
        self.hostile: list[str] = list(cast.hostile)
        """The validators that are Byzantine so far."""
        self.changes: list[tuple[str, str]] = []
        """Drawn changes of the committee: (kind, validator)."""
        self.begin_us: Final = last_beginning_us(cast, model)
        """Faults begin before this time, or soon after it."""
        self._centres = [stream.below(self.begin_us) for _ in range(stream.between(1, 3))]
        """The moments around which most faults begin."""

    def changes_of(self, kind: str) -> list[str]:
        """The validators affected by the membership or key changes of ``kind`` generated so far."""
        return [validator for change, validator in self.changes if change == kind]

    def some(self, max_count: int) -> tuple[str, ...]:
        """Draw one to ``max_count`` validators, in proposer order; few are likelier than many."""
        count = 1
        while count < max_count and self.stream.chance(400_000):
            count += 1
        chosen = self.stream.sample(self.cast.ids, count)
        return self.ordered(chosen)

    def ordered(self, ids: list[str]) -> tuple[str, ...]:
        """Sort validators into proposer order."""
        return tuple(id_ for id_ in self.cast.ids if id_ in ids)

    def length_us(self) -> int:
        """Draw a fault's duration, of at least a millisecond."""
        longest_us = self.cast.timeout_us * _LONGEST_TIMEOUTS
        length_us = longest_us * self.stream.between(512, 1024) // 1024
        return max(1_000, length_us >> self.stream.below(_HALVINGS))

    def moment_us(self) -> int:
        """Draw a fault's start time. Most cluster around a few moments, so that faults overlap: a
        protocol may survive each fault alone, but not their combination."""
        if self.stream.chance(300_000):
            return 1 + self.stream.below(self.begin_us)
        # Start at most 2, 1, 1/2, ... or 1/16 time-outs after one of the centres.
        within_us = max(1, self.cast.timeout_us * 2 >> self.stream.below(6))
        return 1 + self.stream.pick(self._centres) + self.stream.below(within_us)

    def trigger(self, fields: dict[str, Any]) -> When:
        """Pick a protocol event that starts a fault. ``fields`` are the fault's arguments so far;
        if they name its targets, the event is often one at a target."""
        stream, protocol = self.stream, self.cast.protocol
        triggers = OPAQUE_TRIGGERS if protocol.opaque else TRIGGERS
        triggers = triggers | dict.fromkeys(protocol.milestones, MAX_MILESTONE_COUNT)
        if protocol.elects:
            triggers |= ELECTION_TRIGGERS
        event = stream.pick(tuple(triggers))
        victims = (*fields.get("nodes", ()), *filter(None, [fields.get("node")]))
        node: str | None = None
        if victims and stream.chance(600_000):
            node = stream.pick(victims)
        elif stream.chance(500_000):
            node = stream.pick(self.cast.ids)
        max_count = triggers[event] * (1 if node else len(self.cast.ids))
        return When(event=event, node=node, count=stream.between(1, max_count))

    def victims(self) -> dict[str, Any]:
        """Pick a fault's targets, as its ``node`` or ``nodes`` field: ids, or ``primary``."""
        if self.stream.chance(250_000):
            return {"node": "primary"}
        chosen = self.some(len(self.cast.ids))
        return {"node": chosen[0]} if len(chosen) == 1 else {"nodes": chosen}

    def split(self) -> tuple[tuple[str, ...], tuple[str, ...]]:
        """Split the validators randomly into two non-empty groups."""
        ids = list(self.cast.ids)
        self.stream.shuffle(ids)
        cut = 1 + self.stream.below(len(ids) - 1)
        return self.ordered(ids[:cut]), self.ordered(ids[cut:])

    def make_byzantine(self, among: tuple[str, ...] = ()) -> dict[str, Any]:
        """Mark a random validator as Byzantine, preferring ``among``, and count it against f.
        Returns a fault's ``node`` field."""
        honest = [id_ for id_ in self.cast.ids if id_ not in self.hostile]
        honest_leaders = {id_ for id_ in honest if id_ in self.cast.listed_leaders}
        if len(honest_leaders) == 1:  # a scenario is invalid if all its leaders are Byzantine
            honest = [id_ for id_ in honest if id_ not in honest_leaders] or honest
        honest = [id_ for id_ in honest if id_ in among] or honest
        victim = self.stream.pick(honest)
        self.budget -= 1
        self.hostile.append(victim)
        return {"node": victim}

    def forger(self, among: tuple[str, ...]) -> str | None:
        """Pick a validator that can forge messages: one that is Byzantine already, or else one of
        ``among``, which becomes Byzantine. None if the budget has no room for that."""
        forger = next((id_ for id_ in self.hostile if id_ in self.cast.ids), None)
        return forger or (self.make_byzantine(among)["node"] if self.budget > 0 else None)

    def ends(self) -> dict[str, Any]:
        """Pick the endpoints of a link fault, as its ``from`` field, ``to`` field, or both."""
        which = self.stream.below(3)  # 0: only the senders, 1: only the receivers, 2: both
        fields: dict[str, Any] = {}
        if which != 1:
            fields["from_"] = self.some(len(self.cast.ids))
        if which != 0:
            fields["to"] = self.some(len(self.cast.ids))
        return fields
