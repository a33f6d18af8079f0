"""Mistakes in a user's node, check or attack, and stored runs whose code has changed since."""

import copyreg
import json
import re
import signal
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from importlib import import_module
from pathlib import Path

import pytest

import chainsim as api
from chainsim.explore.sweep.pools import WithoutMain, Workers
from chainsim.report.drawing import figure_files
from chainsim.runs.paired_runs.child_processes import Forks
from chainsim.runs.users_code.users_errors import error_origin
from chainsim.studies.planning.measuring import measure
from chainsim.support.guard import TIMEOUT_VARIABLE
from tests.unit.cli.conftest import Chainsim

pytestmark = pytest.mark.slow

MODULE = """import asyncio, dataclasses, signal, sys, chainsim
from chainsim.examples.paxos import Paxos
from consensus.pbft.replica import Replica
def mistake(self):
    {statement}
class Breach(Exception):
    def __init__(self, who, amount=0):
        super().__init__(f"{{who}} owes {{amount}}")
@dataclasses.dataclass(frozen=True)
class Frozen(Exception): ...
class Own({base}):
    def {hook}(self, *arguments):
        mistake(self)
"""
SCENARIO = """schema = 6
name = "own"
duration = "2s"
validators = 4
consensus.signatures = "fast"
workload = [{ kind = "transfers", rate = "4/s", stop = "1500ms" }]
"""
KINDS = {
    "check": ("chainsim.Check", "on_block", 'expect.checks = ["u_own:Own"]'),
    "attack": (
        "chainsim.Attack",
        "on_receive",
        'faults = [{ kind = "byzantine", node = "v1", behaviour = "u_own:Own" }]',
    ),
    "node": ("Paxos", "on_submit", 'consensus.protocol = "u_own:Own"'),
    "variant": ("Replica", "unused", 'consensus.protocol = "u_own:Own"'),
}
GUARDED = ("check", "attack", "node")


@pytest.fixture(autouse=True)
def _own_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    monkeypatch.setattr("chainsim.users_protocols.external.protocol_code._seen", {})
    yield
    sys.modules.pop("u_own", None)


def write(kind: str, statement: str, ending: str = "") -> None:
    base, hook, setting = KINDS[kind]
    Path("u_own.py").write_text(MODULE.format(base=base, hook=hook, statement=statement) + ending)
    Path("own.toml").write_text(SCENARIO + setting)
    sys.modules.pop("u_own", None)


@pytest.mark.parametrize("kind", GUARDED)
@pytest.mark.parametrize(
    ("statement", "words"),
    [
        ("sys.exit()", "raised SystemExit"),
        ("raise asyncio.CancelledError", "raised CancelledError"),
        ("raise Frozen", "raised Frozen"),
        ("while self: pass", "Look for a loop"),
        ("for _ in iter(int, 1):\n        if not self: pass", "Look for a loop"),
    ],
)
def test_a_mistake_ends_the_run_with_its_line(chainsim, monkeypatch, kind, statement, words):
    monkeypatch.setenv(TIMEOUT_VARIABLE, "0.2")
    write(kind, statement)
    done = chainsim("run", "own.toml")
    assert done.returncode == 70
    assert all(part in done.stderr for part in (words, "u_own:Own")), done.stderr
    assert re.search(r"line [56]\b", done.stderr), done.stderr


@pytest.mark.parametrize("kind", KINDS)
def test_an_exit_in_the_constructor_or_the_import_is_an_error(chainsim: Chainsim, kind) -> None:
    write(kind, "sys.exit()", "    __init__ = lambda self, *_: mistake(self)")
    # Validation already creates a replica.
    assert chainsim("run", "own.toml").returncode == (2 if kind == "variant" else 70)
    write(kind, "sys.exit()", "mistake(None)")
    done = chainsim("run", "own.toml")
    assert (done.returncode, "u_own.py, line 5" in done.stderr) == (2, True)


@pytest.mark.parametrize("kind", GUARDED)
def test_prints_go_to_standard_error(chainsim: Chainsim, kind: str) -> None:
    write(kind, "print('called')", "print('imported')")
    done = chainsim("run", "own.toml", "--json")
    assert list(json.loads(done.stdout)["code"]) == ["u_own:Own"]
    assert {"called", "imported"} <= set(done.stderr.split())


def in_fork(task: Callable[[], object]) -> None:
    with Forks(1, lambda: None) as forks:
        forks.start(task, print)


