"""A command or call imports what it executes. These tests count modules, and use no clock.

Everything runs in new processes, even the run that a command reads, so earlier tests don't matter.
To find the importer of an unwanted module, run the command under ``python -X importtime``.
"""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from chainsim.cli.group import COMMANDS
from consensus.declaring.lookup import PROTOCOLS, built_in_declaration, declaration_of
from tests.unit.cli.conftest import Chainsim, environment

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("children_without_coverage")]

LIBRARIES = ("trio", "jinja2", "babel", "holidays", "pandas", "multiprocessing")
MANY_RUNS = ("chainsim.explore", "chainsim.studies.planning", "chainsim.studies.stress")
OTHER_USES = (*LIBRARIES, *MANY_RUNS, "chainsim.processes", "chainsim.dashboard.app")
SIMULATOR = ("chainsim.checks.suite", "chainsim.simulation.world", "nodes.validator")
LOADER = ("scenarios.loader", "scenarios.schema", "scenarios.files", "nodes.byzantine")
DATA_FILES = ("scenarios.files.formats", "scenarios.files.quantities.money_words")
RARE_PARTS = (
    *DATA_FILES,
    "chainsim.users_protocols.external.session",
    "chainsim.runs.follow_ups.failover",
    "chainsim.simulation.network.ordered",
    "nodes.byzantine.behaviours.equivocate",
    "scenarios.workload.market.features",
    "xml",
)
"""The modules that only some scenarios or options need, so a plain run must not import them."""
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
    "validate SCENARIO": (*OTHER_USES, *SIMULATOR, *RARE_PARTS, "rich"),
    "run SCENARIO": (
        *OTHER_USES,
        *RARE_PARTS,
        "chainsim.report.pages.page",
        "chainsim.users_protocols.protocol_run",
    ),
    "show @last": (
        *OTHER_USES,
        *SIMULATOR,
        *LOADER,
        "chainsim.support.text.verbs",
        "consensus.pbft.replica",
    ),
    "verify @last": (*OTHER_USES, *SIMULATOR, *LOADER, "rich"),
}
"""The packages and modules that each everyday command must not import."""

UNWANTED_IN_PYTHON = (
    *LIBRARIES,
    *MANY_RUNS,
    *RARE_PARTS,
    "chainsim.dashboard",
    "chainsim.chain.browse",
    "rich",
)
CALLS = {
    "run": "import chainsim; chainsim.run('./small.toml').check()",
    "cluster": "from chainsim.testing import cluster; c = cluster(4); c.submit('a'); c.check()",
}
UNWANTED_IN_CALL = {
    "run": (*UNWANTED_IN_PYTHON, "chainsim.studies", "chainsim.processes", "chainsim.testing"),
    "cluster": (
        *UNWANTED_IN_PYTHON,
        "chainsim.processes.deployed.reading",
        "chainsim.runs.folder_writing.new_folder",
    ),
}

BROWSING = [
    "chainsim.Run.chain",
    "chainsim.Run.contract",
    "chainsim.testing.Cluster.contract",
    "chainsim.testing.Cluster.programme",
]
"""The members whose return types would load the browser of chains, or all that runs contracts. Few
calls use those."""


@pytest.fixture(autouse=True)
def without_inherited_settings(monkeypatch: pytest.MonkeyPatch) -> None:
    """A variable that the shell or an earlier test has set could switch on further code."""
    for name in list(os.environ):
        if name.startswith("CHAINSIM_"):
            monkeypatch.delenv(name)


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


@pytest.mark.usefixtures("small")
@pytest.mark.parametrize("call", CALLS)
def test_a_first_call_in_python_imports_only_what_it_needs(tmp_path: Path, call: str) -> None:
    modules = modules_after(CALLS[call], folder=tmp_path)
    assert "chainsim.simulation.world" in modules
    assert within(modules, UNWANTED_IN_CALL[call]) == []


def test_every_public_signature_resolves_although_imports_are_deferred(tmp_path: Path) -> None:
    program = "from tests.stored.signatures import unresolved; print(*unresolved())"
    done = subprocess.run(
        [sys.executable, "-c", program],
        cwd=tmp_path,
        env=environment(),
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stdout.split() == BROWSING


@pytest.mark.parametrize("name", PROTOCOLS)
def test_a_declaration_imported_without_its_replica_is_that_of_the_replica(name: str) -> None:
    assert built_in_declaration(name) is declaration_of(name)


def test_the_pytest_plugin_imports_nothing_of_the_simulator(tmp_path: Path) -> None:
    modules = modules_after("import chainsim.pytest_plugin", folder=tmp_path)
    own = within(modules, ("chainsim", "consensus", "nodes", "scenarios"))
    assert own == ["chainsim", "chainsim._packages", "chainsim._version", "chainsim.pytest_plugin"]


def test_every_unwanted_module_of_the_project_exists() -> None:
    """A module that has moved would otherwise drop out of these tests unnoticed."""
    root = Path(__file__).parents[3]
    lists = (*UNWANTED.values(), *UNWANTED_IN_CALL.values())
    for name in {name for names in lists for name in names if "." in name}:
        path = root.joinpath(*name.split("."))
        assert path.is_dir() or path.with_suffix(".py").is_file(), name
