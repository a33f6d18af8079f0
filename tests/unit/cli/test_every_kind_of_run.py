"""Every command and function that takes a run, or a run's scenario, meets every kind of run."""

import shutil
import warnings
from collections.abc import Callable, Iterator
from functools import cached_property
from itertools import product
from pathlib import Path
from typing import get_args

import pytest

import chainsim as api
from chainsim.cli.group import COMMANDS
from chainsim.report.replay.observed import read_summary
from chainsim.results.values.summary import Ending
from chainsim.simulation.status import WorldKind
from chainsim.testing import cluster
from chainsim.testing.errors import WrongUse
from chainsim.users_protocols.external import ChildFailure, commands
from consensus.declaring.external import command_of
from consensus.declaring.lookup import is_external
from scenarios.market.genesis import has_assets
from scenarios.user_code.users_code import users_code
from tests.cases import sized
from tests.stored.releases import STORED
from tests.unit.cli.conftest import Chainsim
from tests.unit.cli.kinds_of_run import COMMAND, KINDS

pytestmark = pytest.mark.slow

LINES = {
    "replay": "replay RUN EXEC",
    "compared": "replay RUN --verify EXEC",
    "timeline": "replay RUN --timeline",
    "filter": "replay RUN --timeline --index 1 --until 1s",
    "all": "replay RUN --all",
    "browse": "show RUN",
    "chain": "verify RUN",
    "html": "report RUN",
    "perfetto": "report RUN --format perfetto EXEC",
    "charts": "report RUN --format svg",
    "csv": "export RUN --format csv",
    "xlsx": "export RUN --format xlsx",
    "beancount": "export RUN --format beancount",
    "goaml": "export RUN --format goaml",
    "compare": "compare RUN RUN",
    "shrink": "shrink RUN EXEC",
    "when": "when RUN --points 2 --tries 1 --jobs 1 EXEC",
    "forensics": "forensics RUN CODE",
    "verify": "verify EVIDENCE --run RUN CODE",
    "costs": "costs RUN EXEC CODE",
    "deploy": "deploy --recover RUN --out successor",
    "run": "run FILE --verbose EXEC",
    "vary": "run FILE --vary consensus.block_max_txs=3 --verbose --jobs 1 EXEC",
    "explore": "explore FILE --seeds 1 --no-shrink --jobs 1 EXEC",
    "limit": "run FILE --vary consensus.block_max_txs=2..3 --limit height<0 --jobs 1 EXEC",
    "exhaust": "exhaust FILE --views 1 --requests 1 --timeouts 0",
    "show": "show FILE CODE",
    "validate": "validate FILE CODE",
    "seats": "seats FILE CODE",
    "attack": "attack FILE ALL --jobs 1",
    "stress": "stress FILE --jobs 1",
    "designs": "designs FILE FILE --jobs 1",
}
"""The command line of each row. EXEC permits the command of a protocol behind the pipe,
and CODE the run's own classes."""

TABLES = [name for name, member in vars(api.Run).items() if isinstance(member, cached_property)]
TABLES.remove("chain")


def read_all_tables(folder: Path, _command: str | None) -> int:
    run = api.open_run(folder)
    assert run.verdict in repr(run)
    for name in TABLES:
        assert isinstance(getattr(run, name), api.Table)
    return run.exit_code


def validators(run: Path) -> list[str]:
    return [seat.id for seat in api.open_run(run).scenario.validators]


def file(folder: Path) -> Path:
    return folder / "scenario.toml"


def classes_of(run: Path) -> str:
    """The Python code that a run names, as the value of ``--exec``."""
    names = users_code(api.open_run(run).scenario)
    return ",".join(name for name in names if command_of(name) is None)


CALLS = {
    "open_run()": read_all_tables,
    "load()": lambda run, command: api.load(file(run), command=command) and 0,
    "run()": lambda run, command: api.run(file(run), command=command).result.exit_code,
    "vary()": lambda run, command: (
        api.vary(file(run), {"consensus.block_max_txs": [3]}, command=command).exit_code
    ),
    "sweep()": lambda run, command: (
        api.sweep(file(run), seeds=1, shrink=False, command=command).exit_code
    ),
    "cluster()": lambda run, _command: cluster(scenario=file(run)).nodes and 0,
    "seats()": lambda run, _command: api.seats(file(run), trusted_code=classes_of(run)) and 0,
    "costs()": lambda run, command: (
        api.costs(file(run), command=command, trusted_code=classes_of(run)).exit_code
    ),
    "capacity()": lambda run, command: (
        api.capacity(
            file(run), "consensus.block_max_txs", 2, 3, "height < 0", command=command
        ).exit_code
    ),
    "attack()": lambda run, _command: api.attack(file(run), validators(run)).exit_code,
    "stress()": lambda run, _command: api.stress(file(run)).exit_code,
    "designs()": lambda run, _command: api.designs([file(run)] * 2) and 0,
}


