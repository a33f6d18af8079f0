"""Benchmarks the test kit's async tests, in which trio tasks await payments in simulated time.

For comparison, it also times an idle hour, and the same payments as a plain scenario (the
*script*).
"""

from chainsim.benchmark.measure import BenchmarkFailed, Work
from chainsim.runs.build import build
from chainsim.support import wall_clock
from scenarios.loader import load_text, resolved_toml


def payments(count: int) -> Work:
    """Times a test with ``count`` payments in a row, including its checks."""
    import trio  # only this row needs trio and the kit

    from chainsim.testing.trio_tests.clock import NetworkClock
    from chainsim.testing.trio_tests.network import Network, make_network

    async def test(network: NetworkClock, payments: int, idle_s: int) -> tuple[Network, int]:
        async with network() as net:
            for _ in range(payments):
                await net.party("dealer-a").pay("1 PKR", to="dealer-b")
            start_ns = wall_clock.cpu_ns()
            await trio.sleep(idle_s)
            return net, wall_clock.cpu_ns() - start_ns

    clock = NetworkClock(make_network)
    _, idle_ns = trio.run(test, clock, 10, 3600, clock=clock)  # also warms up
    start_ns, start_wall_ns = wall_clock.cpu_ns(), wall_clock.now_ns()
    net, _ = trio.run(test, clock, count, 0, clock=clock)
    cpu_ns, wall_ns = wall_clock.cpu_ns() - start_ns, wall_clock.now_ns() - start_wall_ns
    # The test has recorded its payments in a scenario, whose run must have the same digest.
    saved = resolved_toml(net.scenario)
    start_ns = wall_clock.cpu_ns()
    script = build(load_text(saved), memoise=True).run()  # parsing counts, as it does in the test
    script_ns = wall_clock.cpu_ns() - start_ns
    if script.digest != net.digest:
        raise BenchmarkFailed("the script did not repeat the test")
    detail: dict[str, int | str] = {
        "times_the_script": f"{cpu_ns / script_ns:.2f}",
        "idle_hour_in_payments": f"{idle_ns * count / cpu_ns:.1f}",
    }
    return Work(unit="payments", count=count, cpu_ns=cpu_ns, wall_ns=wall_ns, detail=detail)
