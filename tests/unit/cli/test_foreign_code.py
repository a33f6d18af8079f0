"""Runs and sweeps of code that wasn't written for chainsim."""

import json

import pytest

from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep import protocol_runs
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategies import drawn
from chainsim.users_protocols.external import commands, wire
from consensus.declaring.external import command_of, declaration_in
from scenarios.loader import load
from tests.cases import sized

pytestmark = pytest.mark.slow

NODES = "consensus.protocol=tests.unit.cli.foreign_nodes"
ALONE = ("--strategy", "protocol")


@pytest.fixture(autouse=True)
def short_seeds(monkeypatch):
    monkeypatch.setattr(protocol_runs, "EVENTS", 3_000)


def base(name):
    return "explore-protocol", "--set", f"{NODES}:{name}"


@pytest.mark.parametrize("strategy", sized(["protocol"], ["protocol", "random"]))
def test_each_exception_gets_a_group_and_a_counterexample_that_keeps_it(chainsim, strategy):
    done = chainsim("explore", *base("Raises"), "--strategy", strategy, "--seeds", "12", "--json")
    groups = json.loads(done.stdout)["sweeps"][0]["groups"]
    assert sorted(group["exception"] for group in groups) == [
        "IndexError in on_submit (foreign_nodes.py:12)",
        "IndexError in on_submit (foreign_nodes.py:14)",
        "RecursionError in pong (foreign_nodes.py:21)",
    ]
    for group in groups:
        assert group["category"] == "panic"
        assert run_scenario(load(f"./{group['shrunk']}")).worst.exception == group["exception"]


def test_a_loop_over_a_set_runs_under_a_fixed_hash_seed_and_replays_under_any(process, tmp_path):
    done = process("run", *base("LoopsOverSet"), PYTHONHASHSEED="0")
    assert done.returncode == 0, done.stderr
    assert "PYTHONHASHSEED=0 " in done.stdout
    [summary] = tmp_path.glob("runs/*/summary.json")
    assert json.loads(summary.read_text())["hash_seed"] == 0
    again = process("replay", "@last", "--verify", PYTHONHASHSEED="1")
    assert again.returncode == 0, again.stdout
    assert "Using PYTHONHASHSEED=0" in again.stderr


def test_twice_keeps_a_fixed_hash_seed(chainsim):
    options = "--strategy", "random", "--seeds", "1", "--twice", "--no-shrink"
    assert chainsim("explore", *base("LoopsOverSet"), *options, PYTHONHASHSEED="3").returncode == 0


def test_a_resumed_sweep_names_an_uncopyable_attribute_and_needs_its_hash_seed(chainsim):
    sweep = "explore", *base("HoldsLambda"), *ALONE, "--seeds", "1", "--resume"
    chainsim(*sweep, PYTHONHASHSEED="3")
    resumed = " ".join(chainsim(*sweep, PYTHONHASHSEED="3").stdout.split())
    assert "taken from the journal" in resumed
    assert "pickle fails on self.order (function)" in resumed
    assert "PYTHONHASHSEED has changed" in chainsim(*sweep, PYTHONHASHSEED="4").stderr


def test_a_failure_without_writes_suggests_the_declaration_that_removes_it(chainsim):
    options = *ALONE, "--seeds", "2", "--no-shrink"
    failed = chainsim("explore", *base("InMemory"), *options)
    assert failed.returncode == 3
    assert "has_disk" in failed.stdout
    assert "has_disk" in chainsim("replay", "@last", "--json").stdout
    passed = chainsim("explore", *base("Diskless"), *options)
    assert passed.returncode == 0
    assert "not tested: restarts" in passed.stdout


def test_drawn_crashes_of_validators_without_a_disk_never_end():
    scenario = load("explore-protocol", [f"{NODES}:Diskless"])
    stops = set()
    for strategy in ("random", "swarm", "pct", "stages"):
        for seed in range(10):
            for fault in drawn(scenario, strategy, model_of(scenario), seed).faults:
                is_client = {name[0] for name in fault.selectors()} == {"c"}  # c1, c2, …
                if fault.REBOOTS and not is_client:
                    stops.add((fault.kind, fault.for_, fault.until))
    assert stops == {("crash", None, None)}


def test_the_name_of_an_external_process_keeps_the_feature_diskless():
    hello = wire.Greeting(1, "crash", "ordered", ("diskless",), resilience="3f+1")
    name = commands.encode_protocol_name("./node", hello)
    assert (command_of(name), declaration_in(name).has_disk) == ("./node", False)


def test_a_run_that_raises_counts_its_faults_and_deliveries():
    crash = 'faults=[{kind="crash", node="n2", at="0s"}]'
    outcome = run_scenario(load("explore-protocol", [f"{NODES}:Raises", crash]))
    assert outcome.worst.exception
    assert outcome.deliveries > 0
    assert "fault:crash" in outcome.coverage


def test_a_sweep_that_meets_a_loop_over_a_set_suggests_itself_with_a_hash_seed(process):
    sweep = "explore", *base("LoopsOverSet"), "--strategy", "random", "--seeds", "1"
    done = process(*sweep, PYTHONHASHSEED="random")
    [command] = [line for line in done.stdout.splitlines() if "-m chainsim" in line]
    assert command.startswith("  PYTHONHASHSEED=0 ")
    assert command.endswith(" ".join(sweep))
    assert "Shrunk" not in done.stderr


@pytest.mark.parametrize(("ending", "warns"), [(', for="1s"', True), ("", False)])
def test_a_restart_of_a_node_without_a_disk_gets_a_warning(chainsim, ending, warns):
    crash = f'faults=[{{kind="crash", node="n2", at="1s"{ending}}}]'
    done = chainsim("run", *base("Diskless"), "--set", crash)
    assert ("faults[0] restarts" in done.stderr) == warns


def test_a_median_in_the_first_bucket_is_not_shown_as_zero(chainsim):
    options = "--strategy", "aimed", "--seeds", "1", "--no-shrink"
    done = chainsim("explore", *base("Raises"), *options)
    assert "median under 50 deliveries" in " ".join(done.stdout.split())
