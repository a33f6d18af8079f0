"""The change between two compared runs is given in terms that a reader can use."""

import pytest

from chainsim.report.comparison.compared_figures import figure_change
from chainsim.results.values.measured import Measured


@pytest.mark.parametrize(
    ("name", "first", "second", "change"),
    [
        ("height", 200, 205, "+5 (+2.5 %)"),
        ("height", 80, 20, "-60 (-75.0 %)"),
        ("height", 10, 149, "+139 (14.9 times)"),
        ("height", 10_000, 9_999, "-1"),
        ("height", 1, 3_000_000, "+2,999,999"),
        ("height", 3_000_000, 1, "-2,999,999"),
        ("height", 0, 8, "+8"),
        ("height", 8, 8, ""),
        ("uptime_ppm", 1_000_000, 999_600, "-0.04 points"),
        ("uptime_ppm", 1_000_000, 964_295, "-3.58 points"),  # shown as 96.42 %
        ("uptime_ppm", 964_295, 964_201, ""),
        ("cap_used_ppm", 500_000, 500_001, "+0.01 points"),  # shown as 50.01 %
    ],
)
def test_change_has_a_ratio_only_where_it_tells_something(name, first, second, change):
    assert figure_change([Measured(name, first), Measured(name, second)]) == change


def test_a_lower_bound_has_no_change():
    bound = Measured("longest_wait", 9, at_least=True)
    assert figure_change([Measured("longest_wait", 5), bound]) == ""
