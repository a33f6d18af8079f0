"""An output replaces only an earlier output of its kind, and no input of the scenario."""

import shutil
from contextlib import suppress
from functools import cache
from pathlib import Path

import pytest
from matplotlib.figure import Figure
from xlsxwriter import Workbook

import chainsim as api
from chainsim.benchmark import runner
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.testing import cluster
from scenarios.loader import load_text
from tests.unit.cli.conftest import SMALL

pytestmark = pytest.mark.slow

OUTPUTS = {
    "run {small} --junit a": "a",
    "run {small} --vary title=a --jobs 1 --chart a.svg": "a.svg",
    "run {small} --vary title=a --jobs 1 --chart a.png": "a.png",
    "run {small} --vary title=a,b --jobs 1 --rank p99 --chart a.html": "a.html",
    "report {run} -o a": "a",
    "report {run} --format perfetto -o a": "a",
    "report {run} -o a.pdf": "a.pdf",
    "report {run} -o a.svg": "a-answers.svg",
    "compare {run} {run} -o a": "a",
    "export {run} --format genesis -o a": "a",
    "export {run} --format beancount -o a": "a",
    "export {run} --format xlsx -o a": "a",
    "export {run} --format csv -o .": "balances.csv",
    "bench decide-4 --save a": "a",
}
"""Each command with a file that it writes."""


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    return run_recorded(load_text(SMALL), tmp_path_factory.mktemp("runs"), "milestones").run_dir


@pytest.mark.parametrize("command", OUTPUTS)
def test_output_replaces_an_empty_file_and_itself_but_not_the_users(
    chainsim, monkeypatch, run, small, command
):
    monkeypatch.setattr(runner, "measured", cache(runner.measured))  # a benchmark takes seconds
    arguments = [word.format(run=run, small=small) for word in command.split()]
    file = Path(OUTPUTS[command])
    file.write_text("mine")
    before = set(Path().iterdir())
    done = chainsim(*arguments)
    assert (done.returncode, done.stdout, file.read_text()) == (2, "", "mine")
    assert set(Path().iterdir()) == before, "it was refused before any work"
    file.write_text("")
    assert [chainsim(*arguments).returncode for _ in range(2)] == [0, 0]
    assert file.stat().st_size > 0


BANKNOTES = """
[[workload]]
kind = "script"
[[workload.steps]]
at = "0s"
from = "sbp"
tx = "CASH_MINT"
body = { account = "dealer-a/cash", amount = "3000000.00 PKR", physical = true }
"""


@pytest.mark.parametrize(
    ("format_", "files"), [("csv", "balances.csv"), ("beancount", ""), ("goaml", "*/*.xml")]
)
def test_export_keeps_a_file_that_the_user_has_added_to(chainsim, run, format_, files):
    if format_ == "goaml":
        run = api.run(SMALL + BANKNOTES, out="runs").folder
    arguments = ("export", str(run), "--format", format_, "-o", "out")
    assert [chainsim(*arguments).returncode for _ in range(2)] == [0, 0]
    file = min(Path("out").glob(files)) if files else Path("out")
    edited = file.read_bytes() + b"my own line\n"
    file.write_bytes(edited)
    assert (chainsim(*arguments).returncode, file.read_bytes()) == (2, edited)
    file.unlink()
    assert chainsim(*arguments).returncode == 0


def test_output_of_another_kind_is_not_replaced(chainsim, run):
    chainsim("export", run, "--format", "genesis", "-o", "a.json")
    done = chainsim("report", run, "-o", "a.json")
    assert done.returncode == 2
    assert "a.json exists and is no Perfetto trace of chainsim, so it was not" in done.stderr


@pytest.mark.parametrize("name", ["a.svg", "a.png", "a.pdf"])
def test_users_own_matplotlib_chart_is_not_replaced(chainsim, small, name):
    Figure().savefig(name)
    assert chainsim("run", small, "--vary", "title=a", "--chart", name).returncode == 2


def test_users_own_workbook_is_not_replaced(chainsim, run):
    with Workbook("a.xlsx") as book:
        book.add_worksheet("blocks")
    assert chainsim("export", run, "--format", "xlsx", "-o", "a.xlsx").returncode == 2


