"""Modules import each other in one direction only, even inside functions and for type checkers."""

from graphlib import CycleError, TopologicalSorter

import pytest

from tests.sources import MODULES, imported

pytestmark = pytest.mark.slow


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
