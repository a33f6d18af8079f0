"""Real validators and clients over streams in memory: kills, full disks, wrong clocks, new keys."""

import errno
import os
import shutil

import pytest
import trio
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from chainsim.processes import driver
from chainsim.processes.deployed.folder import Folder, Unusable
from chainsim.processes.deployed.keys import renew_node_key, save
from chainsim.processes.deployed.monitoring import health_problems
from chainsim.processes.deployed.service import Service, validator_role
from chainsim.processes.deployed.submit import OperatorClient, client_role, operation_of
from chainsim.trace.records import Persisted, Signed, Submitted
from consensus.encoding import encode
from consensus.messages import Request
from tests.unit.processes.network import VALIDATORS

pytestmark = pytest.mark.slow


async def test_validators_that_are_killed_in_turn_catch_up(network, autojump_clock) -> None:
    await network.start()
    for height, victim in enumerate(("v0", "v1"), 1):
        await network.kill(victim)
        result = await network.pay()
        assert (result.code, result.height) == ("OK", height)
        await network.start(victim)
    assert await network.heights() == [2] * 4


async def test_a_client_persists_a_request_before_recording_or_sending_it(
    network, autojump_clock
) -> None:
    await network.start()
    await network.pay()
    kinds = [type(record) for record in network.records("dealer-a")]
    assert kinds.index(Persisted) < kinds.index(Submitted) < kinds.index(Signed)


async def test_vote_is_written_to_the_trace_file_before_it_is_sent(
    network, autojump_clock, monkeypatch
) -> None:
    await network.start()
    endpoint, known = network.services["v1"].endpoint, []
    send = endpoint.send

    def watched(to: str, kind: str, payload: bytes) -> None:
        known.append(kind in {r.type for r in network.records("v1") if type(r) is Signed})
        send(to, kind, payload)

    monkeypatch.setattr(endpoint, "send", watched)
    await network.pay()
    assert set(known) == {True}


async def test_backpressure_blocks_only_the_peer_with_too_many_unhandled_bytes(
    network, autojump_clock, monkeypatch
) -> None:
    monkeypatch.setattr(driver, "MAX_BUFFERED_BYTES", 10_000)
    payload, taken = encode(Request(b"", 0, "c", 1, bytes(1000), b"")), 0
    with Service.opened(network.folders["v0"], validator_role(network.folders["v0"])) as idle:
        with trio.move_on_after(1):
            while taken < 100:
                await idle.take("v1", payload)
                taken += 1
        assert taken == 10
        with trio.fail_after(1):
            await idle.take("v2", payload)  # other peers aren't blocked


async def test_slow_superblock_updates_do_not_delay_a_payment(
    network, autojump_clock, monkeypatch
) -> None:
    async def slow_marks(work) -> None:
        await trio.sleep(60 if work.__name__ == "mark" else 0.002)
        work()

    monkeypatch.setattr(trio.to_thread, "run_sync", slow_marks)
    await network.start()
    assert (await network.pay()).latency_us < 500_000


