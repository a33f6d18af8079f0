"""Durations that no run can reach are refused, and long ones that cost nothing are not."""

import pytest

import chainsim
from chainsim.api import loading
from scenarios.loader import ScenarioErrors, resolved_toml
from scenarios.values.units import parse_duration
from tests.options import load, load_text

MILLENNIUM = "duration=1000y"


@pytest.mark.parametrize(
    ("name", "settings", "place"),
    [
        ("sandbox", ["--duration=1000y"], '--duration "1000y"'),
        ("sandbox", ["--duration=1000y", "calendar.day=10s"], '--duration "1000y"'),
        ("sandbox", [MILLENNIUM], "duration"),
        ("sandbox", [MILLENNIUM, "--rate=5"], "duration"),
        ("sandbox", ["duration=1y", "calendar.day=10s"], "duration"),
        ("quick", ["duration=1000000y", "stop_early=false"], "duration"),
    ],
)
def test_a_duration_that_no_run_can_reach_is_refused(name, settings, place):
    with pytest.raises(ScenarioErrors) as raised:
        load(name, overrides=settings, to_end=True)
    assert [error.path for error in raised.value.errors] == [place]


@pytest.mark.parametrize(
    ("name", "duration", "settings"),
    [
        ("quick", "1000000y", []),
        ("quick", "1000y", ["stop_early=false"]),
        ("sandbox", "1000y", ["workload[1].count=3"]),
        ("sandbox", "100y", []),
    ],
)
def test_a_long_duration_that_a_run_can_reach_loads(name, duration, settings):
    scenario = load(name, overrides=[f"duration={duration}", *settings], to_end=True)
    assert scenario.duration == parse_duration(duration)


def test_the_scenario_of_a_stored_run_opens_whatever_its_duration():
    text = resolved_toml(load("sandbox"))
    scenario = load_text(text, overrides=[MILLENNIUM], stored=True, to_end=True)
    assert scenario.duration == parse_duration("1000y")


def test_only_a_caller_that_would_simulate_the_whole_duration_refuses_it():
    settings = ["calendar.day=2s", "duration=5d"]
    scenario = chainsim.load("sandbox", {"calendar.day": "2s", "duration": "5d"})
    assert scenario.duration == parse_duration("5d")
    assert loading.load("sandbox", settings, to_run=True, is_watched=True) == scenario
    with pytest.raises(chainsim.Refused, match="216,000 business days"):
        chainsim.run(scenario)


def test_a_saved_test_runs_although_its_plan_is_too_long_to_simulate():
    settings = ["calendar.day=2s", "plan_until=5d", "duration=2m"]
    assert load("sandbox", settings, to_end=True).duration == parse_duration("2m")
