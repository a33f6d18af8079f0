"""Describes how thoroughly ``chainsim explore`` exercised a user's protocol, if nothing failed.

The sentences say how far the runs of the protocol alone (without ledger and clients) got, and which
lines of the user's code never ran. ``reach.py`` measures both. The constants give advice on making
the search stronger.

Some advice concerns *claims*. A node calls ``claim(key, value)`` to tell the checks how it voted,
so that they can detect a second, different vote under the same key.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.explore.protocol.schedules import Undirected
from chainsim.explore.sweep.reach import Reach
from chainsim.support.text.quantities import plural
from scenarios.support.short_lists import join_capped

PLACES_SHOWN: Final = 20
"""The maximum number of code locations in one list."""
NO_ROUNDS: Final = (
    "no message had a round, so the search could not treat rounds differently. Name the field "
    "round, view, term or ballot, or pass term= to send (in an external process: the field term)"
)
UNDIRECTED: Final[dict[Undirected, str]] = {
    "no-decision": (
        "the protocol decided nothing in the run from which the search learns it. There, all nodes "
        "time out together, which can split the votes of every election, as in Raft. Random "
        "schedules ran instead"
    ),
    "no-isolation": "they need one of the fault kinds isolate and partition",
}
"""Explains why a search made no *directed* runs, which are runs that it steers towards a fork."""
_NO_CLAIMS: Final = (
    "the protocol made no claim, so a double vote shows only if it ends in a fork. Add "
    "{} where a node records its own vote (after {}), not beside the send, so that a boot repeats "
    "the claim from the disk (docs/reference/checks-and-claims.md)"
)
NO_CLAIMS: Final = _NO_CLAIMS.format('self.claim(f"{phase}/{index}/{round}", block_id)', "store")
NO_PIPE_CLAIMS: Final = _NO_CLAIMS.format(
    '{"type": "claim", "key": "PHASE/INDEX/ROUND", "value": "BLOCK"}', "the sync"
)
"""The same advice as ``NO_CLAIMS``, for a protocol that runs in an external process."""


def reach_lines(reach: Reach, seeds: int, *, is_node: bool) -> Iterator[str]:
    """Yields the report's lines for a search of ``seeds`` seeds.

    ``is_node`` is true if the protocol is a Python class; only then is line coverage measured.
    """
    if reach.runs:
        sizes = ", ".join(f"{count:,} with {size}" for size, count in reach.runs_by_size.items())
        yield f"runs of the protocol alone: {sizes} validators; {_describe_depth(reach)}"
    if is_node and (reach.runs or reach.watched_seeds):
        yield _describe_unexecuted(reach, seeds)
    if reach.unwatched:
        yield f"not watched (imported late, edited or rewritten): {first_listed(reach.unwatched)}"


def _describe_depth(reach: Reach) -> str:
    """Says how many runs reached a decision, and the highest consensus round that half of the runs,
    and a tenth of them, got to."""
    text = f"{reach.decided:,} of {reach.runs:,} decided ({100 * reach.decided // reach.runs} %)"
    for share, divisor in (("half", 2), ("a tenth", 10)):
        count = 0
        for round_ in sorted(reach.runs_by_round, reverse=True):
            count += reach.runs_by_round[round_]
            if count * divisor >= reach.runs:
                text += f"; {share} reached round {round_:,}"
                break
    return text


def _describe_unexecuted(reach: Reach, seeds: int) -> str:
    """Lists the lines of the user's code that no run executed, as ``file:3-5,9 (function)``."""
    if not reach.unexecuted:
        return "lines never executed: unknown, since no function of your files was watched"
    heading = "lines never executed"
    if reach.watched_seeds < seeds:
        heading += f" in a sample of {reach.watched_seeds:,} of {plural(seeds, 'seed')}"
    places = []
    for name, lines in reach.unexecuted.items():
        if lines:
            file, _, function = name.rpartition(":")
            places.append(f"{file}:{_format_ranges(lines)} ({function.replace('.<locals>', '')})")
    files = sorted({name.rpartition(":")[0] for name in reach.unexecuted})
    if places:
        return f"{heading}: {first_listed(places)}"
    return f"{heading}: none in {first_listed(files)}"


def first_listed(names: Sequence[str], limit: int = PLACES_SHOWN) -> str:
    """Lists the first ``limit`` names, and says where the others are."""
    return join_capped(names, limit, " and {:,} more (see --json)")


def _format_ranges(lines: tuple[int, ...]) -> str:
    """Format sorted line numbers as ranges, such as "3-5,9"."""
    firsts = [line for line in lines if line - 1 not in lines]
    lasts = [line for line in lines if line + 1 not in lines]
    pairs = zip(firsts, lasts, strict=True)
    return ",".join(f"{first}-{last}" if first < last else str(first) for first, last in pairs)
