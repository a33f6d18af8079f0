"""``seats`` and the expectations on placement and downtime follow ``consensus.leaders``."""

from itertools import product
from math import expm1, prod

import pytest

import chainsim
from chainsim.results.figures.downtime.leaderless import all_leaders_up_hours, leaderless_hours
from chainsim.results.figures.downtime.model import Unit
from chainsim.results.figures.validators.coalitions import Coalition, smallest
from scenarios.support.rng import Stream
from scenarios.tables.standby_spec import Standby

# The short lists are on purpose.
pytestmark = pytest.mark.filterwarnings("ignore:consensus.leaders:chainsim.ScenarioWarning")

HOUR = 3_600_000_000
YEAR = 8760
CITIES = ["north", "north", "east", "east", "west", "west", "south"]


def network(leaders, **more):
    """Seven validators, v0 to v6, of which three can halt the network by silence."""
    validators = [{"id": f"v{index}", "city": city} for index, city in enumerate(CITIES)]
    head = {"schema": 6, "name": "listed", "duration": "1s", "consensus": {"leaders": leaders}}
    return head | {"validators": validators, "network": {"latency": "10ms"}} | more


def test_two_leaders_in_one_city_let_that_city_halt_the_network():
    report = chainsim.seats(network(["v1", "v0"])).report["current"]
    assert list(report["leaders"]) == ["v1", "v0"]
    assert (report["halt"]["validators"], report["fork"]["validators"]) == (2, 3)
    cities = [" ".join(each["groups"]) for each in report["halt"]["by_city"]]
    assert cities == ["north", "east south", "south west", "east west"]
    assert (report["goals"]["veto"]["certain"], report["goals"]["expel"]["certain"]) == (2, 5)


def test_the_groups_of_all_leaders_are_not_listed_if_fewer_groups_suffice():
    assert smallest("aaab", 3, leading="ab") == (Coalition(("a",), 3),)


@pytest.mark.parametrize(("removed", "to_halt"), [(["v0"], 1), (["v0", "v1"], 2), (["v6"], 2)])
def test_a_changed_set_has_the_leaders_that_remain_or_else_all(removed, to_halt):
    changed = chainsim.seats(network(["v0", "v1"]), remove=removed).report["changed"]
    assert changed["halt"]["validators"] == to_halt


@pytest.mark.slow
@pytest.mark.parametrize(("leaders", "is_met"), [(["v0", "v1"], False), (["v0", "v2"], True)])
@pytest.mark.parametrize("limit", [{"halt_alone_never": ["city"]}, {"max_downtime_per_year": "1h"}])
def test_expectations_fail_if_one_city_has_all_leaders(leaders, is_met, limit):
    times = {"city": {"mtbf": "2y", "mttr": "6h"}}
    run = chainsim.run(network(leaders, expect=limit, reliability=times))
    (line,) = [line for line in run.summary.expectations if line.name.startswith(tuple(limit))]
    assert line.ok is is_met


@pytest.mark.parametrize("seed", range(12))
def test_the_time_without_a_leader_matches_an_enumeration_of_all_failure_states(seed):
    draw, ids, halt = Stream(seed, "failures"), [f"v{index}" for index in range(7)], 3 + seed % 2
    groups = [("validator", [id_]) for id_ in ids]
    groups += [(kind, draw.sample(ids, draw.between(1, 3))) for kind in ("city", "owner") * 2]
    units = [
        Unit(kind, str(number), draw.between(20, 400) * HOUR, 9 * HOUR, tuple(members))
        for number, (kind, members) in enumerate(groups)
    ]
    leaders = draw.sample(ids, 1 + seed % 3)
    expected = 0.0
    for state in product((False, True), repeat=len(units)):
        pairs = list(zip(units, state, strict=True))
        down = {id_ for unit, is_down in pairs if is_down for id_ in unit.validators}
        if down.issuperset(leaders) and len(down) < halt:
            chances = (unit.down.real if is_down else 1 - unit.down.real for unit, is_down in pairs)
            expected += YEAR * prod(chances)
    assert leaderless_hours(ids, leaders, units, halt, {}) == pytest.approx(expected, rel=1e-9)


def test_a_sole_leader_with_a_standby_is_missed_only_until_the_standby_takes_over():
    unit = Unit("validator", "a", 96 * HOUR, 4 * HOUR, ("a",))
    standbys = {"a": Standby(city="elsewhere", after=HOUR)}
    hours = leaderless_hours("abcd", "a", [unit], 2, standbys)
    assert hours == pytest.approx(YEAR * 0.04 * -expm1(-1 / 4))


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_failovers_follow_the_order_of_the_list(protocol):
    def failovers(leaders):
        scenario = network(leaders, reliability={"city": {"mtbf": "2y", "mttr": "6h"}})
        downtime = chainsim.seats(scenario, {"consensus.protocol": protocol}).downtime["current"]
        return {each.leaders_in_a_row: each.gap_us for each in downtime.failovers}

    apart, adjacent = failovers(["v0", "v2", "v1", "v4"]), failovers(["v2", "v1", "v0", "v4"])
    assert (list(apart), list(adjacent)) == ([1], [1, 2])
    # The second failed leader costs another time-out of two seconds, at least.
    assert adjacent[2] > adjacent[1] + 1_900_000 > 3_900_000
    assert failovers(["v0"]) == {}


@pytest.mark.parametrize("leaders", ["a", "abc", "abcde"])
def test_only_a_failed_validator_that_may_lead_degrades_the_service(leaders):
    ids = "abcde"
    units = [Unit("validator", id_, 99 * HOUR, HOUR, (id_,)) for id_ in ids]
    # Four are a quorum: either all are up, or one that may not lead is down.
    expected = 0.99**5 + (5 - len(leaders)) * 0.01 * 0.99**4
    assert all_leaders_up_hours(ids, leaders, units, 2, {}) == pytest.approx(YEAR * expected)
