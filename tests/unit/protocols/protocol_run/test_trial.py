"""A trial shows what a node would do, and leaves no mark on the run."""

from collections import defaultdict
from threading import Lock
from types import SimpleNamespace

import pytest

from chainsim.users_protocols.protocol_run.trial import Trial, snapshot_node
from tests.unit.protocols.protocol_run.bench import Ping, Recorder, act, node, started


class Counting(Recorder):
    """Stores, announces and decides the number of pings that it has got."""

    def on_boot(self, records):
        super().on_boot(records)
        self.set_timer("idle", 5)

    def on_message(self, sender, message):
        super().on_message(sender, message)
        if message == Ping(0):
            raise ValueError("a bad ping")
        if sender != self.id:
            self.records.append(len(self.records) + 1)
            self.store(len(self.records))
            self.send(self.peers, Ping(len(self.records)))
            self.decide(len(self.records), None, block=message)

    def on_timer(self, name):
        self.send(self.others, Ping(self.now_us))


@pytest.fixture
def kernel():
    with started(Counting) as kernel:
        yield kernel


def ping(kernel, round_=1):
    [message] = act(kernel, "n2", lambda self: self.send("n1", Ping(round_)))
    return message


def trial_of(kernel):
    process = kernel.processes["n1"]
    return Trial(kernel, process, snapshot_node(process))


def test_a_trial_does_what_the_step_then_does_and_changes_nothing(kernel):
    n1, message = kernel.processes["n1"], ping(kernel)
    before = kernel.events, len(kernel.sent), len(kernel.taken)
    trial = trial_of(kernel)
    trial.receive(message)
    assert (kernel.events, len(kernel.sent), len(kernel.taken)) == before
    assert (node(kernel, "n1").heard, n1.disk.records, kernel.log) == ([], [], {})

    kernel.deliver(n1, message)
    assert [it.payload for it in trial.sent] == [it.payload for it in kernel.sent[before[1] :]]
    assert [it.data for it in trial.writes] == n1.disk.records
    assert [it.index for it in trial.decisions] == list(kernel.log) == [1]


def test_a_copy_restarts_from_the_disk_with_its_own_writes(kernel):
    message = ping(kernel)
    kernel.deliver(kernel.processes["n1"], message)
    trial = trial_of(kernel)
    trial.receive(message)
    trial.restart()
    trial.receive(message)
    trial.expire(late_us=70)
    assert [it.round for it in trial.sent] == [2, 3, 70]


def test_an_exception_in_a_trial_fails_only_the_trial(kernel):
    trial = trial_of(kernel)
    trial.receive(ping(kernel, 0))
    assert trial.has_failed
    assert kernel.deliver(kernel.processes["n1"], ping(kernel))


def test_a_node_that_holds_a_lambda_has_no_image_and_keeps_working(kernel):
    node(kernel, "n1").key = lambda: None
    assert snapshot_node(kernel.processes["n1"]) is None
    kernel.deliver(kernel.processes["n1"], ping(kernel))
    assert list(kernel.log) == [1]


@pytest.mark.parametrize(
    ("part", "path"),
    [
        (defaultdict(lambda: 0), ".default_factory (function)"),
        ({"n2": [1, SimpleNamespace(guard=Lock())]}, "[...][...].guard (lock)"),
    ],
)
def test_a_nested_uncopyable_attribute_is_named_and_a_back_reference_is_not(kernel, part, path):
    node(kernel, "n1").library = SimpleNamespace(owner=node(kernel, "n1"), part=part)
    assert snapshot_node(kernel.processes["n1"]) is None
    assert kernel.processes["n1"].uncopyable == f"self.library.part{path}"


class Unloadable:
    def __reduce__(self):
        return int, ("no number",)


def test_an_attribute_that_pickle_writes_but_cannot_read_is_named(kernel):
    node(kernel, "n1").proxy = Unloadable()
    trial_of(kernel).receive(ping(kernel))
    assert kernel.processes["n1"].uncopyable == "self.proxy (Unloadable)"
