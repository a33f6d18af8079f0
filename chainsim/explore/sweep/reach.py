"""Measures how far a sweep's runs of the protocol alone got, so that a green sweep can say so."""

from __future__ import annotations

from collections import Counter
from typing import Final

import msgspec

from chainsim.explore.sweep.node_lines import NodeLines
from chainsim.protocol_run.kernel import Kernel
from chainsim.protocol_run.replay import scenario_of
from chainsim.protocol_run.run import Finished, run_steps
from chainsim.protocol_run.turns import is_node
from consensus.protocol import find_protocol

TRACED_SEEDS: Final = 10
"""One seed in this many has some of its runs traced."""
TRACED_RUNS: Final = 8
"""Such a seed traces one run in this many, so that the sample has blind and directed runs."""
TRACED_EVENTS: Final = 2_500
"""The maximum number of events that such a seed traces."""


class Reach(msgspec.Struct, frozen=True, kw_only=True):
    """The extent of some runs of the protocol alone."""

    runs_by_size: dict[int, int] = {}
    """Number of validators -> runs."""
    decided: int = 0
    """The runs in which an honest validator decided."""
    runs_by_round: dict[int, int] = {}
    """The highest round in an honest validator's message -> runs, without those that had none."""
    traced: int = 0
    """The runs in the sample whose lines were traced."""
    unexecuted: dict[str, tuple[int, ...]] = {}
    """``FILE:METHOD`` of the ``Node`` -> its lines that no traced run executed."""

    @property
    def runs(self) -> int:
        return sum(self.runs_by_size.values())

    def __add__(self, other: Reach) -> Reach:
        unexecuted = self.unexecuted | other.unexecuted
        for method in self.unexecuted.keys() & other.unexecuted.keys():
            common = set(self.unexecuted[method]).intersection(other.unexecuted[method])
            unexecuted[method] = tuple(sorted(common))
        return Reach(
            runs_by_size=_sum(self.runs_by_size, other.runs_by_size),
            decided=self.decided + other.decided,
            runs_by_round=_sum(self.runs_by_round, other.runs_by_round),
            traced=self.traced + other.traced,
            unexecuted=unexecuted,
        )


def _sum(one: dict[int, int], other: dict[int, int]) -> dict[int, int]:
    return dict(sorted((Counter(one) + Counter(other)).items()))


class Survey:
    """Collects the ``Reach`` of one seed's runs."""

    def __init__(self, seed: int) -> None:
        self._reach = Reach()
        self._lines: NodeLines | None = None
        self._events_left = TRACED_EVENTS if seed % TRACED_SEEDS == 0 else 0

    def add(self, finished: Finished) -> None:
        kernel = finished.kernel
        liars = kernel.byzantine
        rounds = [it.round for it in kernel.sent if it.is_labelled and it.id not in liars]
        self._reach += Reach(
            runs_by_size={len(kernel.ids): 1},
            decided=1 if kernel.log else 0,
            runs_by_round={max(rounds): 1} if rounds else {},
        )
        has_passed = finished.error is None and not kernel.judge.has_failed
        is_due = self._reach.runs % TRACED_RUNS == 2  # the second run is the healthy one
        if has_passed and is_due and kernel.work <= self._events_left and is_node(kernel):
            self._events_left -= kernel.work
            self._trace(kernel)

    def _trace(self, kernel: Kernel) -> None:
        """Repeat a run under the tracer. So the search is not slowed or changed, and a line that
        only a trial on a copy of a node has reached doesn't count."""
        node_class = find_protocol(kernel.scenario.consensus.protocol)
        assert isinstance(node_class, type)
        self._lines = self._lines or NodeLines(node_class)
        if self._lines.trace(lambda: run_steps(scenario_of(kernel), recovers=False)):
            self._reach += Reach(traced=1, unexecuted=self._lines.unexecuted())

    def reach(self) -> Reach:
        return self._reach
