"""Lists each guard of the ledger once for each place from which a block's execution calls it.

A guard is an ``if`` that ends in ``raise Refused``. A place is the whole chain of calls that leads
to it from a transaction's handler or from the cycle that settles queues. The list comes from the
source, so it includes places that can never refuse, as when an earlier call tests the same.
"""

import ast
import inspect
import sys
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from types import FunctionType
from typing import Final, NamedTuple, cast

from nodes.ledger.context import TxContext
from nodes.ledger.request_checks.access import CO_SIGNERS
from nodes.ledger.request_execution import HANDLERS, execute
from nodes.ledger.settlement import matching, queue_cycle
from tools.mutation.sites import GUARD, ROOT, Site, parse

DRY_RUNS: Final = (matching.blockers,)
"""Functions that call guards only to learn which entries they read."""


class Call(NamedTuple):
    """A line that calls a function; ``function`` contains the line."""

    module: str
    function: str
    line: int


class Place(NamedTuple):
    """A guard, and the calls that lead to it, outermost first."""

    calls: tuple[Call, ...]
    guard: Site

    @property
    def name(self) -> str:
        calls = (f"{it.module.rpartition('.')[2]}.{it.function}:{it.line}" for it in self.calls)
        guard = self.guard
        return " > ".join((*calls, f"{Path(guard.file).stem}.{guard.function}:{guard.line}"))


@cache
def places() -> tuple[Place, ...]:
    """All places, in a fixed order. Functions that a table selects begin chains of their own, and
    so do the methods of the context, such as ``today``, which most handlers call several times."""
    selected = (*HANDLERS.values(), *CO_SIGNERS.values(), *vars(TxContext).values())
    roots = (execute, queue_cycle.run, *selected)
    return tuple(dict.fromkeys(place for root in roots for place in _places(root, ())))


def _places(function: object, calls: tuple[Call, ...]) -> Iterator[Place]:
    if not isinstance(function, FunctionType) or function in DRY_RUNS:
        return
    function = cast("FunctionType", inspect.unwrap(function))  # such as a context manager's
    module, name = function.__module__, function.__name__
    if not module.startswith("nodes.ledger") or any(it[:2] == (module, name) for it in calls):
        return
    file, nodes = _source(function)
    for node in nodes:
        match node:
            case ast.If(body=[*_, ast.Raise(exc=ast.Call(func=ast.Name(id="Refused")))]):
                code = ast.unparse(node).splitlines()[0]
                yield Place(calls, Site(file, node.lineno, node.col_offset, GUARD, 0, name, code))
            case ast.Call():
                for callee in _values(node.func, function):
                    yield from _places(callee, (*calls, Call(module, name, node.lineno)))


@cache
def _source(function: FunctionType) -> tuple[str, list[ast.AST]]:
    """The file of a function, and the nodes of its definition."""
    file = Path(inspect.getfile(function)).relative_to(ROOT).as_posix()
    return file, list(ast.walk(_definitions(file)[function.__code__.co_firstlineno]))


@cache
def _definitions(file: str) -> dict[int, ast.FunctionDef]:
    """The functions of a file by their first line, which may be a decorator's."""
    functions = (it for it in ast.walk(parse(file)) if isinstance(it, ast.FunctionDef))
    return {min([it.lineno, *(each.lineno for each in it.decorator_list)]): it for it in functions}


def _values(node: ast.expr, function: FunctionType) -> list[object]:
    """The functions, classes or modules for which an expression in ``function`` can stand."""
    names = vars(sys.modules[function.__module__])
    match node:
        case ast.Name(id=name) if name in names:
            return [names[name]]
        case ast.Name(id=name):
            assignments = (it for it in _source(function)[1] if isinstance(it, ast.Assign))
            choices = (it.value for it in assignments if ast.unparse(it.targets[0]) == name)
            parts = (part for it in choices if isinstance(it, ast.IfExp) for part in ast.walk(it))
            return [names.get(it.id) for it in parts if isinstance(it, ast.Name)]
        case ast.Attribute():
            return [getattr(it, node.attr, None) for it in _values(node.value, function)]
        case ast.IfExp():
            return _values(node.body, function) + _values(node.orelse, function)
    return []
