"""No call of the kit is ignored in silence. This suite makes an unexpected warning an error."""

from __future__ import annotations

import pickle
from collections import Counter
from collections.abc import Callable
from typing import Any

import pytest
import trio

from chainsim.processes.deployed.intents import Result
from chainsim.testing import CheckFailed, Cluster, Order, Untested, WrongUse, cluster
from chainsim.testing.failure_reports import kept_runs
from chainsim.testing.false_passes import used_clusters
from nodes.ledger.transactions import Money, Transaction, Transfer
from scenarios.faults.network import Mangle
from tests.sources import ROOT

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
    "heal does nothing after run": lambda c: (c.run(), c.heal()),
    "sends nothing": lambda c: c.submit(),
    "ignored for an Order": lambda c: c.submit(ORDER, client="dealer-b"),
    "end the fault crash": lambda c: c.crash("r3", when={"event": "prepared"}).heal(),
    "end the fault isolate": lambda c: c.isolate("r3", at="10ms").heal(),
    "end the fault restart": lambda c: c.restart("r3").heal(),
    "end the fault byzantine": lambda c: (c.byzantine("r3", "silent"), c.heal()),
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
    "a tuple.*comma": lambda c: (c.drop(lambda m: (m.to == "r3", True)), c.run_for("2s")),
    "a str.*compare": lambda c: (c.drop(lambda m: m.to == "r3" or "r2"), c.run_for("2s")),
    "a coroutine": lambda c: c.run_until(never),
    "a method": lambda c: c.run_until(lambda c: c.reproduces),
    'submitted as "typo"': lambda c: c.code("typo"),
    "view_change.*view-change": lambda c: c.sent["view_change"],
    '"commit" is never': lambda c: c.dropped.get("commit"),
    '"typo" is never': lambda c: "typo" in c.rejected,
    "dealer-a is a client": lambda c: (c.submit(ORDER), c.history("dealer-a")),
    "has no chain": lambda c: (c.submit(ORDER), c.chain("dealer-a")),
    "no block was decided": lambda c: (c.run_for("1s"), c.check()),
}


@pytest.mark.filterwarnings("ignore:the fault .* did nothing")
@pytest.mark.parametrize("text", CALLS)
def test_a_call_without_effect_warns_once_at_its_line(text: str) -> None:
    with pytest.warns(Untested, match=text) as warned:
        CALLS[text](cluster())
    assert [each.filename for each in warned] == [__file__]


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
        await trio.sleep(0.00003)  # the kit's own short steps don't warn
        with net.crash("r3"):
            assert await net.party("dealer-a").pay("1 PKR", to="dealer-b")
        refused = await net.party("dealer-a").pay(TOO_MUCH, to="dealer-b")
    assert not refused
    assert type(refused) is Result  # as on a deployed network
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


ENDINGS = """
import pytest
from chainsim import testing

def forked(cluster):
    c = cluster(quorum=2)
    c.partition(["r0", "r1", "dealer-a"], ["r2", "r3", "dealer-b"])
    c.submit("x", client="dealer-a")
    c.submit("y", client="dealer-b")
    c.run_for("5s")
    return c

def test_seen(cluster):
    c = forked(cluster)
    with pytest.raises(testing.CheckFailed):
        c.check("agreement")
    c.run_for("1ms")

def test_unseen(cluster):
    forked(cluster)

def test_other_check(cluster):
    forked(cluster).check("validity")

def test_late_drop_without_fixture():
    c = testing.cluster()
    c.submit("a")
    c.run_until("prepared", count=4)
    c.drop("commit")
    c.settle()
    c.check()
    assert c.reproduces()

def test_idle_attack(cluster):
    c = cluster()
    c.byzantine("r3", "censor")
    c.submit("a")
    c.settle()

def test_within_another_warning(cluster):
    with pytest.warns(FutureWarning):
        import warnings
        cluster().run_for(30)
        warnings.warn("another", FutureWarning)

def test_never_runs(cluster):
    cluster().always(lambda c: False)

@pytest.mark.trio
async def test_async(network):
    async with network() as net:
        net.drop("new-view")
"""


@pytest.mark.slow
@pytest.mark.parametrize("rule", ["error", "error::chainsim.testing.Untested"])
def test_the_plugin_judges_a_test_that_passes(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch, rule: str
) -> None:
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    pytester.makepyfile(ENDINGS)
    plugins = "-p", "chainsim.pytest_plugin", "-p", "pytest_trio.plugin"
    # One check() warns that no quorum forms while all COMMITs are dropped. Its test must go on.
    filters = "-W", rule, "-W", "default::chainsim.testing.Inconclusive"
    result = pytester.runpytest_subprocess(*plugins, *filters, "--tb=line")
    assert result.parseoutcomes() == {"passed": 1, "failed": 7, "warnings": 1}
    texts = "safety (agreement", "drop did nothing", "byzantine did nothing", "never evaluated"
    result.stdout.fnmatch_lines([f"*Untested: *{text}*" for text in texts])


def overlooked(c: Any) -> list[str]:
    """The warnings that the end of the test would give; the cluster then gets none."""
    used_clusters.forget(c)
    return [text for _, text in c._overlooked()]


@pytest.mark.parametrize("transport", ["datagram", "tcp"])
@pytest.mark.parametrize(
    "fault",
    ["mangle type=commit from=r3 delay=2s", "link from=r3 latency=2s", "mangle replay=2s"],
)
def test_late_messages_warn_until_one_has_arrived(fault: str, transport: str) -> None:
    c = cluster(settings={"network.transport": transport})
    c.run_for("100ms")
    c.fault(fault)
    c.submit("a")
    c.run_until("final")
    if "replay" in fault and transport == "tcp":  # a connection discards copies
        assert "did nothing" in overlooked(c)[0]
        return
    assert "has arrived: the first is due" in overlooked(c)[0]
    c.run_for("3s")
    assert overlooked(c) == []


@pytest.mark.parametrize("is_healed", [False, True])
async def test_a_fault_that_a_cancellation_leaves_warns(network: Any, is_healed: bool) -> None:
    async with network() as net:
        with trio.move_on_after(0.1), net.crash("r3"):
            await trio.sleep_forever()
        if is_healed:
            net.heal()
    assert ["a cancellation" in text for text in overlooked(net)] == ([] if is_healed else [True])


@pytest.mark.parametrize("later_clusters", [1, 3])
@pytest.mark.parametrize("runs_later", [False, True])
def test_an_earlier_cluster_is_judged_as_it_was_last_used(
    monkeypatch: pytest.MonkeyPatch, later_clusters: int, runs_later: bool
) -> None:
    monkeypatch.setattr(used_clusters, "MAX_KEPT", 2)
    first = cluster()
    first.drop("commit")
    for _ in range(later_clusters):
        cluster()
    if runs_later:
        first.submit("a")
        first.run_for("100ms")
    else:
        with pytest.warns(Untested, match="drop did nothing"):
            used_clusters.warn_of_oversights()
        used_clusters.forget(first)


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
