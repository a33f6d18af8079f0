"""Tests the fixture ``network``: trio tasks in simulated time."""

import threading

import pytest
import trio
import trio.testing

from chainsim import ScenarioWarning
from chainsim.testing import CheckFailed, NotReached, WrongUse
from tests.cases import sized
from tests.settlement_bot import MARKET, settle_invoices
from tests.unit.testing.markets import BUSY, saved_digest

pytestmark = pytest.mark.slow


async def play(network, body, **options):
    async with network(**{"scenario": MARKET, **options}) as net:
        await body(net)
    return net


@pytest.mark.parametrize(("scenario", "cents"), [(MARKET, 490_00), (BUSY, 491_04)], ids="ab")
async def test_a_retry_pays_once(network, scenario, cents):
    async with network(scenario=scenario) as net:
        bob = net.party("bob")
        net.partition(["v0", "v1"], ["v2", "v3"])
        with trio.move_on_after(5):
            await bob.pay("10 USD", to="alice", reference="invoice-1")
        net.heal()
        assert (await bob.pay("10 USD", to="alice", reference="invoice-1")).ok
        await trio.sleep(3600)
        assert (await bob.balance("bob/cash")).free("USD") == cents
        assert (await bob.pay("1 USD", to="alice")).ok
    assert saved_digest(net) == net.digest


async def test_a_task_awaits_a_change_of_settings(network):
    # Old version: under the rules of schema 5, the change must first upgrade them.
    async with network(scenario=MARKET.replace("schema = 6", "schema = 5")) as net:
        with pytest.warns(ScenarioWarning, match="first upgrades"):
            assert (await net.party("v1").configure(leaders=["v2", "v3"])).ok
        assert net.primary == "v2"
        await trio.sleep(1)
    assert saved_digest(net) == net.digest


async def test_the_function_for_real_nodes_passes_in_simulation(network):
    async with network(scenario=MARKET) as net:

        async def kill_leader():
            net.crash(net.primary)

        await settle_invoices(net.party("bob"), net.party("alice"), kill_leader)


@pytest.mark.seeds(sized(2, 20))
async def test_racing_tasks_under_faults_give_one_digest(network):
    async def trade(party, to, dollars):
        for turn in range(4):
            with trio.move_on_after(0.3 * dollars):
                await party.pay(f"{dollars + turn} USD", to=to)
            await trio.sleep(0.1)

    async def race(net):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(trade, net.party("bob"), "alice", 1)
            nursery.start_soon(trade, net.party("bob"), "alice", 2)
            nursery.start_soon(trade, net.party("alice"), "bob", 3)
            net.fault("link", to="v2", loss=0.2)
            await trio.sleep(0.3)
            net.crash(net.primary)
            await trio.sleep(2)
            net.heal()

    trio._core._run._r.seed("one process")  # the state in which the fixture finds trio
    first = await play(network, race, scenario=sized(MARKET, BUSY))
    trio._core._run._r.seed("another process")
    second = await play(network, race, scenario=sized(MARKET, BUSY))
    assert first.digest == second.digest == saved_digest(first)


async def tick(_net=None):
    while True:
        await trio.sleep(1)


@pytest.mark.parametrize("background", [trio.sleep_forever, tick])
async def test_a_payment_without_a_quorum_fails_with_the_diagnosis(network, background):
    async def stall(net):
        net.crash("v0", "v1")
        async with trio.open_nursery() as nursery:
            nursery.start_soon(background)
            await net.party("bob").pay("1 USD", to="alice")

    with pytest.raises(NotReached, match=r"(?s)pay 1 USD from bob.*crash fault at v0, v1"):
        await play(network, stall)


async def test_endless_retries_stall_although_another_party_is_served(network, monkeypatch):
    monkeypatch.setattr("chainsim.testing.trio_tests.stalls.STALL_WAKE_UPS", 5)

    async def retry(net):
        net.isolate("bob")
        while True:
            with trio.move_on_after(200):
                await net.party("bob").pay("1 USD", to="alice", reference="x")
            assert (await net.party("alice").pay("1 USD", to="bob")).ok

    with pytest.raises(NotReached, match="from bob"):
        await play(network, retry)


async def test_a_payment_outlasts_a_long_fault_that_ends(network):
    async with network(scenario=MARKET) as net:
        net.crash("v0", "v1", for_="20m")
        assert (await net.party("bob", timeout="1s").pay("1 USD", to="alice")).code is None
        assert (await net.party("bob").pay("1 USD", to="alice")).ok


