"""Lists the public attributes of the API's results, however deeply they are nested.

``PYTHONPATH=RELEASE python -P tests/stored/attributes.py`` prints a release's ``attributes.json``.
The file imports nothing else from the tests, so that it runs with the code of any release.

The list is a graph: for each class, its attributes, and the classes that each of them can lead to.
Two sources complete each other. Annotations cover the values that a sample run lacks, such as a
fork, and live objects show the attributes that only a constructor sets.

Programs reach a nested class through attributes, and never by its name. So two releases are
compared along the same paths, and a class may move or get another name.
"""

from __future__ import annotations

import ast
import inspect
import json
import sys
import tempfile
from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import chdir, suppress
from functools import cache
from typing import Any, ForwardRef, Literal, get_args, get_origin

import chainsim

Graph = dict[str, dict[str, list[str]]]
"""By class and attribute, the classes of its value, of its items, or of the result of its call."""
API = "chainsim"
"""The graph's root, whose attributes are the functions that give results."""
PACKAGES = ("chainsim", "consensus", "nodes", "scenarios")
SCENARIO = """\
schema = 1
name = "pinned"
duration = "3s"
validators = 4
consensus.signatures = "fast"
workload = [{ kind = "transfers", rate = "5/s", start = "1s", stop = "2s" }]
"""
CALLS = {
    "run": {},
    "vary": {"values": {"validators": [4]}},
    "sweep": {"seeds": 1},
    "seats": {},
    "costs": {"trades": 240},
    "capacity": {
        "path": "cpu.sign",
        "low": "1ms",
        "high": "2ms",
        "limit": "finality_p99 <= 1s",
        "burst": True,
    },
}
"""The arguments of each function, after the scenario."""


def attribute_graph() -> Graph:
    """Calls the API, which may write into the current folder, and describes what it returns."""
    walk = _Walk()
    root = {}
    for name, arguments in CALLS.items():
        if hasattr(chainsim, name):  # An early release lacks some.
            result = getattr(chainsim, name)(SCENARIO, **arguments)
            root[name] = sorted(walk.add_value(result))
    graph = {API: root}
    for name, attributes in sorted(walk.classes.items()):
        graph[name] = {attribute: sorted(attributes[attribute]) for attribute in sorted(attributes)}
    return graph


def missing_attributes(released: Graph, current: Graph) -> list[str]:
    """The shortest path to each attribute that a release had, and that is now missing."""
    missing = []
    seen = set()
    pending = deque([(API, API, (API,))])
    while pending:
        path, old_class, new_classes = pending.popleft()
        if (old_class, new_classes) in seen:
            continue
        seen.add((old_class, new_classes))
        for attribute, old_targets in released[old_class].items():
            owners = [current[name] for name in new_classes if attribute in current[name]]
            if not owners:
                missing.append(f"{path}.{attribute}")
                continue
            new_targets = sorted({target for owner in owners for target in owner[attribute]})
            for target in old_targets:
                pending.append((f"{path}.{attribute}", target, _successors(target, new_targets)))
    return missing


def _successors(old_class: str, candidates: list[str]) -> tuple[str, ...]:
    """The classes that may stand for an old one. In a union, one member must not make up for what
    another has lost, so a class that has kept its name is compared only with itself."""
    name = old_class.partition(":")[2]
    namesakes = [candidate for candidate in candidates if candidate.partition(":")[2] == name]
    return tuple(namesakes or candidates)


class _Walk:
    """Collects the classes that values and annotations lead to."""

    def __init__(self) -> None:
        self.classes: dict[str, dict[str, set[str]]] = {}
        self._inspected: set[type] = set()

    def add_value(self, value: object) -> set[str]:
        """Adds the classes of a value or of its items, and returns their names."""
        kind = type(value)
        names = set()
        if _is_ours(kind):
            names.add(self._add_class(kind))
            # Properties can make new objects without end, so one object stands for its class.
            if kind not in self._inspected:
                self._inspected.add(kind)
                self._inspect(value)
        elif isinstance(value, Mapping):
            names = self.add_value([*value, *value.values()])
        elif isinstance(value, list | tuple | set | frozenset):
            for item in value:
                names |= self.add_value(item)
        return names

    def _inspect(self, value: object) -> None:
        attributes = self.classes[self._add_class(type(value))]
        for name in _public(dir(value)):
            targets = attributes.setdefault(name, set())
            member = None
            with suppress(Exception):  # A property may not apply to the sample.
                member = getattr(value, name)
            targets |= self.add_value(member)

    def _add_class(self, kind: type) -> str:
        name = f"{kind.__module__}:{kind.__qualname__}"
        if name in self.classes:
            return name
        attributes = self.classes[name] = {attribute: set() for attribute in _public(dir(kind))}
        for attribute, annotation, module in _annotations(kind):
            targets = attributes.setdefault(attribute, set())
            targets.update(map(self._add_class, _classes_in(annotation, module)))
        return name


def _is_ours(kind: object) -> bool:
    return isinstance(kind, type) and kind.__module__.partition(".")[0] in PACKAGES


def _public(names: Any) -> list[str]:
    return [name for name in names if not name.startswith("_")]


def _annotations(kind: type) -> Iterator[tuple[str, Any, str]]:
    """Yields the name, annotation and module of each public field, property and method."""
    for base in filter(_is_ours, kind.__mro__):
        fields = inspect.get_annotations(base)
        for name in _public(fields):
            yield name, fields[name], base.__module__
        for name in _public(vars(base)):
            if function := _function_of(vars(base)[name]):
                yield name, inspect.get_annotations(function).get("return"), function.__module__


def _function_of(member: object) -> Any:
    """The function behind a method or any kind of property; None for other members."""
    wrapped = [getattr(member, name, None) for name in ("fget", "func", "_compute", "__func__")]
    return next(filter(inspect.isfunction, (member, *wrapped)), None)


def _classes_in(annotation: Any, module: str) -> Iterator[type]:
    """Yields our classes that an annotation of ``module`` mentions, at any depth."""
    if isinstance(annotation, ForwardRef):
        annotation = annotation.__forward_arg__
    if isinstance(annotation, str):
        annotation = eval(annotation, _names_of(module))
    origin = get_origin(annotation)
    if _is_ours(origin or annotation):
        yield origin or annotation
    if origin is not Literal:
        for argument in get_args(annotation):
            if not isinstance(argument, str):  # the text of ``Annotated``, or a recursive alias
                yield from _classes_in(argument, module)


@cache
def _names_of(module: str) -> dict[str, Any]:
    """The global names of a module, with those that it imports only for type checkers."""
    names = dict(vars(sys.modules[module]))
    for statement in ast.parse(inspect.getsource(sys.modules[module])).body:
        if isinstance(statement, ast.If) and ast.unparse(statement.test) == "TYPE_CHECKING":
            exec(compile(ast.Module(statement.body, []), module, "exec"), names)
    return names


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        graph = attribute_graph()
    lines = [f"{json.dumps(name)}: {json.dumps(attributes)}" for name, attributes in graph.items()]
    print("{\n" + ",\n".join(lines) + "\n}")
