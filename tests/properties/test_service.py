"""The service figures of generated scenarios equal independently computed ones."""

import pytest

from tests.cases import sized
from tests.properties.service import SECOND, downtime, fault_free, littles_law, quorum_loss
from tests.properties.stops import KINDS, Case, measure, served_inside

pytestmark = pytest.mark.slow


def test_reported_periods_without_a_quorum_match_those_computed_from_the_faults():
    found = [quorum_loss(seed) for seed in range(sized(8, 12))]
    assert [measured for measured, _ in found] == [expected for _, expected in found]
    assert sum(bool(expected) for _, expected in found) >= sized(3, 4)


@pytest.mark.parametrize("seed", sized([12, 17], [1, 8, 12, 17, 20]))
def test_time_down_in_real_days_matches_that_computed_from_the_faults_and_the_plan(seed):
    measured_us, expected_us = downtime(seed)
    assert 0 < expected_us <= measured_us <= expected_us + 10 * SECOND


def test_fault_free_runs_below_capacity_are_fully_available():
    results = [result for seed in range(10) if (result := fault_free(seed)) is not None]
    assert len(results) >= 3
    assert {result.metrics["availability_ppm"] for result in results} == {1_000_000}


@pytest.mark.parametrize("seed", sized([1], [1, 3, 4]))
def test_open_requests_equal_throughput_times_mean_finality(seed):
    sampled, reported = littles_law(seed, count=80)
    assert reported == pytest.approx(sampled, rel=0.05)


# Below full size, the next test stands in for two of the kinds.
@pytest.mark.parametrize(
    "kind", [kind for kind in KINDS if kind not in sized(("censor", "slow-link"), ())]
)
def test_no_request_is_sent_and_completed_inside_one_stop(kind):
    for seed in range(sized(1, 30)):
        run = Case(seed, kind).run()
        assert not [stop for stop in run.summary.service.outages() if served_inside(run, stop)]


@pytest.mark.parametrize(
    ("seed", "kind"), [(36, "censor"), (51, "slow-link"), *sized([], [(43, "slow-link")])]
)
def test_neither_a_request_nor_an_extra_payment_is_served_inside_a_stop(seed, kind):
    counts = measure(Case(seed, kind))
    assert counts["stops"]
    assert not counts["wrong"]


def test_a_stop_under_qbft_ends_when_a_censor_may_propose_the_next_round():
    """Round 0 fails from 61.3 to 63.4 s, since its leader's clock is wrong. The leader of round 1
    censors the only open request until 67.4 s, but would serve any other."""
    service = Case(10165, "censor").run().summary.service
    down = ~service.spans("serving")
    assert down.within(61 * SECOND, 64 * SECOND) == pytest.approx(2.1 * SECOND, abs=SECOND / 10)
    assert down.within(64 * SECOND, 67 * SECOND) == 0
    assert [outage.origin.reason.nodes for outage in service.outages()] == [("v0",), ("v1",)]
