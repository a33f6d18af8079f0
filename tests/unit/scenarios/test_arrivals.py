"""Even and random arrivals, and the warning about even load that locks onto the block timer."""

import math
from collections import Counter
from itertools import pairwise
from statistics import mean, variance

import pytest

from chainsim.runs.build import build
from scenarios.loader import ScenarioErrors, load, load_text, resolved_toml, shipped
from scenarios.loading.stage4_warn.even_load import even_load_warnings
from scenarios.schema import Scenario
from tests.unit.scenarios.bare_market import plan

SECOND_US = 1_000_000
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
        schema = 2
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


@pytest.mark.parametrize("kind", KINDS)
def test_random_arrivals_change_the_times_but_not_the_number_or_the_senders(kind: str) -> None:
    first = {"requests": "NOOP", "transfers": "TRANSFER", "dvp": "DVP_PROPOSE"}[kind]
    even, random = (
        [it for it in plan(scenario(*overrides, kind=kind)) if it.type == first]
        for overrides in ((), (RANDOM,))
    )
    assert len(even) == 28  # 234 s at 7 a minute are 27.3 intervals
    assert [it.party for it in random] == [it.party for it in even]
    times = [it.at_us for it in random]
    assert times == sorted(times)
    assert 6 * SECOND_US <= times[0] < times[-1] < 240 * SECOND_US
    assert not set(times) & {it.at_us for it in even}


def test_arrivals_are_even_unless_the_scenario_says_otherwise() -> None:
    expected = [6 * SECOND_US + index * 60 * SECOND_US // 7 for index in range(28)]
    assert times_us() == times_us("workload[0].arrivals=even") == expected
    assert "arrivals =" not in resolved_toml(scenario())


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


@pytest.mark.parametrize(
    ("consensus", "load_", "warns"),
    [
        (BESU, "10/m", True),
        (BESU, "100/h", True),
        (BESU, "97/h", False),
        (BESU, "20/m", True),  # two phases
        (BESU, "1/s", True),
        (BESU, "1799/h 2m", True),  # the phase drifts by 63 ms in all
        (BESU, "1799/h", False),
        (BESU, "10/s", False),
        (BESU, "9/s 7s", False),  # a burst is shorter than a block however it is spread
        (BESU, "10/m 30s", False),
        (SLOW_PBFT, "1/s", True),
        (SLOW_PBFT, "20/m", True),  # no request ever waits for the timer
        (SLOW_PBFT, "4100/h", False),
        (SLOW_PBFT, "100/h", False),
        ((), "10/s", False),
    ],
)
def test_evenly_spaced_load_gets_a_warning_only_if_it_is_in_step_with_the_block_interval(
    consensus: tuple[str, ...], load_: str, warns: bool
) -> None:
    rate, _, stop = load_.partition(" ")
    settings = (*consensus, f"workload[0].rate={rate}", f"workload[0].stop={stop or '1h'}")
    assert len(list(even_load_warnings(scenario(*settings)))) == warns
    for stated in ("even", "random"):
        assert not list(even_load_warnings(scenario(*settings, f"workload[0].arrivals={stated}")))


@pytest.mark.slow
def test_no_shipped_scenario_has_a_load_in_step_with_the_block_interval() -> None:
    assert [name for name in shipped() if list(even_load_warnings(load(name)))] == []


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
