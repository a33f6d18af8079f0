"""No call of the kit is ignored in silence. One that would weaken its test raises."""

import pickle
from collections import Counter
from collections.abc import Callable
from operator import add, and_, eq, ge, gt, iadd, le, lt, ne, or_, sub
from typing import Any

import pytest
import trio

from chainsim.processes.deployed.intents import Result
from chainsim.testing import CheckFailed, Cluster, Order, WrongUse, cluster
from chainsim.testing.failure_reports import kept_runs
from nodes.ledger.transactions import Money, Transaction, Transfer
from scenarios.faults.network import Mangle

ORDER = Order(
    "dealer-a",
    Transaction(Transfer(source="dealer-a/cash", target="dealer-b/cash", amount=Money("PKR", 1))),
)
TOO_MUCH = "900000000000 PKR"


async def never(_cluster: Cluster) -> bool:
    return False


CALLS: dict[str, Callable[[Any], object]] = {
    "submit does nothing after run": lambda c: (c.run(), c.submit("a")),
    "a fault does nothing after run": lambda c: (c.run(), c.crash("r1")),
    "heal does nothing after run": lambda c: (c.run(), c.heal(c.crash([]))),
    "sends nothing": lambda c: c.submit(),
    "ignored for an Order": lambda c: c.submit(ORDER, client="dealer-b"),
    "end the fault crash": lambda c: c.crash(
        "r3", when={"event": "prepared"}, optional=True
    ).heal(),
    "end the fault isolate": lambda c: c.isolate("r3", at="10ms", optional=True).heal(),
    "end the fault restart": lambda c: c.restart("r3").heal(),
    "end the fault byzantine": lambda c: c.byzantine("r3", "silent", optional=True).heal(),
    "another cluster": lambda c: c.heal(cluster().crash("r3")),
    "empty `to`": lambda c: c.drop("commit", to=[]),
    "empty `from_`": lambda c: c.drop("commit", from_=()),
    "empty `type`": lambda c: c.drop([]),
    "`delay` is ignored by silent": lambda c: c.byzantine("r3", "silent", delay="1s"),
    "n=7 is ignored": lambda c: cluster(7, scenario=c.scenario),
    "seed 9 is ignored": lambda c: cluster(seed=9, scenario=c.scenario),
    "30 means microseconds": lambda c: c.run_for(30),
    "20 means microseconds": lambda c: c.party("dealer-a", timeout=20),
    "5 means microseconds": lambda c: c.delay("commit", by=5),
    "negative": lambda c: c.run_for(-5000),
    "`view` is ignored": lambda c: (c.submit("a"), c.run_until("final", view=5)),
    "`node` is ignored": lambda c: c.run_until(lambda _: True, node="r1"),
    "count=0": lambda c: c.run_until("prepared", count=0),
    "a generator": lambda c: (c.always(lambda _: (False for _ in "a")), c.run_for("1ms")),
    "a list": lambda c: c.run_until(lambda _: [False]),
    "a tuple.*comma": lambda c: (
        c.drop(lambda m: (m.to == "r3", True), optional=True),
        c.run_for("2s"),
    ),
    "a str.*compare": lambda c: (
        c.drop(lambda m: m.to == "r3" or "r2", optional=True),
        c.run_for("2s"),
    ),
    "a coroutine": lambda c: c.run_until(never),
    "a method": lambda c: c.run_until(lambda c: c.reproduces),
    'submitted as "typo"': lambda c: c.code("typo"),
    "view_change.*view-change": lambda c: c.sent["view_change"],
    '"comit" is never': lambda c: c.sent.get("comit"),
    '"round-change" is never': lambda c: c.sent["round-change"],
    '"typo" is never': lambda c: "typo" in c.rejected,
    "dealer-a is a client": lambda c: (c.submit(ORDER), c.history("dealer-a")),
    "has no chain": lambda c: (c.submit(ORDER), c.chain("dealer-a")),
    "no block was decided": lambda c: (c.run_for("1s"), c.check()),
}


@pytest.mark.parametrize("text", CALLS)
def test_a_call_that_would_weaken_the_test_is_refused(text: str) -> None:
    with pytest.raises(WrongUse, match=text):
        CALLS[text](cluster())


