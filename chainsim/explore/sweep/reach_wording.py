"""Says what the runs of a sweep without a failure have covered."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from chainsim.explore.sweep.reach import TRACED_SEEDS, Reach
from chainsim.text.quantities import plural

METHODS_SHOWN: Final = 6
NO_ROUNDS: Final = (
    "no message had a round, so the search could not treat rounds differently. Name the field "
    "round, view, term or ballot, or pass term= to send (in the pipe: the field term)"
)
_NO_CLAIMS: Final = (
    "the protocol made no claim, so a double vote shows only if it ends in a fork. Add "
    "{} where a node records its own vote (after {}), not beside the send, so that a boot repeats "
    "the claim from the disk (docs/reference/claims.md)"
)
NO_CLAIMS: Final = _NO_CLAIMS.format('self.claim(f"{phase}/{index}/{round}", block_id)', "store")
NO_PIPE_CLAIMS: Final = _NO_CLAIMS.format(
    '{"type": "claim", "key": "PHASE/INDEX/ROUND", "value": "BLOCK"}', "the sync"
)


def reach_lines(reach: Reach, runs: int, *, is_node: bool) -> Iterator[str]:
    """Describe ``runs`` runs of the protocol alone, of which ``reach`` may cover only some."""
    if reach.runs < runs:
        older = plural(runs - reach.runs, "run")
        yield f"sizes, decisions and rounds are unknown for {older} from an older journal"
    if not reach.runs:
        return
    sizes = ", ".join(f"{count:,} with {size}" for size, count in reach.runs_by_size.items())
    yield f"runs of the protocol alone: {sizes} validators; {_depth(reach)}"
    if is_node:
        yield _unexecuted(reach)


def _depth(reach: Reach) -> str:
    text = f"{reach.decided:,} of {reach.runs:,} decided ({100 * reach.decided // reach.runs} %)"
    for share, divisor in (("half", 2), ("a tenth", 10)):
        count = 0
        for round_ in sorted(reach.runs_by_round, reverse=True):
            count += reach.runs_by_round[round_]
            if count * divisor >= reach.runs:
                text += f"; {share} reached round {round_:,}"
                break
    return text


def _unexecuted(reach: Reach) -> str:
    if not reach.traced:
        return (
            f"lines never executed: unknown, since no run was traced. That needs a seed divisible "
            f"by {TRACED_SEEDS}, short runs, and no debugger or coverage tool"
        )
    sample = f"a sample of {plural(reach.traced, 'run')}"
    places = []
    for name, lines in reach.unexecuted.items():
        if lines:
            file, _, method = name.rpartition(":")
            places.append(f"{file}:{_ranges(lines)} ({method})")
    if not places:
        return f"{sample} executed every line of the Node's methods"
    more = len(places) - METHODS_SHOWN
    rest = f" and {plural(more, 'more method')} (see --json)" if more > 0 else ""
    shown = ", ".join(places[:METHODS_SHOWN])
    return f"lines of the Node's methods never executed in {sample}: {shown}{rest}"


def _ranges(lines: tuple[int, ...]) -> str:
    firsts = [line for line in lines if line - 1 not in lines]
    lasts = [line for line in lines if line + 1 not in lines]
    pairs = zip(firsts, lasts, strict=True)
    return ",".join(f"{first}-{last}" if first < last else str(first) for first, last in pairs)
