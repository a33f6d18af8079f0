"""Short labels for the settings that ``run --vary`` varies, and for their values.

A ``Point`` is one combination of settings. For example,
``faults=[{kind="crash",node="v1",at="5s"}]`` gets the heading "faults" and the label "crash v1".
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from chainsim.studies.planning.variation import Point
from scenarios.syntax.overrides import parse_value


def headings(point: Point) -> list[str]:
    """A heading per setting: the last part of its path, or the full path if that is ambiguous."""
    paths = [setting.path for setting in point]
    last = [path.rpartition(".")[2] for path in paths]
    return last if len(set(last)) == len(last) else paths


def labels(points: Sequence[Point]) -> list[tuple[str, ...]]:
    """Short table labels for each combination of varied settings; distinct for distinct values."""
    columns = zip(*points, strict=True)
    labelled = (_value_labels([setting.value for setting in column]) for column in columns)
    return list(zip(*labelled, strict=True))


def _value_labels(values: Sequence[str]) -> Sequence[str]:
    """Labels fault and workload lists by kind and target, or by all fields if that is ambiguous."""
    entries = [_parse_table_list(value) for value in values]
    for describe in (_kind_and_targets, _all_fields):
        texts = [
            value if listed is None else " + ".join(" ".join(describe(e)) for e in listed) or "none"
            for value, listed in zip(values, entries, strict=True)
        ]
        if len(set(texts)) == len(set(values)):
            return texts
    return values


def _parse_table_list(value: str) -> list[Mapping[str, Any]] | None:
    """Parses ``value`` as a list of tables that each have a ``kind``; None if it isn't one."""
    listed = parse_value(value)
    if not isinstance(listed, list):
        return None
    return listed if all(isinstance(e, dict) and "kind" in e for e in listed) else None


def _kind_and_targets(entry: Mapping[str, Any]) -> Iterator[str]:
    yield str(entry.get("behaviour", entry["kind"]))
    nodes = entry.get("nodes", ())
    yield from map(str, (entry["node"],) if "node" in entry else nodes)


def _all_fields(entry: Mapping[str, Any]) -> Iterator[str]:
    return map(str, entry.values())
