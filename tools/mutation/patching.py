"""Applies mutants, or probes for them, to the functions of this process. Nothing undoes it.

A probe leaves the behaviour unchanged, and notes when its mutant would first act differently. A run
in which it notes nothing is the same with the mutant.
"""

import ast
import gc
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from importlib import import_module
from types import CodeType, FunctionType
from typing import Any, Final

from tools.mutation.sites import BOUNDARY, FLIPS, GUARD, Site, parse

Edit = Callable[[Any, Site], ast.AST]
"""Returns the replacement for the node of a site."""

_PROBES: Final = "_mutation_probes_"


class Probes:
    """Collects the indices of the mutants that would have changed the execution."""

    def __init__(self) -> None:
        self.reached: Final[set[int]] = set()
        self._left: Final[dict[int, object]] = {}

    def ran[T](self, index: int, value: T) -> T:
        self.reached.add(index)
        return value

    def guard(self, index: int, condition: object) -> bool:
        return bool(condition) and self.ran(index, value=True)

    @contextmanager
    def raises(self, index: int, _: object) -> Iterator[None]:
        try:
            yield
        except Exception:
            self.reached.add(index)
            raise

    def left[T](self, index: int, value: T) -> T:
        self._left[index] = value
        return value

    def right[T](self, index: int, value: T) -> T:
        return self.ran(index, value) if value == self._left[index] else value


def mutated(node: ast.stmt | ast.Compare, site: Site) -> ast.AST:
    """Apply a site's operator. Dropped code stays in the tree, so that scopes don't change."""
    if isinstance(node, ast.Compare):
        node.ops[site.position] = FLIPS[site.operator][type(node.ops[site.position])]()
    elif isinstance(node, ast.If):
        node.test = ast.BoolOp(ast.And(), [node.test, ast.Constant(value=False)])
    else:
        return ast.If(ast.Constant(value=False), [node], [])
    return node


def probed(node: ast.stmt | ast.Compare, site: Site, index: int) -> ast.AST:
    """Add the probe of a site, which reports as ``index``."""

    def through(method: str, value: ast.expr) -> ast.expr:
        function = ast.Attribute(ast.Name(_PROBES, ast.Load()), method, ast.Load())
        return ast.Call(function, [ast.Constant(index), value], [])

    if isinstance(node, ast.Compare):
        operands, at = [node.left, *node.comparators], site.position
        if site.operator == BOUNDARY:
            operands[at] = through("left", operands[at])
        operands[at + 1] = through(
            "right" if site.operator == BOUNDARY else "ran", operands[at + 1]
        )
        node.left, *node.comparators = operands
    elif isinstance(node, ast.If):
        node.test = through("guard", node.test)
    elif site.operator == GUARD:
        return ast.With([ast.withitem(through("raises", ast.Constant(None)))], [node])
    else:
        return ast.If(through("ran", ast.Constant(value=True)), [node], [])
    return node


class _Editor(ast.NodeTransformer):
    def __init__(self, sites: Sequence[Site], edit: Edit) -> None:
        self._sites, self._edit = sites, edit

    def visit(self, node: ast.AST) -> ast.AST:
        if not isinstance(node, ast.stmt | ast.Compare):
            return self.generic_visit(node)
        here = [
            site
            for site in self._sites
            if (site.line, site.column) == (node.lineno, node.col_offset)
            and site.code == ast.unparse(node).splitlines()[0]
        ]
        result = self.generic_visit(node)
        for site in here:
            result = ast.copy_location(self._edit(result, site), node)
        return result


def edited(tree: ast.Module, sites: Sequence[Site], edit: Edit) -> ast.Module:
    """Edit the nodes of ``sites`` in a tree, in place."""
    _Editor(sites, edit).visit(tree)
    return ast.fix_missing_locations(tree)


def _nested(code: CodeType) -> Iterator[CodeType]:
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield constant
            yield from _nested(constant)


def _module_name(file: str) -> str:
    return file.removesuffix(".py").removesuffix("/__init__").replace("/", ".")


def _patch(sites: Sequence[Site], edit: Edit, probes: Probes | None = None) -> None:
    """Swap the code of existing functions, so that tables and importers get the change too."""
    codes: dict[tuple[str, str, int], CodeType] = {}
    for file in {site.file for site in sites}:
        module = import_module(_module_name(file))
        vars(module)[_PROBES] = probes
        tree = edited(parse(file), [site for site in sites if site.file == file], edit)
        for code in _nested(compile(tree, str(module.__file__), "exec", dont_inherit=True)):
            if code.co_name != "<lambda>":
                codes[code.co_filename, code.co_qualname, code.co_firstlineno] = code
    gc.unfreeze()  # an earlier sweep may have hidden the functions from get_objects()
    for function in gc.get_objects():
        if type(function) is FunctionType:
            old = function.__code__
            if new := codes.get((old.co_filename, old.co_qualname, old.co_firstlineno)):
                function.__code__ = new
    clear_caches()


def apply(site: Site) -> None:
    """Apply one mutant."""
    _patch([site], mutated)


def instrument(sites: Sequence[Site], probes: Probes | None = None) -> Probes:
    """Add a probe for each site; they report to ``probes``, by default to new ones."""
    probes, indices = probes or Probes(), {site: index for index, site in enumerate(sites)}
    _patch(sites, lambda node, site: probed(node, site, indices[site]), probes)
    return probes


def clear_caches() -> None:
    """Empty the function caches of the code under test, which would hide a call."""
    for name, module in list(sys.modules.items()):
        if name.startswith(("nodes.", "consensus.")):
            for value in vars(module).values():
                if hasattr(value, "cache_clear"):
                    value.cache_clear()
