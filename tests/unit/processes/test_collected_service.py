"""The availability that ``chainsim collect`` reports when parties come, go and lose records."""

import shutil
import sqlite3
from contextlib import closing

import pytest
import trio

from tests.unit.processes.operations import broken, collected, judged

pytestmark = pytest.mark.slow


def backed_up(network, tmp_path):
    """Copies dealer-a's folder, and returns a function that restores it."""
    party = network.root / "dealer-a"
    backup = shutil.copytree(party, tmp_path / "backups/dealer-a")

    def restore() -> None:
        shutil.rmtree(party)
        backup.rename(party)

    return restore


def down_s(result) -> float:
    return sum(it.length_us for it in result.service.outages()) / 1e6


@pytest.mark.parametrize("lost", ["nothing", "second call", "both calls", "first trace file"])
async def test_recorded_failover_is_an_outage_whatever_the_party_lost_before(
    network, autojump_clock, tmp_path, lost
) -> None:
    await network.start()
    for call in ("both calls", "second call"):
        if call == lost:
            restore = backed_up(network, tmp_path)
        await trio.sleep(5)
        await network.pay()
    if "call" in lost:
        restore()
    elif lost == "first trace file":
        network.folders["dealer-a"].journals("dealer-a")[0].unlink()
    await network.kill("v0")
    await network.pay()
    result = judged(network.root)
    assert (broken(result), result.service.unknown_us) == ([], 0)
    assert result.service.longest_outage().explanation == "changing leader: v0 is down"
    assert down_s(result) == pytest.approx(4, abs=0.2)


@pytest.mark.parametrize("is_collected", [True, False])
async def test_failover_that_only_an_unrecorded_request_met_leaves_availability_unknown(
    network, autojump_clock, tmp_path, is_collected
) -> None:
    await network.start()
    await network.pay()
    restore = backed_up(network, tmp_path)
    await network.kill("v0")
    await trio.sleep(10)
    await network.pay()
    restore()
    await network.pay("dealer-b")
    names = [name for name in network.folders if is_collected or name != "dealer-a"]
    result = judged(*(network.root / name for name in names))
    assert broken(result) == []
    assert result.service.unknown_us / 1e6 == pytest.approx(4, abs=0.2)
    assert "availability_ppm" not in result.market


@pytest.mark.parametrize(("wait_s", "expected_s"), [(3, 4), (1, 13)])
async def test_outage_lasts_until_the_execution_of_a_request_whose_submit_timed_out(
    network, autojump_clock, wait_s, expected_s
) -> None:
    """After 3 s the backups hold the request. After 1 s they get it only with the next call."""
    await network.start()
    await network.pay()
    await network.kill("v0")
    await network.pay(wait_s=wait_s)
    await trio.sleep(10)
    await network.submit("dealer-a", None)
    result = judged(network.root)
    assert (broken(result), result.service.unknown_us) == ([], 0)
    assert down_s(result) == pytest.approx(expected_s, abs=0.2)


async def test_backup_with_a_pending_request_raises_no_alarm(
    network, autojump_clock, tmp_path
) -> None:
    await network.start("v0", "v1")
    await network.pay(wait_s=1)
    restore = backed_up(network, tmp_path)
    await network.start("v2", "v3")
    await network.submit("dealer-a", None)
    await network.pay()
    restore()
    await trio.sleep(30)
    result = judged(network.root)
    assert (broken(result), result.measures.transactions.open) == ([], 0)
    assert 1 < down_s(result) < 6


async def test_parties_are_not_down_between_calls_and_requests_name_them(
    network, autojump_clock, tmp_path
) -> None:
    parties = ["dealer-a", "dealer-b", "dealer-a"]
    await network.start()
    for party in parties:
        await network.pay(party)
        await trio.sleep(5)
    assert judged(network.root).service.clients == ()
    collected(tmp_path, network.root)
    with closing(sqlite3.connect(*tmp_path.glob("runs/*/chain.sqlite"))) as chain:
        assert [party for (party,) in chain.execute("SELECT party FROM requests")] == parties
