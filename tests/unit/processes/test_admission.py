"""Only validators and listed observers get the ledger, and only they owe progress."""

import errno
import os
import shutil

import pytest
import trio

from chainsim.processes.deployed.folder import Folder
from chainsim.processes.deployed.join import join
from chainsim.processes.deployed.keys import renew_node_key
from chainsim.processes.deployed.monitoring import health_problems
from chainsim.processes.deployed.orders import operation_of
from tests.unit.processes.network import SCENARIO, VALIDATORS, Network
from tests.unit.processes.operations import broken, judged

pytestmark = pytest.mark.slow

HASTY = SCENARIO.replace(
    "window = 4", 'window = 4, request_timeout = "200ms", view_change_timeout = "200ms"'
)
OVERDUE_S = 15
"""Longer than the progress bound under those time-outs."""


@pytest.fixture
async def network(tmp_path, nursery, autojump_clock, monkeypatch) -> Network:
    return Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, HASTY)


@pytest.mark.parametrize("waiting", ["newcomer", "new key", "stalled member"])
async def test_collect_checks_liveness_only_for_nodes_admitted_to_the_network(
    network, autojump_clock, waiting: str
) -> None:
    await network.start(*VALIDATORS[:3])
    await network.pay()
    name = "new" if waiting == "newcomer" else "v3"
    if waiting == "newcomer":
        network.folders[name] = Folder(join(network.root / "v0", name, network.root, ["x"], 1).path)
    elif waiting == "new key":
        shutil.rmtree(network.root / "v3/data")
        renew_node_key(network.folders[name])
    else:
        network.folders[name].addresses.clear()
    await network.start(name)
    await trio.sleep(OVERDUE_S)
    is_admitted = waiting == "stalled member"
    assert ("gets no blocks" in health_problems(network.services[name])[0]) != is_admitted
    result = judged(network.root)
    assert broken(result) == ["liveness"] * is_admitted
    assert result.end.standing == ({} if is_admitted else {name: "not admitted"})


async def test_collect_reports_no_violation_for_a_validator_whose_log_disk_is_full(
    network, autojump_clock, monkeypatch
) -> None:
    await network.start()
    write, full = os.pwrite, (network.root / "v1/data/v1/log").stat().st_ino

    def refuse(descriptor: int, data: bytes, offset: int) -> int:
        if os.fstat(descriptor).st_ino == full:
            raise OSError(errno.ENOSPC, "No space left on device")
        return write(descriptor, data, offset)

    monkeypatch.setattr(os, "pwrite", refuse)
    await network.pay()
    await trio.sleep(OVERDUE_S)
    assert broken(judged(network.root)) == []
    full = 0
    await trio.sleep(3)
    assert broken(judged(network.root)) == []


@pytest.mark.parametrize("leaver", ["refused", "with its party's key", "observer"])
async def test_a_former_validator_gets_blocks_only_as_a_listed_observer(
    tmp_path, nursery, autojump_clock, monkeypatch, leaver: str
) -> None:
    five = HASTY.replace("validators = 4", "validators = 5")
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, five)
    for name in VALIDATORS if leaver == "observer" else ():
        with (network.root / name / "peers.toml").open("a") as peers:
            peers.write("observer = true\n")
        network.folders[name] = Folder(network.root / name)
    if leaver == "with its party's key":
        keys = [(network.root / "v4" / it).read_text() for it in ("node.key", "party.key")]
        (network.root / "v4/node.key").write_text("\n".join(keys))
    await network.start(*VALIDATORS, "v4")
    removal = operation_of("VALIDATOR_UPDATE", 'change = "remove", validator = "v4"')
    assert (await network.submit("v0", removal, "v1", "v2", "v3")).ok
    end = (await network.heights())[0]
    await network.pay()
    assert await network.heights(OVERDUE_S) == [end + 1] * 4 + [end + (leaver == "observer")]
    if leaver != "with its party's key":
        told = ["it is not in the validator set of epoch 1, and gets no blocks"]
        assert health_problems(network.services["v4"]) == told * (leaver == "refused")
    assert broken(judged(network.root)) == []
