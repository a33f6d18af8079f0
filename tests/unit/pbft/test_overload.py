"""Rules 7 and 18 under a backlog: flow control, and deadlines of clients that wait their turn."""

import pytest

from consensus.common.pacing import LARGE_LOAD, MIN_IN_FLIGHT, MIN_RESTART, Pacer
from consensus.common.timeouts import CROWD
from consensus.encoding import digest_of
from consensus.events import LeaveView
from consensus.messages import Message, Prepare, PrePrepare, Request
from consensus.protocol import Parameters
from tests.unit.pbft.bench import Bench

MS = 1_000
SECOND = 1_000_000


def decide_blocks(pacer: Pacer, latency_us: int, request_us: int, count: int = 30) -> int:
    """Decide blocks as large as the limit allows, up to 200; return the last one's duration."""
    now_us = took_us = 0
    for _ in range(count):
        load = min(200, pacer.limit)
        took_us = latency_us + load * request_us
        pacer.measured(load, now_us, now_us + took_us)
        now_us += took_us
    return took_us


@pytest.mark.parametrize("request_us", [10 * MS, 30 * MS, 100 * MS])
def test_rule_7_slow_blocks_are_shrunk_until_they_take_about_half_a_timeout(
    request_us: int,
) -> None:
    assert 600 * MS < decide_blocks(Pacer(Parameters()), 50 * MS, request_us) <= SECOND


def test_rule_7_blocks_slowed_only_by_latency_return_to_their_full_size() -> None:
    pacer = Pacer(Parameters())
    decide_blocks(pacer, 3 * SECOND, 0)
    assert pacer.limit >= 200


def test_rule_7_single_stall_that_delays_several_blocks_does_not_limit_the_block_size() -> None:
    pacer = Pacer(Parameters())
    for block in range(1, 8):
        pacer.measured(2 * block, block * 100 * MS, 3 * SECOND)
    assert not pacer.is_limiting


@pytest.mark.parametrize(("load", "limits"), [(LARGE_LOAD - 1, False), (LARGE_LOAD, True)])
def test_rule_7_single_slow_block_limits_the_block_size_only_under_a_large_load(
    load: int, limits: bool
) -> None:
    pacer = Pacer(Parameters())
    pacer.measured(load, 0, 3 * SECOND)
    assert pacer.is_limiting is limits


def test_rule_7_slow_blocks_do_not_limit_the_block_size_while_messages_are_being_lost() -> None:
    pacer = Pacer(Parameters())
    pacer.lost()
    decide_blocks(pacer, 0, SECOND, count=3)
    assert not pacer.is_limiting
    decide_blocks(pacer, 0, SECOND, count=2)
    assert pacer.limit == MIN_IN_FLIGHT


@pytest.mark.parametrize(("executed", "limit"), [(1, MIN_RESTART), (100, 150)])
def test_rule_7_new_leader_derives_its_block_size_limit_from_recent_throughput(
    executed: int, limit: int
) -> None:
    pacer = Pacer(Parameters())
    pacer.executed(executed, SECOND)
    pacer.restart()
    assert pacer.limit == limit


def test_rule_7_new_leader_counts_only_the_busier_of_the_last_two_throughput_periods() -> None:
    parameters = Parameters()
    pacer = Pacer(parameters)
    for period, executed in enumerate((1_000, 100, 20)):
        pacer.executed(executed, period * parameters.request_timeout_us)
    pacer.restart()
    assert pacer.limit == 150


def test_rule_7_primary_overlaps_blocks_only_up_to_its_limit_on_requests_in_flight() -> None:
    bench = Bench(4, block_max_txs=2, block_interval_us=1)
    bench.submit(1)
    bench.settle()
    # After so little throughput, the next primary starts with the limit MIN_RESTART.
    for host in bench.hosts.values():
        host.handle(LeaveView(bench.now_us, 1))
    bench.settle()
    for number in range(2, 2 * MIN_RESTART):
        bench.submit(number, to="r1")
    batches = [m.batch for _, to, m in bench.queue if to == "r2" and isinstance(m, PrePrepare)]
    in_flight = sum(len(batch.requests) for batch in batches if batch is not None)
    assert MIN_RESTART - bench.parameters.block_max_txs < in_flight <= MIN_RESTART


@pytest.mark.slow
def test_rule_7_primary_throttles_under_overload_despite_a_lost_vote_and_recovers_after() -> None:
    bench = Bench(4, block_max_txs=4, checkpoint_interval=4, window=8, block_interval_us=0)
    link: dict[int, PrePrepare] = {}

    def hold(source: str, to: str, message: Message) -> bool:
        if isinstance(message, PrePrepare):
            link[message.sequence] = message
            return False
        # One PREPARE is lost when blocks are already slow.
        return not (
            isinstance(message, Prepare) and (source, to, message.sequence) == ("r2", "r0", 10)
        )

    def size(proposal: PrePrepare) -> int:
        assert proposal.batch is not None
        return len(proposal.batch.requests)

    def in_flight_after(blocks: int, request_us: int) -> int:
        """The link carries one proposal at a time, and takes ``request_us`` for each request."""
        for _ in range(blocks):
            proposal = link.pop(min(link))
            bench.now_us += size(proposal) * request_us
            for backup in ("r1", "r2", "r3"):
                bench[backup].receive(proposal)
            bench.settle()
        return sum(map(size, link.values()))

    bench.rule = hold
    for number in range(1, 300):
        bench.submit(number)
    bench.settle()
    assert in_flight_after(40, 100 * MS) * 100 * MS <= SECOND
    assert in_flight_after(12, MS) == bench.parameters.window * bench.parameters.block_max_txs


@pytest.mark.parametrize(("served", "left_after_s"), [(3 * CROWD, 6), (CROWD - 1, 2)])
def test_rule_18_backup_delays_its_view_change_only_while_the_primary_serves_new_clients(
    served: int, left_after_s: int
) -> None:
    """The primary never gets the backup's requests, and serves five other requests a second."""
    bench = Bench(4)
    clients = [f"k{index}" for index in range(4 * CROWD + 1)]
    bench.signers |= {name: bench.scheme.signer(digest_of("key", name)) for name in clients}
    bench.rule = lambda source, _to, message: source != "r1" or type(message) is not Request
    for name in clients[3 * CROWD :]:
        bench.submit(1, name, to="r1")
    step = 0
    while bench["r1"].replica.active and step < 100:
        bench.submit(1 + step // served, clients[step % served], to="r0")
        bench.run_for(200 * MS)
        step += 1
    assert left_after_s - 0.5 < bench.now_us / SECOND <= left_after_s + 0.5
