"""Subscribers that take records in any order get the same ones, without slowing the run."""

from collections import Counter
from typing import NamedTuple

import pytest
from msgspec.structs import replace

from chainsim.runs.build import build
from chainsim.simulation import world
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import MessageMoved, Record, Worked
from scenarios.loader import load_text
from scenarios.schema import Scenario

pytestmark = pytest.mark.slow

NETWORK = """
schema = 6
name = "watched"
duration = "3s"
validators = 7
workload = [{ kind = "requests", rate = "20/s", start = "50ms", stop = "500ms" }]
"""
CRASH = 'faults = [{ kind = "crash", node = "v2", at = "105ms", for = "200ms" }]'
SLOW = 'faults = [{ kind = "slow", node = "v2", factor = 3, at = "105ms", for = "200ms" }]'


@pytest.fixture(autouse=True)
def _few_validators_look_ahead_too(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(world, "MIN_LOOK_AHEAD_NODES", 1)


class Watched(NamedTuple):
    digest: str
    events: int
    records: list[Record]


def watched(scenario: Scenario, *, in_order: bool) -> Watched:
    recorder, records = Recorder(), list[Record]()
    sent_us: dict[int, int] = {}

    def on_message(record: MessageMoved) -> None:
        """Replaces the flight's number, which depends on the fast paths, by its time of sending."""
        if record.what == "sent":
            sent_us[record.flight] = record.at_us
        records.append(replace(record, flight=sent_us[record.flight], message=None))

    recorder.subscribe(MessageMoved, on_message, in_order=in_order)
    recorder.subscribe(Worked, records.append, in_order=in_order)
    simulation = build(scenario, recorder)
    return Watched(simulation.run().digest, simulation.world.events, records)


@pytest.mark.parametrize(
    "more",
    [
        "",
        CRASH,
        SLOW,
        'consensus.protocol = "qbft"',
        'consensus.protocol = "raft"',
        'network.transport = "tcp"',
        'network.loss = "5%"',
    ],
)
def test_records_are_the_same_in_any_order(more: str) -> None:
    scenario = load_text(NETWORK + more, "watched")
    ordered, early = (watched(scenario, in_order=in_order) for in_order in (True, False))
    assert early.digest == ordered.digest
    assert Counter(early.records) == Counter(ordered.records) != Counter()


def test_subscriber_without_order_adds_no_events_to_a_run() -> None:
    scenario = load_text(NETWORK, "watched")
    unwatched = build(scenario)
    unwatched.run()
    ordered, early = (watched(scenario, in_order=in_order) for in_order in (True, False))
    assert early.events == unwatched.world.events < ordered.events
