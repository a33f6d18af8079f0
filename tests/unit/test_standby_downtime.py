"""The yearly downtime of validators with standby sites, and of parties with entry nodes."""

from itertools import product
from math import exp

import pytest

from chainsim.results.figures.downtime.model import YEAR_HOURS, failure_units_of
from chainsim.results.figures.downtime.yearly import entry_downtime, no_quorum, standbys_of
from scenarios.schema import Validator
from scenarios.tables.reliability_spec import FailureTimes, Reliability
from scenarios.tables.standby_spec import Standby
from scenarios.values.units import HOUR_US

TIMES = FailureTimes(mtbf=90 * HOUR_US, mttr=10 * HOUR_US)
"""A unit is down a tenth of the time, and fails 87.6 times a year."""


def node(id_, city, spare="", hours=1):
    return Validator(
        id=id_, city=city, standby=Standby(city=spare, after=hours * HOUR_US) if spare else None
    )


def lost_quorum(nodes, reliability):
    units = failure_units_of(nodes, reliability)
    return no_quorum([it.id for it in nodes], units, standbys=standbys_of(nodes))


def test_a_standby_shortens_each_outage_of_a_city_and_leaves_their_number():
    nodes = [node("a", "x", "spare"), node("b", "x"), node("c", "y"), node("d", "z")]
    lost = lost_quorum(nodes, Reliability(cities={"x": TIMES}))
    assert lost.hours_per_year == pytest.approx(87.6 * 10 * (1 - exp(-1 / 10)))
    assert lost.outages_per_year == pytest.approx(87.6)


def test_standbys_in_cities_that_fail_match_an_enumeration_of_all_states():
    nodes = [node("a", "x", "y", 1), node("b", "x", "w", 4), node("c", "y", "x", 4), node("d", "z")]
    # The hours for which a city has been down, at least; None if it is up.
    ages = {None: 0.9, 0: 0.1 * (1 - exp(-0.1)), 1: 0.1 * (exp(-0.1) - exp(-0.4))}
    ages[4] = 0.1 * exp(-0.4)
    expected = 0
    for states in product(ages, repeat=4):
        age, down, probability = dict(zip("wxyz", states, strict=True)), 0, 1
        for state in states:
            probability *= ages[state]
        for it in (it for it in nodes if age[it.city] is not None):
            spare = it.second_site
            down += not spare or age[spare.city] is not None or age[it.city] * HOUR_US < spare.after
        expected += probability * (down >= 2)
    lost = lost_quorum(nodes, Reliability(city=TIMES))
    assert lost.hours_per_year == pytest.approx(expected * YEAR_HOURS)


@pytest.mark.parametrize(("count", "share"), [(1, 0.1), (2, 0.01)])
def test_a_party_is_out_while_all_its_entry_nodes_are_down(count, share):
    nodes = [node("a", "x"), node("b", "y")][:count]
    entry = entry_downtime(nodes, ("bank",), Reliability(validator=TIMES), 1)
    assert entry.hours_per_year == pytest.approx(share * YEAR_HOURS)
