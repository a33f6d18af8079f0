"""Tests what holds the clock of the fixture ``network``, and what runs beside it."""

import sys
import threading
from contextlib import aclosing, nullcontext
from contextvars import Context, ContextVar, copy_context
from functools import partial

import pytest
import trio
import trio.testing

from chainsim.testing import NotReached, WrongUse
from tests.settlement_bot import MARKET

pytestmark = pytest.mark.slow

WORK_S = 0.05
"""The length of real work. A correct clock gives the same results for any length."""


async def pay(net):
    return await net.party("bob").pay("1 USD", to="alice")


@pytest.mark.seeds(3)
@pytest.mark.parametrize(("is_open", "cushion_s"), [(True, 0), (True, 0.01), (False, 0)])
async def test_no_time_passes_in_wait_all_tasks_blocked(network, is_open, cushion_s):
    async with network() if is_open else nullcontext(), trio.open_nursery() as nursery:
        nursery.start_soon(trio.sleep, 100)
        await trio.testing.wait_all_tasks_blocked(cushion_s)
        assert trio.current_time() == 0
    assert trio.current_time() == 100


async def own_limiter():
    await trio.to_thread.run_sync(threading.Event().wait, WORK_S, limiter=trio.CapacityLimiter(1))


async def plain_thread():
    done = trio.Event()
    threading.Timer(WORK_S, trio.lowlevel.current_trio_token().run_sync_soon, [done.set]).start()
    await done.wait()


async def subprocess():
    await trio.run_process([sys.executable, "-c", f"import time; time.sleep({WORK_S})"])


@pytest.mark.parametrize("work", [own_limiter, plain_thread, subprocess])
async def test_a_deadlock_begins_only_after_real_work(network, monkeypatch, work):
    monkeypatch.setattr("chainsim.testing.trio_tests.clock.DEADLOCK_S", 0.001)
    worked = trio.Event()

    async def work_and_hang():
        async with network():
            await work()
            await trio.lowlevel.checkpoint()
            worked.set()
            await trio.sleep_forever()

    with pytest.raises(NotReached, match="deadlock"):
        await work_and_hang()
    assert worked.is_set()


async def test_time_passes_beside_a_thread_with_its_own_limiter(network):
    stop, limiter = threading.Event(), trio.CapacityLimiter(1)
    async with network(scenario=MARKET) as net, trio.open_nursery() as nursery:
        nursery.start_soon(partial(trio.to_thread.run_sync, stop.wait, limiter=limiter))
        result = await pay(net)
        stop.set()
    assert result.ok


@pytest.mark.parametrize("form", ["default", "abandoned", "own limiter"])
async def test_a_call_from_a_thread_is_served_once_no_default_thread_works(network, form):
    async def work():
        with trio.fail_after(0.001):
            await trio.to_thread.run_sync(threading.Event().wait, WORK_S)
            await trio.lowlevel.checkpoint()

    async with network(scenario=MARKET) as net, trio.open_nursery() as nursery:
        nursery.start_soon(work)
        result = await trio.to_thread.run_sync(
            partial(trio.from_thread.run, pay, net),
            abandon_on_cancel=form == "abandoned",
            limiter=trio.CapacityLimiter(1) if form == "own limiter" else None,
        )
    assert result.ok


async def in_thread(function, *arguments, **options):
    return await trio.to_thread.run_sync(trio.from_thread.run, function, *arguments, **options)


async def through_a_generator(function, *arguments):
    async def results():
        yield await in_thread(function, *arguments)

    async with aclosing(results()) as generator:
        return await anext(generator, None)


async def with_a_token(function, *arguments):
    call = partial(trio.from_thread.run, trio_token=trio.lowlevel.current_trio_token())
    return await trio.to_thread.run_sync(call, function, *arguments)


async def in_another_context(function, *arguments):
    call = partial(Context().run, trio.from_thread.run, function, *arguments)
    return await trio.to_thread.run_sync(call, abandon_on_cancel=True)


ROUTES = {
    "generator": through_a_generator,
    "nested": partial(in_thread, in_thread),
    "abandonable in a generator": partial(
        through_a_generator, partial(in_thread, abandon_on_cancel=True)
    ),
    "token": with_a_token,
    "nested in a system task": partial(with_a_token, in_thread),
    "another context": in_another_context,
}


@pytest.mark.timeout(60)
@pytest.mark.parametrize("route", ROUTES)
async def test_time_passes_while_a_thread_waits_for_trio_however_it_is_awaited(network, route):
    await ROUTES[route](trio.sleep, 5)
    assert trio.current_time() == 5
    async with network(scenario=MARKET) as net:
        assert (await ROUTES[route](pay, net)).ok


@pytest.mark.timeout(60)
async def test_threads_that_queue_for_the_default_limiter_take_turns(network):
    trio.to_thread.current_default_thread_limiter().total_tokens = 1
    async with trio.open_nursery() as nursery:
        for _ in range(3):
            nursery.start_soon(through_a_generator, trio.sleep, 5)
    assert trio.current_time() == 15


async def test_a_thread_holds_the_clock_after_its_call_and_beside_a_system_task(network):
    def call_and_work():
        trio.from_thread.run(trio.sleep, 5)
        threading.Event().wait(WORK_S)

    trio.lowlevel.spawn_system_task(trio.sleep, 100)
    await trio.to_thread.run_sync(call_and_work)
    assert trio.current_time() == 5


LABEL = ContextVar("label")


async def system_task_with_a_variable(function):
    async def labelled():
        LABEL.set("logger")
        await function()

    trio.lowlevel.spawn_system_task(labelled)


async def system_task_with_a_threads_context(function):
    context = await trio.to_thread.run_sync(copy_context)
    trio.lowlevel.spawn_system_task(function, context=context)


async def call_under_own_limiter(function):
    await in_thread(function, limiter=trio.CapacityLimiter(1), abandon_on_cancel=True)


async def call_from_a_plain_thread(function):
    def call(token):
        LABEL.set("plain")
        trio.from_thread.run(function, trio_token=token)

    threading.Thread(target=call, args=[trio.lowlevel.current_trio_token()]).start()


@pytest.mark.timeout(60)
@pytest.mark.parametrize(
    "start",
    [
        system_task_with_a_variable,
        system_task_with_a_threads_context,
        call_under_own_limiter,
        call_from_a_plain_thread,
        with_a_token,
    ],
)
async def test_a_working_thread_holds_the_clock_whatever_else_waits(network, start):
    started = trio.Event()

    async def wait():
        started.set()
        await trio.sleep(5)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(start, wait)
        await started.wait()
        await trio.to_thread.run_sync(threading.Event().wait, WORK_S)
        assert trio.current_time() == 0
        await trio.sleep(6)  # lets the wait end


@pytest.mark.timeout(60)
async def test_an_abandoned_thread_holds_the_clock_while_its_task_serves_another_thread(network):
    finished = threading.Event()

    def work():
        trio.from_thread.run_sync(scope.cancel)
        threading.Event().wait(WORK_S)
        finished.set()

    with trio.CancelScope() as scope:
        await trio.to_thread.run_sync(work, abandon_on_cancel=True)
    await in_thread(trio.sleep, 5)
    assert finished.is_set()


async def test_a_call_from_another_event_loop_is_refused(network):
    async with network(scenario=MARKET) as net:
        with pytest.raises(WrongUse, match="from_thread"):
            await trio.to_thread.run_sync(trio.run, pay, net)
