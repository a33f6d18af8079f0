"""The model of who can decide, and the rule that it is the only one."""

import ast
from itertools import permutations
from pathlib import Path

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.trace.inability import Inability
from tests.unit.trace.reaches import reach_of

RING = ("ab", "bc", "db", "cd")
HUB = list(permutations("bcd", 2))
"""The cuts that leave only the links of a."""
ALL_LINKS = list(permutations("abcd", 2))
READERS = ("checks", "dashboard", "results", "runs", "simulation", "testing/false_passes", "trace")
"""The packages that judge, show or steer a run."""
CERTAIN, BY_CHANCE, IMPOSSIBLE = (True, True), (False, True), (False, False)


@pytest.mark.parametrize(
    ("reach", "answer"),
    [
        (reach_of("abcd", "pbft").without("a"), CERTAIN),
        (reach_of("abcd", "pbft").without("ab"), IMPOSSIBLE),
        (reach_of("abcd", "pbft", RING), BY_CHANCE),
        (reach_of("abcd", "pbft", HUB), IMPOSSIBLE),
        (reach_of("abcd", "qbft", HUB), IMPOSSIBLE),
        (reach_of("abcd", "qbft", HUB, gossip=True), CERTAIN),
        (reach_of("abcd", "", HUB), BY_CHANCE),
        (reach_of("abcd", "raft", HUB), BY_CHANCE),
        (reach_of("abcd", "raft", [*HUB, "ab", "ca"]), IMPOSSIBLE),
        (reach_of("abcd", "pbft", ["ab"]), CERTAIN),
        (reach_of("abcd", "raft", ["ab"]), BY_CHANCE),
        (reach_of("abcd", "pbft", leaders="a").without("a"), IMPOSSIBLE),
        (replace(reach_of("abcd", "pbft"), unreliable="ab"), BY_CHANCE),
    ],
)
def test_the_answer_depends_on_the_protocols_pattern_of_messages(reach, answer) -> None:
    assert (reach.certain, reach.possible) == answer


@pytest.mark.parametrize(
    ("protocol", "name"),
    [("pbft", "pre-prepare"), ("pbft", "commit"), ("qbft", "prepare"), ("raft", "append-reply")],
)
def test_a_rule_that_drops_a_needed_type_everywhere_leaves_no_block_possible(protocol, name):
    reach = replace(reach_of("abcd", protocol), dropped=[((name,), ALL_LINKS)])
    assert (reach.certain, reach.possible, reach.lost_type) == (False, False, name)


def test_rules_that_are_each_tolerated_can_stop_all_blocks_together() -> None:
    unprepared = ("prepare",), [link for link in ALL_LINKS if link[1] == "a"]
    unheard = ("commit",), [link for link in ALL_LINKS if link[0] in "bc"]
    reach = reach_of("abcd", "qbft")
    assert replace(reach, dropped=[unprepared]).certain
    assert replace(reach, dropped=[unheard]).possible
    assert replace(reach, dropped=[unprepared, unheard]).lost_type == "commit"


def test_a_raft_follower_that_reaches_a_possible_leader_is_not_absent() -> None:
    reach = reach_of("abcd", "raft", ["bc", "cb"]).without("a")
    assert (reach.possible, reach.absent) == (True, {"a": Inability.DOWN})


def test_only_functions_of_the_model_relate_links_to_the_size_of_a_quorum() -> None:
    quorums = {"quorum", "quorum_size"}
    links = {"cut", "_cut", "is_cut", "dead", "dead_at", "dropped", "clique", "blocks_all_messages"}
    root, found = Path(chainsim.__file__).parent, set()
    for path in (path for package in READERS for path in (root / package).rglob("*.py")):
        text = path.read_text(encoding="utf-8")
        if (path.name == "quorums.py" and path.parent.name == "trace") or "quorum" not in text:
            continue
        for function in ast.walk(ast.parse(text)):
            if isinstance(function, ast.FunctionDef):
                used = {
                    getattr(n, "id", None) or getattr(n, "attr", "") for n in ast.walk(function)
                }
                if used & quorums and used & links:
                    found.add(f"{path.stem}.{function.name}")
    assert found == {
        "status.awaits_election",  # counts the followers that a leader really has
        "lanes._disconnected_marks",  # only labels the small sides of a partition
        "margin.quorum_margin",  # only chooses whether to ask the model about each set of failures
    }
