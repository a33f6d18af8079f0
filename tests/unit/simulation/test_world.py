"""The world as a whole: stopping, stepping, counting, and one seed giving one run."""

import os
import subprocess
import sys
from functools import cache, partial
from pathlib import Path

import pytest

from chainsim.simulation.host_base import NodeSpec
from chainsim.simulation.settings import SimulationError
from chainsim.simulation.world import STOP_CHECK_US, Progress
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import FaultChanged, NodeChanged, Signed
from consensus.effects import Broadcast, Compute, Effect, Milestone, Persist, Send, SetTimer
from consensus.events import Boot, Event, Receive, Submit, TimerFired
from consensus.messages import Reply, Request
from scenarios.faults.network import Isolate, Link
from scenarios.faults.process import Crash
from scenarios.schema import LognormalLatency
from tests.unit.simulation.dummies import (
    MS,
    SECOND,
    Dummy,
    Stage,
    links,
    on_timer,
    ping,
    prices,
    quiet,
)

# Who may be there


def test_invalid_node_lists_are_rejected() -> None:
    stage = Stage("ab", clients="c")
    world = stage.world
    with pytest.raises(SimulationError, match='two nodes are called "a"'):
        world.add_node(NodeSpec("a", lambda: Dummy("a", quiet, []), kind="client"))
    with pytest.raises(SimulationError, match="must be added before"):
        world.add_node(NodeSpec("d", lambda: Dummy("d", quiet, []), kind="validator"))
    with pytest.raises(KeyError):
        world.submit(0, "nobody", b"")


def test_message_to_a_party_is_routed_to_its_client() -> None:
    memory: list[Event] = []

    def react(node: Dummy, event: Event) -> list[Effect]:
        if isinstance(event, Boot) and node.id == "bank":
            return [Send("firm", ping("bank", 1)), Send("bank", ping("bank", 2))]
        return []

    stage = Stage(["bank"], react)
    for name, party in (("firm.desk", "firm"), ("bank.desk", "bank")):
        stage.world.add_node(
            NodeSpec(name, partial(Dummy, name, quiet, memory), kind="client", party=party)
        )
    stage.world.run(SECOND)
    assert {name: host.id for name, host in stage.world.network.hosts.items()} == {
        "bank": "bank",  # a node's own name comes before a party's
        "firm.desk": "firm.desk",
        "firm": "firm.desk",
        "bank.desk": "bank.desk",
    }
    assert [e.message.slot()[1] for e in memory if isinstance(e, Receive)] == [1]
    assert [n for _, _, n in stage.received("bank")] == [2]


def test_reply_to_a_party_that_is_also_a_validator_goes_to_its_client() -> None:
    def reply(client: str) -> Reply:
        return Reply(b"chain", 0, "b", 0, client, 1, b"")

    ask = Request(b"chain", 0, "a", 1, b"", b"")

    def react(node: Dummy, event: Event) -> list[Effect]:
        if isinstance(event, Boot) and node.id == "b":
            return [Send("a", reply("a")), Send("a", ping("b"))]
        if isinstance(event, Boot) and node.id == "a.desk":
            return [Send("a", ask)]
        if isinstance(event, Receive) and event.message is ask and node.id == "a":
            return [Send("b", ask)]
        return []

    stage = Stage("ab", react)
    memory: list[Event] = []
    stage.world.add_node(
        NodeSpec("a.desk", partial(Dummy, "a.desk", react, memory), kind="client", party="a")
    )
    stage.listen(Signed)
    stage.world.run(SECOND)
    assert [type(e.message) for e in memory if isinstance(e, Receive)] == [Reply]
    assert len(stage.received("a")) == 1
    # The forwarded request isn't the validator's own, though it bears its name.
    signed = [(r.node, r.type) for r in stage.records if isinstance(r, Signed)]
    assert signed == [("b", "reply"), ("b", "ping"), ("a.desk", "request")]


# When a run ends


def submitter(node: Dummy, event: Event) -> list[Effect]:
    """Each submission is outstanding for 300 ms."""
    if isinstance(event, Submit):
        node.outstanding += 1
        return [SetTimer((event.operation.decode(),), 300 * MS)]
    if isinstance(event, TimerFired):
        node.outstanding -= 1
    return []


