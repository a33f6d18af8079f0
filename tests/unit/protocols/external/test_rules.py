"""The rules for a user's protocol, each tested in a full run and in a run of the protocol alone.

The limits are lowered, so that the tests reach them quickly.
"""

import shlex
import sys

import pytest

from chainsim.testing import cluster
from chainsim.trace import activity
from chainsim.users_protocols.external import ChildFailure, commands, limits, values
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.network import Network
from scenarios.support.rng import Stream
from tests.unit.protocols.external.node_classes import Blank, Vote

RULES = {"agreement", "validity", "claims", "one-leader-per-term"}

PROGRAM = """
import json, sys
for number, line in enumerate(sys.stdin):
    kind = json.loads(line)["type"]
    tick = dict(type="timer", name="tick", after_us=10)
    answer = [tick, EFFECT] if kind in ("boot", "timer") else []
    hello = dict(version=1, fault_model="crash", links="datagram")
    print(json.dumps(hello if kind == "hello" else answer), flush=True)
"""

"""For tests in which the protocol itself misbehaves, and the fault only excuses the node."""


@pytest.fixture(autouse=True)
def low_limits(monkeypatch):
    for name in ("MAX_RECORDS", "MAX_TIMERS", "MAX_IN_FLIGHT"):
        monkeypatch.setattr(limits, name, 20)
    monkeypatch.setattr(limits, "MAX_TOTAL_BYTES", 1 << 20)
    monkeypatch.setattr(limits, "MAX_VALUE_BYTES", 1 << 16)
    monkeypatch.setattr(values, "MAX_VALUE_BYTES", 1 << 16)
    monkeypatch.setattr(limits, "MAX_EVENTS_AT_ONCE", 50)


def run_in_full(protocol, until_us, byzantine):
    """Return the violated rules, and the object of ``r0`` if it still runs."""
    c = cluster(protocol=protocol)
    for name in byzantine:
        c.byzantine(name, "alter-messages", optional=True)  # it need only count as Byzantine
    c.run_for(f"{until_us}us")
    violated = {check.name for check in c.result().checks if not check.ok}
    is_silent = c._simulation.world.validators[0].node.halted
    return violated & RULES, None if is_silent else c.replica("r0")


def run_alone(protocol, until_us, byzantine):
    """Like ``run_in_full``, with the same validators and a healthy network."""
    kernel = Kernel(cluster(protocol=protocol).scenario, byzantine)
    with kernel.program.running(lambda: kernel.events):
        kernel.start()
        network = Network(kernel, Stream(0, "test"))
        network.unit_us = 100  # latencies like those of the test kit
        network.max_events = 10_000
        for name in kernel.ids:
            network.join(kernel.processes[name])
        first = kernel.processes["r0"]
        network.plan(until_us, lambda *_: setattr(network, "is_over", True), first)
        network.run()
    violated = {check.name for check in kernel.judge.results() if not check.ok}
    return violated & RULES, getattr(first.instance, "node", None)


@pytest.fixture(params=[run_in_full, run_alone], ids=["full", "alone"])
def host(request):
    return request.param


def ticking(monkeypatch, act, every_us=10, nodes=("r0",)):
    """A class whose ``nodes`` call ``act`` regularly."""

    def on_timer(self, name):
        if self.id in nodes and name in ([], "tick"):
            act(self)
            self.set_timer("tick", every_us)

    monkeypatch.setattr(Blank, "on_boot", on_timer)
    monkeypatch.setattr(Blank, "on_timer", on_timer)
    monkeypatch.setattr(Blank, "on_message", lambda *_: None)
    return Blank


def cyclic():
    value = []
    value.append({"next": value})
    return value


def doubled(times):
    """A value that takes little memory, but has 2 ** ``times`` leaves."""
    value = ()
    for _ in range(times):
        value = (value, value)
    return value


@pytest.mark.slow
@pytest.mark.parametrize(
    ("act", "text"),
    [
        (lambda n: n.send("r1", "x" * 70_000), "a message of more than"),
        (lambda n: n.send("r1", Vote("r0", 1, bytes(40_000))), "a message of more than"),
        (lambda n: n.store(doubled(80)), "a record of more than"),
        (lambda n: n.decide(1, None, block=doubled(80)), "a block of more than"),
        (lambda n: n.claim("key", doubled(80)), "a claim of more than"),
        (lambda n: n.claim("key", "x" * 5000), "more than 4,096 bytes"),
        (lambda n: n.store(cyclic()), "a record that contains itself"),
        (lambda n: n.claim("key", cyclic()), "a claim that contains itself"),
        (lambda n: [n.set_timer(f"{n.now_us}/{i}", 10**9) for i in range(9)], "20 running timers"),
        (lambda n: n.store(1), "more than 20 records on its disk"),
        (lambda n: n.store("x" * 60_000), "more than 1 MiB on its disk"),
        (lambda n: n.send(["r1"] * 20, "x" * 60_000), "more than 1 MiB at once"),
        (lambda n: n.send(["r1"] * 9, 1), "more than 20 messages are in flight"),
        (lambda n: [n.send("r0", 1) for _ in range(21)], "more than 20 messages are in flight"),
        (lambda n: n.send("r1", f"{n.now_us:60000}"), "1 MiB of messages are in flight"),
    ],
)
def test_an_exceeded_limit_is_named_with_the_authors_line(host, act, text, monkeypatch):
    monkeypatch.setattr(Blank, "fault_model", "crash")  # signatures would slow the sender down
    with pytest.raises(ChildFailure, match=f"(?s)at node r0 .*{text}.*in <lambda>") as failure:
        host(ticking(monkeypatch, act), 1000, ())
    assert failure.value.kind == "oversized"


