"""Breadth-first search over the states of all replicas, with the properties of each state."""

from __future__ import annotations

import resource
import sys
from collections.abc import Callable, Collection, Iterable, Sequence
from enum import Enum
from operator import add, sub
from typing import Final

import msgspec

from chainsim import wall_clock
from chainsim.exhaust.actors import WIDTH, Actors, Event, Local
from chainsim.exhaust.bound import Bound, Setting
from chainsim.exhaust.host import Facts, clash

LOOK_EVERY: Final = 4096
"""States between two looks at the clock and at memory."""


class Stop(Enum):
    """Why a search is over."""

    COMPLETE = "complete"
    VIOLATION = "violation"
    MEMORY = "out of memory"
    TIME = "out of time"
    INTERRUPTED = "interrupted"


class Counterexample(msgspec.Struct, frozen=True):
    """A state in which something doesn't hold, and the shortest way there."""

    check: str
    kind: str
    """safety or liveness."""
    detail: str
    steps: tuple[tuple[str, tuple[Event, ...]], ...]
    """To whom what happens."""


class Coverage(msgspec.Struct, frozen=True, kw_only=True):
    """How far a search is."""

    stop: Stop | None
    states: int
    """That were found, merged."""
    explored: int
    """Whose successors are known."""
    depth: int
    """Every state that fewer steps lead to was explored."""
    transitions: int
    locals: int
    """States of single replicas."""
    wall_ns: int
    cpu_ns: int
    found: Counterexample | None = None

    @property
    def states_per_min(self) -> int:
        """Per core: the search has one."""
        return self.explored * 60_000_000_000 // max(1, self.cpu_ns)


