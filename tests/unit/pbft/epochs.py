"""Takes a bench through a change of its committee."""

from consensus.types import Member
from tests.unit.pbft.bench import Bench

CHANGE = 3
"""Number of the request whose execution orders the change."""


def order(bench: Bench, *members: Member) -> None:
    """Blocks 1 to 3, the last of which orders ``members``; then time for the switch."""
    bench.changes[CHANGE] = members
    for number in range(1, CHANGE + 1):
        bench.submit(number)
        bench.run_for(10)
    bench.run_for(10)


def old(bench: Bench) -> list[Member]:
    return list(bench.committee.members)
