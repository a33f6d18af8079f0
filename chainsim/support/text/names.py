"""Names nodes for display, and shortens lists of names to a given width."""

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import Final

from scenarios.support.short_lists import join_capped
from scenarios.values.client_ids import party_of

MIN_RANGE: Final = 3
"""The fewest consecutively numbered names that are shortened to a range."""
NODES_NAMED: Final = 7
"""Maximum number of nodes that a message lists by name."""
_NUMBERED: Final = re.compile(r"(.*?)([0-9]+)")


def node_display_name(node: str) -> str:
    """Returns a node's name for messages. A party such as ``bsp`` that runs a validator also has a
    client node with the generated id ``bsp.desk``, which is shown as ``bsp's client``. Any other id
    comes from the scenario, and stays as it is."""
    party = party_of(node)
    return node if party == node else f"{party}'s client"


def names(nodes: Iterable[str]) -> str:
    """List nodes as in ``v0, v1 and 5 more``."""
    return join_capped(map(node_display_name, nodes), NODES_NAMED)


def fit_names(names: Sequence[str], width: int, more: str = " +{}") -> str:
    """Lists ``names`` in at most ``width`` characters: all of them, else with ranges such as
    ``v3..v9``, else the first few and a count such as ``+5``, for which ``more`` is the template.
    The first name or range is kept even if it is too long."""
    if len(line := ", ".join(names)) <= width:
        return line
    parts = list(_ranges(names))
    for shown in range(len(parts), 0, -1):
        rest = sum(count for _, count in parts[shown:])
        line = ", ".join(text for text, _ in parts[:shown]) + (more.format(rest) if rest else "")
        if len(line) <= width:
            break
    return line


def _ranges(names: Sequence[str]) -> Iterator[tuple[str, int]]:
    """Yields (text, number of names that it covers) for each single name and each range."""

    def run_of(entry: tuple[int, str]) -> tuple[str, int]:
        # Along v3, v4, v5, both the prefix and (number - position) stay the same, so group by them.
        place, name = entry
        match = _NUMBERED.fullmatch(name)
        return (match[1], int(match[2]) - place) if match else (name, place)

    for _, entries in groupby(enumerate(names), run_of):
        run = [name for _, name in entries]
        if len(run) >= MIN_RANGE:
            yield f"{run[0]}..{run[-1]}", len(run)
        else:
            yield from ((name, 1) for name in run)
