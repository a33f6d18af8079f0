"""Table rows about Byzantine behaviours and the defences against them."""

from __future__ import annotations

from collections.abc import Iterator

from nodes.byzantine import BEHAVIOURS, Behaviour, Twins
from tests.simulation.byzantine_cases import DAMAGE, ELSEWHERE, PROVEN

KINDS: dict[str, type[Behaviour | Twins]] = {**BEHAVIOURS, "twins": Twins}


def attacks() -> Iterator[tuple[str, str, str, str]]:
    """Yields a row for each behaviour and each weakened protocol that it is tested against."""
    for name in sorted(KINDS):
        rules = ", ".join(map(str, KINDS[name].STOPPED_BY))
        for broken, breaks in _tried(name):
            yield f"`{name}`", rules, broken, f"`{breaks}`"


def _tried(name: str) -> Iterator[tuple[str, str]]:
    for row, damage in DAMAGE.items():
        if row.partition(",")[0] == name:
            yield _sentence(damage.weakened.__doc__ or ""), damage.breaks
    if name in ELSEWHERE:
        broken, breaks, _file = ELSEWHERE[name]
        yield _sentence(broken or ""), breaks


def _sentence(text: str) -> str:
    """Returns the first sentence of ``text`` on one line, without the full stop."""
    words = " ".join(text.split())
    first = words.partition(". ")[0].rstrip(".")
    return first[:1].upper() + first[1:]


def proven() -> Iterator[tuple[str, str]]:
    """Yields each behaviour that leaves evidence, with the kind of evidence."""
    for name, (_, _, kind) in sorted(PROVEN.items()):
        yield f"`{name}`", f"`{kind}`"
