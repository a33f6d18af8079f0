"""The etcd adapter keeps the library's contract. The tests talk to it directly, without a world."""

import json
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any

import pytest

from tests.etcd import adapter, needs_etcd

pytestmark = [pytest.mark.slow, needs_etcd]

PEERS = ("a", "b", "c")
TIMEOUT_US = 300_000
Effect = dict[str, Any]


class Cluster:
    """Three instances with instant disks, whose messages are delivered on request."""

    def __init__(self, child: subprocess.Popen[str]) -> None:
        self._child = child
        self.now_us = 0
        self.due_us: dict[str, int] = {}
        self.queue: list[tuple[str, Effect]] = []
        self.effects: list[Effect] = []
        for seed, node in enumerate(PEERS):
            self.event(node, "boot", id=node, peers=PEERS, seed=seed, timeout_us=TIMEOUT_US)

    def event(self, node: str, type_: str, **fields: Any) -> None:
        line = {"type": type_, "instance": PEERS.index(node), "now_us": self.now_us, **fields}
        print(json.dumps(line), file=self._child.stdin, flush=True)
        effects = json.loads(self._child.stdout.readline())
        self.effects += effects
        for effect in effects:
            assert effect["type"] != "panic", effect
            if effect["type"] == "timer":
                self.due_us[node] = self.now_us + effect["after_us"]
            elif effect["type"] == "send":
                self.queue.append((node, effect))
        if any(effect["type"] == "sync" for effect in effects):
            self.event(node, "synced")

    def fire(self, node: str) -> None:
        self.now_us = self.due_us[node]
        self.event(node, "timer")

    def deliver(self, lose: Callable[[Effect], bool] = lambda _: False) -> list[Effect]:
        """Deliver messages until there are none; returns them all, lost ones included."""
        sent = []
        while self.queue:
            sender, message = self.queue.pop(0)
            sent.append(message)
            if not lose(message):
                self.event(message["to"], "receive", data=message["data"], **{"from": sender})
        return sent

    def decide_without_c(self, count: int) -> None:
        """Elect a, and decide entries that c never hears of."""
        self.fire("a")
        for number in range(count + 1):
            self.deliver(lambda message: message["to"] == "c")
            self.event("a", "submit", token=f"token-{number}")
        self.deliver(lambda message: message["to"] == "c")

    def heartbeat(self, lose: Callable[[Effect], bool]) -> list[Effect]:
        """The messages to c that follow a's next heartbeat."""
        self.fire("a")
        return [message for message in self.deliver(lose) if message["to"] == "c"]


@pytest.fixture
def start() -> Iterator[Callable[..., Cluster]]:
    with ExitStack() as stack:

        def started(*options: str) -> Cluster:
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
            return Cluster(stack.enter_context(subprocess.Popen([adapter(), *options], **pipes)))

        yield started


def kinds(messages: list[Effect]) -> list[str]:
    return [message["kind"] for message in messages]


def is_snapshot(message: Effect) -> bool:
    return message["kind"] == "MsgSnap"


def test_snapshot_is_sent_again_only_after_its_connection_was_reset(start) -> None:
    cluster = start("-snapshot-every", "2")
    cluster.decide_without_c(8)
    first = cluster.heartbeat(is_snapshot)[-1]
    assert (first["kind"], first["term"], first["index"]) == ("MsgSnap", 1, 8)
    assert kinds(cluster.heartbeat(is_snapshot)) == ["MsgHeartbeat"]
    cluster.event("a", "link", peer="c", up=False)
    cluster.event("a", "link", peer="c", up=True)
    # After SnapshotFinish, raft would first probe with a MsgApp behind the snapshot.
    assert kinds(cluster.heartbeat(is_snapshot)) == ["MsgHeartbeat", "MsgSnap"]


def test_confirmed_snapshot_is_followed_by_entries(start) -> None:
    cluster = start("-snapshot-every", "2")
    cluster.decide_without_c(8)

    def is_reply(message: Effect) -> bool:
        return message["kind"] == "MsgAppResp"

    assert kinds(cluster.heartbeat(is_reply))[-1] == "MsgSnap"
    last = cluster.heartbeat(is_reply)[-1]
    assert (last["kind"], last["index"]) == ("MsgApp", 8)


def test_leader_sends_an_entry_before_its_sync_and_the_follower_replies_after_it(start) -> None:
    cluster = start()
    cluster.decide_without_c(0)
    cluster.effects.clear()
    cluster.event("a", "submit", token="last")
    cluster.deliver(lambda message: message["to"] == "c")
    steps = [it.get("kind", it["type"]) for it in cluster.effects if it["type"] in ("send", "sync")]
    assert steps[:4] == ["MsgApp", "sync", "sync", "MsgAppResp"]


def test_resumed_follower_counts_one_tick_for_its_pause_and_campaigns_a_timeout_later(
    start,
) -> None:
    cluster = start()
    timeout_us, tick_us = cluster.due_us["a"], TIMEOUT_US // 60
    cluster.now_us = resumed_us = 10_000_000
    cluster.event("a", "timer")
    while not cluster.queue:
        cluster.fire("a")
    assert cluster.queue[0][1]["kind"] == "MsgPreVote"
    assert cluster.now_us == resumed_us + timeout_us - tick_us


def test_follower_whose_timers_are_always_late_still_campaigns(start) -> None:
    cluster = start()
    while not cluster.queue:
        cluster.now_us = cluster.due_us["a"] + TIMEOUT_US // 60
        cluster.event("a", "timer")
    assert cluster.now_us <= 3 * TIMEOUT_US


@pytest.mark.parametrize(("every", "compacts"), [("0", False), ("1", True)])
def test_log_is_compacted_unless_the_interval_is_zero(start, every: str, compacts: bool) -> None:
    cluster = start("-snapshot-every", every)
    cluster.decide_without_c(3)
    decided = [it for it in cluster.effects if it["type"] == "decide"]
    assert (decided[-1]["index"], decided[-1]["digest"]) == (5, "term 1")
    assert any(effect["type"] == "replace" for effect in cluster.effects) == compacts