def test_a_bare_heal_is_never_refused() -> None:
    c = cluster()
    c.byzantine("r3", "silent")
    c.heal()
    c.submit("a")
    c.run()
    c.heal()
    assert c.scenario.faults[0].until is None


def test_counters_of_different_protocols_can_be_combined() -> None:
    pbft, qbft = cluster(), cluster(protocol="qbft")
    for c in (pbft, qbft):
        c.submit("a")
        c.settle()
    assert ("proposal" in pbft.sent, pbft.sent.get("proposal", 0)) == (False, 0)
    first, second = Counter(pbft.sent), Counter(qbft.sent)
    for operation in (add, sub, or_, and_, iadd, eq, ne, le, lt, ge, gt):
        expected = operation(first.copy(), second)
        assert operation(pbft.sent, qbft.sent) == expected
        assert operation(first.copy(), qbft.sent) == operation(pbft.sent, second) == expected


def test_counters_are_still_counters() -> None:
    c = cluster()
    c.submit("a")
    c.settle()
    assert c.sent["view-change"] == c.dropped["mangle"] == c.rejected["bad-signature"] == 0
    assert c.sent.get("pre-prepare") == 3
    assert pickle.loads(pickle.dumps(c.sent)) == c.sent.copy() == Counter(c.sent)
    assert repr(c.dropped) == "Counter()"


@pytest.mark.slow
async def test_a_refusal_is_false_in_an_async_test(network: Any) -> None:
    async with network() as net:
        await trio.sleep(0.00003)  # the kit's own short steps are not refused
        with net.crash("r3"):
            assert await net.party("dealer-a").pay("1 PKR", to="dealer-b")
        refused = await net.party("dealer-a").pay(TOO_MUCH, to="dealer-b")
    assert not refused
    assert isinstance(refused, Result)  # as on a deployed network
    assert not Result(number=1)  # sent, but unanswered


@pytest.mark.slow
@pytest.mark.parametrize("count", [0, 1, 2])
def test_with_heals_a_list_of_any_length(count: int) -> None:
    c = cluster()
    c.run_for("1ms")
    with c.crash(list(c.nodes[:count])):
        c.heal([])
        assert len(c.heights) == 4 - count
    assert len(c.heights) == 4
    assert c.reproduces()


def test_with_leaves_the_fault_of_a_failed_block() -> None:
    c = cluster()
    with pytest.raises(KeyError), c.crash("r3"):
        c.heights["r3"]
    assert "r3" not in c.heights


def test_calls_that_cannot_work_are_refused() -> None:
    c: Any = cluster()
    with pytest.raises(WrongUse, match="can't heal"), c.restart("r3"):
        pass
    with pytest.raises(WrongUse, match="heal takes faults"):
        c.heal("r3")
    with pytest.raises(WrongUse, match="node"):
        c.crash()


def test_a_restart_may_be_the_first_operation() -> None:
    c = cluster()
    c.restart("r0", downtime="1m")
    assert "r0" not in c.heights
    assert c.reproduces()


@pytest.mark.slow
@pytest.mark.parametrize("is_scheduled", [False, True])
def test_qbft_takes_the_names_of_pbft_messages(is_scheduled: bool) -> None:
    c = cluster(protocol="qbft")
    if is_scheduled:
        c.schedule(Mangle(at=0, type="pre-prepare", drop=True))
    else:
        c.drop("pre-prepare")
    c.submit("a")
    c.run_for("300ms")
    assert c.dropped["mangle"] == c.sent["proposal"] > 0


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_settle_waits_for_slow_disks(protocol: str) -> None:
    c = cluster(protocol=protocol)
    c.fault("slow-fsync", node="r3", factor=200)
    c.submit("a")
    c.settle()
    assert {c.history(node) for node in c.nodes} == {("a",)}


def test_a_saved_run_names_the_failed_invariant(tmp_path: Any, monkeypatch: Any) -> None:
    def stays_empty(c: Cluster) -> bool:
        return not c.final

    monkeypatch.chdir(tmp_path)
    c = cluster()
    c.always(stays_empty)
    c.submit("a")
    with pytest.raises(CheckFailed):
        c.settle()
    assert "breaks the invariant stays_empty (test_untested.py:" in kept_runs.kept(c)