async def test_polling_takes_time_and_threads_take_none(network):
    await trio.sleep(100)
    async with network() as net:
        with trio.fail_after(0.001):
            await trio.to_thread.run_sync(threading.Event().wait, 0.02)
        await trio.sleep(3600)
        assert (trio.current_time(), net.now_us) == (3700, 3600_000_000)
        dealer = net.party("dealer-a")
        dealer.send.pay("1 PKR", to="dealer-b", reference="x")
        while (await dealer.receipt("x")).receipt is None:
            pass


async def forget_await(net):
    net.party("bob").pay("1 USD", to="alice")


async def spin_until_blocked(_net):
    while True:
        await trio.testing.wait_all_tasks_blocked()


async def spin(_net):
    while True:
        await trio.sleep(0)


@pytest.mark.parametrize(
    ("body", "error", "message"),
    [
        (forget_await, WrongUse, "never awaited"),
        (spin, WrongUse, "time stands still"),
        (spin_until_blocked, WrongUse, "time stands still"),
        (tick, NotReached, "didn't end"),
        (lambda _net: trio.sleep_forever(), NotReached, "deadlock"),
    ],
)
async def test_mistakes_neither_pass_nor_hang(network, monkeypatch, body, error, message):
    monkeypatch.setattr("chainsim.testing.trio_tests.clock.BUSY_READINGS", 100)
    monkeypatch.setattr("chainsim.testing.trio_tests.task_driver.IDLE_WAKE_UPS", 10)
    monkeypatch.setattr("chainsim.testing.trio_tests.clock.DEADLOCK_S", 0.01)
    with pytest.raises(error, match=message):
        await play(network, body)


async def test_a_second_open_network_and_a_late_call_are_refused(network):
    async with network() as net:
        with pytest.raises(WrongUse, match="one network"):
            await play(network, tick)
    with pytest.raises(WrongUse, match="has ended"):
        await net.party("dealer-a").balance()


async def test_leaving_the_block_runs_the_checks(network):
    with pytest.raises(CheckFailed, match="height"):
        await play(network, lambda _net: trio.sleep(1), settings={"expect.min_height": 5})


async def test_a_trio_without_the_private_names_is_reported(network, monkeypatch):
    with monkeypatch.context() as patch:
        patch.delattr("trio._core._run._r")
        with pytest.raises(WrongUse, match="can't be seeded"):
            await play(network, tick)


async def retry_for_ever(bob):
    while True:
        assert trio.current_time() < 1500, "the stall went unnoticed"
        with trio.move_on_after(30):
            return await bob.pay("1 USD", to="alice")


async def poll_for_ever(bob):
    bob.send.pay("1 USD", to="alice")
    while (await bob.balance()).free("USD") == 500_00:
        assert trio.current_time() < 3000, "the stall went unnoticed"
        await trio.sleep(1)


@pytest.mark.parametrize("loop", [retry_for_ever, poll_for_ever])
async def test_an_endless_loop_fails_soon_with_the_diagnosis(network, loop):
    async def stall(net):
        net.crash("v0", "v1")
        await loop(net.party("bob"))

    with pytest.raises(NotReached, match=r"(?s)bob.*wasn't final.*crash fault at v0, v1"):
        await play(network, stall)


@pytest.mark.parametrize("sleeps_s", [[700], [70] * 10])
async def test_loops_wait_for_a_task_that_heals(network, sleeps_s):
    async with network(scenario=MARKET) as net, trio.open_nursery() as nursery:
        net.crash("v0", "v1")
        nursery.start_soon(retry_for_ever, net.party("bob"))
        if len(sleeps_s) == 1:
            nursery.start_soon(poll_for_ever, net.party("bob"))
        for sleep_s in sleeps_s:
            await trio.sleep(sleep_s)
        net.heal()


@pytest.mark.parametrize("victims", [["bob"], ["v0", "v1"]])
async def test_a_test_that_ends_with_a_check_of_safety_claims_no_progress(network, victims):
    async def stop(net):
        bob = net.party("bob")
        assert (await bob.pay("1 USD", to="alice")).ok
        bob.send.pay("1 USD", to="alice")
        net.crash(*victims)
        await trio.sleep(5)
        net.check("safety")

    async def stop_and_go_on(net):
        await stop(net)
        await trio.sleep(1)

    await play(network, stop)
    with pytest.raises(CheckFailed, match=r'end the test with check\("safety"\)'):
        await play(network, stop_and_go_on)
