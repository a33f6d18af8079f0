"""The targets and starts that ``chainsim stress`` chooses."""

from functools import partial

import pytest

from chainsim.api.loading import load
from chainsim.studies.stress.outages.grid import OutageGrid
from chainsim.studies.stress.outages.key_times import KeyTime, with_covering_starts
from chainsim.studies.stress.outages.ranges import chosen_by
from chainsim.support.exit_codes import Refused
from tests.points import point_of
from tests.unit.cli.stress_market import MARKET

MINUTE_US = 60_000_000


def grid_of(source=MARKET, varied=(), targets=(), length=120, step=120):
    return OutageGrid(partial(load, source), varied, targets, length * MINUTE_US, step * MINUTE_US)


def column(grid, place):
    return list(dict.fromkeys(outage.point()[place].value for outage in grid.outages))


def times(grid, day="2027-03-11"):
    return [start[11:16] for start in column(grid, 1) if start.startswith(day)]


def test_an_outage_is_centred_on_the_close_only_if_none_crosses_it():
    assert times(grid_of()) == ["10:00", "12:00", "14:00", "15:00"]
    assert times(grid_of(length=121)) == ["10:00", "12:00", "14:00"]


def test_an_added_start_is_a_whole_minute_although_the_day_opens_after_time_zero():
    grid = grid_of(MARKET.replace('start = "0s"', 'start = "100ms"'))
    assert column(grid, 1)[-1] == "2027-03-11T15:00:00"


def test_starts_are_added_for_the_bidding_and_the_settlement_of_an_auction():
    week = grid_of("sovereign-week", length=60, step=480)
    assert times(week, "2021-03-03") == ["09:00", "11:07", "16:30"]  # bids from 11:15 to 12:00
    assert times(week, "2021-03-04") == ["09:00", "15:15", "16:30"]  # settlement at 15:45


def test_an_outage_that_is_shorter_than_the_bidding_just_outlasts_it():
    bidding = KeyTime(600 * MINUTE_US, 660 * MINUTE_US)
    assert with_covering_starts([0], 20 * MINUTE_US, [bidding]) == [0, 641 * MINUTE_US]


def test_without_a_stated_city_only_parties_are_tested():
    nowhere = MARKET
    for city in ("north", "south", "east", "west"):
        nowhere = nowhere.replace(f', city = "{city}"', "")
    grid = grid_of(nowhere)
    assert column(grid, 0) == ["cb", "alder.desk", "birch", "cedar"]
    assert "states no city" in grid.notes[0]


@pytest.mark.parametrize(("events", "is_noted"), [("[]", False), ('["view-change"]', True)])
def test_only_a_scenario_with_expect_sometimes_is_told_that_it_is_ignored(events, is_noted):
    stated = f"expect.sometimes={events}"
    length_us = 120 * MINUTE_US
    grid = OutageGrid(lambda point: load(MARKET, (stated, *point)), (), (), length_us, length_us)
    assert any("expect.sometimes" in note for note in grid.notes) is is_noted


# Old version: schema 3 must keep its default city.
def test_schema_3_tests_a_default_city_and_a_later_one_asks_for_the_missing_one():
    unplaced = MARKET.replace(', city = "west"', "")
    cities = column(grid_of(unplaced.replace("schema = 6", "schema = 3"), targets=["city"]), 0)
    assert cities == ["city:north", "city:south", "city:east", "city:karachi"]
    with pytest.raises(Refused, match=r"no city: cedar.*--targets party"):
        grid_of(unplaced)


def test_a_run_that_ends_at_the_close_is_lengthened():
    grid = grid_of(MARKET.replace("T20:00", "T16:00"))
    assert (
        load(MARKET, grid.overrides[-1:]).duration == 18 * 60 * MINUTE_US
    )  # the last step is at 15:30
    assert (times(grid)[-1], grid.gaps) == ("15:00", [])


def test_late_starts_are_left_out_if_a_longer_run_would_have_more_business():
    steady = '[[workload]]\nkind = "transfers"\nrate = "20/h"\n'
    grid = grid_of(MARKET.replace("T20:00", "T15:40") + steady)
    assert times(grid) == ["10:00", "12:00"]
    assert "start after 2027-03-11 13:10 were not tested" in grid.gaps[0]


def test_remedies_share_their_starts():
    grid = grid_of(varied=[("calendar.hours", ["10:00-16:00", "10:00-17:00"])], targets=["cb"])
    assert times(grid) == ["10:00", "12:00", "13:59", "14:59", "16:00"]
    assert len(grid.outages) == 10


def test_a_target_can_be_given_by_the_name_that_the_outputs_use():
    named = MARKET.replace('"alder", role = "bank" }', '"alder", role = "bank", name = "A & Co" }')
    assert column(grid_of(named, targets=["a & co", "North", "alder"]), 0) == [
        "alder.desk",
        "city:north",
        "alder",
    ]
    twice = named.replace('{ id = "birch",', '{ id = "birch", name = "A & Co",')
    with pytest.raises(Refused, match=r"is the name of alder\.desk and birch; give one id"):
        grid_of(twice, targets=["A & Co"])


@pytest.mark.parametrize(
    ("chosen", "paths"),
    [
        ("target", ["faults[0].node", "faults[12].nodes", 'faults[0]."node"']),
        ("start", ["faults[1].at"]),
        ("day", ["seed", "duration", "calendar.start", "workload[1].rows.file"]),
        ("remedy", ["faults", "faults[0].for", "workload[0].duration", "workload[0].at", "[0"]),
    ],
)
def test_a_path_says_what_its_setting_chooses(chosen, paths):
    assert set(map(chosen_by, paths)) == {chosen}


def test_pairs_are_those_of_the_five_most_critical_institutions_at_all_starts():
    grid = grid_of(targets=["validator", "party", "pairs"])
    ranked = [(name,) for name in ("cedar", "birch", "v2", "cb", "v3", "v1")]
    pairs = grid.pairs(ranked)
    assert (len(pairs), len({outage.target for outage in pairs})) == (40, 10)
    assert pairs[0].point() == point_of(
        'faults[0].nodes=["cedar", "birch"]',
        "faults[0].at=2027-03-11T10:00:00",
    )
    assert not any("v1" in outage.target for outage in pairs)
    assert column(grid_of(targets=["pairs"]), 0) == ["cb", "alder.desk", "birch", "cedar"]


@pytest.mark.slow
def test_no_outage_of_a_remedy_ends_exactly_at_an_extended_close_or_at_midnight():
    grid = grid_of(varied=[("calendar.extension", ["0s", "1h"])], targets=["cb"])
    assert times(grid) == ["10:00", "12:00", "13:59", "14:59"]
    endless = MARKET.replace(', hours = "10:00-16:00"', "").replace("11T20:00", "12T04:00")
    assert times(grid_of(endless, [("genesis.cash_scale", ["1", "2"])], ["cb"]))[-1] == "21:59"


def test_an_outage_ends_well_within_an_extension_that_is_a_remedy():
    grid = grid_of(varied=[("calendar.extension", ["0s", "30m"])], targets=["cb"])
    assert times(grid) == ["10:00", "12:00", "13:59", "14:15", "15:00"]
