"""Statement coverage of the ledger functions that executing a block can reach.

A function counts as reachable if a reachable function, or a table that one reads, mentions its
name, starting from ``Ledger.execute_block``. Matching by name errs towards counting too many;
``NAMESAKES`` lists the largest false matches.
A refusal is a ``raise Refused`` statement.
"""

from __future__ import annotations

import ast
import sys
import trace
from collections.abc import Callable, Iterator
from functools import cache
from typing import NamedTuple

from tools.acceptance.command import ROOT

LEDGER = ROOT / "nodes" / "ledger"
ENTRY = "execute_block"
NAMESAKES = {
    ("genesis.py", "problems"),
    ("audit.py", "_claims"),
    ("issuance/auction_report.py", "add"),
}
"""Validation of genesis, audit and reports, which only share a name with part of execution."""

Line = tuple[str, int]
"""A file, relative to the ledger's package, and a line number."""


class Statement(NamedTuple):
    """A statement; it ran if one of the lines from ``line`` to ``last`` did."""

    file: str
    line: int
    last: int
    is_refusal: bool

    def ran(self, lines: set[Line]) -> bool:
        return any((self.file, line) in lines for line in range(self.line, self.last + 1))


def lines_run(execute: Callable[[], object]) -> set[Line]:
    """The lines of the ledger that a call runs, starting with empty caches."""
    for name, module in list(sys.modules.items()):
        if name.startswith("nodes.ledger"):
            for value in vars(module).values():
                if hasattr(value, "cache_clear"):
                    value.cache_clear()
    tracer = trace.Trace(count=True, trace=False, ignoredirs=[sys.prefix, sys.base_prefix])
    tracer.runfunc(execute)
    prefix = f"{LEDGER}/"
    counts = tracer.results().counts
    return {(file.removeprefix(prefix), line) for file, line in counts if file.startswith(prefix)}


def _definitions() -> Iterator[tuple[str, str, ast.stmt]]:
    """Yield (name, file, node) of functions, methods and module-level tables. A constructor has the
    name of its class."""
    for path in sorted(LEDGER.rglob("*.py")):
        file = str(path.relative_to(LEDGER))
        for node in ast.parse(path.read_text(encoding="utf-8")).body:
            match node:
                case ast.FunctionDef(name=name) | ast.AnnAssign(target=ast.Name(id=name)):
                    yield name, file, node
                case ast.ClassDef():
                    for item in node.body:
                        if isinstance(item, ast.FunctionDef):
                            yield node.name if item.name.startswith("__") else item.name, file, item


def _mentioned(definition: ast.stmt) -> Iterator[str]:
    parts = definition.body if isinstance(definition, ast.FunctionDef) else [definition]
    for node in (node for part in parts for node in ast.walk(part)):
        if isinstance(node, ast.Name | ast.Attribute) and isinstance(node.ctx, ast.Load):
            yield node.id if isinstance(node, ast.Name) else node.attr


@cache
def reachable() -> tuple[Statement, ...]:
    """The statements of the reachable functions, without docstrings and ``...``."""
    definitions = [each for each in _definitions() if (each[1], each[0]) not in NAMESAKES]
    names, size = {ENTRY}, 0
    while size < len(names):
        size = len(names)
        names |= {n for name, _, node in definitions if name in names for n in _mentioned(node)}
    found = []
    for name, file, function in definitions:
        if name not in names or not isinstance(function, ast.FunctionDef):
            continue
        for node in ast.walk(function):
            if not isinstance(node, ast.stmt) or node is function:
                continue
            if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
                continue
            refuses = isinstance(node, ast.Raise) and ast.unparse(node).startswith("raise Refused(")
            found.append(Statement(file, node.lineno, node.end_lineno or node.lineno, refuses))
    return tuple(found)
