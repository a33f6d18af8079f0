"""What varied settings and their values are called in a table or a chart."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from scenarios.syntax.overrides import parse_value

if TYPE_CHECKING:
    from chainsim.runs.variation import Point


def headings(point: Point) -> list[str]:
    """Of each setting the last part of its path, if that tells them apart."""
    paths = [setting.partition("=")[0] for setting in point]
    last = [path.rpartition(".")[2] for path in paths]
    return last if len(set(last)) == len(last) else paths


def labels(points: Sequence[Point]) -> list[tuple[str, ...]]:
    """Of each point its values; those that differ have labels that differ."""
    columns = zip(*points, strict=True)
    called = (_called([setting.partition("=")[2] for setting in column]) for column in columns)
    return list(zip(*called, strict=True))


def _called(values: Sequence[str]) -> Sequence[str]:
    """Faults and workloads are called by what they are and whom they hit, and only if that doesn't
    tell them apart by their other fields too."""
    entries = [_entries(value) for value in values]
    for words in (_briefly, _fully):
        found = [
            value if listed is None else " + ".join(" ".join(words(e)) for e in listed) or "none"
            for value, listed in zip(values, entries, strict=True)
        ]
        if len(set(found)) == len(set(values)):
            return found
    return values


def _entries(value: str) -> list[Mapping[str, Any]] | None:
    """The tables of a list in which each has a kind."""
    listed = parse_value(value)
    if not isinstance(listed, list):
        return None
    return listed if all(isinstance(e, dict) and "kind" in e for e in listed) else None


def _briefly(entry: Mapping[str, Any]) -> Iterator[str]:
    yield str(entry.get("behaviour", entry["kind"]))
    nodes = entry.get("nodes", ())
    yield from map(str, (entry["node"],) if "node" in entry else nodes)


def _fully(entry: Mapping[str, Any]) -> Iterator[str]:
    return map(str, entry.values())