def test_tables_of_an_earlier_release_are_replaced(chainsim, run):
    earlier = next((Path(__file__).parents[2] / "stored/6f8ddc4").glob("*/chain.sqlite")).parent
    balances = []
    for source in (earlier, run, earlier):
        assert chainsim("export", str(source), "--format", "csv", "-o", "out").returncode == 0
        balances.append(Path("out/balances.csv").read_bytes())
    assert balances[0] == balances[2] != balances[1]


def test_exported_table_is_kept_once_the_scenario_reads_it(chainsim, run, small):
    chainsim("export", run, "--format", "csv", "-o", "out")
    shutil.copytree("out", "data")
    assert chainsim("run", small, "--set", "genesis.balances=data/balances.csv").returncode == 0
    done = chainsim("export", "@last", "--format", "csv", "-o", "data")
    assert (done.returncode, "balances.csv is an input of the scenario" in done.stderr) == (2, True)
    assert chainsim("export", "@last", "--format", "csv", "-o", "out").returncode == 0


@pytest.mark.skipif(not Path("/dev/fd").is_dir(), reason="needs /dev/fd")
def test_device_and_file_that_the_shell_has_opened_are_written(chainsim, run):
    assert chainsim("export", run, "--format", "genesis", "-o", "/dev/null").returncode == 0
    with Path("log").open("w") as log:
        print("earlier line", file=log, flush=True)
        target = f"/dev/fd/{log.fileno()}"
        assert chainsim("export", run, "--format", "genesis", "-o", target).returncode == 0
    assert chainsim("export", run, "--format", "genesis", "-o", "plain").returncode == 0
    assert Path("log").read_bytes().endswith(Path("plain").read_bytes())


FAILING = 'extends = "quick"\nconsensus.quorum = 4\nfaults = ["crash v0 at 0s"]\n'


def test_shrink_replaces_only_its_own_result_and_not_if_that_is_a_base(chainsim):
    Path("mine.toml").write_text(FAILING)
    assert chainsim("shrink", "mine.toml", "-o", "mine.toml").returncode == 2
    for source in ("mine.toml", "mine.toml", "a.toml"):
        assert chainsim("shrink", source, "-o", "a.toml").returncode == 0
    Path("variant.toml").write_text('extends = "a.toml"')
    assert "is an input" in chainsim("shrink", "variant.toml", "-o", "a.toml").stderr


def test_shrink_keeps_its_result_once_that_is_edited(chainsim):
    Path("mine.toml").write_text(FAILING)
    assert chainsim("shrink", "mine.toml", "-o", "a.toml").returncode == 0
    edited = Path("a.toml").read_text().replace("seed = 1", "seed = 2")
    Path("a.toml").write_text(edited)
    for source in ("mine.toml", "a.toml"):
        assert chainsim("shrink", source, "-o", "a.toml").returncode == 2
    assert Path("a.toml").read_text() == edited


@pytest.mark.parametrize(
    ("old", "new", "is_edit"),
    [
        (b"seed = 1", b"seed = 2", True),
        (b"schema =", b"# mine\nschema =", True),
        (b").\n", b").\n# mine\n", True),
        (b"\n", b"\r\n", False),
    ],
)
def test_cluster_keeps_its_saved_file_once_that_is_edited(tmp_path, old, new, is_edit):
    saved = tmp_path / "saved.toml"
    cluster(seed=1).save(saved)
    changed = saved.read_bytes().replace(old, new)
    saved.write_bytes(changed)
    with suppress(api.Refused):
        cluster(seed=3).save(saved)
    assert (saved.read_bytes() == changed) == is_edit


def test_cluster_saves_over_no_scenario_of_the_user(run, tmp_path):
    mine, saved = tmp_path / "mine.toml", tmp_path / "saved.toml"
    mine.write_text(SMALL)
    cluster().save(saved)
    cluster(seed=2).save(saved)
    for source, target in ((None, mine), (None, Path(run, "scenario.toml")), (saved, saved)):
        with pytest.raises(api.Refused, match="not overwritten"):
            cluster(scenario=source).save(target)
    assert (mine.read_text(), api.load(saved).seed) == (SMALL, 2)