@pytest.mark.slow
@pytest.mark.parametrize(
    "act",
    [
        lambda n: n.set_timer(f"t{n.now_us}", 1),
        lambda n: (n.set_timer(f"t{n.now_us}", 10**9), n.cancel_timer(f"t{n.now_us}")),
        lambda n: n.store("x" * 60_000, replace=True),
        lambda n: n.send("r1", "x" * 60_000),
        lambda n: n.now_us or n.claim("key", [Vote("", 0, b"")] * 400),
    ],
    ids=["expired", "cancelled", "replaced", "delivered", "names of classes"],
)
def test_what_a_node_no_longer_has_does_not_count(host, act, monkeypatch):
    _, node = host(ticking(monkeypatch, act, every_us=20_000), 450_000, ())
    assert node.now_us >= 400_000


@pytest.mark.slow
@pytest.mark.parametrize("act", [lambda n: n.store(1), lambda n: n.send(["r1"] * 30, 1)])
def test_a_byzantine_node_over_a_limit_only_falls_silent(host, act, monkeypatch):
    assert host(ticking(monkeypatch, act), 50_000, ("r0",)) == (set(), None)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("act", "kind", "text"),
    [
        (lambda n: n.set_leader(1, "nobody"), "misuse", 'the leader "nobody", which is not a peer'),
        (lambda n: n.send("r1", 1, term=-1), "panic", "invalid argument"),
        (lambda n: n.send("r1", ("vote", 1)), "panic", "must list the fields of plain data"),
        (lambda n: 1 / 0, "panic", "ZeroDivisionError at node r0"),
    ],
)
def test_a_misuse_fails_an_honest_node_and_silences_a_byzantine_one(
    host, act, kind, text, monkeypatch
):
    with pytest.raises(ChildFailure, match=text) as failure:
        host(ticking(monkeypatch, act), 100, ())
    assert failure.value.kind == kind
    assert host(ticking(monkeypatch, act), 100, ("r0",)) == (set(), None)


def test_a_timer_that_stops_virtual_time_is_a_livelock(host, monkeypatch):
    with pytest.raises(ChildFailure, match="at node r0 had 50 events in no virtual time"):
        host(ticking(monkeypatch, lambda _: None, every_us=0), 100, ())


def test_an_exception_in_the_constructor_is_not_blamed_on_the_invariant(host, monkeypatch):
    monkeypatch.setattr(Blank, "__init__", lambda _: 1 / 0)
    invariant = classmethod(lambda _, nodes: all(node.ready for node in nodes))
    monkeypatch.setattr(Blank, "invariant", invariant)
    with pytest.raises(ChildFailure, match="ZeroDivisionError at node r0"):
        host(Blank, 100, ())


def snapshot_then_decision(node):
    if node.id == "r1":
        node.decide(1, None, block="first")
    elif node.now_us:
        node.adopt_snapshot(1)
        node.decide(2, None, block="second", parent="first")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("act", "violated"),
    [
        (lambda n: n.decide(1, None), set()),
        (lambda n: n.decide(1, None, block=n.id), {"agreement"}),
        (lambda n: n.decide(n.last_decided + 1, None, block="a", parent=n.id), {"agreement"}),
        (lambda n: n.id == "r0" and n.decide(1, "0" * 16), {"validity"}),
        (lambda n: n.id == "r0" and n.adopt_snapshot(1), {"validity"}),
        (snapshot_then_decision, set()),
        (lambda n: n.claim("vote", n.id, scope="cluster"), {"claims"}),
        (lambda n: n.set_leader(1, n.id), {"one-leader-per-term"}),
    ],
)
def test_reports_violate_a_rule_only_at_honest_nodes(host, act, violated, monkeypatch):
    protocol = ticking(monkeypatch, act, every_us=20_000, nodes=("r0", "r1"))
    assert host(protocol, 50_000, ())[0] == violated
    protocol = ticking(monkeypatch, lambda n: n.id == "r0" and act(n), 20_000, nodes=("r0",))
    assert host(protocol, 50_000, ("r0",))[0] == set()


@pytest.mark.slow
def test_a_run_forgets_large_messages_after_their_delivery(monkeypatch):
    monkeypatch.setattr(activity, "MAX_PACKET_BYTES", 100_000)
    c = cluster(protocol=ticking(monkeypatch, lambda n: n.send("r1", "x" * 60_000), 20_000))
    c.run_for("450ms")
    kept = c._simulation.recorder.activity
    assert kept is not None
    assert kept.steps[0][0] > 300_000


@pytest.mark.slow
@pytest.mark.parametrize(
    ("effect", "text"),
    [
        ('dict(type="timer", name=str(number), after_us=10**9)', "20 running timers"),
        ('dict(type="write", data=1)', "20 records"),
        ('dict(type="send", to="r1", data=1)', "20 messages"),
        ('dict(type="write", data="x" * 60_000)', "1 MiB on its disk"),
        ('dict(type="send", to="nobody", data=1)', "not one of its peers"),
        ('dict(type="decide", index=2)', "decided index 2, but its ledger ends at 0"),
        ('dict(type="claim", key="k", value="x" * 5000)', "more than 4,096 bytes"),
    ],
)
def test_a_child_process_has_the_same_rules(host, effect, text):
    command = shlex.join([sys.executable, "-Sc", f"exec({PROGRAM.replace('EFFECT', effect)!r})"])
    with commands.temporary_permissions(), pytest.raises(ChildFailure, match=text):
        host(f"exec:{command}", 1000, ())
