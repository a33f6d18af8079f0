"""The API's functions: agreement with the command line, errors, notebooks and permissions."""

import asyncio
import csv
import gc
import json
import subprocess
import sys
import tempfile
import tomllib
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path

import numpy as np
import pytest

import chainsim
from chainsim.users_protocols.external import commands
from tests.unit.cli.conftest import SMALL, environment
from tests.unit.protocols.external.support import SCENARIO, command

pytestmark = pytest.mark.slow


@pytest.mark.usefixtures("without_summary_runs")
def test_every_kind_of_source_gives_the_digest_of_the_command_line(cli, small):
    done = cli("run", small, "--json", "--seed", "9", "--set", "network.loss=0.1")
    for source in (small, Path("small.toml"), SMALL, tomllib.loads(SMALL), chainsim.load(small)):
        run = chainsim.run(source, {"network.loss": 0.1}, seed=9)
        assert run.digest == json.loads(done.stdout)["digest"]


def test_python_values_load_like_their_text(small):
    values = {
        "network.loss": np.float64(0.00001),
        "validators": np.int64(5),
        "duration": timedelta(minutes=1),
        "faults": [{"kind": "crash", "node": "primary", "at": "1s", "until": None}],
    }
    texts = ["network.loss=0.00001", "validators=5", "duration=1m"]
    texts.append('faults=[{kind="crash",node="primary",at="1s"}]')
    assert chainsim.load(small, values) == chainsim.load(small, texts) != chainsim.load(small)


def test_invalid_scenario_raises_the_message_of_the_command_line(cli, small):
    with pytest.raises(chainsim.Refused) as refused:
        chainsim.run(small, {"network.los": 1})
    assert str(refused.value) + "\n" == cli("run", small, "--set", "network.los=1").stderr


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda: chainsim.load({"name": "x", "duration": 3, "validators": 4}), r"duration: .*3$"),
        (lambda: chainsim.load("quick", {"network.loss": float("nan")}), "finite"),
        (lambda: chainsim.load("quick", {"faults": [{"at": object()}]}), r"faults\[0\].at: "),
        (lambda: chainsim.load(None), "got NoneType"),
        (lambda: chainsim.run("quick", trace="all"), "milestones"),
        (lambda: chainsim.vary("quick", {"network.loss": "0,1"}), "list of values"),
        (lambda: chainsim.vary("quick", {"seed": [1]}, seeds=0), "from 1 to"),
        (lambda: chainsim.sweep("quick", strategy="swam"), 'did you mean "swarm"'),
        (lambda: chainsim.sweep("quick", seeds=range(0, 9, 2)), "consecutive"),
        (lambda: chainsim.sweep("quick", time=5), "time: "),
        (chainsim.open_run, "no runs yet"),
    ],
)
def test_invalid_arguments_are_refused(call, message):
    with pytest.raises(chainsim.Refused, match=message):
        call()


def test_ignored_column_raises_a_warning(small):
    Path("r.csv").write_text("account,amount,colour\ndealer-a/cash,5000.00 PKR,red\n")
    # Old version: schema 1 reads the file with a warning, where later ones ask about the column.
    with pytest.warns(UserWarning, match='ignored columns: "colour"'):
        run = chainsim.run(small, {"schema": 1, "genesis.balances": Path("r.csv")})
    assert [it.rows for it in run.inputs] == [1]


def test_unsaved_run_leaves_no_files(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    run = chainsim.run(SMALL, {"expect.min_height": 99})
    assert (run.folder, len(run.transactions), run.exit_code) == (None, 10, 1)
    with pytest.raises(AssertionError, match="min_height: wanted at least 99"):
        run.check()
    del run
    gc.collect()
    assert not list(tmp_path.iterdir())


def test_vary_function_returns_the_same_figures_as_the_csv_output_of_the_command(
    cli, small, monkeypatch
):
    monkeypatch.setattr("os.process_cpu_count", lambda: 1)
    done = cli("run", small, "--vary", "expect.min_height=1,99", "--seeds", "2", "--csv")
    found = chainsim.vary(small, {"expect.min_height": [1, 99]}, seeds=2)
    lines = list(csv.DictReader(done.stdout.splitlines()))
    assert found.table["finality_p99_us"] == [int(line["finality_p99"]) for line in lines]
    assert found.table["expect.min_height"] == [1, 1, 99, 99]
    assert (found.exit_code, found.verdict) == (1, "2 of 4 runs fail")
    assert (done.returncode, bool(found)) == (1, False)


def test_a_run_is_true_only_if_it_is_ok(small):
    assert chainsim.run(small)
    assert not chainsim.run(small, {"expect.min_height": 99})


def test_sweep_has_the_digest_of_explore_and_saves_its_failure(cli, small):
    options = ("--seeds", "2:4", "--kinds", "slow", "--no-shrink", "--json")
    late = {"expect.within": "1ms", "explore.min_faults": 0, "explore.max_faults": 0}
    done = cli("explore", small, *(f"--set={path}={it}" for path, it in late.items()), *options)
    same = {"seeds": range(2, 4), "kinds": ["slow"], "shrink": False}
    found = chainsim.sweep(small, late, **same)
    assert found.report.digest == json.loads(done.stdout)["sweeps"][0]["digest"]
    assert found.exit_code == done.returncode == 4
    assert chainsim.open_run(found.table["run_dir"][0]).exit_code == 4


def test_each_attack_file_from_a_worst_case_sweep_reproduces_its_reported_figure(small):
    only = {"kinds": ["byzantine"], "behaviours": ["delay-proposals"], "shrink": False}
    found = chainsim.sweep(small, seeds=1, worst="finality_p50", no_evidence=True, **only)
    [attack] = found.report.worst.attacks
    assert found.report.worst.no_evidence
    assert attack.effect.text in repr(found.attacks)
    again = chainsim.run(found.attacks["file"][0])
    assert again.summary.figures["finality_p50"] == attack.effect.value


def test_functions_work_in_an_event_loop_off_the_main_thread():
    async def cell():
        return chainsim.run(SMALL).ok, chainsim.sweep(SMALL, seeds=1).report.runs

    with ThreadPoolExecutor(1) as thread:
        assert thread.submit(asyncio.run, cell()).result() == (True, 1)


def test_script_without_a_main_guard_runs_once_with_workers(small):
    Path("script.py").write_text(
        "import chainsim\nprint('start', flush=True)\n"
        "print(chainsim.vary('small.toml', {'seed': [1, 2]}, jobs=2).verdict)\n"
    )
    done = subprocess.run(
        [sys.executable, "script.py"], env=environment(), capture_output=True, check=True
    )
    assert (done.stdout, done.stderr) == (b"start\n0 of 2 runs fail\n", b"")


def test_every_public_name_can_be_imported_from_the_package():
    assert all(hasattr(chainsim, name) for name in chainsim.__all__)


def test_external_protocol_command_runs_only_if_the_caller_passes_it_explicitly():
    commands.revoke()  # An earlier test of this process may have allowed the command for good.
    first = chainsim.run(SCENARIO, command=command(), out="runs")
    assert first.ok
    assert commands.allowed_commands() == ()
    stored = chainsim.open_run()
    assert stored.transactions == first.transactions
    for call in (chainsim.run, chainsim.sweep, lambda it: chainsim.vary(it, {"seed": [1]})):
        with pytest.raises(chainsim.Refused, match="only if you name it"):
            call(stored.scenario)
    assert chainsim.run(stored.scenario, command=command()).digest == first.digest
