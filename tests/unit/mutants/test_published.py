"""A schedule for each bug of ``tests/mutants/published.py``."""

from pathlib import Path

import pytest

from chainsim.examples.tendermint import NIL
from tests.mutants.published import BUGS
from tests.mutants.published_bugs import Bug
from tests.unit.mutants.bench import Raft, Tendermint, outcomes


def figure_8() -> Raft:
    net = Raft()
    net.start_with_unreplicated_request()
    net.elect("c", "b")  # only c has entry 2 of term 2
    net.elect("a", "b")
    net.exchange("a", "b", 2)  # b rejects the probe, then acknowledges entry 2 of term 1
    net.elect("c", "b")
    net.exchange("c", "b")
    return net


def volatile_vote() -> Raft:
    net = Raft()
    net.time_out("a")
    net.time_out("c")
    net.deliver("c", "a")  # a grants a pre-vote, which is delayed
    net.exchange("a", "b", 2)  # a leads term 1
    net.restart("b")
    net.deliver("a", "c", 2)  # c stands in term 1
    net.exchange("c", "b")
    return net


def stale_vote() -> Raft:
    net = Raft()
    net.time_out("a")
    net.exchange("a", "b", 1)
    net.deliver("a", "b")  # b votes for a in term 1; the vote is delayed
    net.deliver("a", "c")
    net.reset("a", "c")
    net.time_out("a")
    net.exchange("a", "c", 1)  # a stands in term 2
    net.time_out("b")
    net.exchange("b", "c", 2)  # b leads term 2
    net.deliver("b", "a")
    return net


def round_skip_counts_messages(file: str) -> Tendermint:
    net = Tendermint(file, byzantine="d")
    net.handle("a", type="submit", token="x")
    for step in ("prevote", "precommit"):
        net.sign("abc", 1003, step, NIL)  # d leads this round, whose time-outs are very long
    net.heal()
    return net


def conflicting_vote_dropped(file: str) -> Tendermint:
    net = Tendermint(file, byzantine="d")
    net.handle("a", type="submit", token="x")
    for step in ("prevote", "precommit"):
        net.sign("ab", 0, step, "0:x")
        net.sign("c", 0, step, NIL)
    net.exchange("ab")  # both decide x
    for sender in "ab":
        net.links[sender, "c"].clear()
    net.heal()
    return net


SCRIPTS = {
    "figure-8": figure_8,
    "volatile-vote": volatile_vote,
    "stale-vote": stale_vote,
    "round-skip-counts-messages": round_skip_counts_messages,
    "conflicting-vote-dropped": conflicting_vote_dropped,
}


@pytest.mark.parametrize("bug", BUGS, ids=lambda bug: bug.name)
def test_scripted_schedule_violates_its_property_only_with_the_published_bug(
    bug: Bug, tmp_path: Path
) -> None:
    assert outcomes(bug, SCRIPTS[bug.name], tmp_path) == (set(), {bug.breaks})