def test_a_run_ends_once_everything_is_settled() -> None:
    stage = Stage("ab", {"c": submitter}, clients="c")
    for at_us in (0, 700 * MS):
        stage.world.submit(at_us, "c", b"%d" % at_us)
    stage.world.run(60 * SECOND, stop=stage.world.settled)
    assert stage.world.now_us == SECOND
    assert stage.world.now_us % STOP_CHECK_US == 0


def test_run_waits_for_scheduled_fault_starts_and_ends_but_not_endless_faults() -> None:
    for fault, end_us in (
        (Isolate(at=2 * SECOND, for_=SECOND, node="a"), 3 * SECOND + 0),
        (Isolate(at=2 * SECOND, node="a"), 2 * SECOND),
        (Crash(at=2 * SECOND, for_=SECOND, node="a"), 3 * SECOND),
    ):
        stage = Stage("ab")
        stage.world.add_faults([fault])
        stage.world.run(60 * SECOND, stop=stage.world.settled)
        assert stage.world.now_us == end_us


def test_run_waits_until_running_validators_have_equal_heights() -> None:
    def react(node: Dummy, event: Event) -> list[Effect]:
        if isinstance(event, Boot) and node.id == "a":
            node.height = 5
        if isinstance(event, Boot) and node.id == "b":
            return [SetTimer(("catch-up",), 400 * MS)]
        if isinstance(event, TimerFired):
            node.height = 5
        return []

    stage = Stage("abc", react)
    stage.world.add_faults([Crash(at=1, node="c")])
    stage.world.run(60 * SECOND, stop=stage.world.settled)
    assert stage.world.now_us == 400 * MS


def test_run_waits_until_running_validators_finish_their_view_change() -> None:
    def react(node: Dummy, event: Event) -> list[Effect]:
        node.active = isinstance(event, TimerFired)
        return [SetTimer(("new-view",), 400 * MS)] if isinstance(event, Boot) else []

    stage = Stage("ab", react)
    stage.world.run(60 * SECOND, stop=stage.world.settled)
    assert stage.world.now_us == 400 * MS


def test_running_in_steps_keeps_only_one_stop_check_scheduled() -> None:
    stage = Stage("ab")
    for step in range(10):
        stage.world.run(step * MS, stop=lambda: False)
    assert len(stage.world.scheduler.heap) == 1


def test_send_counters_of_old_messages_are_freed_after_a_stable_checkpoint_or_new_view() -> None:
    sends: list[Effect] = [Broadcast(("b",), ping("a", number)) for number in range(1, 101)]
    timers: dict[str, list[Effect]] = {
        "view": [Broadcast(("b",), ping("a", 0)), Milestone("new-view-entered", 5)],
        "stable": [Milestone("checkpoint-stable", 5, 90)],
    }
    boot: list[Effect] = [*sends, SetTimer(("view",), 1), SetTimer(("stable",), 2)]
    asks: list[Effect] = [
        Send("a", Request(b"chain", 0, "c", number, b"", b"")) for number in range(50)
    ]
    stage = Stage("ab", {"a": on_timer(timers, boot), "c": on_timer({}, asks)}, clients="c")
    a, c = stage.world.hosts[1], stage.world.hosts[3]
    stage.world.run(1)
    assert (len(a.occurrences), len(c.occurrences)) == (101, 50)
    stage.world.run(2)
    assert (len(a.occurrences), len(c.occurrences)) == (10, 0)


@pytest.mark.slow
def test_progress_callback_reports_status_without_changing_the_run() -> None:
    def run(told: list[Progress] | None) -> str:
        stage = lively()
        stage.world.run(SECOND, progress=None if told is None else told.append)
        return stage.recorder.digest()

    told: list[Progress] = []
    assert run(told) == run(None)
    assert told
    assert [p.now_us for p in told] == sorted({p.now_us for p in told})
    assert told[-1].messages > 1000
    assert told[-1].height == 3


# One seed, one run


