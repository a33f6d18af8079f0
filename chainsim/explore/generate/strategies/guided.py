"""The search strategy ``coverage``: like a fuzzer, it mutates scenarios that reached new protocol
states.

Seeds are processed in generations of a fixed size. The first generation is drawn from scratch. The
results of each generation are merged in order of seeds before the next one begins. So a search has
the same result with any number of workers, and after an interruption. But a seed gives another run
if the search begins at another seed, so each failure stores its scenario. ``sweep.states`` defines
the protocol states.
"""

from collections.abc import Sequence
from typing import Final

import msgspec

from chainsim.explore.generate.declared import admitted, sweep_declaration
from chainsim.explore.generate.faults.fault_changes import mutated
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.generate.strategies.timed import coverage
from scenarios.schema import Scenario
from scenarios.support.rng import Stream

GENERATION: Final = 128
"""Seeds per generation; a multiple of the number of seeds that a worker gets at a time."""
KEPT: Final = 256
"""Maximum corpus size; scenarios with the fewest new states are evicted first."""
FRESH: Final = 250_000
"""The chance (ppm) that a seed is drawn from scratch even if there are scenarios to vary."""
RESEEDED: Final = 250_000
"""The chance (ppm) that a varied scenario also gets a new seed, and with it other network draws."""


class CorpusEntry(msgspec.Struct, frozen=True):
    """A scenario kept for further mutation, because it was first to reach some protocol states."""

    seed: int
    """The seed of the sweep, which may differ from the scenario's own."""
    fresh: int
    """The number of states that this scenario reached first."""
    scenario: Scenario


class Corpus:
    """Proposes variations of the scenarios that reached new protocol states, from seed ``first``
    on. Implements ``sweep.feedback.Feedback``."""

    def __init__(self, base: Scenario, model: FaultModel, first: int) -> None:
        self._base: Final = base
        self._model: Final = model
        self._proposed: Final[dict[int, Scenario]] = {}
        self._next = first
        """The first seed whose result has not been merged."""
        self._known: set[int] = set()
        self._entries: list[CorpusEntry] = []
        self._ready: tuple[CorpusEntry, ...] = ()
        """The entries of completed generations."""
        self._generation = first // GENERATION

    @property
    def kept(self) -> int:
        return len(self._entries)

    def may_begin(self, first: int) -> bool:
        """Whether seed ``first`` may run, which needs the results of all earlier generations."""
        return first // GENERATION <= self._next // GENERATION

    def propose(self, seed: int) -> Scenario:
        """Return a seed's scenario: a mutation of one in the corpus, or a new random one."""
        assert self.may_begin(seed)
        self._advance_generation(seed)
        base, stream = self._base, Stream(seed, "explore/coverage/parents")
        if not self._ready or stream.chance(FRESH):
            scenario = coverage(base, self._model, seed)
        else:
            # The one that found more states is mutated, and may get faults from the other.
            two = [stream.pick(self._ready) for _ in range(2)]
            two.sort(key=lambda entry: -entry.fresh)
            parent, donor = (entry.scenario for entry in two)
            stream = Stream(seed, "explore/coverage/change")
            model = admitted(self._model, sweep_declaration(base, self._model))
            scenario = mutated(base, parent, donor, model, stream)
            if stream.chance(RESEEDED):
                scenario = msgspec.structs.replace(scenario, seed=seed)
        self._proposed[seed] = scenario
        return scenario

    def learn(self, seed: int, states: Sequence[int]) -> None:
        """Add the protocol states that a seed reached, and keep its scenario if any is new."""
        assert seed == self._next
        scenario, self._next = self._proposed.pop(seed), seed + 1
        if fresh := [state for state in states if state not in self._known]:
            self._known.update(fresh)
            self._entries.append(CorpusEntry(seed, len(fresh), scenario))

    def _advance_generation(self, first: int) -> None:
        """When a new generation of seeds begins, keep only the scenarios that found most states."""
        if first // GENERATION == self._generation:
            return
        self._generation = first // GENERATION
        if len(self._entries) > KEPT:
            ranked = sorted(self._entries, key=lambda entry: (-entry.fresh, entry.seed))
            self._entries = sorted(ranked[:KEPT], key=lambda entry: entry.seed)
        self._ready = tuple(self._entries)
