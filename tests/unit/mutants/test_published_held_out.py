"""A schedule for each bug of ``tests/mutants/published_held_out.py``."""

from pathlib import Path

import pytest

from chainsim.examples.tendermint import NIL
from consensus.events import TimerFired
from consensus.raft.leader import HEARTBEAT
from tests.mutants.published_bugs import Bug
from tests.mutants.published_held_out import BUGS
from tests.unit.mutants.bench import Raft, Tendermint, outcomes


def commit_beyond_match() -> Raft:
    net = Raft()
    net.start_with_unreplicated_request()
    net.elect("b", "c")
    net.exchange("b", "c")  # another entry 2 is committed
    net.reset("a", "b")
    net.handle("b", TimerFired(0, HEARTBEAT))
    net.exchange("b", "a")
    return net


def longest_log_wins() -> Raft:
    net = Raft()
    net.start_with_unreplicated_request()
    net.elect("b", "c")
    net.exchange("b", "c")  # another entry 2 is committed
    net.elect("a", "c")
    net.exchange("a", "c")
    return net


def unproven_valid_round(file: str) -> Tendermint:
    net = Tendermint(file, byzantine="b")
    net.handle("a", type="submit", token="x")
    net.sign("ac", 0, "prevote", "0:x")
    net.exchange("ac")  # both lock x
    net.sign("a", 0, "precommit", "0:x")  # a decides x
    net.sign("c", 0, "precommit", NIL)
    net.handle("c", type="timer", name="precommit")
    net.sign("cd", 1, "propose", "1:y", valid_round=0)
    net.sign("cd", 1, "prevote", "1:y")
    net.sign("cd", 1, "precommit", "1:y")
    net.exchange("cd")
    net.heal()
    return net


def mixed_commit(file: str) -> Tendermint:
    net = Tendermint(file, byzantine="d")
    net.handle("a", type="submit", token="x")
    net.sign("c", 0, "precommit", "0:y")
    net.heal()
    return net


def second_vote_in_a_round(file: str) -> Tendermint:
    net = Tendermint(file, byzantine="a")
    net.sign("bc", 0, "propose", "0:x")
    net.sign("cd", 0, "propose", "0:y")
    net.sign("bc", 0, "prevote", "0:x")
    net.sign("b", 0, "precommit", "0:x")
    net.deliver("b", "c")
    net.deliver("c", "b")  # b decides x
    net.sign("cd", 0, "prevote", "0:y")
    net.sign("cd", 0, "precommit", "0:y")
    net.exchange("cd")
    net.heal()
    return net


SCRIPTS = {
    "commit-beyond-match": commit_beyond_match,
    "longest-log-wins": longest_log_wins,
    "unproven-valid-round": unproven_valid_round,
    "mixed-commit": mixed_commit,
    "second-vote-in-a-round": second_vote_in_a_round,
}


@pytest.mark.parametrize("bug", BUGS)
def test_scripted_schedule_violates_its_property_only_with_the_published_bug(
    bug: Bug, tmp_path: Path
) -> None:
    assert outcomes(bug, SCRIPTS[bug.name], tmp_path) == (set(), {bug.breaks})
