"""Even and random arrivals, and the default that new, saved and older files get."""

import json
import math
import tomllib
from collections import Counter
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path
from statistics import mean, variance
from typing import Any

import pytest

from chainsim.runs.build import build
from scenarios.loader import ScenarioErrors, brief_toml, load_text, resolved_toml
from scenarios.loading.checking.phase import is_saved_run
from scenarios.loading.reading.saved_by import COPY_HEADER, with_release_header
from scenarios.loading.reading.sources import Source
from scenarios.schema import Scenario
from scenarios.workload.steady import Steady
from tests.unit.scenarios.bare_market import plan

Write = Callable[[Scenario], str]

SECOND_US = 1_000_000
EVEN = "workload[0].arrivals=even"
RANDOM = "workload[0].arrivals=random"
KINDS = {
    "requests": "",
    "transfers": "",
    "dvp": ', series = "PIB-5Y-05MAR2024", between = ["bank-a", "bank-b"]',
}
BESU = (
    "consensus.protocol=besu",
    "consensus.besu={blockperiodseconds=2, requesttimeoutseconds=4, emptyblockperiodseconds=60}",
)
SLOW_PBFT = ("consensus.block_interval=2s", "consensus.request_timeout=6s")


def scenario(*overrides: str, kind: str = "requests") -> Scenario:
    text = f"""
        schema = 6
        name = "arrivals"
        duration = "2h"
        validators = 4
        consensus.signatures = "fast"
        genesis.include = "{"clients" if kind == "requests" else "market"}"
        workload = [{{ kind = "{kind}", rate = "7/m", start = "6s", stop = "4m"{KINDS[kind]} }}]
    """
    return load_text(text, "arrivals", overrides)


def times_us(*overrides: str) -> list[int]:
    return [it.at_us for it in plan(scenario(*overrides))]


def saved_without_arrivals(write: Write, kind: str = "requests") -> str:
    """A scenario as releases up to 0.19.0 saved it."""
    return write(scenario(kind=kind)).replace('arrivals = "random"\n', "")


def arrivals_and_warnings(
    text: str, name: str = "old.toml", **options: Any
) -> tuple[str, list[str]]:
    reports: list[object] = []
    load = load_text(text, name, report=reports.append, **options).workload[0]
    assert isinstance(load, Steady)
    return load.arrivals, [str(report) for report in reports if "arrivals =" in str(report)]


@pytest.mark.parametrize("kind", KINDS)
def test_random_arrivals_change_the_times_but_not_the_number_or_the_senders(kind: str) -> None:
    first = {"requests": "NOOP", "transfers": "TRANSFER", "dvp": "DVP_PROPOSE"}[kind]
    even, random = (
        [it for it in plan(scenario(*overrides, kind=kind)) if it.type == first]
        for overrides in ((EVEN,), (RANDOM,))
    )
    assert len(even) == 28  # 234 s at 7 a minute are 27.3 intervals
    assert [it.party for it in random] == [it.party for it in even]
    times = [it.at_us for it in random]
    assert times == sorted(times)
    assert 6 * SECOND_US <= times[0] < times[-1] < 240 * SECOND_US
    assert not set(times) & {it.at_us for it in even}