def in_pool(task: Callable[[], object]) -> None:
    with Workers(1) as pool:
        WithoutMain(pool).submit(task).result()


@pytest.mark.parametrize("elsewhere", [in_fork, in_pool])
@pytest.mark.parametrize("error", ["Breach('a', 5)", "ValueError(max, sys)", "SystemExit(5)"])
def test_any_exception_leaves_a_worker_with_its_name_text_and_line(
    monkeypatch: pytest.MonkeyPatch, error: str, elsewhere
) -> None:
    """The user's module registers a reducer, as importing dask does for every exception."""
    monkeypatch.setitem(copyreg.dispatch_table, ValueError, None)  # restored after the test
    reducer = "import copyreg; copyreg.pickle(ValueError, lambda error: (ValueError, error.args))"
    write("check", f"raise {error}", reducer)
    task = partial(measure, api.load("own.toml"), ())
    reducers = dict(copyreg.dispatch_table)
    with pytest.raises(Exception, match=r"5|max") as raised:
        task()
    assert reducers.items() <= copyreg.dispatch_table.items()

    with pytest.raises(Exception, match=r"5|max") as left:
        elsewhere(task)
    arrived = left.value
    assert (type(arrived).__name__, str(arrived)) == (error.partition("(")[0], str(raised.value))
    origin = error_origin(arrived, {})
    assert origin is not None
    assert origin.line == 5


def test_a_replay_compares_the_verdict_and_the_code_of_a_check(chainsim: Chainsim) -> None:
    def verified() -> tuple[int, str]:
        done = chainsim("replay", "@last", "--verify", "--json")
        return done.returncode, json.loads(done.stdout)["code"]["u_own:Own"]

    write("check", "self.fail('no')")
    chainsim("run", "own.toml")
    assert verified() == (0, "same")
    write("check", "self.fail('never')")
    assert verified() == (0, "changed")
    write("check", "pass")
    assert verified() == (5, "changed")
    (file,) = Path("runs").glob("*/summary.json")
    summary = json.loads(file.read_text())
    del summary["code"]
    file.write_text(json.dumps(summary))
    assert verified() == (5, "unknown")


@pytest.mark.parametrize(
    ("kind", "forensics"),
    [("check", (0, 0)), ("attack", (0, 0)), ("node", (2, 5)), ("variant", (0, 5))],
)
def test_readers_use_the_recording_if_the_code_is_changed_or_missing(chainsim, kind, forensics):
    def read(reason: str) -> int:
        done = chainsim("report", "@last", "--format", "perfetto", "--exec", "u_own:Own")
        assert (done.returncode, reason in done.stderr) == (0, True), done.stderr
        return chainsim("forensics", "@last", "--exec", "u_own:Own").returncode

    write(kind, "pass")
    chainsim("run", "own.toml")
    write(kind, "sys.exit()")
    changed = read("has changed")
    Path("u_own.py").unlink()
    del sys.modules["u_own"]
    assert (changed, read("can't be imported")) == forensics


READERS = (
    "show @last",
    "verify @last",
    "verify a.json --run @last",
    "report @last",
    "report @last --format perfetto",
    "report @last --format pdf",
    "report @last --exec other:Own",
    "forensics @last",
    "compare @last @last",
    "export @last --format csv",
    "export @last --format genesis",
)
FOLDER_READERS = (
    "export net/v0 --format csv",
    "show net/v0",
    "verify net/v0",
    "collect net",
    "submit net/dealer-a --balance dealer-a/cash",
    "deploy net/v0 --join bank-e --out joined",
    "deploy --recover net/v0 --out recovered",
)


@pytest.mark.parametrize("kind", KINDS)
def test_readers_import_a_runs_code_only_if_the_user_names_it(chainsim, monkeypatch, kind) -> None:
    # Rendering the finished figures is slow, and knows nothing of the run.
    monkeypatch.setattr(figure_files, "write_pdf", lambda _figures, path: path.touch())
    write(kind, "pass", "open('imported', 'w').close()")
    chainsim("run", "own.toml")
    marker = Path("imported")
    marker.unlink()
    del sys.modules["u_own"]
    for command in READERS:
        done = chainsim(*command.split())
        assert not marker.exists(), command
        assert done.returncode == 0 or command.startswith(("verify a", "forensics")), done.stderr
    done = chainsim("report", "@last", "--format", "perfetto", "--exec", "u_own:Own")
    assert (done.returncode, marker.exists()) == (0, True)
    assert "Drawn from the recording" not in done.stderr


