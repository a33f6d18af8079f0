"""The kernel allows exactly what the manual's model allows."""

from dataclasses import dataclass

import pytest

from chainsim.users_protocols.external import ChildFailure
from tests.unit.protocols.protocol_run.bench import (
    Ordered,
    Ping,
    Recorder,
    Signing,
    act,
    node,
    started,
)


def promise(self):
    self.store("promise")
    self.send("n2", Ping(1))


def failures(kernel):
    return [check.name for check in kernel.judge.results() if not check.ok]


@pytest.mark.parametrize(
    ("actions", "records", "sent"),
    [(0, [], 0), (1, [], 0), (2, [], 0), (3, ["promise"], 0), (4, ["promise"], 1)],
)
def test_a_crash_falls_between_write_sync_and_send_and_keeps_only_what_is_durable(
    actions, records, sent
):
    with started(Recorder) as kernel:
        assert len(act(kernel, "n1", promise, crash_after=actions)) == sent
        assert kernel.processes["n1"].instance is None
        kernel.restart(kernel.processes["n1"])
        assert node(kernel, "n1").records == records


def test_a_message_waits_for_a_slow_disk_unless_it_is_told_not_to():
    def both(self):
        promise(self)
        self.send("n2", Ping(2), wait=False)

    with started(Recorder) as kernel:
        n1 = kernel.processes["n1"]
        kernel.slow_down(n1)
        assert [it.round for it in act(kernel, "n1", both)] == [2]
        assert kernel.sync(n1)
        assert [it.round for it in kernel.sent] == [2, 1]
        assert not kernel.sync(n1)


@pytest.mark.parametrize(("torn", "records"), [(0, ["a"]), (1, ["a", "b"]), (2, ["c"])])
def test_a_restart_keeps_durable_records_and_a_torn_prefix_of_the_others(torn, records):
    with started(Recorder) as kernel:
        act(kernel, "n1", lambda self: self.store("a"))
        kernel.slow_down(kernel.processes["n1"])
        act(kernel, "n1", lambda self: self.store("b"))
        act(kernel, "n1", lambda self: self.store("c", replace=True))
        kernel.restart(kernel.processes["n1"], torn)
        assert node(kernel, "n1").records == records


@pytest.mark.parametrize(("crash_after", "decided"), [(None, 1), (1, 0)])
def test_a_crash_right_after_a_decision_lowers_last_decided(crash_after, decided):
    with started(Recorder) as kernel:
        act(kernel, "n1", lambda self: self.decide(1, self.token), crash_after)
        kernel.restart(kernel.processes["n1"])
        assert node(kernel, "n1").last_decided == decided
        assert len(kernel.log) == 1


def test_only_a_byzantine_node_can_lose_its_disk():
    with started(Signing, ("n1",)) as kernel:
        for name, is_possible, records in (("n1", True, []), ("n2", False, ["promise"])):
            act(kernel, name, promise)
            assert kernel.restart(kernel.processes[name], amnesia=True) is is_possible
            kernel.restart(kernel.processes[name])
            assert node(kernel, name).records == records


def test_a_datagram_reaches_only_its_receivers_but_in_any_order_and_again():
    with started(Recorder) as kernel:
        first, second = act(kernel, "n1", lambda self: [self.send("n2", Ping(it)) for it in (1, 2)])
        assert not kernel.deliver(kernel.processes["n3"], first)
        for message in (second, first, first):
            assert kernel.deliver(kernel.processes["n2"], message)
        assert [message.round for _, message in node(kernel, "n2").heard] == [2, 1, 1]


def test_an_ordered_link_delivers_earlier_messages_first_and_none_twice():
    with started(Ordered) as kernel:
        first, second = act(kernel, "n1", lambda self: [self.send("n2", Ping(it)) for it in (1, 2)])
        node(kernel, "n2").heard.clear()
        assert kernel.deliver(kernel.processes["n2"], second)
        assert not kernel.deliver(kernel.processes["n2"], first)
        assert node(kernel, "n2").heard == [("n1", Ping(1)), ("n1", Ping(2))]


@pytest.mark.parametrize("step", ["reset", "restart"])
def test_an_ordered_link_loses_a_message_only_when_its_receiver_hears_of_a_reset(step):
    with started(Ordered) as kernel:
        n1, n2 = kernel.processes["n1"], kernel.processes["n2"]
        [lost] = act(kernel, "n1", lambda self: self.send("n2", Ping(1)))
        node(kernel, "n2").heard.clear()
        assert kernel.reset(n1, n2) if step == "reset" else kernel.restart(n1)
        assert not kernel.deliver(n2, lost)
        [later] = act(kernel, "n1", lambda self: self.send("n2", Ping(2)))
        assert kernel.deliver(n2, later)
        assert node(kernel, "n2").heard == [("n1", False), ("n1", True), ("n1", Ping(2))]


@dataclass(frozen=True)
class Bag:
    items: list


