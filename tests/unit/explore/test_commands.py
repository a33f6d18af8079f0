"""The ``explore`` and ``shrink`` commands."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path
from threading import Event

import pytest

from chainsim.cli.find_failures.explore import parse_seed_range, vary_combinations
from chainsim.explore.mutants import Planted, planted
from chainsim.support import wall_clock
from chainsim.support.exit_codes import Refused
from scenarios.loader import load
from tests.unit.cli.conftest import Chainsim, environment
from tests.unit.explore.support import QUICK

FORK = Planted("tests.mutants", 2)
STALL = Planted("tests.mutants", 21)
NARROW = ("--strategy", "random", "--kinds", "crash,partition,isolate,link,restart")


@pytest.fixture
def base(tmp_path: Path) -> str:
    (tmp_path / "base.toml").write_text(QUICK)
    return "./base.toml"


@pytest.mark.slow
def test_a_clean_sweep_exits_0_and_lists_unseen_events(chainsim: Chainsim, base: str) -> None:
    done = chainsim("explore", base, "--seeds", "4", "--kinds", "partition")
    assert done.returncode == 0
    assert "nothing found in 4 seeds" in done.stdout
    assert "crash, restart: not tested by this sweep" in " ".join(done.stdout.split())
    assert "per core and second" in " ".join(done.stdout.split())
    assert not [path for path in Path("runs").iterdir() if not path.name.startswith(".")]


@pytest.mark.slow
def test_a_market_sweep_lists_the_features_that_genesis_excludes(chainsim: Chainsim) -> None:
    done = chainsim(
        *("explore", "explore-base", "--seeds", "1", "--kinds", "crash"),
        *("--set", 'genesis={include="cash"}', "--set", 'workload=[{kind="market", stop="1s"}]'),
    )
    text = " ".join(done.stdout.split())
    assert "market features that this genesis excludes: " in text, done.stderr
    assert "commodities (needs a ministry and a vault)" in text
    assert "trades (needs a holding of a series)" in text
    assert "payments (" not in text


@pytest.mark.slow
def test_a_fork_exits_3_and_its_saved_run_replays_and_shrinks(
    chainsim: Chainsim, base: str
) -> None:
    with planted(FORK):
        asked = ("--seeds", "200", "--stop-on-failure", "--json", "--no-shrink")
        done = chainsim("explore", base, *NARROW, *asked, "--no-spec")  # that sees it before a fork
        assert done.returncode == 3
        (sweep,) = json.loads(done.stdout)["sweeps"]
        (group,) = sweep["groups"]
        assert sweep["failures"] == 1
        assert group["seed"] == sweep["runs"] - 1
        assert group["category"] in ("batch", "header")
        folder = Path(group["run_dir"])
        assert load(str(folder / "scenario.toml")).seed == group["seed"]
        assert chainsim("replay", str(folder), "--verify").returncode == 0

        shrunk = chainsim("shrink", folder.name[:14], "--limit", "500ms")
        assert shrunk.returncode == 0, shrunk.stderr
        assert f"{group['check']} stays violated" in shrunk.stdout
        assert " -> " in shrunk.stdout
        assert "\nRemaining faults:\n  " in shrunk.stdout
        assert "[cpu]" not in (folder / "smallest.toml").read_text()
        assert "[cpu]" in (folder / "scenario.toml").read_text()
        kept = chainsim("shrink", str(folder), "--limit", "100ms", "--save-regressions").stderr
        (path,) = Path("regressions").glob("quick-base-agreement-*.toml")
        assert f"kept: {path.as_posix()}" in kept
        small = chainsim("run", str(folder / "smallest.toml"))
        assert small.returncode == 3
    assert chainsim("shrink", str(folder)).returncode == 2, "the code as it is doesn't fail"


@pytest.mark.slow
def test_a_stall_exits_4_and_is_shrunk_and_saved_as_a_regression(
    chainsim: Chainsim, base: str
) -> None:
    with planted(STALL):
        asked = ("--kinds", "crash", "--seeds", "40", "--stop-on-failure", "--save-regressions")
        done = chainsim("explore", base, *asked)
    assert done.returncode == 4
    (kept,) = Path("regressions").iterdir()
    assert kept.name.startswith("quick-base-liveness-")
    assert "--strategy swarm, seed" in kept.read_text()
    assert "[cpu]" not in kept.read_text()
    assert "Shrunk the violation of liveness.\nRemaining faults:\n  crash" in done.stderr
    assert "After shrinking: at " in done.stdout
    assert "liveness: " in done.stdout, "and which kind of stall"
    (folder,) = [path for path in Path("runs").iterdir() if not path.name.startswith(".")]
    assert f"smallest: {folder.as_posix()}/smallest.toml" in " ".join(done.stdout.split())


@pytest.mark.slow
def test_vary_gives_a_row_for_each_combination(chainsim: Chainsim, base: str) -> None:
    done = chainsim(
        *("explore", base, "--seeds", "2", "--kinds", "crash", "--json"),
        *("--vary", "validators=4,7", "--vary", "network.loss=0,0.05"),
    )
    assert done.returncode == 0
    rows = [sweep["varied"] for sweep in json.loads(done.stdout)["sweeps"]]
    assert rows == [
        {"validators": n, "network.loss": loss} for n in ("4", "7") for loss in ("0", "0.05")
    ]
    table = chainsim(
        "explore", base, "--seeds", "1", "--kinds", "crash", "--vary", "seed=1,2", COLUMNS="200"
    )
    assert "view changed" in table.stdout


@pytest.mark.slow
def test_resume_reads_finished_seeds_from_the_journal(chainsim: Chainsim, base: str) -> None:
    asked = ("explore", base, "--seeds", "3", *NARROW, "--json")
    first = json.loads(chainsim(*asked).stdout)["sweeps"][0]
    again = json.loads(chainsim(*asked, "--resume").stdout)["sweeps"][0]
    assert (first["resumed"], again["resumed"]) == (0, 3)
    assert first["digest"] == again["digest"]


@pytest.mark.slow
def test_ctrl_c_ends_a_sweep_with_a_partial_report_and_exit_130(tmp_path: Path, base: str) -> None:
    asked = [sys.executable, "-m", "chainsim", "explore", base, "--seeds", "100000", *NARROW]
    with subprocess.Popen(
        asked, cwd=tmp_path, env=environment(), stdout=subprocess.PIPE, stderr=subprocess.PIPE
    ) as sweeping:
        start_ns = wall_clock.now_ns()
        while not list(tmp_path.glob("runs/.explore-*/journal.jsonl")) or (
            next(tmp_path.glob("runs/.explore-*/journal.jsonl")).read_bytes().count(b"\n") < 2
        ):
            assert wall_clock.seconds_since(start_ns) < 60
            Event().wait(0.05)
        os.kill(sweeping.pid, signal.SIGINT)
        out, told = sweeping.communicate(timeout=60)
    assert sweeping.returncode == 130
    assert b"keeping what was found. Ctrl-C again stops at once" in told
    assert b"interrupted; nothing found so far" in out


@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        (("--seeds", "9:3"), "holds no seeds"),
        (("--seeds", "many"), "expected N or N:M"),
        (("--time", "5"), "a duration with its unit"),
        (("--vary", "network.loss"), "expected PATH=A,B,C"),
        (("--vary", "network.los=0,1"), "did you mean"),
        (("--kinds", "crsh"), 'there is no "crsh"; did you mean "crash"'),
        (("--behaviours", "liar"), 'there is no "liar"'),
        (("--sizes", "four"), "expected numbers of validators"),
        (("--set", 'explore.kinds=["crsh"]'), 'explore.kinds: there is no "crsh"'),
        (("--jobs", "0"), "Usage"),
        (("--strategy", "twins", "--sizes", "4,3"), "3 validators tolerate none"),
    ],
)
def test_invalid_explore_options_exit_2_with_a_message(
    chainsim: Chainsim, base: str, arguments: tuple[str, ...], says: str
) -> None:
    done = chainsim("explore", base, *arguments)
    assert done.returncode == 2
    assert says in " ".join(done.stderr.split())
    assert "Traceback" not in done.stderr


def test_seeds_and_vary_options_parse_into_ranges_and_combinations() -> None:
    assert (parse_seed_range("3"), parse_seed_range("5:9")) == ((0, 3), (5, 9))
    assert vary_combinations(()) == [{}]
    assert vary_combinations(("a=1,2", "b=[1,2],[3]")) == [
        {"a": a, "b": b} for a in ("1", "2") for b in ("[1,2]", "[3]")
    ]
    with pytest.raises(Refused, match="twice"):
        vary_combinations(("a=1", "a=2"))


def test_the_error_for_an_invalid_value_names_the_option_or_file(
    chainsim: Chainsim, base: str
) -> None:
    assert "--limit: " in chainsim("shrink", base, "--limit", "soon").stderr
    done = chainsim("bench", "replicas-4", "--save", "nowhere/bench.json")
    assert (done.returncode, done.stdout) == (2, "")
    assert "nowhere" in done.stderr
