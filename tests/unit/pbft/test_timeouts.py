"""Rules 18, 20 and 21: request forwarding, and time-outs that back off and recover."""

from heapq import heappop, heappush

import pytest

from consensus.common.requests import FORWARD
from consensus.effects import Send
from consensus.events import TimerFired
from consensus.messages import Message, PrePrepare, Request
from tests.unit.pbft.bench import Bench

SECOND = 1_000_000


class SlowBench(Bench):
    """Each message takes ``latency_us``."""

    latency_us = 3 * SECOND

    def prepare(self) -> None:
        self.flying: list[tuple[int, int, str, str, Message]] = []
        self.count = 0

    def post(self, source: str, to: str, message: Message) -> None:
        self.count += 1
        heappush(self.flying, (self.now_us + self.latency_us, self.count, source, to, message))

    def run_for(self, duration_us: int) -> None:
        end = self.now_us + duration_us
        while True:
            timers = [
                (at, name, key)
                for name, host in self.hosts.items()
                if host.up
                for key, at in host.timers.items()
            ]
            arrives = self.flying[0][0] if self.flying else end + 1
            fires = min(timers)[0] if timers else end + 1
            if min(arrives, fires) > end:
                break
            if arrives <= fires:
                self.now_us, _, source, to, message = heappop(self.flying)
                self.queue.append((source, to, message))
                self.settle()
            else:
                at, name, key = min(timers)
                self.now_us = max(self.now_us, at)
                del self.hosts[name].timers[key]
                self.hosts[name].handle(TimerFired(self.now_us, key))
        self.now_us = end


def views(bench: Bench) -> set[int]:
    return {host.replica.view for host in bench.hosts.values() if host.up}


# -- forwarding (rules 18 and 21) ------------------------------------------------------


