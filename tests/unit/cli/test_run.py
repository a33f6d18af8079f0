"""``chainsim run`` and ``replay``: output, run folders and exit codes."""

import errno
import json
import os
import shutil
import signal
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

import chainsim as api
from chainsim.results.storage import run_folder
from chainsim.results.values.summary import from_json
from chainsim.runs.build import Simulation
from chainsim.trace.recorder import Recorder
from scenarios import loader
from tests.unit.cli.conftest import SMALL, Chainsim, environment

STALL = """
[[faults]]
kind = "crash"
nodes = ["v1", "v2"]
at = "1500ms"
"""

FIELDS = [
    "scenario",
    "seed",
    "digest",
    "ok",
    "exit_code",
    "virtual_time_us",
    "wall_s",
    "height",
    "views",
    "view_changes",
    "messages",
    "transactions",
    "finality_us",
    "checks",
    "expectations",
    "misbehaviour",
    "state_root",
    "settlement",
    "run_dir",
]


def run_json(chainsim: Chainsim, *arguments: str, **extra: str) -> tuple[int, dict[str, Any]]:
    done = chainsim("run", *arguments, "--json", **extra)
    assert done.stderr == "" or "Traceback" not in done.stderr
    result: dict[str, Any] = json.loads(done.stdout)
    return done.returncode, result


@pytest.mark.slow
def test_run_json_is_one_object_with_the_documented_fields(chainsim: Chainsim, small: str) -> None:
    done = chainsim("run", small, "--json", FORCE_COLOR="1")
    assert done.returncode == 0
    assert done.stdout.count("\n") == 1
    result = json.loads(done.stdout)
    assert list(result)[: len(FIELDS)] == FIELDS
    assert result["scenario"] == "small"
    assert result["transactions"]["final"] == result["transactions"]["submitted"] == 10
    assert set(result["messages"]) == {"sent", "delivered", "dropped", "by_type"}
    assert set(result["finality_us"]) == {"p50", "p99", "max", "mean"}
    fields = {"name", "kind", "ok", "detail", "judged", "categories", "applicable"}
    assert set(result["checks"][0]) == fields | {"findings", "findings_omitted", "doubt"}
    assert set(result["expectations"][0]) == {
        "name",
        "ok",
        "wanted",
        "got",
        "applicable",
        "subject",
        "covered",
    }
    assert result["views"] == {f"v{index}": 0 for index in range(4)}


@pytest.mark.slow
def test_json_has_the_figures_of_python(chainsim: Chainsim, tmp_path: Path) -> None:
    file = tmp_path / "pay.toml"
    file.write_text(
        'parties = ["a", "b"]\nduration = "3s"\nseed = 1\n'
        'steps = [{ issue = "2.00 USD", to = "a" }, { pay = "1.00 USD", from = "a", to = "b" }]\n'
    )
    table = api.run(file).figures
    expected = dict(zip(table["name"], table["value"], strict=True))
    assert {"finality_p99", "value_unsettled"} <= expected.keys()
    assert run_json(chainsim, str(file))[1]["figures"] == expected
    varied = run_json(chainsim, str(file), "--vary", "seed=1,2", "--jobs", "1")[1]
    assert varied["runs"][0]["figures"] == expected


def test_run_folder_contains_the_documented_files(
    chainsim: Chainsim, small: str, tmp_path: Path
) -> None:
    _, result = run_json(chainsim, small)
    folder = tmp_path / result["run_dir"]
    assert folder == tmp_path / "runs" / f"small-5-{result['digest'][:8]}"
    assert sorted(path.name for path in folder.iterdir()) == [
        "chain.sqlite",
        "evidence",
        "scenario.toml",
        "summary.json",
        "trace.jsonl.gz",
    ]
    assert json.loads((folder / "summary.json").read_text()) == result
    assert from_json((folder / "summary.json").read_bytes()).height == result["height"]
    assert loader.load(str(folder / "scenario.toml")) == loader.load(str(tmp_path / "small.toml"))
    with closing(sqlite3.connect(folder / "chain.sqlite")) as chain:
        (top,) = chain.execute("SELECT max(height) FROM blocks").fetchone()
        (requests,) = chain.execute("SELECT count(*) FROM transactions").fetchone()
        (negative,) = chain.execute("SELECT count(*) FROM balances WHERE amount < 0").fetchone()
    assert (top, requests, negative) == (result["height"], 10, 0)


@pytest.mark.slow
def test_digest_is_independent_of_trace_level_and_hash_seed(
    chainsim: Chainsim, process: Chainsim, small: str
) -> None:
    digests = {
        run_json(process, small, *arguments, PYTHONHASHSEED=seed)[1]["digest"]
        for arguments, seed in (
            (("--trace", "off"), "2"),
            (("--trace", "messages"), "3"),
        )
    }
    plain = chainsim("run", small)
    assert plain.returncode == 0
    assert len(digests) == 1
    assert digests.pop()[:16] in plain.stdout
    assert "everything holds" in plain.stdout