WITHOUT_RUN = {
    *("list", "new", "schema", "calibrate", "bench"),
    *("node", "submit", "collect"),  # they take the folders of a deployment
}
"""The commands that take neither a run nor a scenario."""

MATRIX = """
            passed failed ruled  cut    real    find   piped  raised stuck  0.9.0
replay      0      3      3      0      real    3      3      error  0      3
compared    0      0      0      0      real    0      0      error  0      0
timeline    0      0      0      0      real    0      0      0      0      0
filter      0      0      0      0      real    0      0      error  0      0
all         0      0      0      0      real    0      0      error  0      0
browse      0      0      0      0      0       0      0      0      0      0
chain       0      0      0      0      early   alone  alone  alone  alone  alone
html        0      0      0      0      0       0      0      0      0      0
perfetto    0      0      0      0      0       0      0      0      0      0
charts      0      0      0      0      0       0      0      0      0      0
csv         0      0      0      0      0       0      0      0      0      0
xlsx        0      0      0      0      0       0      0      0      0      0
beancount   0      0      0      0      0       0      0      0      0      0
goaml       0      0      0      0      0       0      0      0      0      0
compare     0      0      0      0      0       0      0      0      0      0
shrink      passes 0      0      passes passes  0      0      0      passes kept
when        passes 0      0      passes passes  0      0      0      passes 0
forensics   0      own    0      0      0       own    own    own    own    own
verify      1      1      1      1      1       1      1      1      1      1
costs       0      0      says   0      0       0      0      error  0      0
deploy      0      own    says   cut    folders own    own    own    own    own
run         0      3      3      0      0       3      3      error  0      3
vary        0      3      3      0      0       3      3      error  0      3
limit       1      3      3      1      1       3      3      error  1      3
explore     0      3      3      0      0       3      3      70     4      3
exhaust     0      own    checks 0      0       own    own    own    own    own
show        0      0      0      0      0       0      0      0      0      0
validate    0      0      0      0      0       0      0      0      0      0
seats       0      0      0      0      0       0      0      0      0      0
attack      0      assets says   0      0       own    own    own    own    assets
stress      days   assets days   days   days    alone  alone  alone  alone  assets
designs     0      0      0      0      0       0      0      error  0      0
open_run()  0      3      3      130    older   3      3      70     0      3
load()      0      0      0      0      0       0      0      0      0      0
run()       0      3      3      0      0       3      3      error  0      3
vary()      0      3      3      0      0       3      3      error  0      3
capacity()  1      3      3      1      1       3      3      error  1      3
sweep()     0      3      3      0      0       3      3      70     4      3
cluster()   0      0      0      0      0       0      0      0      0      0
seats()     0      0      0      0      0       0      0      0      0      0
costs()     0      0      says   0      0       0      0      error  0      0
attack()    1      assets 1      1      1       own    own    own    own    assets
stress()    days   assets days   days   days    alone  alone  alone  alone  assets
designs()   0      0      0      0      0       0      0      error  0      0
"""
"""Each cell is the exit code of work that was done, or a key of ``REASONS``."""

REASONS: dict[str, tuple[int, str, Callable[[api.Run], bool]]] = {
    "real": (2, "the run used real processes", lambda run: run.summary.world == "processes"),
    "alone": (2, "the protocol ran alone", lambda run: bool(run.summary.schedule)),
    "folders": (2, "not a complete simulated run", lambda run: run.summary.world == "processes"),
    "cut": (2, "can't be repeated exactly", lambda run: run.summary.is_cut_short),
    "passes": (2, "it violates nothing", lambda run: run.summary.first_violation is None),
    "own": (2, "doesn't work with a", lambda run: is_external(run.summary.protocol)),
    "days": (2, "stress needs real days", lambda run: not run.summary.clock.is_real),
    "assets": (2, "has no assets", lambda run: not has_assets(run.scenario)),
    "older": (2, "an earlier version", lambda run: run.summary.version != api.__version__),
    "kept": (2, "was not overwritten", lambda run: run.summary.version != api.__version__),
    "early": (2, "has no signed requests", lambda run: run.summary.version == "0.2.0"),
    "checks": (2, "can't apply your checks", lambda run: bool(run.scenario.expect.checks)),
    "says": (0, "expect.checks is not applied", lambda run: bool(run.scenario.expect.checks)),
    "error": (70, "a mistake of the protocol", lambda run: run.summary.ended == "failed"),
}
"""For each reason to skip work: its exit code, its words, and the fact that makes it true."""