def chatty(node: Dummy, event: Event) -> list[Effect]:
    """Uses every kind of effect, CPU and disk."""
    node.height = 3
    others = tuple(name for name in "abcde" if name != node.id)
    if isinstance(event, Boot):
        return [SetTimer(("tick", "tock"), MS), Persist("log", "boot")]
    if isinstance(event, TimerFired):
        number = event.now_us // MS
        return [
            Compute(signatures=1),
            Persist("log", number),
            Broadcast(others, ping(node.id, number)),
            SetTimer(("tick", "tock"), 3 * MS),
        ]
    if isinstance(event, Receive) and event.message.slot()[1] % 7 == 0:
        return [
            Compute(verifications=1),
            Send(event.message.sender, ping(node.id, event.message.slot()[1] + 1)),
        ]
    return [Compute(verifications=1)]


def lively(seed: int = 1, recorder: Recorder | None = None) -> Stage:
    stage = Stage(
        "abcde",
        chatty,
        seed=seed,
        network=links(
            latency=LognormalLatency(median=5_000, p99=20_000),
            jitter=100_000,
            loss=10_000,
            duplicate=10_000,
            reorder=10_000,
            bandwidth=10_000_000,
        ),
        cpu=prices(sign=60, verify=150),
        fsync_us=500,
        recorder=recorder,
    )
    stage.world.add_faults(
        [
            Crash(at=200 * MS, for_=100 * MS, node="random:1"),
            Link(at=300 * MS, for_=100 * MS, from_="random:2", loss=300_000, latency=9_000),
        ]
    )
    return stage


@cache
def digest_of(seed: int) -> str:
    stage = lively(seed)
    stage.world.run(SECOND)
    return stage.recorder.digest()


@pytest.mark.slow
def test_another_seed_gives_another_digest() -> None:
    assert digest_of(1) != digest_of(2)


@pytest.mark.slow
def test_the_digest_is_the_same_under_any_hash_seed() -> None:
    script = "from tests.unit.simulation.test_world import digest_of; print(digest_of(1))"
    root = Path(__file__).parents[3]
    outputs = {
        subprocess.run(
            [sys.executable, "-c", script],
            cwd=root,
            env={**os.environ, "PYTHONHASHSEED": seed},
            capture_output=True,
            text=True,
            check=True,
        ).stdout
        for seed in ("0", "4242")
    }
    assert outputs == {digest_of(1) + "\n"}


@pytest.mark.slow
def test_running_in_steps_gives_the_same_digest() -> None:
    stage = lively(1)
    for step in range(101):
        stage.world.run(step * SECOND // 100, stop=lambda: False)
    assert stage.recorder.digest() == digest_of(1)


@pytest.mark.slow
def test_sent_messages_equal_delivered_plus_dropped_plus_in_flight() -> None:
    stage = lively()
    for until_us in (205 * MS, 333 * MS, SECOND):
        stage.world.run(until_us)
        counts = stage.world.messages()
        sent, delivered, dropped = (
            sum(each.values()) for each in (counts.sent, counts.delivered, counts.dropped)
        )
        assert delivered + dropped + counts.in_flight == sent + counts.duplicated
        assert dropped == sum(counts.dropped_by_cause.values())
        assert counts.duplicated
        assert {"loss"} <= counts.dropped_by_cause.keys()
    counts = stage.world.messages()
    assert {"loss", "link", "down"} <= counts.dropped_by_cause.keys()
    # Delivered: handed to a node, or waiting in front of its CPU.
    waiting = sum(host.ingress.waiting for host in stage.world.hosts[1:])
    handed = sum(len(stage.received(name)) for name in "abcde")
    assert handed + waiting == counts.delivered["ping"]


@pytest.mark.slow
def test_fault_records_name_the_affected_nodes() -> None:
    stage = lively()
    stage.listen(FaultChanged, NodeChanged)
    stage.world.run(SECOND)
    began = [r for r in stage.records if isinstance(r, FaultChanged) and r.active]
    assert [(r.index, r.kind, len(r.nodes)) for r in began] == [(0, "crash", 1), (1, "link", 2)]
    [down] = [r for r in stage.records if isinstance(r, NodeChanged) and r.state == "down"]
    assert (down.node,) == began[0].nodes