@pytest.mark.slow
def test_repeated_run_gets_a_numbered_folder_and_becomes_the_last_run(
    chainsim: Chainsim, small: str, tmp_path: Path
) -> None:
    first = run_json(chainsim, small)[1]["run_dir"]
    second = run_json(chainsim, small)[1]["run_dir"]
    assert second == f"{first}.2"
    done = chainsim("replay", "@last", "--verify")
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.startswith(f"{second}: equal")
    assert chainsim("replay", "small", "--verify").stdout.startswith(f"{second}: equal")
    assert chainsim("replay", f"{tmp_path}/{first}", "--verify").returncode == 0


@pytest.mark.slow
def test_out_option_sets_the_parent_of_the_run_folder(
    chainsim: Chainsim, small: str, tmp_path: Path
) -> None:
    _, result = run_json(chainsim, small, "--out", "else/where")
    assert result["run_dir"].startswith("else/where/small-5-")
    assert not (tmp_path / "runs").exists()
    assert chainsim("replay", result["run_dir"], "--verify").returncode == 0


@pytest.mark.slow
@pytest.mark.usefixtures("without_summary_runs")
def test_seed_and_overrides_are_saved_in_the_recorded_scenario(
    chainsim: Chainsim, small: str, tmp_path: Path
) -> None:
    arguments = ("--seed", "77", "--set", "network.loss=0.1", "--set", "network.loss=0.2")
    _, result = run_json(chainsim, small, *arguments)
    scenario = loader.load(str(tmp_path / result["run_dir"] / "scenario.toml"))
    assert (scenario.seed, scenario.network.loss) == (77, 200_000)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "code"),
    [
        ("expect.min_height=999", 1),
        ("expect.safety=violated", 1),
        ("expect.liveness=stalls", 1),
    ],
)
def test_failed_expectation_exits_1(chainsim: Chainsim, small: str, change: str, code: int) -> None:
    got, result = run_json(chainsim, small, "--set", change)
    assert (got, result["exit_code"], result["ok"]) == (code, code, False)
    assert [line["ok"] for line in result["expectations"]].count(False) == 1


@pytest.mark.slow
@pytest.mark.parametrize(("liveness", "code"), [("recovers", 4), ("stalls", 0), ("ignore", 0)])
@pytest.mark.usefixtures("without_summary_runs")
def test_stall_exits_4_unless_expected_or_ignored(
    chainsim: Chainsim, tmp_path: Path, liveness: str, code: int
) -> None:
    (tmp_path / "stall.toml").write_text(SMALL + STALL)
    arguments = ("run", "./stall.toml", "--set", f"expect.liveness={liveness}")
    done = chainsim(*arguments, "--set", "expect.within=2s", "--verbose")
    assert done.returncode == code
    assert "First violation: liveness at" in done.stdout
    words = {
        "recovers": "✗ LIVENESS IS VIOLATED",
        "stalls": "it fails as the scenario expects",
        "ignore": "the network stalls, which the scenario ignores",
    }
    assert [w for w in words.values() if w in " ".join(done.stdout.split())] == [words[liveness]]
    assert ("\n! " in done.stdout) == (code == 0)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["run", "smal"], 'no shipped scenario is called "smal"'),
        (["run", "./small.toml", "--set", "network.los=1"], 'did you mean "loss"?'),
        (["run", "./small.toml", "--set", "nonsense"], "expected PATH=VALUE"),
        (["run", "./small.toml", "--seed", "-1"], "seed"),
        (["run", "./small.toml", "--seed", "x"], "not a valid integer"),
        (["run", "./small.toml", "--trace", "all"], "'all' is not one of"),
        (["run", "./small.toml", "--out", "small.toml"], "is a file"),
        (["run", "./small.toml", "--out", "small.toml/x"], "can't write runs to small.toml/x"),
        (["replay", "@last"], "no runs yet in runs/"),
        (["replay", "nothing"], 'run "nothing" was not found'),
        (["replay", "./small.toml"], "does not exist"),
    ],
)
def test_invalid_run_or_replay_arguments_exit_2_without_running(
    chainsim: Chainsim, small: str, tmp_path: Path, arguments: list[str], message: str
) -> None:
    done = chainsim(*arguments)
    assert (done.returncode, done.stdout) == (2, "")
    assert message in done.stderr
    assert "Traceback" not in done.stderr
    assert not (tmp_path / "runs").exists()


@pytest.mark.slow
def test_diverging_replay_exits_5_and_names_the_first_difference(
    chainsim: Chainsim, small: str, tmp_path: Path
) -> None:
    folder = tmp_path / run_json(chainsim, small)[1]["run_dir"]
    toml = folder / "scenario.toml"
    toml.write_text(toml.read_text().replace("seed = 5\n", "seed = 6\n"))
    done = chainsim("replay", "@last", "--verify")
    assert done.returncode == 5
    assert "first at milestone" in done.stdout
    assert chainsim("replay", "@last").returncode == 5
    (folder / "trace.jsonl.gz").unlink()
    untraced = chainsim("replay", "@last", "--verify", "--json")
    assert untraced.returncode == 5
    assert json.loads(untraced.stdout)["equal"] is False


