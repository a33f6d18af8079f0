"""Dates and clock times, compound durations and face values in major units."""

import re
from datetime import date, datetime, time, timedelta
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chainsim.runs.build import build
from nodes.ledger.store.kinds import DAY
from scenarios.json_schema import json_schema
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.plan.timetable import Timetable, timetable_of
from scenarios.values.units import CLOCK_DAY_US, UnitError, parse_duration, parse_signed_duration

EASTER = """
name = "easter"
duration = "120h"
validators = 4
consensus.signatures = "fast"
calendar = { start = 2027-03-22, day = "24h", skip_closed_days = true }
genesis = { include = "sovereign", calendar = [2027-03-25, 2027-03-26] }
workload = [{ kind = "days", start = "0s" }]
faults = [{ kind = "crash", node = "v0", at = "1s" }]
"""
BOND = "PIB-3Y-20AUG2023"
FIRST = date(2027, 3, 22)


def easter(*settings: str):
    return load_text(EASTER, "easter", settings)


def script(*steps: str) -> str:
    return f'{{kind="script",steps=[{",".join(steps)}]}}'


def opening(at: str, day: str) -> str:
    return f'{{at={at},from="sbp",tx="DAY_OPEN",body={{date={day}}}}}'


@pytest.mark.slow
@given(
    holidays=st.sets(st.integers(1, 60)),
    day_us=st.sampled_from([7, 20_000_000, CLOCK_DAY_US]),
    start_us=st.integers(0, 10**9),
    number=st.integers(0, 50),
    data=st.data(),
)
def test_timetable_agrees_with_counting_days_and_round_trips(
    holidays, day_us, start_us, number, data
) -> None:
    closed = {FIRST + timedelta(days) for days in holidays}
    dates = (FIRST + timedelta(days) for days in range(200))
    day = [it for it in dates if it.isoweekday() <= 5 and it not in closed][number]
    timetable = Timetable(FIRST, closed, day_us, [start_us])
    at_us = start_us + number * day_us + data.draw(st.integers(0, day_us - 1))
    assert timetable.date_at(at_us) == timetable.moment_at(at_us).date() == day
    assert timetable.time_of(timetable.moment_at(at_us)) == at_us
    if day_us > 86_400:
        moment = datetime.combine(day, data.draw(st.times()).replace(microsecond=0, fold=0))
        assert timetable.moment_at(timetable.time_of(moment)) == moment


HOLIDAY = '{at="3s",from="sbp",tx="HOLIDAYS_ADD",body={dates=[2027-03-24]}}'
IRREGULAR = (
    opening('"2s"', "2027-03-22"),
    opening('"3s"', "2027-03-29"),  # refused: not the next day
    opening('"5s"', "2027-03-23"),
    opening('"13s"', "2027-03-24"),
    opening('"18s"', "2027-03-29"),
)


@pytest.mark.slow
@pytest.mark.parametrize(
    "workload",
    [
        '{kind="days",start="2s"}',
        '{kind="days",start="1s"},' + script(HOLIDAY),
        script(*IRREGULAR),
        '{kind="days",start="2s",count=1},' + script(*IRREGULAR[2:]),
        '{kind="market",start="1s",stop="21s",features=["holidays"],cycles=2}',
    ],
    ids=["days", "added-holiday", "script", "days-then-script", "drawn-holidays"],
)
def test_timetable_gives_the_dates_that_the_ledger_has_in_a_run(workload: str) -> None:
    scenario = easter("calendar.day=4s", "duration=22s", "faults=[]", f"workload=[{workload}]")
    timetable, simulation, seen = timetable_of(scenario), build(scenario), set()
    for at_us in range(2_900_000, 21_000_000, 1_000_000):
        simulation.world.run(at_us)
        seen.add(today := simulation.world.node("v0").ledger.get(*DAY).date)
        assert timetable.date_at(at_us) == today
    assert timetable.has_days
    assert len(seen) >= 4


def test_timetable_without_openings_has_no_days() -> None:
    timetable = timetable_of(easter("workload=[]"))
    assert (timetable.has_days, timetable.is_real) == (False, True)
    assert timetable.moment_at(0) == datetime.combine(FIRST, time())


@pytest.mark.parametrize(
    "written", ["2027-03-29T10:15:00", '"2027-03-29T10:15:00"', "2027-03-29 10:15", "82h15m"]
)
def test_fault_time_as_a_date_or_compound_duration_equals_the_same_time_in_hours(
    written: str,
) -> None:
    scenario = easter(f"faults[0].at={written}")
    assert scenario == easter("faults[0].at=82.25h") == load_text(resolved_toml(scenario))


def test_clock_time_is_scaled_to_a_compressed_day_and_follows_its_opening() -> None:
    settings = "calendar.day=20s", "workload[0].start=1s", "duration=2027-03-30T00:00:00"
    scenario = easter(*settings, "faults[0].at=2027-03-29T06:00:00")
    assert (scenario.faults[0].at, scenario.duration) == (66_000_000, 81_000_000)