# Old version: schema 5 must keep its even arrivals.
def test_arrivals_are_random_unless_the_scenario_or_its_schema_says_otherwise() -> None:
    expected = [6 * SECOND_US + index * 60 * SECOND_US // 7 for index in range(28)]
    assert times_us(EVEN) == times_us("schema=5") == expected
    assert times_us() == times_us(RANDOM) == times_us("schema=5", RANDOM) != expected


def test_random_arrivals_depend_on_the_seed_and_round_trip_through_resolved_toml() -> None:
    stored = load_text(resolved_toml(scenario(RANDOM)), "stored")
    assert [it.at_us for it in plan(stored)] == times_us(RANDOM) != times_us(RANDOM, "seed=99")


def test_random_arrivals_have_the_gaps_and_counts_of_a_poisson_process() -> None:
    """Gaps are exponential (Kolmogorov-Smirnov at 1 %), and counts have their mean as variance."""
    load_ = ("workload[0].rate=5/s", "workload[0].start=0s", "workload[0].stop=1000s")
    times = times_us(RANDOM, *load_)
    gaps = sorted((late - early) / SECOND_US for early, late in pairwise(times))
    distance = max(abs(1 - math.exp(-5 * gap) - rank / len(gaps)) for rank, gap in enumerate(gaps))
    assert distance < 1.63 / math.sqrt(len(gaps))
    by_second = Counter(at_us // SECOND_US for at_us in times)
    counts = [by_second[second] for second in range(1000)]
    assert mean(counts) == 5
    assert variance(counts) == pytest.approx(5, rel=0.15)


def test_an_unknown_kind_of_arrivals_is_refused_with_the_choices() -> None:
    with pytest.raises(ScenarioErrors, match=r"arrivals.*even.*random"):
        scenario("workload[0].arrivals=poisson")


@pytest.mark.parametrize("write", [brief_toml, resolved_toml])
@pytest.mark.parametrize("arrivals", ["even", "random"])
def test_a_saved_scenario_states_its_arrivals(write: Write, arrivals: str) -> None:
    text = write(scenario(f"workload[0].arrivals={arrivals}"))
    assert tomllib.loads(text)["workload"][0]["arrivals"] == arrivals
    assert arrivals_and_warnings(with_release_header(text, "0.19.0")) == (arrivals, [])


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    ("release", "arrivals"), [("0.7.0", "even"), ("0.19.0", "even"), ("0.20.0", "random")]
)
def test_a_find_or_run_folder_has_the_default_of_its_release(
    tmp_path: Path, kind: str, release: str, arrivals: str
) -> None:
    text = saved_without_arrivals(brief_toml, kind)
    assert arrivals_and_warnings(with_release_header(text, release))[0] == arrivals
    (tmp_path / "summary.json").write_text(json.dumps({"digest": "", "version": release}), "utf-8")
    assert arrivals_and_warnings(text, "scenario.toml", folder=tmp_path)[0] == arrivals


def test_a_stored_copy_without_a_summary_keeps_even_arrivals_but_a_new_load_is_random() -> None:
    text = saved_without_arrivals(resolved_toml)
    assert arrivals_and_warnings(text, stored=True) == ("even", [])
    new = ['workload=[{kind="requests", rate="1/s"}]']
    assert arrivals_and_warnings(text, stored=True, overrides=new) == ("random", [])


@pytest.mark.parametrize("write", [brief_toml, resolved_toml])
def test_an_old_save_that_names_no_release_is_random_with_a_warning(write: Write) -> None:
    text = saved_without_arrivals(write)
    warning = (
        'workload[0] arrives at random; add arrivals = "even" to repeat a run or failure that a '
        "release before 0.20.0 saved"
    )
    assert arrivals_and_warnings(text) == ("random", [warning])
    assert is_saved_run(Source(text, "old.toml", Path()), load_text(text))
    assert arrivals_and_warnings(COPY_HEADER + text) == ("random", [])


def test_even_arrivals_in_step_with_the_blocks_pass_a_limit_that_the_default_fails() -> None:
    in_step = (*SLOW_PBFT, "workload[0].rate=30/m", "workload[0].stop=66s")
    even, default = (build(scenario(*in_step, *more)).run().metrics for more in ([EVEN], []))
    assert even["finality_p99"] < 300_000
    assert default["finality_p99"] > 1_500_000


@pytest.mark.slow
@pytest.mark.parametrize("start", ["6s", "7s"])
def test_finality_of_random_arrivals_is_the_wait_for_the_next_block_at_any_start_time(
    start: str,
) -> None:
    """Blocks begin every 2 s. At this rate, evenly spaced requests would all wait equally long."""
    load_ = (RANDOM, "workload[0].rate=30/m", f"workload[0].start={start}", "workload[0].stop=66s")
    waits_us = sorted(-at_us % (2 * SECOND_US) for at_us in times_us(*load_))
    assert waits_us[-1] - waits_us[0] > 1_500_000
    figures = build(scenario(*BESU, *load_)).run().metrics
    assert figures["finality_mean"] == pytest.approx(mean(waits_us), abs=100_000)
    assert figures["finality_max"] == pytest.approx(waits_us[-1], abs=100_000)


def test_a_load_that_is_stopped_early_keeps_the_arrivals_that_it_is_planned_for() -> None:
    stopped = times_us(RANDOM, "workload[0].stop=2m", "workload[0].plan_until=4m")
    assert stopped == [at_us for at_us in times_us(RANDOM) if at_us < 120 * SECOND_US]