@pytest.mark.slow
def test_replay_verify_rejects_a_folder_without_summary_or_trace(
    chainsim: Chainsim, small: str, tmp_path: Path
) -> None:
    folder = tmp_path / "runs" / "bare"
    folder.mkdir(parents=True)
    shutil.copy(tmp_path / "small.toml", folder / "scenario.toml")
    assert chainsim("replay", "bare", "--verify").returncode == 2
    assert chainsim("replay", "bare").returncode == 0
    (folder / "scenario.toml").write_text("no = [toml")
    done = chainsim("replay", "bare")
    assert done.returncode == 2
    assert "not valid TOML" in done.stderr


@pytest.mark.slow
def test_run_keeps_its_folder_and_exit_code_if_stdout_is_closed(small: str, tmp_path: Path) -> None:
    reading, writing = os.pipe()
    os.close(reading)
    try:
        done = subprocess.run(
            [sys.executable, "-m", "chainsim", "run", small, "--set", "expect.min_height=999"],
            cwd=tmp_path,
            env=environment(),
            stdout=writing,
            stderr=subprocess.PIPE,
            check=False,
        )
    finally:
        os.close(writing)
    assert (done.returncode, done.stderr) == (1, b"")
    assert (run_folder.find("@last", tmp_path / "runs") / "summary.json").exists()


@pytest.mark.slow
def test_ctrl_c_saves_the_partial_run_and_exits_130(small: str, tmp_path: Path) -> None:
    long = ("workload[0].stop=900s", "duration=1000s")
    # Print progress at every callback instead of every few seconds.
    program = (
        "from chainsim.cli import main; from chainsim.cli.common import progress; "
        "progress.LINE_NS = 1; main()"
    )
    arguments = [word for change in long for word in ("--set", change)]
    process = subprocess.Popen(
        [sys.executable, "-c", program, "run", small, "--json", *arguments],
        cwd=tmp_path,
        env=environment(),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    line = next(line for line in process.stderr or () if "height 0," not in line)
    assert "simulated" in line
    process.send_signal(signal.SIGINT)
    stdout, stderr = process.communicate(timeout=60)
    assert process.returncode == 130, stderr
    result = json.loads(stdout)
    assert (result["exit_code"], result["ended"]) == (130, "interrupted")
    assert result["height"] > 0
    assert (tmp_path / result["run_dir"] / "chain.sqlite").exists()


@pytest.mark.slow
def test_summary_shows_failures_without_colour(chainsim: Chainsim, small: str) -> None:
    arguments = ("run", small, "--set", "expect.min_height=999", "--verbose")
    plain = chainsim(*arguments, NO_COLOR="1", FORCE_COLOR="1")
    assert "\x1b[3" not in plain.stdout
    for words in ("FAILS", "an expectation fails", "replay", "at least 999"):
        assert words in plain.stdout
    dumb = chainsim(*arguments, TERM="dumb")
    assert "\x1b" not in dumb.stdout + dumb.stderr


@pytest.mark.slow
def test_internal_error_saves_its_traceback_in_the_run_folder(
    chainsim: Chainsim, small: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def broken(_simulation: Simulation, *_arguments: object, **_options: object) -> None:
        raise ZeroDivisionError("ours")

    monkeypatch.setattr(Simulation, "finish", broken)
    done = chainsim("run", small)
    assert (done.returncode, done.stdout) == (70, "")
    assert "ZeroDivisionError: ours" in done.stderr
    (folder,) = (tmp_path / "runs").iterdir()
    assert folder.name.startswith("small-5-")
    assert "in broken" in (folder / "traceback.txt").read_text()
    # The partial recording can still be verified.
    monkeypatch.undo()
    monkeypatch.chdir(tmp_path)
    verified = chainsim("replay", "@last", "--verify")
    assert verified.returncode == 0
    assert "equal as far as it was recorded" in verified.stdout


@pytest.mark.slow
def test_error_while_summarising_is_reported_with_its_original_cause(
    chainsim: Chainsim, small: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def broken(*_arguments: object) -> None:
        raise ZeroDivisionError("ours")

    monkeypatch.setattr("chainsim.runs.folder_writing.recorded.summarise", broken)
    done = chainsim("run", small)
    assert done.returncode == 70
    assert "ZeroDivisionError: ours" in done.stderr
    (folder,) = (tmp_path / "runs").iterdir()
    assert "in broken" in (folder / "traceback.txt").read_text()


@pytest.mark.slow
def test_full_disk_keeps_the_partial_run_folder(
    chainsim: Chainsim, small: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(recorder: Recorder) -> None:
        if recorder._file is not None:
            raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(Recorder, "_write_pending", full)
    done = chainsim("run", small)
    assert done.returncode == 70
    (kept,) = (tmp_path / "runs").iterdir()
    assert kept.name.startswith("small-5-")
    assert f"Partial output is in runs/{kept.name}" in done.stderr
    assert "a bug" not in done.stderr