@pytest.mark.slow
def test_rule_21_requests_pending_at_one_backup_are_forwarded_to_the_next_primary() -> None:
    """The client sends each request to one replica; only the crashed primary is replaced."""
    bench = Bench(4)
    bench.crash("r0")
    number = 0
    for _ in range(60):
        for name in ("r1", "r2", "r3"):
            number += 1
            bench.submit(number, to=name)
            bench.run_for(SECOND // 6)
    bench.run_for(SECOND)
    assert views(bench) == {1}
    executed = {r.number for b in bench["r2"].blocks for r in b.batch.requests}
    assert executed == set(range(1, number + 1))


def test_rule_21_lost_forward_is_repeated_before_a_view_change_starts() -> None:
    bench = Bench(4)
    lost: list[Message] = []

    def rule(_source: str, to: str, message: Message) -> bool:
        if isinstance(message, Request) and to == "r0" and message not in lost:
            lost.append(message)
            return False
        return True

    bench.rule = rule
    for number in range(1, 30):
        bench.submit(number, to=("r1", "r2", "r3")[number % 3])
        bench.run_for(170_000)
    bench.run_for(2 * SECOND)
    assert len(lost) == 29
    assert views(bench) == {0}
    assert all(host.replica.active for host in bench.hosts.values())
    assert FORWARD not in bench["r1"].timers, "nothing waits any more"


@pytest.mark.slow
def test_rule_21_forward_timer_shrinks_when_the_back_off_is_reset() -> None:
    """The next primary gets only the oldest request. Once that executes, the second has the base
    time-out and must be forwarded within it."""
    bench = Bench(4, block_max_txs=1)
    bench.rule = lambda _from, _to, m: not isinstance(m, PrePrepare)
    for number in (1, 2):
        bench.submit(number, to="r2")
    while views(bench) != {9}:
        bench.run_for(SECOND)
    assert bench["r2"].replica.core.timeouts.doublings >= 2
    bench.rule = lambda _from, _to, _m: True
    bench.submit(1, "c1", to="r1")
    bench.run_for(60 * SECOND)
    assert {r.number for b in bench["r2"].blocks for r in b.batch.requests} == {1, 2}
    assert views(bench) == {9}


def test_rule_21_proposed_request_is_not_forwarded_again() -> None:
    bench = Bench(4)
    bench.rule = lambda _from, _to, m: isinstance(m, PrePrepare)
    bench.submit(1, to="all")
    bench.settle()
    bench.rule = lambda _from, _to, _m: False
    effects = bench["r2"].handle(TimerFired(SECOND, FORWARD))
    assert not [e for e in effects if isinstance(e, Send)]


@pytest.mark.parametrize("view", [0, 1])
def test_rule_18_request_that_became_unexecutable_causes_no_view_change(view: int) -> None:
    """A client's key is replaced after backups heard of its request, and before the primary did."""
    bench = Bench(4)
    bench.rule = lambda _from, to, m: not (isinstance(m, Request) and to in ("r0", "r1"))
    for name in ("r2", "r3"):
        bench[name].receive(bench.request(1))
    if view:
        bench.crash("r0")
        bench.submit(1, "c1", to="all")
        bench.run_for(2_100_000)
    for host in bench.hosts.values():
        host.pool._acceptable = lambda request: request.sender != "c0"
    bench.run_for(20 * SECOND)
    assert views(bench) == {view}
    assert all(host.replica.active for host in bench.hosts.values() if host.up)
    assert not bench["r2"].pool.oldest()
    bench.rule = lambda _from, _to, _m: True
    bench.submit(2, "c1", to="r2")
    bench.run_for(SECOND)
    assert "c1" in {r.sender for r in bench["r3"].blocks[-1].batch.requests}


@pytest.mark.parametrize(("clients", "each", "expected"), [(1, 9, 4), (2, 5, 4), (2, 1, 2)])
def test_rule_32_backup_forwards_at_most_one_batch_of_requests_at_a_time(
    clients: int, each: int, expected: int
) -> None:
    """The batch includes each client's oldest request, which has a deadline."""
    bench = Bench(4, block_max_txs=4)
    host = bench["r2"]
    bench.rule = lambda _from, _to, _m: False
    for number in range(1, each + 1):
        for client in ("c0", "c1")[:clients]:
            host.receive(bench.request(number, client))
    effects = host.handle(TimerFired(SECOND, FORWARD))
    sent = [e.message for e in effects if isinstance(e, Send)]
    assert len(sent) == expected
    assert {m.sender for m in sent if isinstance(m, Request) and m.number == 1} == {
        "c0",
        "c1",
    } - ({"c1"} if clients == 1 else set())


# -- back-off (rule 20) ----------------------------------------------------------------


@pytest.mark.slow
def test_rule_20_back_off_is_reset_once_the_pending_requests_execute() -> None:
    """The reset comes before any checkpoint, so the next crashed primary costs one time-out."""
    bench = Bench(4)
    bench.rule = lambda _from, _to, m: not isinstance(m, PrePrepare)
    for client in ("c0", "c1"):
        bench.submit(1, client, to="all")
    bench.run_for(60 * SECOND)
    timeouts = bench["r2"].replica.core.timeouts
    assert timeouts.request_timeout_us >= 16 * SECOND
    bench.rule = lambda _from, _to, _m: True
    bench.run_for(40 * SECOND)
    bench.submit(2, to="all")  # the first blocks took as long as the disturbance
    bench.run_for(SECOND)
    height = len(bench["r2"].blocks)
    assert 0 < height < bench.parameters.checkpoint_interval
    assert {host.replica.core.timeouts.doublings for host in bench.hosts.values()} == {0}
    bench.crash(bench.committee.primary(bench["r2"].replica.view))
    bench.submit(3, to="all")
    bench.run_for(2 * SECOND)
    assert {len(host.blocks) for host in bench.hosts.values() if host.up} == {height + 1}


@pytest.mark.slow
def test_rule_20_time_outs_keep_doubling_while_one_client_starves() -> None:
    """Even though other clients are served meanwhile."""
    bench = Bench(4, checkpoint_interval=2, window=4)
    bench.rule = lambda _from, _to, m: (
        not (
            isinstance(m, PrePrepare)
            and m.batch
            and any(r.sender == "c1" for r in m.batch.requests)
        )
    )
    bench.submit(1, "c1", to="all")
    for number in range(1, 60):
        bench.submit(number, "c0", to="all")
        bench.run_for(SECOND)
    assert bench["r2"].replica.stable > 2
    assert bench["r2"].replica.core.timeouts.doublings >= 3


def test_rule_20_time_outs_stop_doubling_at_the_cap() -> None:
    bench = Bench(4, max_view_timeout_us=5 * SECOND)
    bench.rule = lambda _from, _to, message: message.TYPE != "commit"
    bench.submit(1, to="all")
    bench.run_for(30 * SECOND)
    timeouts = bench["r2"].replica.core.timeouts
    assert timeouts.request_timeout_us == timeouts.view_change_timeout_us == 5 * SECOND


@pytest.mark.slow
def test_rule_20_the_wait_for_a_dead_primary_shrinks_when_a_full_window_moves() -> None:
    bench = Bench(4, checkpoint_interval=1, window=2, block_max_txs=1)
    bench.rule = lambda _from, _to, message: message.TYPE != "checkpoint"
    for number in (1, 2, 3):
        bench.submit(number, to="all")
    bench.crash("r2")
    while bench["r0"].replica.view < 10:  # r2's third turn
        bench.run_for(SECOND)
    assert bench["r0"].replica.status() == (10, False, 2, 0)
    assert bench["r0"].replica.request_timeout_us > 30 * SECOND
    bench.rule = lambda _from, _to, _message: True
    bench.run_for(6 * SECOND)
    assert bench["r0"].replica.executed == 3


@pytest.mark.slow
def test_rule_20_time_outs_stay_long_enough_on_a_slow_network() -> None:
    """Every message takes 3 s and a request over 9 s; view changes stop once time-outs adapt."""
    bench = SlowBench(4)
    number = 0
    for _ in range(10):
        number += 1
        bench.submit(number, to="all")
        bench.run_for(20 * SECOND)
    view = bench["r2"].replica.view
    assert len(bench["r2"].blocks) >= 5
    assert bench["r2"].replica.core.timeouts.request_timeout_us >= 12 * SECOND
    for _ in range(30):
        number += 1
        bench.submit(number, to="all")
        bench.run_for(20 * SECOND)
    assert {host.replica.view for host in bench.hosts.values()} == {view}
    assert {r.number for b in bench["r2"].blocks for r in b.batch.requests} == {*range(1, 41)}


def test_rule_20_timeouts_do_not_double_while_a_state_transfer_prevents_a_view_change() -> None:
    core = Bench(4)["r2"].replica.core
    core.timeouts.block_us = 10 * SECOND  # leaving the view would double them
    core.transferring = True
    core.timeouts.give_up("expired")
    assert (core.view, core.timeouts.doublings) == (0, 0)
    core.transferring = False
    core.timeouts.give_up("expired")
    assert (core.view, core.timeouts.doublings) == (1, 1)


def test_rule_21_a_request_whose_forward_is_rate_limited_is_forwarded_by_the_timer() -> None:
    """A refused request can return to the pool just after the forward timer was cancelled."""
    bench = Bench(4)
    bench.submit(1, to="all")
    bench.run_for(SECOND // 2)
    requests = bench["r2"].replica.core.requests
    [request] = bench["r2"].blocks[0].batch.requests
    assert request.digest in requests._forwarded
    assert requests._due_us is None
    requests.forward(request)
    assert requests._due_us is not None
