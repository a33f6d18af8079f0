"""Names nodes for display, and shortens lists of names to a given width."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import Final

from scenarios.support.short_lists import listed
from scenarios.values.client_ids import party_of

MIN_RANGE: Final = 3
NODES_NAMED: Final = 7
"""Maximum number of nodes that a message lists by name."""
_NUMBERED: Final = re.compile(r"(.*?)([0-9]+)")


def shown_node(node: str) -> str:
    """A node's name in messages: ``bsp's client`` for ``bsp.desk``, the client of a party that is
    also a validator. Any other id is a name from the scenario, and stays as it is."""
    party = party_of(node)
    return node if party == node else f"{party}'s client"


def names(nodes: Iterable[str]) -> str:
    """List nodes as in ``v0, v1 and 5 more``."""
    return listed(map(shown_node, nodes), NODES_NAMED)


def fit_names(names: Sequence[str], width: int, more: str = " +{}") -> str:
    """Lists ``names`` in at most ``width`` characters: all of them, else with ranges such as
    ``v3..v9``, else the first few and ``+5``. The first name or range is kept even if too long."""
    if len(whole := ", ".join(names)) <= width:
        return whole
    parts = list(_ranges(names))
    for shown in range(len(parts), 0, -1):
        rest = sum(count for _, count in parts[shown:])
        whole = ", ".join(text for text, _ in parts[:shown]) + (more.format(rest) if rest else "")
        if len(whole) <= width:
            break
    return whole


def _ranges(names: Sequence[str]) -> Iterator[tuple[str, int]]:
    """Yields each name, or run of consecutively numbered names, with the number that it covers."""

    def run_of(entry: tuple[int, str]) -> tuple[str, int]:
        place, name = entry
        found = _NUMBERED.fullmatch(name)
        return (found[1], int(found[2]) - place) if found else (name, place)

    for _, entries in groupby(enumerate(names), run_of):
        run = [name for _, name in entries]
        if len(run) >= MIN_RANGE:
            yield f"{run[0]}..{run[-1]}", len(run)
        else:
            yield from ((name, 1) for name in run)
