"""Validators keep working under overload. ``tools/acceptance/overload.py`` has the long runs."""

import pytest

from tests.cases import sized
from tests.simulation.faults.overload import (
    BOTTLENECKS,
    PROTOCOLS,
    Load,
    drain_factor,
    goodput_share,
)

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("protocol", PROTOCOLS)]


def test_load_of_twice_the_capacity_keeps_goodput_high_and_causes_no_view_change(protocol) -> None:
    limits = [("link", 4), ("signing", 100)]
    for name, clients in sized(limits[:1] if protocol == "qbft" else limits[1:], limits):
        share, load = goodput_share(protocol, name, clients, seconds=sized(8, 14))
        assert share > 0.8, name
        assert (load.views_left, load.failed) == ([], []), name


@pytest.mark.parametrize(
    ("name", "fault", "seconds"),
    [("link", "failover", 22), *sized([], [("link", "partition", 75)])],
)
def test_the_backlog_of_a_fault_drains_at_70_percent_load(protocol, name, fault, seconds) -> None:
    factor, load = drain_factor(protocol, name, fault, 4, seconds)
    assert factor <= 3
    assert load.failed == []


def test_a_rate_close_to_the_capacity_leaves_no_backlog(protocol) -> None:
    setting, _, rate = BOTTLENECKS["link"]
    load = Load(protocol, setting, rate, 8)
    assert load.backlog(load.stop_us) < rate // 2


def test_a_burst_on_64_kbit_links_is_served_near_the_rate_of_the_links(protocol) -> None:
    """Four copies of each request and a reply take 0.16 s; votes take about as long again."""
    load = Load(protocol, 'network.bandwidth = "64kbit"', 10, 9, grace=30, validators=5)
    assert (len(load.final_us), load.failed) == (90, [])
