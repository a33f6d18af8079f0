"""A command imports what it executes. These tests count modules, and use no clock.

To find the importer of an unwanted module, run the command under ``python -X importtime``.
"""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from chainsim.cli.group import COMMANDS
from tests.unit.cli.conftest import Chainsim, environment

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("children_without_coverage")]

LIBRARIES = ("trio", "jinja2", "babel", "holidays", "pandas", "multiprocessing")
MANY_RUNS = ("chainsim.explore", "chainsim.studies.planning", "chainsim.studies.stress")
OTHER_USES = (*LIBRARIES, *MANY_RUNS, "chainsim.processes", "chainsim.dashboard.app")
SIMULATOR = ("chainsim.checks.suite", "chainsim.simulation.world", "nodes.validator")
LOADER = ("scenarios.loader", "scenarios.schema", "scenarios.files", "nodes.byzantine")
DATA_FILES = "scenarios.files.formats"
UNWANTED = {
    "--help": (
        *LIBRARIES,
        *COMMANDS.values(),
        "scenarios",
        "nodes",
        "consensus.protocol",
        "chainsim.simulation",
        "chainsim.api",
    ),
    "--version": ("rich", "msgspec", "nodes", "scenarios"),
    "list": ("nodes", "scenarios.loader"),
    "validate SCENARIO": (*OTHER_USES, *SIMULATOR, DATA_FILES, "rich"),
    "run SCENARIO": (
        *OTHER_USES,
        DATA_FILES,
        "chainsim.report.page",
        "chainsim.protocols.protocol_run",
    ),
    "show @last": (*OTHER_USES, *SIMULATOR, *LOADER),
    "verify @last": (*OTHER_USES, *SIMULATOR, *LOADER, "rich"),
}
"""The packages and modules that each everyday command must not import."""


def modules_after(program: str, *arguments: str, folder: Path) -> list[str]:
    """The modules that a line of Python imports in a new process."""
    listing = f"import sys\ntry: {program}\nfinally: print(*sys.modules, file=sys.stderr)"
    command = [sys.executable, "-c", listing, *arguments]
    done = subprocess.run(
        command, cwd=folder, env=environment(), capture_output=True, text=True, check=True
    )
    return done.stderr.split()


def within(modules: list[str], packages: tuple[str, ...]) -> list[str]:
    prefixes = tuple(f"{package}." for package in packages)
    return sorted(module for module in modules if f"{module}.".startswith(prefixes))


@pytest.mark.parametrize("command", UNWANTED)
def test_an_everyday_command_imports_only_what_it_needs(
    chainsim: Chainsim, tmp_path: Path, small: str, command: str
) -> None:
    if "@last" in command:
        assert chainsim("run", small).returncode == 0
    arguments = [small if word == "SCENARIO" else word for word in command.split()]
    modules = modules_after("import chainsim.cli; chainsim.cli.main()", *arguments, folder=tmp_path)
    assert "chainsim.cli.entry" in modules
    assert within(modules, UNWANTED[command]) == []


def test_a_first_test_with_a_cluster_imports_only_what_it_needs(tmp_path: Path) -> None:
    program = "from chainsim.testing import cluster; c = cluster(4); c.run_for('1s'); c.check()"
    modules = modules_after(program, folder=tmp_path)
    unwanted = (*LIBRARIES, *MANY_RUNS, DATA_FILES, "chainsim.dashboard", "chainsim.chain.browse")
    assert "chainsim.simulation.world" in modules
    assert within(modules, (*unwanted, "chainsim.processes.deployed.reading", "rich")) == []


def test_the_pytest_plugin_imports_nothing_of_the_simulator(tmp_path: Path) -> None:
    modules = modules_after("import chainsim.pytest_plugin", folder=tmp_path)
    own = within(modules, ("chainsim", "consensus", "nodes", "scenarios"))
    assert own == ["chainsim", "chainsim._packages", "chainsim.pytest_plugin"]


def test_every_unwanted_module_of_the_project_exists() -> None:
    """A module that has moved would otherwise drop out of these tests unnoticed."""
    root = Path(__file__).parents[3]
    for name in {name for names in UNWANTED.values() for name in names if "." in name}:
        path = root.joinpath(*name.split("."))
        assert path.is_dir() or path.with_suffix(".py").is_file(), name