class Search:
    """One search; ``run`` it once."""

    def __init__(self, bound: Bound, setting: Setting) -> None:
        self._cpu_ns = wall_clock.cpu_ns()
        self.bound: Final = bound
        self.actors: Final = Actors(bound, setting)
        self._locals: Final = self.actors.locals
        self._seen: Final[set[int]] = set()
        self._states: Final[list[int]] = []
        """In the order in which they were found, packed."""
        self._parents: Final[list[int]] = []
        self._fit: Final[dict[tuple[int, int], str]] = {}
        self._explored = self._transitions = self._depth = 0
        self._wall_ns = wall_clock.now_ns()

    def run(
        self,
        *,
        limit_s: float | None = None,
        memory_bytes: int | None = None,
        tell: Callable[[Coverage], None] | None = None,
    ) -> Coverage:
        """Explores until all is explored, something is found, or a limit is reached. What
        ``tell`` is told now and then; a ``KeyboardInterrupt`` ends the search, not the tale."""
        try:
            return self._run(limit_s, memory_bytes, tell)
        except KeyboardInterrupt:
            return self._coverage(Stop.INTERRUPTED)

    def _run(
        self,
        limit_s: float | None,
        memory_bytes: int | None,
        tell: Callable[[Coverage], None] | None,
    ) -> Coverage:
        self._add(self.actors.start, min(_forms(self.actors.start)), -1)
        fault = self._fault_of(self.actors.start, 0)
        if fault:
            return self._coverage(Stop.VIOLATION, self._found("safety", fault, 0))
        level_ends = 1
        while self._explored < len(self._states):
            at = self._explored
            if at == level_ends:
                self._depth += 1
                level_ends = len(self._states)
            found = self._expand(at)
            self._explored += 1
            if found is not None:
                return self._coverage(Stop.VIOLATION, found)
            if self._explored % LOOK_EVERY == 0:
                if tell is not None:
                    tell(self._coverage(None))
                if memory_bytes is not None and memory_used() > memory_bytes:
                    return self._coverage(Stop.MEMORY)
                if limit_s is not None and wall_clock.seconds_since(self._wall_ns) > limit_s:
                    return self._coverage(Stop.TIME)
        self._depth += 1
        return self._coverage(Stop.COMPLETE)

    # -- states -------------------------------------------------------------------------------

    def _expand(self, at: int) -> Counterexample | None:
        state = self._unpacked(self._states[at])
        forms = _forms(state)
        stuck = True
        moves = self.actors.moves
        for place, local in enumerate(state):
            others = list(map(sub, forms, local.forms))
            for after in moves(local, self._arriving(state, place)):
                stuck = False
                self._transitions += 1
                key = min(map(add, others, after.forms))
                if key in self._seen:
                    continue
                reached = (*state[:place], after, *state[place + 1 :])
                self._add(reached, key, at)
                fault = self._fault_of(reached, place)
                if fault:
                    return self._found("safety", fault, len(self._states) - 1)
        facts = self.actors.facts
        if stuck and is_dead(self.bound, [(facts[local.facts], local.timers) for local in state]):
            return self._found("liveness", "nothing can happen any more, and not all is done", at)
        return None

    def _arriving(self, state: tuple[Local, ...], place: int) -> int:
        """What may arrive at a replica: all that others ever sent it, and every lie."""
        name = self.bound.honest[place]
        arriving = self.actors.lies
        for other in state:
            arriving |= other.outbox[name]
        return arriving

    def _add(self, state: tuple[Local, ...], key: int, parent: int) -> None:
        self._seen.add(key)
        self._states.append(_packed(local.number for local in state))
        self._parents.append(parent)

    def _unpacked(self, packed: int) -> tuple[Local, ...]:
        found = []
        for _ in self.bound.honest:
            found.append(self._locals[packed & (1 << WIDTH) - 1])
            packed >>= WIDTH
        return tuple(reversed(found))

    # -- what must hold -------------------------------------------------------------------------

    def _fault_of(self, state: tuple[Local, ...], changed: int) -> str:
        """What doesn't hold between the replica that moved and the others."""
        mine = state[changed]
        if mine.fault:
            return mine.fault
        for other in state:
            if other is not mine:
                key = (mine.facts, other.facts)
                fault = self._fit.get(key)
                if fault is None:
                    fault = self._fit[key] = clash(*(self.actors.facts[number] for number in key))
                if fault:
                    return f"{fault}: {self._name(mine)} and {self._name(other)}"
        return ""

    def _name(self, local: Local) -> str:
        return self.bound.honest[local.owner]

    # -- the tale -------------------------------------------------------------------------------

    def _found(self, kind: str, detail: str, at: int) -> Counterexample:
        check, _, rest = detail.partition(": ")
        if check not in ("agreement", "one-prepared-digest"):
            check, rest = ("one-replica" if kind == "safety" else "deadlock"), detail
        return Counterexample(check, kind, rest, self._way_to(at))

    def _way_to(self, at: int) -> tuple[tuple[str, tuple[Event, ...]], ...]:
        way = []
        while self._parents[at] >= 0:
            before = self._unpacked(self._states[self._parents[at]])
            after = self._unpacked(self._states[at])
            for place, (one, other) in enumerate(zip(before, after, strict=True)):
                if one is not other:
                    events = self.actors.way(one, self._arriving(before, place), other)
                    way.append((self._name(other), events))
            at = self._parents[at]
        return tuple(reversed(way))

    def _coverage(self, stop: Stop | None, found: Counterexample | None = None) -> Coverage:
        return Coverage(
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
    """Of replicas for which all has arrived, each with its running timers: whether they are
    stuck. Where no time-out disturbed them, all must have executed. After one, who lags behind
    somebody is helped by STATUS, which isn't explored: but somebody must have executed, or a timer
    must run. A hostile primary may be silent."""
    if bound.hostile:
        return False
    if not bound.timeouts:
        return not all(facts.executed for facts, _ in replicas)
    return not any(facts.executed or timers for facts, timers in replicas)


def _forms(state: tuple[Local, ...]) -> list[int]:
    """By renaming. The least is equal for states that differ only in who is who."""
    return list(map(sum, zip(*(local.forms for local in state), strict=True)))


def _packed(numbers: Iterable[int]) -> int:
    packed = 0
    for number in numbers:
        packed = packed << WIDTH | number
    return packed


def memory_used() -> int:
    """The most that this process had in memory, in bytes."""
    most = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return most if sys.platform == "darwin" else most * 1024
