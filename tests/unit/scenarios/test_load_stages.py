"""Loads whose rate has stages: their arrivals, their fields, and the option ``--stage``."""

from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from scenarios.loader import ScenarioErrors, brief_toml, resolved_toml
from scenarios.values.units import HOUR_US, SECOND_US
from scenarios.workload.rate_profile import LoadStage, RateProfile
from tests.options import load, load_text
from tests.unit.scenarios.bare_market import plan

RAMP = (
    '[{ for = "2s", rate = "10/s" }, { for = "10s", rate = "110/s" }, { for = "2s", rate = "0/s" }]'
)
STAGED = f"stages = {RAMP}"


def scenario(fields=STAGED, *overrides, top='duration = "1m"', kind="requests"):
    text = f'schema = 6\n{top}\n[[workload]]\nkind = "{kind}"\n{fields}'
    return load_text(text, "stages", overrides)


def arrivals_us(loaded):
    return [step.at_us for step in plan(loaded) if step.workload == 0]


def test_even_arrivals_follow_the_rate_second_by_second():
    times_us = arrivals_us(scenario(STAGED, "workload[0].arrivals=even"))
    per_second = Counter(at_us // SECOND_US for at_us in times_us)
    # The load begins at 1 s. A second of a ramp has the rate at its middle.
    expected = [0, 10, 10, *range(15, 110, 10), 83, 27, 0]
    assert [per_second[second] for second in range(16)] == expected


def test_random_arrivals_give_each_stage_its_count_and_follow_its_ramp():
    times_us = arrivals_us(scenario(STAGED, "workload[0].arrivals=random"))

    def count(from_s, until_s):
        return sum(from_s * SECOND_US <= at_us < until_s * SECOND_US for at_us in times_us)

    assert times_us == sorted(times_us)
    assert [count(1, 3), count(3, 13), count(13, 15), len(times_us)] == [20, 600, 110, 730]
    assert count(3, 8) == pytest.approx(175, abs=35)


@given(st.lists(st.tuples(st.integers(1, HOUR_US), st.integers(0, 10**7)), min_size=1), st.data())
def test_time_of_a_volume_is_when_the_load_reaches_it(stages, data):
    profile = RateProfile(7, [LoadStage(for_=length, rate=rate) for length, rate in stages])
    if total := profile.volume_at(profile.end_us):
        volume = data.draw(st.integers(0, total - 1))
        at_us = profile.time_of(volume)
        assert profile.volume_at(max(7, at_us - 1)) <= volume <= profile.volume_at(at_us + 1)


@pytest.mark.parametrize("arrivals", ["even", "random"])
def test_stages_go_on_while_the_market_is_closed_and_send_nothing_then(arrivals):
    top = 'duration = "3d"\ncalendar = { start = 2027-03-01, hours = "10:00-16:00" }'
    stages = 'stages = [{ for = "2h", rate = "10/h" }, { for = "24h", rate = "34/h" }]'
    loaded = scenario(stages, f"workload[0].arrivals={arrivals}", top=top)
    hours = Counter(at_us // HOUR_US for at_us in arrivals_us(loaded))
    assert set(hours) == {10, 11, 12, 13, 14, 15, 34, 35}
    assert hours.total() == 2 * 10 + 4 * 12 + 2 * 33


@pytest.mark.parametrize("write", [resolved_toml, brief_toml])
@pytest.mark.parametrize("stop", ["", '\nstop = "30s"'])
def test_a_saved_load_is_equal_and_follows_a_change_of_its_stages(write, stop):
    loaded = scenario(STAGED + stop)
    assert load_text(write(loaded)).workload == loaded.workload
    changed = load_text(write(loaded), overrides=["workload[0].stages[0].for=5s"]).workload[0]
    assert changed.stop == (30 if stop else 18) * SECOND_US


def test_a_load_stays_at_its_last_rate_until_a_later_stop():
    loaded = scenario(
        'stages = [{ for = "1s", rate = "0/s" }, { for = "2s", rate = "8/s" }]\nstop = "9s"'
    )
    assert len(arrivals_us(loaded)) == 8 + 5 * 8


def test_stages_end_a_scenario_that_states_no_duration():
    loaded = scenario(top='parties = ["a", "b"]')
    assert loaded.duration == (15 + 60) * SECOND_US


@pytest.mark.parametrize("override", ["workload[0].rate=5/s", "--rate=5"])
def test_an_overriding_rate_gives_a_level_load_of_the_same_length(override):
    level = scenario(STAGED, override).workload[0]
    assert (level.stages, level.rate, level.stop) == (None, 5 * 3600, 15 * SECOND_US)


@pytest.mark.parametrize(
    "overrides",
    [[f"workload[0].stages={RAMP}"], ["--stage=2s:10", "--stage=10s:110/s", "--stage=2s:0"]],
)
def test_overriding_stages_replace_the_rate_and_the_stop(overrides):
    assert scenario('rate = "1/s"\nstop = "3s"', *overrides).workload == scenario().workload


def test_the_option_lengthens_the_run_and_opens_the_windows_of_the_sandbox():
    loaded = load("sandbox", ["--stage=1m:1", "--stage=2m:30/m"])
    assert (loaded.workload[0].stop, loaded.duration) == (181 * SECOND_US, 241 * SECOND_US)
    assert (loaded.load_test, loaded.genesis.policies.request_window) == (True, 512)


@pytest.mark.parametrize(
    ("fields", "overrides", "path"),
    [
        (STAGED + '\nrate = "1/s"', [], "workload[0].rate"),
        (STAGED + '\nstop = "5s"', [], "workload[0].stop"),
        (STAGED, ["duration=10s"], "workload[0].stages"),
        (
            STAGED,
            ["calendar.hours=00:00-00:01", "duration=2m", "workload[0].start=50s"],
            "workload[0].stages",
        ),
        ("stages = []", [], "workload[0].stages"),
        ('stages = "fast"', [], "workload[0].stages"),
        ('stages = [{ for = "5s", rate = "0/s" }]', [], "workload[0].stages"),
        ('stages = [{ for = "5s", rate = "9000000/s" }]', [], "workload[0].stages"),
        ('stages = [{ for = "0s", rate = "1/s" }]', [], "workload[0].stages[0].for"),
        ('stages = [{ for = "5", rate = "1/s" }]', [], "workload[0].stages[0].for"),
        ('stages = [{ for = "5s", rate = 100 }]', [], "workload[0].stages[0].rate"),
        (STAGED, ["--stage=5s:1", "--stage=100"], '--stage "100"'),
        (STAGED, ["--stage=5s:-1"], '--stage "5s:-1"'),
        (STAGED, ["--stage=0s:1"], '--stage "0s:1"'),
        (STAGED, ["--stage=5s:0"], '--stage "5s:0"'),
        (STAGED, ["--duration=5s"], '--duration "5s"'),
    ],
)
def test_a_mistake_gets_one_error_at_its_place(fields, overrides, path):
    with pytest.raises(ScenarioErrors) as refusal:
        scenario(fields, *overrides)
    assert [error.path for error in refusal.value.errors] == [path]