@pytest.mark.parametrize("kind", KINDS)
def test_a_stored_run_in_python_imports_none_of_its_code(chainsim, kind) -> None:
    write(kind, "pass", "open('imported', 'w').close()")
    chainsim("run", "own.toml", "--fault", "crash node=v0 at=500ms")
    Path("imported").unlink()
    del sys.modules["u_own"]
    run = api.open_run()
    arguments = {"balance": ["dealer-a"], "contract": ["own"]}
    for name in ("__repr__", "_repr_html_", *(name for name in dir(run) if name[0] != "_")):
        with suppress(api.Refused, AssertionError):  # not every run has every table, or passes
            value = getattr(run, name)
            repr(value(*arguments.get(name, ())) if callable(value) else value)
        assert not Path("imported").exists(), name


@pytest.mark.parametrize("kind", ["variant", "check"])
def test_a_deployed_folder_that_names_code_is_refused_until_the_user_names_it(chainsim, kind):
    write(kind, "pass", "open('imported', 'w').close()")
    assert chainsim("deploy", "own.toml").returncode == 0
    if kind == "check":  # Deploying drops the checks.
        for file in Path("net").glob("*/scenario.toml"):
            file.write_text(file.read_text().replace("[expect]", '[expect]\nchecks=["u_own:Own"]'))
    marker = Path("imported")
    marker.unlink()
    del sys.modules["u_own"]
    for command in FOLDER_READERS:
        done = chainsim(*command.split())
        assert (done.returncode, marker.exists()) == (2, False), command
        assert "--exec u_own:Own" in done.stderr, command
    with pytest.raises(api.Refused):
        api.Party("net/dealer-a")
    assert not marker.exists()

    for command in ("export net/v0 --format csv", "show net/v0", "verify net/v0"):
        done = chainsim(*command.split(), "--exec", "u_own:Own")
        assert (done.returncode, marker.exists()) == (0, True), done.stderr
    assert api.Party("net/dealer-a", trusted_code="u_own:Own").id == "dealer-a"


def test_report_imports_no_protocol_that_only_the_summary_names(chainsim) -> None:
    write("variant", "pass", "open('imported', 'w').close()")
    Path("own.toml").write_text(SCENARIO)
    chainsim("run", "own.toml")
    (file,) = Path("runs").glob("*/summary.json")
    file.write_text(json.dumps(json.loads(file.read_text()) | {"protocol": "u_own:Own"}))
    chainsim("report", "@last", "--format", "perfetto")
    assert not Path("imported").exists()


@pytest.mark.parametrize("command", [("run",), ("explore", "--seeds", "1", "--no-shrink")])
def test_a_variant_that_prints_and_exits_is_an_error(chainsim, command) -> None:
    write("variant", "print('called'); sys.exit()", "    handle = unused")
    done = chainsim(*command, "own.toml", "--json")
    assert (done.returncode, "SystemExit" in done.stderr) == (70, True)
    assert "called" in done.stderr
    assert "called" not in done.stdout


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_names_the_line_that_it_interrupts(process, number) -> None:
    write("check", f"signal.raise_signal({number}); signal.raise_signal({number})")
    done = process("run", "own.toml")
    assert done.returncode == 128 + number
    assert re.search(r"check u_own:Own .*u_own.py, line 5", done.stderr), done.stderr


def test_readers_of_a_run_that_raised_name_its_traceback(chainsim: Chainsim) -> None:
    write("check", "1 / 0")
    chainsim("run", "own.toml")
    (file,) = Path("runs").glob("*/traceback.txt")
    for command in ("show", "verify", "report"):
        assert f"ended with an error; see {file}" in chainsim(command, str(file.parent)).stderr


@pytest.mark.parametrize("kind", GUARDED)
def test_pytest_fail_ends_a_test_of_the_kit_with_its_message(cluster, kind: str) -> None:
    write(kind, "import pytest; pytest.fail('my ' + 'message')")
    own = import_module("u_own").Own
    options = {"node": {"protocol": own}, "check": {"checks": [own]}, "attack": {}}
    running = cluster(**options[kind])
    if kind == "attack":
        running.byzantine("r1", own)
    running.submit("order")
    with pytest.raises(Exception, match="my message"):
        running.run_for("2s")
        running.check()