async def test_a_full_disk_silences_a_validator_until_space_is_freed(
    network, autojump_clock, monkeypatch, logged
) -> None:
    await network.start("v0", "v1", "v2")
    write, full = os.pwrite, (network.root / "v1/data/v1/log").stat().st_ino

    def half(descriptor: int, data: bytes, offset: int) -> int:
        if os.fstat(descriptor).st_ino != full:
            return write(descriptor, data, offset)
        write(descriptor, data[: len(data) // 2], offset)
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "pwrite", half)
    assert (await network.pay(wait_s=1.5)).code is None, "a vote left that isn't on the disk"
    assert health_problems(network.services["v1"]) == ["the disk is full"]
    full = 0
    assert (await network.submit("dealer-a", None)).code == "OK"
    assert [logged.getvalue().count(f" disk-{state}") for state in ("full", "writable")] == [1, 1]
    await trio.sleep(1)
    await network.kill("v1")
    await network.start("v1")
    assert await network.heights() == [1] * 3, "its files are whole"


async def test_a_validator_stops_on_a_full_disk_and_boots_again(
    network, autojump_clock, monkeypatch, logged
) -> None:
    def fail(*_) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    await network.start()
    with monkeypatch.context() as full:
        full.setattr(network.services["v1"].journal, "flush", fail)
        await network.pay()
        await network.stop("v1")
    assert "free some space and start it again" in logged.getvalue()
    await network.start("v1")
    assert await network.heights() == [1] * 4


@pytest.mark.parametrize("name", ["v0", "v2"], ids=["primary", "backup"])
async def test_payments_continue_when_a_validator_clock_is_set_back(
    network, autojump_clock, logged, name: str
) -> None:
    await network.start()
    await network.pay()
    network.set_clock(name, -3600)
    assert (await network.pay()).code == "OK"
    assert await network.heights(10) == [2] * 4
    assert "clock-set by_ms=-3600000" in logged.getvalue()
    assert "clocks-differ peer=dealer-a" in logged.getvalue()


async def rotate(network, name: str) -> None:
    await network.kill(name)
    key, _ = renew_node_key(network.folders[name])
    await network.start(name)
    body = f'change = "rotate", validator = "{name}", public_key = "{key.hex()}"'
    proposer, *others = (each for each in VALIDATORS if each != name)
    result = await network.submit(proposer, operation_of("VALIDATOR_UPDATE", body), *others)
    assert result.code == "OK"
    await trio.sleep(3)


async def test_an_offline_member_rejoins_after_all_other_keys_rotated(
    network, autojump_clock
) -> None:
    await network.start("v0", "v1", "v2")
    for name in ("v0", "v1", "v2"):
        await rotate(network, name)
    for name in ("v0", "v1", "v2"):
        await network.kill(name)
        file = network.root / name / "node.key"
        file.write_text(file.read_text().split("\n\n")[1])
    await network.start()
    height = (await network.pay()).height
    assert await network.heights() == [height] * 4
    assert network.services["v3"].validator.committee.epoch == 3


async def test_a_validator_cannot_connect_with_a_rotated_out_key(network, autojump_clock) -> None:
    file = network.root / "v3/node.key"
    old = file.read_text()
    await network.start()
    await rotate(network, "v3")
    await network.kill("v3")
    file.write_text(old)
    await network.start("v3")
    assert not network.services["v3"].endpoint.connected


async def test_a_validator_that_lost_its_disk_votes_again_with_a_new_key(
    network, autojump_clock
) -> None:
    await network.start()
    await network.pay()
    await trio.sleep(1)
    folder, old = network.folders["v3"], network.services["v3"].role.signers[0].public_key
    shutil.rmtree(folder.path / "data")
    await rotate(network, "v3")
    assert old not in [signer.public_key for signer in folder.signers("node.key")]
    await network.kill("v2")
    assert (await network.pay()).code == "OK", "it votes again"


async def test_repeating_a_timed_out_submit_pays_only_once(network, autojump_clock) -> None:
    assert (await network.pay(wait_s=2)).number is None, "nothing is signed while nobody listens"
    await network.start("v0", "v1")
    waiting = await network.pay(wait_s=1)
    assert waiting.code is None
    with pytest.raises(Unusable, match=f"request {waiting.number} .* no result yet"):
        await network.pay()
    await network.start("v2")
    result = await network.submit("dealer-a", None)
    assert (result.number, result.code) == (waiting.number, "OK")
    assert await network.heights() == [1] * 3


async def test_a_client_that_lost_its_data_does_not_reuse_a_request_number(
    network, autojump_clock
) -> None:
    await network.start()
    await network.pay()
    shutil.rmtree(network.root / "dealer-a/data")
    assert (await network.pay()).height == 2


@pytest.mark.parametrize("loses_its_disk", [False, True])
async def test_an_open_request_blocks_new_ones_until_it_is_abandoned(
    network, autojump_clock, loses_its_disk: bool
) -> None:
    folder = network.folders["dealer-a"]
    await network.start("v1")
    waiting = await network.pay(wait_s=1)
    if loses_its_disk:
        shutil.rmtree(folder.path / "data")
    with pytest.raises(Unusable, match=f"{waiting.number} .*--abandon"):
        await network.pay()
    with OperatorClient.opened(folder, client_role(folder, ())) as client:
        client.abandon()
    await network.kill("v1")
    await network.start()
    paid = await network.pay()
    assert (paid.height, paid.index) == (1, 0)
    assert await network.submit("dealer-a", None) == paid, "the last result can be had again"


async def test_a_party_is_admitted_by_its_key_in_the_ledger(network, autojump_clock) -> None:
    await network.start()
    old = network.folders["dealer-a"]
    new = Folder(shutil.copytree(old.path, network.root / "new"))
    save(new.path / "party.key", key := Ed25519PrivateKey.generate())
    body = f'new_public_key = "{key.public_key().public_bytes_raw().hex()}"'
    with OperatorClient.opened(old, client_role(old, [new])) as client:
        await client.serve(operation_of("KEY_ROTATE", body), ("dealer-a",), 10**7)
    assert client.result.code == "OK"
    await trio.sleep(1)
    assert (await network.pay(wait_s=1)).number is None
    network.folders["dealer-a"] = new
    assert (await network.pay()).code == "OK"