def test_nodes_and_disks_share_no_mutable_part_of_a_frozen_message():
    def share(self):
        bag = Bag([1])
        self.store(bag)
        self.send(self.others, bag)
        bag.items.append("sender")

    with started(Recorder) as kernel:
        [message] = act(kernel, "n1", share)
        kernel.deliver(kernel.processes["n2"], message)
        node(kernel, "n2").heard[0][1].items.append("receiver")
        kernel.deliver(kernel.processes["n3"], message)
        kernel.restart(kernel.processes["n1"])
        assert node(kernel, "n3").heard == [("n1", Bag([1]))]
        assert node(kernel, "n1").records == [Bag([1])]


def test_a_timer_expires_once_never_early_and_after_those_that_are_due_before_it():
    def start(self):
        for name, after_us in (("late", 30), ("early", 10), ("cancelled", 20), ("last", 40)):
            self.set_timer(name, after_us)
        self.cancel_timer("cancelled")

    with started(Recorder) as kernel:
        n1 = kernel.processes["n1"]
        act(kernel, "n1", start)
        assert kernel.fire(n1, "late")
        assert node(kernel, "n1").heard == [("early", 10), ("late", 30)]
        assert not kernel.fire(n1, "late")
        kernel.restart(n1)
        assert not kernel.fire(n1, "last")


def test_a_protocol_without_a_mempool_never_gets_a_token_twice():
    with started(Recorder) as kernel:
        assert kernel.submit(kernel.processes["n1"], 1)
        assert not kernel.submit(kernel.processes["n2"], 1)


def test_an_ordered_link_delivers_nothing_after_the_message_that_halts_its_receiver(monkeypatch):
    monkeypatch.setattr(Ordered, "on_message", lambda self, *_: self.adopt_snapshot(1))
    with started(Ordered) as kernel:
        _, second = act(kernel, "n1", lambda self: [self.send("n2", Ping(it)) for it in (1, 2)])
        assert kernel.deliver(kernel.processes["n2"], second)
        assert (failures(kernel), kernel.deliveries, len(kernel.taken)) == (["validity"], 1, 2)


def test_a_snapshot_takes_the_decisions_of_others():
    with started(Recorder) as kernel:
        act(kernel, "n1", lambda self: self.decide(1, self.token))
        act(kernel, "n2", lambda self: (self.adopt_snapshot(1), self.decide(2, None)))
        assert (failures(kernel), len(kernel.log)) == ([], 2)


@pytest.mark.parametrize(("parent", "violated"), [("a", []), ("b", ["agreement"])])
def test_a_node_that_switches_branches_is_caught_by_its_parent(parent, violated):
    with started(Recorder) as kernel:
        act(kernel, "n1", lambda self: self.decide(1, None, block="a", parent="genesis"))
        act(kernel, "n1", lambda self: self.decide(2, None, block="c", parent=parent))
        assert failures(kernel) == violated


class Watched(Recorder):
    @classmethod
    def invariant(cls, nodes):
        assert not any(node.heard for node in nodes), "a node has heard something"


def test_the_invariant_is_tested_after_a_message_that_a_node_sends_itself():
    with started(Watched) as kernel:
        act(kernel, "n1", lambda self: self.send("n1", Ping(1)))
        assert failures(kernel) == ["invariant"]


def test_an_exception_fails_the_run_at_an_honest_node_and_silences_a_byzantine_one():
    with started(Signing, ("n1",)) as kernel:
        act(kernel, "n1", lambda self: 1 / 0)
        assert kernel.processes["n1"].instance is None
        with pytest.raises(ChildFailure, match=r"ZeroDivisionError at node n2(.|\n)*test_kernel"):
            act(kernel, "n2", lambda self: 1 / 0)


class Shares(Recorder):
    seen = []  # noqa: RUF012


def test_state_in_the_class_is_refused():
    with pytest.raises(ChildFailure, match=r"changed Shares\.seen"), started(Shares) as kernel:
        act(kernel, "n1", lambda self: self.seen.append(1))


@pytest.mark.parametrize(
    ("limit", "busy"),
    [
        ("MAX_ACTIONS", lambda self: [self.note(number) for number in range(60)]),
        ("MAX_KEPT_BYTES", lambda self: self.send("n2", "x" * 45)),
    ],
)
def test_a_run_is_spent_by_work_that_breaks_no_limit_of_a_node(monkeypatch, limit, busy):
    monkeypatch.setattr(f"chainsim.users_protocols.protocol_run.cluster.{limit}", 100)
    with started(Recorder) as kernel:
        act(kernel, "n1", busy)
        assert not kernel.is_spent
        act(kernel, "n1", busy)
        assert kernel.is_spent


@pytest.mark.slow
def test_an_endless_handler_is_ended(monkeypatch):
    def loop(self):
        while True:
            pass

    monkeypatch.setenv("CHAINSIM_EXEC_TIMEOUT", "0.05")
    with pytest.raises(ChildFailure, match="Look for a loop"), started(Recorder) as kernel:
        act(kernel, "n1", loop)
