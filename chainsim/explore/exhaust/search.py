"""The model checker's breadth-first search, which checks each state for safety and deadlock.

A *global state* is a tuple with one ``Local`` (the state of a single replica) for each honest
replica. Honest replicas that lead no view within the bound are interchangeable, so states that
differ only by their names count as one.

To keep the search small, votes for one digest are delivered together once they form a quorum, since
fewer votes trigger no action. Likewise, a VIEW-CHANGE is delivered only when it triggers an action,
or with the NEW-VIEW that names it. The option ``--plain`` turns this off, and tests compare the two
modes.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from enum import Enum
from operator import add, sub
from typing import Final

import msgspec

from chainsim.explore.exhaust.actors import WIDTH, Actors, Event, Local
from chainsim.explore.exhaust.bound import Bound, Setting
from chainsim.explore.exhaust.host import Facts, clash
from chainsim.support import wall_clock
from chainsim.support.system.memory import peak_memory

LOOK_EVERY: Final = 4096
"""The number of explored states between two checks of the time and memory limits."""


class Stop(Enum):
    """The reason why a search ended."""

    COMPLETE = "complete"
    VIOLATION = "violation"
    MEMORY = "out of memory"
    TIME = "out of time"
    INTERRUPTED = "interrupted"


class Counterexample(msgspec.Struct, frozen=True):
    """A violated property, and a shortest sequence of steps that violates it."""

    check: str
    kind: str
    """Either "safety" or "liveness"."""
    detail: str
    steps: tuple[tuple[str, tuple[Event, ...]], ...]
    """Each step as (replica, the events that it handles)."""


class StatesCovered(msgspec.Struct, frozen=True, kw_only=True):
    """The number of states that an exhaustive search has explored, and its findings."""

    stop: Stop | None
    states: int
    """The number of distinct global states found, after symmetry reduction."""
    explored: int
    """The number of states whose successors were computed."""
    depth: int
    """All states reachable in fewer than this many steps were explored."""
    transitions: int
    locals: int
    """The number of distinct states of single replicas."""
    wall_ns: int
    cpu_ns: int
    found: Counterexample | None = None

    @property
    def states_per_min(self) -> int:
        return self.explored * 60_000_000_000 // max(1, self.cpu_ns)


class Search:
    """An exhaustive search within one bound; call ``run`` only once."""

    def __init__(self, bound: Bound, setting: Setting) -> None:
        self._cpu_ns = wall_clock.cpu_ns()
        self.bound: Final = bound
        self.actors: Final = Actors(bound, setting)
        self._locals: Final = self.actors.locals
        self._seen: Final[set[int]] = set()
        """The canonical keys of the global states so far; see ``_symmetric_keys``."""
        self._states: Final[list[int]] = []
        """Global states in discovery order, each packed into one integer."""
        self._parents: Final[list[int]] = []
        """For each of ``_states``, the index of the state that led to it; -1 for the first."""
        self._clashes: Final[dict[tuple[int, int], tuple[str, str] | None]] = {}
        """The violation, if any, between two replicas' ``Facts`` (what they prepared and executed),
        cached by the numbers of those facts."""
        self._explored = self._transitions = self._depth = 0
        self._wall_ns = wall_clock.now_ns()

    def run(
        self,
        *,
        limit_s: float | None = None,
        memory_bytes: int | None = None,
        tell: Callable[[StatesCovered], None] | None = None,
    ) -> StatesCovered:
        """Search until completion, a violation or a limit. ``tell`` receives periodic progress. A
        ``KeyboardInterrupt`` stops the search and returns the coverage so far."""
        try:
            self._add(self.actors.start, min(_symmetric_keys(self.actors.start)), -1)
            violation = self._violation(self.actors.start, 0, 0)
            level_ends = 1  # the index of the first state of the next depth
            while violation is None and self._explored < len(self._states):
                if self._explored == level_ends:
                    self._depth += 1
                    level_ends = len(self._states)
                violation = self._expand(self._explored)
                self._explored += 1
                if violation is None and self._explored % LOOK_EVERY == 0:
                    if tell is not None:
                        tell(self._coverage(None))
                    if memory_bytes is not None and peak_memory() > memory_bytes:
                        return self._coverage(Stop.MEMORY)
                    if limit_s is not None and wall_clock.seconds_since(self._wall_ns) > limit_s:
                        return self._coverage(Stop.TIME)
        except KeyboardInterrupt:
            return self._coverage(Stop.INTERRUPTED)
        if violation is not None:
            return self._coverage(Stop.VIOLATION, violation)
        self._depth += 1
        return self._coverage(Stop.COMPLETE)

    # -- states -------------------------------------------------------------------------------

    def _expand(self, index: int) -> Counterexample | None:
        """Add the new successors of the state at ``index``; return the first violation."""
        state = self._unpacked(self._states[index])
        forms = _symmetric_keys(state)
        stuck = True
        moves = self.actors.moves
        for place, local in enumerate(state):
            # A key is a sum over the replicas, so a successor's key needs only one term replaced.
            others = list(map(sub, forms, local.forms))
            for after in moves(local, self._arriving(state, place)):
                stuck = False
                self._transitions += 1
                key = min(map(add, others, after.forms))
                if key in self._seen:
                    continue
                reached = (*state[:place], after, *state[place + 1 :])
                self._add(reached, key, index)
                if violation := self._violation(reached, place, len(self._states) - 1):
                    return violation
        facts = self.actors.facts
        if stuck and is_dead(self.bound, [(facts[local.facts], local.timers) for local in state]):
            what = "deadlock: work remains, but no step is possible"
            return Counterexample("deadlock", "liveness", what, self._path_to(index))
        return None

    def _arriving(self, state: tuple[Local, ...], place: int) -> int:
        """Bit set of messages deliverable to a replica: those sent to it, and Byzantine ones."""
        name = self.bound.honest[place]
        arriving = self.actors.byzantine
        for other in state:
            arriving |= other.outbox[name]
        return arriving

    def _add(self, state: tuple[Local, ...], key: int, parent: int) -> None:
        self._seen.add(key)
        self._states.append(_pack_numbers(local.number for local in state))
        self._parents.append(parent)

    def _unpacked(self, packed: int) -> tuple[Local, ...]:
        replicas = []
        for _ in self.bound.honest:
            replicas.append(self._locals[packed & (1 << WIDTH) - 1])
            packed >>= WIDTH
        return tuple(reversed(replicas))

    # Invariants

    def _violation(self, state: tuple[Local, ...], changed: int, at: int) -> Counterexample | None:
        """A safety violation that involves replica ``changed`` in the state with index ``at``."""
        mine = state[changed]
        if mine.fault:
            return Counterexample("one-replica", "safety", mine.fault, self._path_to(at))
        for other in state:
            if other is not mine:
                key = (mine.facts, other.facts)
                if key not in self._clashes:
                    self._clashes[key] = clash(*(self.actors.facts[number] for number in key))
                if conflict := self._clashes[key]:
                    check, what = conflict
                    what += f": {self._name(mine)} and {self._name(other)}"
                    return Counterexample(check, "safety", what, self._path_to(at))
        return None

    def _name(self, local: Local) -> str:
        return self.bound.honest[local.owner]

    # Results

    def _path_to(self, at: int) -> tuple[tuple[str, tuple[Event, ...]], ...]:
        """The steps from the first state to the one with index ``at``, as (replica, events)."""
        path = []
        while self._parents[at] >= 0:
            before = self._unpacked(self._states[self._parents[at]])
            after = self._unpacked(self._states[at])
            for place, (one, other) in enumerate(zip(before, after, strict=True)):
                if one is not other:
                    events = self.actors.events_between(one, self._arriving(before, place), other)
                    path.append((self._name(other), events))
            at = self._parents[at]
        return tuple(reversed(path))

    def _coverage(self, stop: Stop | None, found: Counterexample | None = None) -> StatesCovered:
        return StatesCovered(
            stop=stop,
            states=len(self._states),
            explored=self._explored,
            depth=self._depth,
            transitions=self._transitions,
            locals=len(self._locals),
            wall_ns=wall_clock.now_ns() - self._wall_ns,
            cpu_ns=wall_clock.cpu_ns() - self._cpu_ns,
            found=found,
        )


def is_dead(bound: Bound, replicas: Sequence[tuple[Facts, Collection[str]]]) -> bool:
    """Whether replicas that have received all messages are deadlocked.

    Each replica is given as (its facts, its running timers). Without time-outs, all must have
    executed. With time-outs, one execution or one running timer suffices: STATUS messages, which
    the search doesn't model, would let the others catch up. The answer is always False with
    Byzantine validators, since a Byzantine primary may stay silent.
    """
    if bound.hostile:
        return False
    if not bound.timeouts:
        return not all(facts.executed for facts, _ in replicas)
    return not any(facts.executed or timers for facts, timers in replicas)


def _symmetric_keys(state: tuple[Local, ...]) -> list[int]:
    """Return a state's integer key under each renaming of the interchangeable replicas.

    States that differ only by a renaming have the same smallest key, which therefore identifies
    them all. Each key is the sum of the replicas' own ``forms`` for that renaming.
    """
    return list(map(sum, zip(*(local.forms for local in state), strict=True)))


def _pack_numbers(numbers: Iterable[int]) -> int:
    """Pack the numbers of the replicas' states into one integer, with ``WIDTH`` bits for each."""
    packed = 0
    for number in numbers:
        packed = packed << WIDTH | number
    return packed
