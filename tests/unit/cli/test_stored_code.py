"""A stored folder may come from anybody, so reading it imports none of the code that it names.

Each folder here names a *trap*: a module that only creates a marker file when it is imported.
"""

import json
import shutil
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

import chainsim as api
from chainsim.cli.group import COMMANDS, cli
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.recorded_failures import load_to_rerun
from chainsim.explore.sweep.strategies import scenario_of
from scenarios.loader import load_text
from tests.unit.cli.conftest import SMALL, Chainsim

pytestmark = pytest.mark.slow

MARKER = Path("imported")
TRAP = "u_trap:Trap"
MARKET = """schema = 6
parties = ["alice", "bob"]
consensus.signatures = "fast"
contracts.desk = "u_trap:Trap"
duration = "3s"
steps = [{ issue = "100 USD", to = "alice" }]
"""
HONEST = """from chainsim.contracts import Contract, call
class Trap(Contract):
    @call
    def ask(self) -> None: ...
"""
NAMING = {
    "protocol": f'consensus.protocol = "{TRAP}"',
    "check": f'expect.checks = ["{TRAP}"]',
    "attack": f'faults = [{{ kind = "byzantine", node = "v1", behaviour = "{TRAP}" }}]',
    "contract": f'contracts.desk = "{TRAP}"',
    "flow": f'workload = [{{ kind = "calls", flow = "{TRAP}", rate = "1/s", stop = "2s" }}]',
}
"""Kind of code -> the line with which a scenario names the trap as that kind."""
RUN_A_FOLDER = {"replay", "shrink", "when", "node", "run"}
"""``run`` takes a folder to mean all the scenario files in it."""
RUN_A_FILE = {"stress", "attack", "designs", "explore", "exhaust", "calibrate"}
FURTHER = {
    "show": ["--toml", "--at 1", "desk"],
    "report": ["--format perfetto"],
    "export": ["--format csv", "--format genesis"],
    "compare": ["stored"],
    "attack": ["v0"],
    "designs": ["./stored"],
    "submit": ["--balance alice/cash"],
}
"""Command -> further arguments, with each of which it is also tried."""


@pytest.fixture(autouse=True)
def _trap(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    Path("u_trap.py").write_text(f"open('{MARKER}', 'w').close()")
    yield
    sys.modules.pop("u_trap", None)


@pytest.fixture(scope="module")
def honest(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A run whose chain names the trap's class, made while that was still a contract."""
    folder = tmp_path_factory.mktemp("honest")
    (folder / "u_trap.py").write_text(HONEST)
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(folder)
        run = api.run(MARKET, out=folder)
    del sys.modules["u_trap"]
    return Path(run.summary.run_dir)


def naming_the_trap(kind: str) -> str:
    return f'schema = 6\nparties = ["alice", "bob"]\nduration = "3s"\n{NAMING[kind]}\n'


def trapped(honest: Path, kind: str) -> Path:
    """Copies a run to the folder ``stored``, and makes its scenario name the trap."""
    folder = Path(shutil.copytree(honest, "stored"))
    (folder / "scenario.toml").write_text(naming_the_trap(kind))
    if kind == "protocol":
        summary = json.loads((folder / "summary.json").read_text())
        (folder / "summary.json").write_text(json.dumps(summary | {"protocol": TRAP}))
    return folder


def takes_argument(command: str) -> bool:
    parsed = cli.get_command(None, command)
    return any(parameter.param_type_name == "argument" for parameter in parsed.params)


@pytest.mark.parametrize("kind", NAMING)
def test_no_other_command_imports_the_code_of_a_stored_folder(chainsim: Chainsim, honest, kind):
    trapped(honest, kind)
    for command in filter(takes_argument, sorted(COMMANDS.keys() - RUN_A_FOLDER)):
        paths = ["./stored"] if command in RUN_A_FILE else ["./stored", "stored/scenario.toml"]
        for path in paths:
            for further in ("", *FURTHER.get(command, ())):
                done = chainsim(command, path, *further.split())
                assert not MARKER.exists(), done.args
                assert done.returncode != 70, (done.args, done.stderr)
    chainsim("replay", "./stored")
    assert MARKER.exists()


@pytest.mark.parametrize("command", ["costs ./stored", "seats FILE", "show FILE", "validate FILE"])
def test_command_that_needs_stored_code_names_the_option(chainsim: Chainsim, honest, command):
    trapped(honest, "contract")
    words = command.replace("FILE", "stored/scenario.toml").split()
    refused = chainsim(*words)
    assert (refused.returncode, f"--exec {TRAP}" in refused.stderr) == (2, True)
    chainsim(*words, "--exec", TRAP)
    assert MARKER.exists()


def test_costs_distrusts_a_folder_that_has_only_a_scenario(chainsim: Chainsim) -> None:
    Path("stored").mkdir()
    Path("stored/scenario.toml").write_text(naming_the_trap("check"))
    assert (chainsim("costs", "./stored").returncode, MARKER.exists()) == (2, False)


def test_trust_in_a_users_file_does_not_pass_to_a_stored_one(chainsim: Chainsim, honest, small):
    trapped(honest, "check")
    done = chainsim("validate", small, "stored/scenario.toml")
    assert (done.returncode, MARKER.exists()) == (2, False)


@pytest.mark.parametrize("kind", NAMING)
def test_show_prints_a_files_toml_without_importing_its_code(chainsim: Chainsim, kind) -> None:
    Path("own.toml").write_text(naming_the_trap(kind))
    done = chainsim("show", "own.toml", "--toml")
    assert (done.returncode, TRAP in done.stdout, MARKER.exists()) == (0, True, False)
    chainsim("validate", "own.toml")
    assert MARKER.exists()


@pytest.mark.parametrize("name", ["front-running", "order-book"])
def test_toml_printed_without_the_code_means_the_same(chainsim: Chainsim, name: str) -> None:
    Path("own.toml").write_text(f'extends = "{name}"')
    assert api.load(chainsim("show", "own.toml", "--toml").stdout) == api.load("own.toml")


def test_toml_with_an_unimported_protocol_is_still_checked(chainsim: Chainsim) -> None:
    for mistake in ('cities = ["Nowhere"]', 'steps = [{ issue = "1 USD", to = "nobody" }]'):
        Path("own.toml").write_text(naming_the_trap("protocol") + mistake)
        assert chainsim("show", "own.toml", "--toml").returncode == 2


@pytest.mark.parametrize("function", [api.costs, api.seats])
def test_function_imports_stored_code_only_if_it_is_trusted(honest: Path, function) -> None:
    file = trapped(honest, "contract") / "scenario.toml"
    with pytest.raises(api.Refused, match=TRAP):
        function(file)
    assert not MARKER.exists()
    with suppress(api.Refused):  # The trap has no such class.
        function(file, trusted_code=TRAP)
    assert MARKER.exists()


def test_resumed_sweep_imports_no_code_that_only_its_journal_names() -> None:
    job = Job(base=load_text(SMALL), strategy="swarm", model=FaultModel())
    recorded = naming_the_trap("check")
    assert load_to_rerun(job, recorded, api.__version__) is None
    assert scenario_of(job, 1, recorded) == scenario_of(job, 1)
    assert not MARKER.exists()
