"""Puts the steps of a run into the order in which a paper would tell them: phase by phase.

This makes a shrunk counterexample easier to read. A step is one event at one node, such as a
delivery or a time-out. A *phase* is all messages with the same log index, round and kind.

Steps at different nodes commute, unless one delivers what the other has sent. So they can be sorted
without changing the run. Swapping two steps of one node may change it, and needs a replay.
"""

from collections.abc import Iterator, Sequence
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise
from typing import Final

from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.messages import Message
from scenarios.tables.schedule_spec import Deliver, Lie


class StepOrder:
    """The dependencies among the steps of a run. A step's *place* is its index in the run."""

    def __init__(self, kernel: Kernel) -> None:
        self._of_node: Final[dict[str, list[int]]] = {}
        """Node -> the places of its steps."""
        self._causes: Final[list[list[int]]] = []
        """For each step, the places of the earlier steps that sent or delivered what it uses."""
        self._ranks: Final[dict[int, int]] = {}
        """Place of a delivery -> its *rank*: when its phase began, counted in messages sent."""
        phases: dict[tuple[int, int, str], int] = {}
        for place, message in enumerate(kernel.sent):
            phases.setdefault((message.index, message.round, message.kind), place)
        received: dict[tuple[str, Message], int] = {}
        for place, (kind, _, process, argument, _) in enumerate(kernel.taken):
            self._of_node.setdefault(process.name, []).append(place)
            causes = []
            if kind is Deliver:
                causes = [argument.step]
                received.setdefault((process.id, argument), place)
                self._ranks[place] = phases[argument.index, argument.round, argument.kind]
            elif kind is Lie:
                # A forged message alters a genuine one, and may copy parts of others.
                genuine, changes, content = argument
                used = [genuine, *(origin for _, origin in changes if isinstance(origin, Message))]
                causes = [received.get((process.id, source), source.step) for source in used]
                if content is not None:  # its signatures may come from any message, at either twin
                    causes += [at for (id_, _), at in received.items() if id_ == process.id]
            self._causes.append([cause for cause in causes if 0 <= cause < place])

    def sorted(self) -> list[int]:
        """Returns the places of all steps in an equivalent order, phase by phase."""
        return self._merge_sequences(list(self._of_node.values()))

    def needed_for(self, last: int) -> set[int]:
        """The step at ``last``, and all that must precede it."""
        needs = self._predecessors(list(self._of_node.values()))
        needed = {last}
        for place in range(last, -1, -1):
            if place in needed:
                needed.update(needs[place])
        return needed

    def swaps(self) -> Iterator[list[int]]:
        """Yields orders that each fix one spot at which a node gets two messages in the reverse
        order of their phases. Unlike ``sorted``, this may change the run."""
        for node, places in self._of_node.items():
            others = [sequence for name, sequence in self._of_node.items() if name != node]
            deliveries = [place for place in places if place in self._ranks]
            for earlier, later in pairwise(deliveries):
                if self._ranks[earlier] > self._ranks[later]:
                    moved = [place for place in places if place != later]
                    moved.insert(moved.index(earlier), later)
                    if order := self._merge_sequences([moved, *others]):
                        yield order

    def _predecessors(self, sequences: Sequence[list[int]]) -> dict[int, list[int]]:
        """Map each step to those that must directly precede it, given each node's sequence."""
        needs = {place: list(causes) for place, causes in enumerate(self._causes)}
        for sequence in sequences:
            for earlier, later in pairwise(sequence):
                needs[later].append(earlier)
        return needs

    def _merge_sequences(self, sequences: Sequence[list[int]]) -> list[int]:
        """Merge the nodes' sequences into one order. Deliveries go by rank, and other steps come as
        late as possible. Returns [] if the dependencies have a cycle."""
        needs = self._predecessors(sequences)
        try:
            possible = list(TopologicalSorter(needs).static_order())
        except CycleError:
            return []
        # Only deliveries have a rank; other steps start with a huge one, which sorts them last.
        # Each step then inherits the lowest rank among the steps that depend on it.
        due = {place: self._ranks.get(place, 1 << 62) for place in possible}
        for place in reversed(possible):
            for needed in needs[place]:
                due[needed] = min(due[needed], due[place])
        return sorted(possible, key=due.__getitem__)
