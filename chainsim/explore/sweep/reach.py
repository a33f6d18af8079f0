"""Measures how thoroughly a search exercised a user's protocol, for its report if nothing failed.

It counts how far the runs of the protocol alone (without ledger and clients) got, and which lines
of the user's code were never executed. A seed whose line coverage is recorded is called
*watched*. The results of separate seeds are merged with ``+``.

A search copies nodes to try alternatives, and steers some runs towards a fork. ``Reach`` also notes
what prevented either. A *journal* is the file from which an interrupted search resumes.
"""

from collections import Counter

import msgspec

from chainsim.explore.protocol.schedules import Undirected
from chainsim.explore.sweep.node_lines import NodeLines
from chainsim.users_protocols.protocol_run.kernel import Kernel


class Reach(msgspec.Struct, frozen=True, kw_only=True):
    """The coverage of a sweep: the progress of its runs without ledger and clients, and the lines
    of code that no run executed."""

    runs_by_size: dict[int, int] = {}
    """The number of runs for each number of validators."""
    decided: int = 0
    """The runs in which an honest validator decided."""
    runs_by_round: dict[int, int] = {}
    """For each round, the number of runs whose honest messages got that far and no further. Runs
    whose messages had no round are left out."""
    traced: int = 0
    """The number of runs in the seeds whose lines were watched."""
    unexecuted: dict[str, tuple[int, ...]] = {}
    """For each ``FILE:FUNCTION``, its lines that no run of these seeds executed, not even a full
    run."""
    watched_seeds: int = 0
    """The seeds whose lines were watched."""
    unwatched: tuple[str, ...] = ()
    """Each ``FILE:FUNCTION`` whose lines are unknown."""
    uncopyable: tuple[str, ...] = ()
    """The attributes of a node, each with its type, that kept the search from copying it."""
    undirected: dict[Undirected, int] = {}
    """The number of seeds in which no run could be steered towards a fork, by the reason:
    ``no-decision`` or ``no-isolation``."""

    @property
    def runs(self) -> int:
        return sum(self.runs_by_size.values())

    def __add__(self, other: Reach) -> Reach:
        watched = [reach for reach in (self, other) if reach.watched_seeds]
        unwatched = {*self.unwatched, *other.unwatched}
        # A line stays unexecuted only if neither side executed it.
        unexecuted: dict[str, tuple[int, ...]] = {}
        for reach in watched:
            for function, lines in reach.unexecuted.items():
                if function not in unwatched:
                    so_far = unexecuted.get(function, lines)
                    unexecuted[function] = tuple(line for line in lines if line in so_far)
        return Reach(
            runs_by_size=_add_counts(self.runs_by_size, other.runs_by_size),
            decided=self.decided + other.decided,
            runs_by_round=_add_counts(self.runs_by_round, other.runs_by_round),
            traced=sum(reach.traced for reach in watched),
            unexecuted=unexecuted,
            watched_seeds=self.watched_seeds + other.watched_seeds,
            unwatched=tuple(sorted(unwatched)),
            uncopyable=tuple(sorted({*self.uncopyable, *other.uncopyable})),
            undirected=_add_counts(self.undirected, other.undirected),
        )

    def with_lines(self, lines: NodeLines, seeds: int) -> Reach:
        """Returns a copy that includes the line coverage recorded during ``seeds`` seeds."""
        if not (lines.unexecuted or lines.unwatched):
            return self
        return self + Reach(
            traced=self.runs,
            unexecuted=lines.unexecuted,
            watched_seeds=seeds,
            unwatched=tuple(lines.unwatched),
        )


def _add_counts[Key: (int, Undirected)](
    left: dict[Key, int], right: dict[Key, int]
) -> dict[Key, int]:
    return dict(sorted((Counter(left) + Counter(right)).items()))


def reach_of(kernel: Kernel) -> Reach:
    """Measures the progress of one finished run of the protocol alone, which ``kernel`` ran."""
    byzantine = kernel.byzantine
    rounds = [sent.round for sent in kernel.sent if sent.is_labelled and sent.id not in byzantine]
    return Reach(
        runs_by_size={len(kernel.ids): 1},
        decided=1 if kernel.log else 0,
        runs_by_round={max(rounds): 1} if rounds else {},
        uncopyable=tuple(
            sorted({process.uncopyable for process in kernel.processes.values()} - {""})
        ),
    )
