"""No fast path bypasses a subclass: one that only records sees each message and changes nothing."""

from collections import defaultdict

import pytest
from msgspec.structs import replace

from chainsim.runs.build import build
from chainsim.simulation import empty_sample, world
from chainsim.testing.random_scenarios.generator import draw_scenario, generate, validated
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Agreed
from consensus.events import Receive
from consensus.messages import FetchProof, Request
from consensus.pbft.replica import Replica as Pbft
from consensus.qbft.replica import Replica as Qbft
from consensus.raft.replica import Replica as Raft
from nodes.entry import EntryRequest
from nodes.proof_server import QUESTIONS
from nodes.validator import Validator
from scenarios.loader import load_text
from scenarios.support.rng import Stream
from tests.cases import sized

pytestmark = pytest.mark.slow

QUERIES = (Request, EntryRequest, FetchProof, *QUESTIONS)
"""The messages that a validator may answer from its ledger, without its replica."""
SEEDS = {"pbft": (1, 6, 13, 14), "qbft": (4, 10, 0, 8), "besu": (3, 1), "raft": (1, 2, 3, 5)}
seen = defaultdict(list)


def note(log, node, event):
    if isinstance(event, Receive) and not isinstance(event.message, QUERIES):
        log[node].append((event.now_us, event.message.digest_bytes))


class Records:
    def __init__(self, environment):
        super().__init__(environment)
        self.name = environment.id

    def handle(self, event):
        note(seen, self.name, event)
        return super().handle(event)


class RecordingPbft(Records, Pbft):
    DECLARATION = Pbft.DECLARATION


class RecordingQbft(Records, Qbft):
    DECLARATION = Qbft.DECLARATION


class RecordingRaft(Records, Raft):
    DECLARATION = Raft.DECLARATION


def chain_of(scenario, *, plain):
    return [block.header for block in build(scenario, plain=plain).run().chain]


def taken_and_chain(scenario):
    """The messages that the shipped validators take from their queues, through ``handle``."""
    taken, handle = defaultdict(list), Validator.handle

    def noting(validator, event):
        note(taken, validator.id, event)
        return handle(validator, event)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Validator, "handle", noting)
        return taken, chain_of(scenario, plain=True)


def generated(protocol, seed):
    if protocol == "besu":
        return generate(seed, besu=True)
    if protocol == "raft":
        return validated(draw_scenario(Stream(seed, "generator"), ("raft",)))
    return generate(seed)


def with_replica(scenario, name):
    consensus = replace(scenario.consensus, protocol=f"{__name__}:{name}")
    return replace(scenario, consensus=consensus)


@pytest.mark.parametrize(
    ("protocol", "seed"),
    [(protocol, seed) for protocol, seeds in SEEDS.items() for seed in sized(seeds[:1], seeds)],
)
def test_a_recording_subclass_sees_every_message_and_gives_the_same_chain(
    protocol, seed, monkeypatch
):
    monkeypatch.setattr(world, "MIN_LOOK_AHEAD_NODES", 1)
    scenario = generated(protocol, seed)
    assert scenario.consensus.protocol == protocol.replace("besu", "qbft")
    taken, chain = taken_and_chain(scenario)
    seen.clear()
    recording = with_replica(scenario, f"Recording{scenario.consensus.protocol.title()}")
    assert chain_of(recording, plain=False) == chain != []
    assert seen == taken != {}


HOUR = """
schema = 6
name = "hour"
calendar.day = "20s"
duration = "1h"
ends_with_work = true
validators = 4
genesis.include = "cash"
consensus.signatures = "fast"
workload = [
  { kind = "transfers", arrivals = "even", rate = "1/s", start = "15010ms", stop = "16s" },
]
"""


def test_a_subclass_gets_the_votes_of_every_empty_block(monkeypatch):
    monkeypatch.setattr(empty_sample, "SAMPLES_BEFORE", 0)
    scenario = load_text(HOUR + 'consensus.protocol = "besu"')

    def blocks_without_votes(of):
        recorder, agreed = Recorder(), []
        recorder.subscribe(Agreed, agreed.append)
        build(of, recorder).run()
        return agreed

    assert blocks_without_votes(scenario)
    assert not blocks_without_votes(with_replica(scenario, "RecordingQbft"))
