"""The shortening of lists of names."""

from scenarios.support.short_lists import capped, join_capped


def test_a_list_is_cut_only_above_its_limit():
    assert capped("abc", 3) == ["a", "b", "c"]
    assert capped("abc", 2) == ["a", "b", "and 1 more"]
    assert join_capped("abc", 3) == "a, b, c"
    assert join_capped(range(1002), 2) == "0, 1 and 1,000 more"
    assert join_capped("abc", 2, " …") == "a, b …"