def test_dates_in_script_steps_load_like_the_equivalent_durations() -> None:
    def steps(*times: str) -> str:
        payment = f'id="p",source="a",target="b",amount="1 PKR",deadline={times[3]}'
        return script(
            opening(times[0], "2027-03-22"),
            HOLIDAY.replace('"3s"', times[1]),
            opening(times[2], "2027-03-23"),
            f'{{at="1h",from="sbp",tx="PAYMENT_QUEUE",body={{{payment}}}}}',
        )

    dated = "22T00:00:00", "22T09:00:00", "23T00:00:00", "29T12:00:00"
    scenario = easter(f"workload=[{steps(*(f'2027-03-{it}' for it in dated))}]")
    counted = steps('"0s"', '"9h"', '"24h"', '"60h"')
    assert scenario == easter(f"workload=[{counted}]")


def test_steps_file_takes_dates_and_compound_durations(tmp_path: Path) -> None:
    rows = [f"{at},sbp,PAUSE" for at in ("2027-03-23 10:15", "34h15m", "34.25h")]
    (tmp_path / "steps.csv").write_text("\n".join(["at,from,tx", *rows]))
    setting = 'workload=[{kind="script",steps="steps.csv"}]'
    scenario = load_text(EASTER, "easter", [setting], folder=tmp_path)
    assert {step.at for step in scenario.workload[0].steps} == {123_300_000_000}


@pytest.mark.parametrize(
    "broken",
    [
        "calendar.day=0s",
        "calendar.start=9999-12-31",
        "calendar.start=2027-03-21",
        "calendar=3",
        "genesis=3",
        "genesis.calendar=nowhere",
        "genesis.fx=[{}]",
        "workload=[3,{kind=[]},{kind='days',start=3},{kind='market'},{kind='script'}]",
        "workload=[{kind='script',steps=[3,{tx='DAY_OPEN'},{tx=[],body={}}]}]",
    ],
)
def test_date_beside_another_error_gives_a_scenario_error(broken: str) -> None:
    with pytest.raises(ScenarioErrors):
        easter("faults[0].at=2027-03-29T10:15:00", broken)


@pytest.mark.slow
@given(st.timedeltas(timedelta(0), timedelta(days=999)))
def test_compound_duration_is_the_sum_of_its_parts(length: timedelta) -> None:
    minutes, seconds = divmod(length.seconds, 60)
    text = f"{length.days}d {minutes}m{seconds}s{length.microseconds}us"
    assert parse_duration(text) == length // timedelta(microseconds=1)
    assert parse_signed_duration(f"-{text}") == -parse_duration(text)


@pytest.mark.parametrize("text", ["1h30", "30m1h", "1m1min", "1h-30m", "h30m", "10:15"])
def test_malformed_compound_duration_is_refused(text: str) -> None:
    with pytest.raises(UnitError):
        parse_duration(text)


@pytest.mark.slow
def test_schema_patterns_accept_dates_only_for_points_in_time() -> None:
    definitions = json_schema()["$defs"]
    crash = definitions["Crash"]["properties"]
    for text in ("2027-03-29T10:15:00", "2027-03-29 10:15", "82h15m"):
        assert re.search(crash["at"]["pattern"], text)
        assert bool(re.search(crash["for"]["pattern"], text)) == (text == "82h15m")
    amount = definitions["BalanceSpec"]["properties"]["amount"]
    assert re.search(amount["pattern"], "1000.00 PHP RTB-31")


def holdings(amount: str, *settings: str):
    transfer = (
        f'{{at="1s",from="sbp",tx="TRANSFER",body={{source="a",target="b",amount="{amount}"}}}}'
    )
    places = [
        f'genesis.accounts=[{{id="exchange-a/bonds",balance=["{amount}"]}}]',
        f'genesis.crowds=[{{id="c",owner="exchange-a",count=2,balance=["{amount}"]}}]',
        f'expect.balance=[{{account="exchange-a/bonds",amount="{amount}"}}]',
        f"workload=[{script(transfer)}]",
    ]
    return load_text(EASTER, "easter", [*places, *settings])


# Old version: schema 4 must keep its notation of minor units.
def test_face_value_in_major_units_loads_like_the_minor_units_of_schema_4() -> None:
    assert holdings(f"100000.00 PKR {BOND}", "schema=4") == holdings(f"10000000 {BOND}", "schema=4")


def test_face_value_uses_its_own_currency_even_if_the_series_is_named_like_a_currency() -> None:
    series = (
        'genesis.series=[{id="ALL",instrument="bond",issue_date=2026-03-25,coupon=1,'
        'maturity_date=2031-03-25,denomination="1 JPY",issuer_account="mof/cash"}]'
    )
    settings = series, 'genesis.currencies=["PKR","JPY"]'
    scenario = holdings("500 JPY ALL", *settings)
    assert scenario == holdings("500 ALL", *settings) == load_text(resolved_toml(scenario))


def test_face_value_without_a_currency_is_read_as_major_units() -> None:
    assert holdings(f"10000000.00 {BOND}") == holdings(f"10000000.00 PKR {BOND}")


def test_text_that_looks_like_a_face_value_or_a_date_is_left_alone() -> None:
    scenario = easter(f"title=1.00 PKR {BOND}", 'description="2027-03-28 10:15"')
    assert (scenario.title, scenario.description) == (f"1.00 PKR {BOND}", "2027-03-28 10:15")
