"""A user's replica may copy, hash or keep asking ``Environment.observers``."""

import copy

import pytest
from msgspec.structs import replace

import chainsim
from consensus.pbft.replica import Replica
from consensus.replica_state.observers import Observers

pytestmark = pytest.mark.slow


def nobody(node):
    return False


class Extends(Replica):
    def __init__(self, environment):
        super().__init__(replace(environment, observers=environment.observers | {"auditor"}))


class KnowsOnlyItsCopy(Replica):
    def __init__(self, environment):
        hash(environment.observers)
        observers = set(environment.observers)
        super().__init__(replace(environment, observers=observers, is_candidate=nobody))


class AsksEachTime(Replica):
    def __init__(self, environment):
        super().__init__(replace(environment, is_candidate=nobody))


TYPED = {"typed": True, "wait": False}


def admission(replica, style, **settings):
    return chainsim.run(
        {
            "extends": "programme",
            "name": "own-observers",
            "replace": ["workload", "expect", "steps"],
            "consensus": {"protocol": f"{__name__}:{replica.__name__}", "signatures": "fast"},
            "steps": [{"at": "2s", "admit": "exchange-c"} | style],
        }
        | settings
    )


@pytest.mark.parametrize(
    ("replica", "style"),
    [(Extends, {}), (Extends, TYPED), (KnowsOnlyItsCopy, {}), (AsksEachTime, TYPED)],
)
def test_admit_seats_a_newcomer_however_the_replica_reads_its_observers(replica, style):
    run = admission(replica, style)
    run.check()
    assert [row.got for row in run.summary.expectations if row.subject == "verb"] == ["OK"]


def test_observers_follow_the_host_but_keep_their_hash_and_their_copies():
    current = {"auditor"}
    observers = Observers(current, expected=["planned"])
    before, copied = hash(observers), copy.deepcopy(observers)
    current.add("typed")
    assert ("typed" in observers, "planned" in observers) == (True, False)
    assert list(observers) == ["auditor", "planned", "typed"]
    assert (hash(observers), copied) == (before, {"auditor", "planned"})
