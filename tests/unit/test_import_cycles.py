"""Modules import each other in one direction only, even inside functions and for type checkers."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from graphlib import CycleError, TopologicalSorter

import pytest

from tests.unit.test_source_rules import ROOT, SOURCES

MODULES = {
    ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__"): path
    for path in SOURCES
}


def imported(source: str) -> Iterator[str]:
    """The modules that ``source`` imports anywhere."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            names = (f"{node.module}.{alias.name}" for alias in node.names)
            yield from (name if name in MODULES else str(node.module) for name in names)


@pytest.mark.slow
def test_modules_outside_consensus_have_no_import_cycle() -> None:
    """The parts of a replica name each other's types, and ``chainsim`` imports its API lazily."""
    imports = {
        name: sorted(imported(path.read_text("utf-8")))
        for name, path in MODULES.items()
        if name != "chainsim" and not name.startswith("consensus")
    }
    try:
        TopologicalSorter(imports).prepare()
    except CycleError as error:
        pytest.fail(f"import cycle: {' -> '.join(reversed(error.args[1]))}", pytrace=False)
