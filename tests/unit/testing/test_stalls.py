"""Tests which stalls the fixture ``network`` waits out, and which it fails."""

from functools import partial

import pytest
import trio
from hypothesis import example, given, settings
from hypothesis import strategies as st

from chainsim.testing import NotReached
from chainsim.testing.trio_tests.clock import NetworkClock
from chainsim.testing.trio_tests.network import make_network
from tests.cases import sized
from tests.settlement_bot import MARKET

pytestmark = pytest.mark.slow

DAY_S = 86_400


def pay(net):
    return net.party("bob").pay("1 USD", to="alice", reference="x")


async def retry(net, period_s=30):
    while True:
        with trio.move_on_after(period_s):
            return await pay(net)


async def poll(net, period_s=1):
    sent = net.party("bob").send.pay("1 USD", to="alice")
    while not sent.done:
        await net.party("bob").balance()
        await trio.sleep(period_s)
    return sent.result


async def tick(period_s):
    while True:
        await trio.sleep(period_s)


def pays_after_repair(payer, sleeps_s, periods_s, notify=print):
    clock = NetworkClock(make_network, notify)

    async def repair(net):
        for sleep_s in sleeps_s:
            await trio.sleep(sleep_s)
        net.heal()

    async def main():
        async with clock(scenario=MARKET) as net, trio.open_nursery() as nursery:
            net.crash("v0", "v1")
            nursery.start_soon(repair, net)
            for period_s in periods_s:
                nursery.start_soon(tick, period_s)
            result = await payer(net)
            nursery.cancel_scope.cancel()
        return result.ok

    return trio.run(main, clock=clock)


@settings(max_examples=sized(4, 25), deadline=None)
@given(
    payer=st.just(pay)
    | st.builds(partial, st.just(retry), period_s=st.floats(5, 400))
    | st.builds(partial, st.just(poll), period_s=st.floats(0.2, 400)),
    repair_s=st.floats(1, 1500),
    sleeps=st.integers(1, 2000),
    periods_s=st.lists(st.floats(0.1, 1) | st.floats(1, 1000), max_size=3),
)
@example(payer=pay, repair_s=400, sleeps=1, periods_s=[0.25])
@example(payer=pay, repair_s=1200, sleeps=12, periods_s=[0.25])
@example(payer=pay, repair_s=60 * DAY_S, sleeps=60, periods_s=[])
def test_a_repair_within_the_limits_is_awaited(payer, repair_s, sleeps, periods_s):
    assert pays_after_repair(payer, [repair_s / sleeps] * sleeps, periods_s)


def test_a_task_may_wake_2000_times_during_a_stall():
    assert pays_after_repair(pay, [300] + [1] * 2000, [])
    with pytest.raises(NotReached, match="wasn't final"):
        pays_after_repair(pay, [300] + [1] * 2005, [])


def test_a_long_stall_is_explained_once(monkeypatch):
    monkeypatch.setattr("chainsim.testing.trio_tests.clock.NOTICE_S", 0)
    notices = []
    assert pays_after_repair(pay, [200] * 4, [], notices.append)
    (notice,) = notices
    assert "crash fault at v0, v1" in notice


async def test_an_outer_time_out_ends_the_retries(network):
    async with network(scenario=MARKET) as net:
        net.crash("v0", "v1")
        with trio.move_on_after(1200):
            await retry(net)
        net.heal()
        assert (await pay(net)).ok


@pytest.mark.parametrize("reads", [0, 1400])
async def test_a_loop_that_does_not_need_the_stalled_request_goes_on(network, reads):
    async with network(scenario=MARKET) as net:
        net.crash("v0", "v1")
        with trio.move_on_after(1):
            await pay(net)
        for turn in range(2500):
            if turn < reads:
                await net.party("bob").balance()
            await trio.sleep(1)
        net.heal()
        assert (await pay(net)).ok


async def retry_in_new_tasks(net):
    with trio.move_on_after(30):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(pay, net)


async def retry_with_pauses(net):
    with trio.move_on_after(5):
        await pay(net)
    await trio.sleep(25)


@pytest.mark.parametrize("attempt", [retry_in_new_tasks, retry_with_pauses])
async def test_other_forms_of_retrying_fail_too(network, attempt):
    async def stall():
        async with network(scenario=MARKET) as net:
            net.crash("v0", "v1")
            for _ in range(35):
                await attempt(net)

    with pytest.raises(NotReached, match="wasn't final"):
        await stall()