HEADER, *ROWS = (line.split() for line in MATRIX.strip().splitlines())
CELLS = {(row, kind): cell for row, *own in ROWS for kind, cell in zip(HEADER, own, strict=True)}
SAMPLE = [
    (row, kind)
    for row, kind in CELLS
    if row not in ("sweep()", "costs()", "designs()") or kind in ("ruled", "piped", "raised")
]
"""Three costly functions share their work with a command, which meets every kind of run. They
differ from it only in how they permit code, warn and raise."""
EVIDENCE = next((STORED / "6f8ddc4").glob("*/evidence/01-*.json"))
"""A proof from another run, which ``verify`` must reject."""


@pytest.fixture(scope="module", autouse=True)
def _little_work() -> Iterator[None]:
    """Give up a stuck run early, and draw charts without rendering their files."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("chainsim.users_protocols.protocol_run.replay.HEALTHY_EVENTS", 100)
        patch.setattr(
            "chainsim.report.drawing.figure_files.write", lambda _figure, path: path.touch()
        )
        yield


@pytest.fixture(scope="module")
def folders(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    made = {}
    for kind, make in KINDS.items():
        out = tmp_path_factory.mktemp("runs")
        make(out)
        [made[kind]] = [path.parent for path in out.glob("*/summary.json")]
    return made


@pytest.fixture(autouse=True)
def _no_permission_from_earlier_tests() -> Iterator[None]:
    commands.revoke()
    yield
    commands.revoke()


def call(row: str, folder: Path, command: str | None) -> tuple[int, str]:
    """The exit code and the message that stand for a function's result or exception."""
    try:
        with warnings.catch_warnings(action="always", record=True) as caught:
            return CALLS[row](folder, command), " ".join(str(it.message) for it in caught)
    except (api.Refused, WrongUse) as refusal:
        return 2, str(refusal)
    except ChildFailure as failure:
        return 70, str(failure)


@pytest.mark.parametrize(("row", "kind"), sized(SAMPLE, CELLS))
@pytest.mark.usefixtures("without_trials")
def test_a_command_or_function_works_on_a_run_or_refuses_for_a_true_reason(
    chainsim: Chainsim, folders: dict[str, Path], row: str, kind: str
) -> None:
    folder = Path(shutil.copytree(folders[kind], "copy")).absolute()
    command = COMMAND if kind == "piped" else None
    unnamed = ("deploy", "stress", "stress()", "designs", "designs()", "cluster()")
    if command and row in unnamed:  # these don't name the command
        commands.allow(command)
    if row in CALLS:
        code, message = call(row, folder, command)
    else:
        classes = classes_of(folder)
        words = {
            "CODE": ["--exec", classes] if classes else [],
            "RUN": [str(folder)],
            "ALL": validators(folder) if row == "attack" else [],
            "FILE": [str(file(folder))],
            "EVIDENCE": [str(EVIDENCE)],
            "EXEC": ["--exec", command] if command else [],
        }
        done = chainsim(*(each for word in LINES[row].split() for each in words.get(word, [word])))
        printed = done.stderr if done.returncode else done.stdout + done.stderr
        code, message = done.returncode, " ".join(printed.split())

    cell = CELLS[row, kind]
    if cell.isdigit():
        assert code == int(cell), message
    else:
        expected_code, reason, is_true = REASONS[cell]
        assert (code, reason in message) == (expected_code, True), message
        assert is_true(api.open_run(folder))


def test_the_matrix_has_every_command_every_function_and_every_kind_of_run(
    folders: dict[str, Path],
) -> None:
    assert set(CELLS) == set(product([*LINES, *CALLS], KINDS))
    assert {line.split()[0] for line in LINES.values()} == set(COMMANDS) - WITHOUT_RUN
    functions = {name for name in api.__all__ if name.islower()} | {"cluster"}
    assert set(CALLS) == {f"{name}()" for name in functions}

    summaries = [read_summary(folder) for folder in folders.values()]
    assert {summary.world for summary in summaries} == set(get_args(WorldKind))
    assert {summary.ended for summary in summaries} == set(get_args(Ending))
