"""Real nodes change their time-out and their leaders, while others are down or get killed."""

import json
import signal
from contextlib import closing
from pathlib import Path

import pytest

import chainsim
from chainsim.processes.local.feasibility import possible
from chainsim.processes.local.run import started
from chainsim.trace.recorder import Recorder
from consensus.settings import EpochSettings
from tests.cases import sized
from tests.live.pilot.commands import eventually
from tests.live.pilot.network import Network
from tests.properties.proofs import outsiders_facts

pytestmark = pytest.mark.slow

VALIDATORS = ("mof", "sbp", "pvara", "exchange-a")
PAYMENT = 'source = "dealer-a/cash", target = "dealer-b/cash", amount = "1.00 PKR"'
CHANGED = "in epoch 1, leaders = [pvara, exchange-a], request_timeout = 5s"


@pytest.mark.parametrize("protocol", sized(["pbft"], ["pbft", "qbft"]))
def test_a_deployment_changes_its_settings_while_one_node_is_down_and_another_is_killed(
    tmp_path: Path, protocol: str
) -> None:
    settings = f"consensus.protocol={protocol}", "consensus.checkpoint_interval=2"
    network = Network(tmp_path, *settings, scenario=Path("quick"), validators=VALIDATORS)
    with closing(network):
        network.stop("exchange-a")
        body = 'request_timeout = "5s", leaders = ["pvara", "exchange-a"]'
        network.submit("mof", "SETTINGS_UPDATE", "--body", body, "--request", "change.json")
        for name in ("sbp", "pvara"):
            network.submit(name, "--sign", "change.json", "--yes")
        sending = network.launch("submit", "net/mof", "--send", "change.json", "--timeout", "90s")
        # The kill usually falls among the blocks that end the epoch. Any later time must work too.
        eventually("the change is ordered", lambda: network.metric("sbp", "height"))
        network.stop("sbp", signal.SIGKILL)
        network.start("sbp")
        assert sending.wait().code == 0
        eventually("the change is in force", lambda: CHANGED in network.health("sbp"))
        network.start("exchange-a")
        for _ in range(2):  # one of the two blocks is a checkpoint
            network.submit("dealer-a", "TRANSFER", "--body", PAYMENT)
        height = network.metric("pvara", "height") // 2 * 2
        for name in VALIDATORS:
            eventually(
                f"{name} has caught up",
                lambda name=name: network.metric(name, "stable_height") >= height,
            )
            assert CHANGED in network.health(name)
        network.export("exchange-a")  # waits until it has fetched the blocks that it missed
        for name in VALIDATORS:
            network.stop(name)
        run = network.collect()["run_dir"]
    network.run("export", "net/mof", "--format", "genesis", "-o", "genesis.json")
    genesis = json.loads((tmp_path / "genesis.json").read_bytes())
    for source in (run, "net/exchange-a", "net/sbp"):
        network.run("verify", source, "--genesis", "genesis.json")
        block = json.loads(network.run("show", source, str(height), "--json").out)
        assert (block["epoch"], block["proposer"] in ("pvara", "exchange-a")) == (1, True)
        path = tmp_path / f"{Path(source).name}-proof.json"
        network.run("show", source, "dealer-b", "--proof", str(path))
        network.run("verify", str(path), "--genesis", "genesis.json")
        facts = outsiders_facts(json.loads(path.read_bytes()), genesis)
        assert facts is not None
        assert facts["height"] >= height


def test_the_verb_ends_on_real_processes_when_the_change_is_in_force() -> None:
    scenario = chainsim.load("""
    duration = "120s"
    validators = 3
    genesis.include = "cash"
    consensus = { checkpoint_interval = 2, window = 4 }
    steps = [
      { configure = { request_timeout = "5s", leaders = ["v2", "v1"] } },
      { pay = "1.00 PKR", from = "dealer-a", to = "dealer-b", wait = true },
    ]""")
    with started(possible(scenario, skip_faults=False), Recorder()) as run:
        result = run.finish()
        committee = run.world.committee()
        beginnings = run.simulation.measurement.forks.logs.origin().beginnings
    assert result.exit_code == 0
    assert committee is not None
    assert committee.settings == EpochSettings(leaders=("v2", "v1"), request_timeout_us=5_000_000)
    assert beginnings[1].state.settings == committee.settings, "evidence of epoch 1 needs this"
    [paid] = [b for b in result.chain if any(it.type == "TRANSFER" for it in b.receipts)]
    assert paid.header.epoch == 1
