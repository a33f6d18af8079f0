"""The quorum margin and connectivity under crashes and cut links."""

import pytest

from chainsim.dashboard.model.margin import Margin, quorum_margin
from chainsim.trace.link_graph import groups
from tests.unit.trace.reaches import reach_of

SEVEN = "abcdefg"
"""Seven validators: the quorum is 5."""


def cut(one: str, other: str) -> set[tuple[str, str]]:
    """All links between two groups, in both directions."""
    return {(x, y) for x in one for y in other} | {(y, x) for x in one for y in other}


def margin(running: str, dead: set[tuple[str, str]]) -> Margin:
    return quorum_margin(reach_of(SEVEN, "pbft", dead).without(set(SEVEN) - set(running)))


def test_seven_healthy_validators_have_a_margin_of_three() -> None:
    found = margin("abcdefg", set())
    assert (found.more, found.quorum, found.missing, found.halted) == (3, 5, (), False)
    assert found.critical == ()


def test_each_failed_validator_lowers_the_margin_by_one() -> None:
    assert margin("abcdef", set()).more == 2
    assert margin("abcde", set()).more == 1
    halted = margin("abcd", set())
    assert (halted.more, halted.halted, halted.missing) == (0, True, ("e", "f", "g"))
    assert halted.short == 1


def test_partitioned_minority_is_excluded_from_the_margin() -> None:
    found = margin("abcdefg", cut("abcde", "fg"))
    assert (found.more, found.taking_part, found.missing) == (1, tuple("abcde"), ("f", "g"))


def test_partition_without_a_quorum_halts_the_network() -> None:
    found = margin("abcdefg", cut("abcd", "efg"))
    assert (found.halted, found.missing, found.short) == (True, ("e", "f", "g"), 1)


def test_validator_with_only_one_way_links_is_excluded_from_the_margin() -> None:
    deaf = {(other, "a") for other in "bcdefg"}
    assert margin("abcdefg", deaf).missing == ("a",)
    mute = {("a", other) for other in "bcdefg"}
    assert margin("abcdefg", mute).missing == ("a",)


def test_bridged_partition_counts_only_the_side_with_a_quorum() -> None:
    # d and e reach all nodes, but abc and fg can't reach each other.
    found = margin("abcdefg", cut("abc", "fg"))
    assert (found.taking_part, found.more) == (tuple("abcde"), 1)


def test_one_cut_link_lowers_the_margin_without_excluding_a_validator() -> None:
    # If two other nodes fail, each end of the cut link hears only four of the remaining five.
    found = margin("abcdefg", cut("a", "b"))
    assert (found.more, found.taking_part) == (2, tuple("abcdefg"))
    # With six running, every node except the ends of the cut link is critical.
    found = margin("abcdef", cut("a", "b"))
    assert (found.more, found.critical) == (1, tuple("cdef"))


@pytest.mark.parametrize(
    ("lines", "wanted"),
    [
        (set(), ("abcdefg",)),
        (cut("abcde", "fg"), ("abcde", "fg")),
        (cut("abc", "defg") | cut("de", "fg"), ("abc", "de", "fg")),
    ],
)
def test_connected_groups_are_listed_from_the_largest(
    lines: set[tuple[str, str]], wanted: tuple[str, ...]
) -> None:
    found = groups("abcdefg", lines, "abcdefg")
    assert found == tuple(tuple(group) for group in wanted)
