"""The capacity search and its bottlenecks, against arithmetic."""

from collections.abc import Callable
from functools import partial

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.results.values.steady_load import Bottleneck, Relief
from chainsim.runs.follow_ups.loads import joint_load
from chainsim.runs.follow_ups.loads.joint_load import Backlog, SteadyLoad, steady_load
from chainsim.studies.planning.capacity import prediction
from chainsim.studies.planning.capacity import trials as searching
from chainsim.studies.planning.capacity.limit import parse_limit
from chainsim.studies.planning.capacity.search import Capacity, CapacitySearch
from chainsim.studies.planning.capacity.trials import Trials
from chainsim.studies.planning.measuring import measure
from chainsim.studies.planning.variation import Point, RunRow
from scenarios.schema import Scenario
from tests.cases import sized
from tests.simulation.studies.capacity_cases import (
    CASES,
    LIMIT_US,
    RATE,
    finished,
    network,
    p99_us,
    search,
)

pytestmark = pytest.mark.slow

SECOND_US = 1_000_000


@pytest.mark.acceptance
@pytest.mark.parametrize("name", CASES)
def test_search_finds_the_calculated_capacity_and_it_holds_ten_times_as_long(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A coarse search with short runs; ``tools.acceptance.capacity`` has the full one."""
    monkeypatch.setattr("chainsim.studies.planning.capacity.bisection.MAX_RUNS", 0)
    monkeypatch.setattr("chainsim.runs.follow_ups.loads.joint_load.MIN_REQUESTS", 500)
    monkeypatch.setattr("chainsim.runs.follow_ups.loads.joint_load.MIN_BLOCKS", 20)
    case = CASES[name]
    settings = (*case.settings, "workload[0].stop=3s")
    ends = [f"{case.capacity * share:.3g}/s" for share in (0.9, 1.1)]
    found = search(settings, *ends)
    assert found.passed is not None
    assert found.failed is not None
    assert 0.89 * case.capacity < float(found.passed.value.removesuffix("/s")) < case.capacity
    limit = found.bottleneck
    assert (limit.resource, limit.work, limit.settings[0]) == case[2:]
    assert p99_us(case.settings, found.passed.value, 10 * 2 * SECOND_US) <= LIMIT_US


@pytest.mark.diagonal
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        (("cpu.verify=25ms",), ("cpu", "verifying", "cpu.verify")),
        (("network.bandwidth=200kbit",), ("link", "PROPOSAL", "network.bandwidth")),
        (
            ("consensus.block_max_txs=1", "network.latency.value=200ms"),
            ("setting", "", "consensus.block_max_txs"),
        ),
        (
            ("genesis.policies.request_window=2",),
            ("setting", "", "genesis.policies.request_window"),
        ),
    ],
)
@pytest.mark.usefixtures("short_trials")
def test_overloaded_run_names_its_bottleneck(protocol, settings, expected) -> None:
    row = measure(network((*settings, f"consensus.protocol={protocol}", f"{RATE}=45/s")), ())
    resource, work, named = expected
    work = work.replace("PROPOSAL", "pre-prepare" if protocol == "pbft" else "proposal")
    assert row.is_growing
    assert (row.bottleneck.resource, row.bottleneck.work) == (resource, work)
    assert " ".join(row.bottleneck.settings).startswith(named)


def test_bottleneck_is_the_request_timeout_if_it_makes_leaders_propose_small_blocks() -> None:
    settings = ("consensus.protocol=qbft", "consensus.block_max_txs=40", "cpu.execute=15ms")
    settings += ("consensus.request_timeout=1s", "consensus.block_interval=100ms")
    row = measure(network((*settings, "network.latency.value=100ms", f"{RATE}=30/s")), ())
    assert row.bottleneck.settings[0] == "consensus.request_timeout"


def test_busy_validator_of_a_network_that_keeps_up_is_only_an_untested_candidate() -> None:
    slow = 'faults=[{kind="slow",node="v3",at="0s",factor=500}]'
    row = measure(network((slow, f"{RATE}=40/s")), ())
    assert not row.is_growing
    assert (row.bottleneck.node, row.bottleneck.is_tested) == ("v3", False)


@pytest.mark.usefixtures("without_trials")
def test_backlog_grows_by_the_excess_over_the_capacity() -> None:
    row = measure(network((*CASES["block-size"].settings, f"{RATE}=50/s")), ())
    assert row.backlog is not None
    assert row.backlog.growth_per_hour / 3600 == pytest.approx(50 - 10 / 0.3, rel=0.2)


@pytest.mark.parametrize(("rate", "grows"), [("20/s", False), ("60/s", True)])
@pytest.mark.usefixtures("without_trials")
def test_backlog_of_random_arrivals_grows_only_above_the_capacity(rate: str, grows: bool) -> None:
    settings = (*CASES["block-size"].settings, "workload[0].arrivals=random", f"{RATE}={rate}")
    for seed in sized([1], [1, 3]):
        assert measure(network((*settings, f"seed={seed}")), ()).is_growing == grows


def test_lengthened_request_workload_keeps_its_random_arrivals() -> None:
    requests = 'workload=[{kind="requests",rate="50/s",stop="6s",arrivals="random"}]'
    load = steady_load(network((requests,)), RATE)
    assert load is not None
    (longer,) = load.lasting(load.long_us).scenario.workload
    assert (longer.stop, longer.arrivals) == (51 * SECOND_US, "random")


@pytest.mark.parametrize("at", ["0s", "500ms"])
def test_open_requests_of_a_crashed_client_do_not_count_as_a_growing_backlog(at: str) -> None:
    dead = f'faults=[{{kind="crash",node="dealer-a",at="{at}"}}]'
    row = measure(network((dead, f"{RATE}=30/s", "duration=10s")), ())
    assert row.metrics["transactions_open"] > 20
    assert not row.is_growing


@pytest.mark.parametrize("hours", [', hours="06:30-17:00"', ""])
def test_rates_of_a_lengthened_load_leave_out_the_hours_since_the_day_opened(hours: str) -> None:
    day = ("duration=421m", f'calendar={{start=2027-05-03, day="24h"{hours}}}')
    transfers = '{kind="transfers", arrivals="even", rate="20/s", start="420m", stop="25201s"}'
    workloads = f'workload=[{transfers}, {{kind="days", start="0s"}}]'
    load = steady_load(network((*day, workloads)), RATE)
    assert load is not None
    longer = load.lasting(2 * SECOND_US)
    row = measure(longer.scenario, (), longer)
    assert (row.offered_per_hour, row.sent_per_hour) == pytest.approx((72_000, 72_000), rel=0.01)
    assert row.final_per_hour == row.metrics["throughput"] > 50_000  # the last block ends later


def test_long_run_extends_concurrent_loads_and_outlasts_the_faults() -> None:
    loads = ",".join(
        f'{{kind="transfers",arrivals="even",rate="50/s",start="{start}s",stop="{stop}s"}}'
        for start, stop in ((1, 6), (2, 5), (1, 2))
    )
    fault = 'faults=[{kind="crash",node="v0",at="20s",for="11s"}]'
    load = steady_load(network((f"workload=[{loads}]", fault)), RATE)
    assert load is not None
    assert load.long_us == 4 * 30 * SECOND_US
    longer = load.lasting(load.long_us).scenario
    assert [workload.stop // SECOND_US for workload in longer.workload] == [121, 121, 2]


@pytest.mark.acceptance
def test_backlog_that_stabilises_slowly_is_not_reported_as_overload(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """With large blocks at 84 % load, each block is longer than the last, for many seconds."""
    monkeypatch.setattr("chainsim.runs.follow_ups.loads.joint_load.MIN_REQUESTS", 100)
    settings = ("cpu.execute=30ms", "consensus.block_max_txs=200", "consensus.protocol=qbft")
    settings += ("consensus.block_interval=100ms", "network.latency.value=50ms")
    found = search((*settings, "workload[0].stop=2s"), "27.5/s", "28/s")
    assert found.passed is not None
    assert found.passed.row.load_us > 10 * SECOND_US


Model = Callable[[float, float], float]
"""The backlog's growth per second, given a load's rate per second and its length in seconds."""


@pytest.fixture(scope="module")
def template() -> RunRow:
    """The row of a real run, whose figures the model replaces."""
    return measure(network(()), ())


@pytest.fixture
def model(monkeypatch: pytest.MonkeyPatch, template: RunRow) -> Callable[[Model], None]:
    """Replaces runs with a model of a queue, whose growth shows from 20 requests on."""

    def modelled(growth: Model, scenario: Scenario, point: Point, load: SteadyLoad) -> RunRow:
        offered = load.requests_per_hour
        excess = round(3600 * growth(offered / 3600, load.length_us / SECOND_US))
        wait_us = max(0, excess) * load.length_us // 360_000
        is_growing = wait_us > 200_000
        outcome = replace(
            template.load,
            offered_per_hour=offered,
            served_per_hour=offered - excess if is_growing else offered,
            keeps_up=not is_growing,
            needs_us=None,
        )
        if is_growing and load.length_us < 60 * SECOND_US:
            outcome = replace(outcome, keeps_up=None, needs_us=60 * SECOND_US)
        height = load.length_us // SECOND_US
        return replace(
            template,
            settings=point,
            seed=scenario.seed,
            load_us=load.length_us,
            metrics={"finality_p99": wait_us, "finality_max": wait_us, "height": height},
            backlog=Backlog(growing=is_growing, growth_per_hour=excess),
            loads=(outcome,),
        )

    def use(growth: Model) -> None:
        def rough_rate(load: SteadyLoad) -> int:
            return modelled(growth, load.scenario, (), load).load.served_per_hour

        monkeypatch.setattr(searching, "measure", partial(modelled, growth))
        monkeypatch.setattr(prediction, "estimate_hourly_rate", rough_rate)
        monkeypatch.setattr(searching, "bottleneck_by_trial", lambda scenario, load: None)

    return use


@pytest.fixture
def fluid(model: Callable[[Model], None]) -> None:
    model(lambda rate, seconds: max(0, rate - 100))


def modelled_search(low: str, high: str) -> Capacity:
    """A search by bisection, because the limit is not on a percentile."""
    limit = parse_limit("finality_max <= 1s")
    return finished(CapacitySearch(Trials(partial(network, ()), RATE, limit)), low, high)


@pytest.mark.parametrize(
    "unlucky", [(98,), (98, 96), (98, 96, 95), (98, 92, 93), range(90, 99), (94, 96, 97, 98, 99)]
)
def test_reported_capacity_is_below_every_failed_rate_even_if_some_fail_by_chance(model, unlucky):
    model(lambda rate, seconds: 3 if rate in unlucky and seconds >= 50 else max(0, rate - 100))
    found = modelled_search("50/s", "400/s")
    assert found.passed is not None
    assert found.passed.row.load_us >= 50 * SECOND_US
    passed, *others = found.trials[found.trials.index(found.passed) :]
    failures = [trial for trial in found.trials if trial.failure]
    assert not passed.failure
    assert all(trial in others for trial in failures)
    assert found.failed == failures[0]
    assert int(found.failed.value.removesuffix("/s")) in unlucky


def test_search_reports_no_capacity_if_the_lowest_rate_fails_in_the_long_run(model) -> None:
    model(lambda rate, seconds: 3 if rate == 98 and seconds >= 50 else max(0, rate - 100))
    found = modelled_search("98/s", "102/s")
    assert found.passed is None
    assert found.failed.value == "98/s"


@pytest.mark.parametrize(("busy_ppm", "holds"), [(300_000, True), (900_000, False)])
def test_top_of_the_range_near_saturation_must_survive_a_longer_load(
    model, monkeypatch, busy_ppm, holds
) -> None:
    """At 20/s, the network collapses only after five minutes."""
    model(lambda rate, seconds: 10 if rate >= 20 and seconds >= 300 else 0)
    modelled = searching.measure

    def busy(*arguments) -> RunRow:
        row = modelled(*arguments)
        busiest = replace(row.bottleneck.busiest, busy_ppm=busy_ppm)
        return replace(row, bottleneck=replace(row.bottleneck, busiest=busiest))

    monkeypatch.setattr(searching, "measure", busy)
    assert (modelled_search("10/s", "20/s").passed.value == "20/s") is holds


@pytest.mark.usefixtures("fluid")
@pytest.mark.parametrize("step", [1, -1])
def test_search_judges_every_limit(step) -> None:
    limit = parse_limit(*["finality_max <= 1s", "finality_p99 <= 1h"][::step])
    search = CapacitySearch(Trials(partial(network, ()), RATE, limit, burst=True))
    assert finished(search, "50/s", "400/s").passed.value == "120/s"


def test_reported_capacity_is_below_the_throughput_measured_under_overload(model) -> None:
    """The network keeps up with 100/s, but carries only 95/s once it has a backlog."""
    model(lambda rate, seconds: rate - 95 if rate > 100 else 0)
    found = modelled_search("50/s", "400/s")
    assert (found.overloaded, found.passed.value) == ("95/s", "93/s")


def test_capacity_lowered_as_a_precaution_reports_backlog_growth_and_claims_no_maximum(
    model,
) -> None:
    """Rates up to 210/s pass. The growth above them is mostly a change of level, so the estimate
    that it leads to lies far below rates that the same table shows to be carried."""
    model(lambda rate, seconds: 90 if rate > 210 else 0)
    found = chainsim.capacity(network(()), RATE, "150/s", "212/s", "finality_max <= 1h")
    assert (found.holds_up_to, found.fails_at) == ("187/s", "212/s")  # 212/s, less 10 % and 2 %
    assert max(it[RATE] for it in found.table.rows() if not it["failure"]) > "201/s"
    overload = dict(found.details)["overload"]
    assert overload.startswith("at 212/s for 60 s, the backlog grew by 90/s, so as a precaution")
    assert "at most" not in overload
    evidence = dict(found.details)["at 187/s"]
    assert evidence.endswith("may never catch up once behind: an overload served about 122/s")
    assert "margin" not in evidence


@pytest.mark.parametrize("limit", ["finality_p99 <= 1s", "finality_max <= 1s"])
@pytest.mark.parametrize(("in_trial", "served"), [(90, 85), (80, 80)])
def test_result_is_below_the_rate_served_at_the_lowest_failure_and_in_its_trial(
    model, monkeypatch, limit, in_trial, served
) -> None:
    """The network keeps up with 100/s, but loses more than a tenth of that once it is behind."""
    model(lambda rate, seconds: rate - 85 if rate > 100 else 0)
    rates = {"offered_per_hour": 1, "before_per_hour": in_trial * 3600, "after_per_hour": 1}
    relief, trials = Relief(setting="cpu.sign", value="1ms", **rates), []

    def by_trial(scenario: Scenario, load: object) -> Bottleneck:
        trials.append(load)
        return Bottleneck(resource="cpu", description="", is_tested=True, relief=relief)

    monkeypatch.setattr(searching, "bottleneck_by_trial", by_trial)
    found = chainsim.capacity(network(()), RATE, "40/s", "105/s", limit)
    assert 0.95 * served < float(found.holds_up_to.removesuffix("/s")) < served
    assert dict(found.details)[f"at {found.holds_up_to}"].endswith("includes a safety margin")
    assert len(trials) == 1


@pytest.mark.parametrize(
    ("seeds", "stop_at", "bounds"),
    [
        (1, 400, "50/s has passed and none has failed so far"),
        (1, 95.5, "50/s has passed and 141/s has failed so far"),
        (2, 95.5, "50/s has passed with every seed and 141/s has failed so far"),
    ],
)
def test_interrupted_search_gives_its_bounds_and_no_capacity(model, seeds, stop_at, bounds) -> None:
    def growth(rate: float, _seconds: float) -> float:
        if abs(rate - stop_at) < 1:
            raise KeyboardInterrupt
        return max(0, rate - 100)

    model(growth)
    with pytest.raises(KeyboardInterrupt, match=bounds) as raised:
        chainsim.capacity(network(()), RATE, "50/s", "400/s", "finality_max <= 1s", seeds=seeds)
    assert (raised.value.so_far.holds_up_to, raised.value.so_far.exit_code) == (None, 130)


def test_backlog_that_rises_once_and_then_stays_constant_is_not_reported_as_overload(model) -> None:
    """After a failover, the backlog drains to below its new level and then returns to it."""
    model(lambda rate, seconds: -2 if seconds < 50 else 0.5 if seconds == 50 else 0)
    found = modelled_search("50/s", "90/s")
    assert (found.passed.value, found.failed) == ("90/s", None)
    assert found.passed.row.load_us == 60 * SECOND_US


@pytest.mark.usefixtures("fluid")
@pytest.mark.parametrize(
    ("limit", "ends", "burst", "passed", "failed"),
    [
        ("finality_max <= 1s", ("50/s", "400/s"), False, "98/s", "102/s"),
        ("finality_max <= 1h", ("50/s", "103/s"), False, "97/s", "101/s"),
        ("height <= 5", ("50/s", "400/s"), False, "98/s", "102/s"),
        ("finality_max <= 1s", ("50/s", "400/s"), True, "120/s", "121/s"),
        ("finality_max <= 1s", ("50/s", "90/s"), False, "90/s", None),
        ("finality_max <= 1s", ("102/s", "103/s"), False, None, "102/s"),
    ],
)
def test_search_rejects_an_overload_that_short_runs_hide(limit, ends, burst, passed, failed):
    search = CapacitySearch(Trials(partial(network, ()), RATE, parse_limit(limit), burst=burst))
    found = finished(search, *ends)
    assert (found.passed and found.passed.value) == passed
    assert (found.failed and found.failed.value) == failed


def predicted_search(low: str, high: str, *settings: str) -> Capacity:
    limit = parse_limit("finality_p99 <= 1s")
    return finished(CapacitySearch(Trials(partial(network, settings), RATE, limit)), low, high)


@pytest.mark.usefixtures("fluid")
@pytest.mark.parametrize(
    ("ends", "tried", "passed"),
    [
        (("10/s", "5000/s"), ["97/s", "115/s"], "97/s"),
        (("10/s", "110/s"), ["97/s", "110/s"], "97/s"),
        (("10/s", "90/s"), ["90/s"], "90/s"),
        (("95/s", "400/s"), ["97/s", "115/s"], "97/s"),
        (("200/s", "400/s"), ["200/s"], None),
    ],
)
def test_search_for_a_rate_needs_one_overload_and_one_confirmation(ends, tried, passed):
    found = predicted_search(*ends)
    assert [trial.value for trial in found.trials] == tried
    assert (found.passed and found.passed.value) == passed


@pytest.mark.usefixtures("fluid")
@pytest.mark.parametrize(("high", "least"), [("95.55/s", 95.55), ("100000/s", 90)])
def test_search_recovers_from_a_probe_that_serves_nothing(monkeypatch, high, least) -> None:
    monkeypatch.setattr(prediction, "estimate_hourly_rate", lambda load: 0)
    found = predicted_search("1/s", high)
    assert least <= float(found.passed.value.removesuffix("/s")) <= 100


@pytest.mark.parametrize("limit", ["p99 < 1ms", "p50 < 1ms", "finality_p99 <= 1ms"])
@pytest.mark.usefixtures("without_trials")
def test_search_ends_after_one_short_load_if_the_median_misses_the_limit(limit: str) -> None:
    search = CapacitySearch(Trials(partial(network, ()), RATE, parse_limit(limit)))
    found = finished(search, "2/s", "400/s")
    (trial,) = found.trials
    assert (found.passed, found.failed, trial.value) == (None, trial, "2/s")
    assert trial.row.load_us == trial.written_us


@pytest.mark.usefixtures("fluid")
@pytest.mark.parametrize(("slow_until_s", "passed"), [(10, "97/s"), (10_000, None)])
def test_longer_load_decides_if_only_the_tail_misses_the_limit_at_the_lowest_rate(
    monkeypatch: pytest.MonkeyPatch, slow_until_s: int, passed: str | None
) -> None:
    modelled = searching.measure

    def with_slow_tail(scenario: Scenario, point: Point, load: SteadyLoad) -> RunRow:
        row = modelled(scenario, point, load)
        if load.length_us < slow_until_s * SECOND_US:
            return replace(row, metrics={"finality_p50": 1, "finality_p99": 2 * SECOND_US})
        return row

    monkeypatch.setattr(searching, "measure", with_slow_tail)
    found = predicted_search("10/s", "400/s")
    assert (found.passed and found.passed.value) == passed
    assert found.trials[0].row.load_us > found.trials[0].written_us
    assert passed or len(found.trials) == 1


def test_prediction_that_fails_its_confirmation_is_lowered(model) -> None:
    """Under overload the network serves 100/s, but it loses a little from 90/s on."""
    model(lambda rate, seconds: max(rate - 100, 3 if rate > 90 else 0))
    found = predicted_search("10/s", "400/s")
    assert 82 <= int(found.passed.value.removesuffix("/s")) <= 90


def test_search_bisects_if_an_overload_makes_the_network_collapse(model) -> None:
    model(lambda rate, seconds: rate - 20 if rate > 100 else 0)
    found = predicted_search("10/s", "400/s")
    assert 85 <= int(found.passed.value.removesuffix("/s")) <= 100


@pytest.mark.parametrize("limit", ["finality_p99 <= 1s", "finality_max <= 1s"])
def test_margin_after_a_collapse_is_kept_even_below_the_range(model, limit: str) -> None:
    model(lambda rate, seconds: rate - 50 if rate > 100 else 0)
    search = CapacitySearch(Trials(partial(network, ()), RATE, parse_limit(limit)))
    found = finished(search, "97/s", "101/s")
    assert (found.overloaded, found.passed.value, found.has_margin) == ("91/s", "89/s", True)


def test_rate_is_confirmed_for_longer_once_the_network_has_collapsed(model) -> None:
    """From 85/s on, the network collapses only after a minute and a half."""
    model(lambda rate, seconds: rate - 50 if rate > (84 if seconds > 90 else 100) else 0)
    found = predicted_search("10/s", "400/s")
    assert 70 <= int(found.passed.value.removesuffix("/s")) <= 84
    assert found.passed.row.load_us > 90 * SECOND_US


def with_latency(
    monkeypatch: pytest.MonkeyPatch, latency_us: Callable[[float], int]
) -> list[tuple[float, int]]:
    """Adds a latency that depends on the rate to the model. Returns the list that receives the
    rate and the number of requests of each run."""
    modelled, runs = searching.measure, []

    def measured(scenario: Scenario, point: Point, load: SteadyLoad) -> RunRow:
        row, rate = modelled(scenario, point, load), load.requests_per_hour / 3600
        runs.append((rate, round(rate * load.length_us / SECOND_US)))
        wait_us = row.metrics["finality_p99"] + latency_us(rate)
        metrics = dict.fromkeys(("finality_p50", "finality_p99", "finality_max"), wait_us)
        return replace(row, metrics=metrics)

    monkeypatch.setattr(searching, "measure", measured)
    return runs


def test_margin_is_kept_if_a_rate_above_the_lowest_failure_collapses(model, monkeypatch) -> None:
    """From 100/s on, only the limit is missed. The network collapses at 104/s."""
    model(lambda rate, seconds: rate - 50 if rate >= 104 else 0)
    with_latency(monkeypatch, lambda rate: 2 * SECOND_US if 100 <= rate < 104 else 0)
    search = CapacitySearch(Trials(partial(network, ()), RATE, parse_limit("finality_max <= 1s")))
    found = finished(search, "50/s", "104/s")
    assert not found.failed.row.is_growing
    assert (found.overloaded, found.passed.value) == ("94/s", "92/s")


@pytest.mark.usefixtures("fluid")
@pytest.mark.parametrize(("slow_from", "least"), [(90, 80), (60, 57), (15, 14)])
def test_failed_prediction_needs_only_one_more_long_load(monkeypatch, slow_from, least) -> None:
    runs = with_latency(monkeypatch, lambda rate: 2 * SECOND_US if rate >= slow_from else 0)
    found = predicted_search("10/s", "400/s")
    passed = float(found.passed.value.removesuffix("/s"))
    assert least <= passed < slow_from
    assert [rate for rate, requests in runs if requests >= 2000] == [115, 97, passed]


@pytest.mark.parametrize(("limit", "is_long"), [("p99 < 1s", False), ("p99 < 3s", True)])
def test_short_load_rules_out_the_lowest_rate_only_if_its_p95_misses_too(
    monkeypatch: pytest.MonkeyPatch, template: RunRow, limit: str, is_long: bool
) -> None:
    def with_tail(scenario: Scenario, point: Point, load: SteadyLoad) -> RunRow:
        metrics = {"load_p50": 1, "load_p95": 2 * SECOND_US, "load_p99": 4 * SECOND_US}
        return replace(template, settings=point, load_us=load.length_us, metrics=metrics)

    monkeypatch.setattr(searching, "measure", with_tail)
    found = finished(
        CapacitySearch(Trials(partial(network, ()), RATE, parse_limit(limit))), "10/s", "90/s"
    )
    assert found.passed is None
    assert found.failed.row.load_us == (200 if is_long else 50) * SECOND_US


@pytest.mark.usefixtures("fluid")
def test_search_with_a_fault_keeps_the_long_confirmation() -> None:
    calm = predicted_search("50/s", "400/s")
    faulty = predicted_search("50/s", "400/s", 'faults=[{kind="crash",node="v3",at="2s"}]')
    assert (calm.passed.row.load_us, faulty.passed.row.load_us) == (21 * SECOND_US, 50 * SECOND_US)


LONG_LOAD = "workload[0].stop=601s"


@pytest.mark.usefixtures("fluid")
@pytest.mark.parametrize("faults", ["faults=[]", 'faults=[{kind="crash",node="v3",at="500s"}]'])
def test_long_load_is_probed_at_high_rates_and_run_whole_for_the_result(monkeypatch, faults):
    runs = with_latency(monkeypatch, lambda rate: 0)
    found = predicted_search("10/s", "5000/s", LONG_LOAD, faults)
    assert 90 <= float(found.passed.value.removesuffix("/s")) <= 100
    assert found.passed.row.load_us >= 600 * SECOND_US
    assert max(rate for rate, requests in runs if requests >= 600 * rate) <= 130


@pytest.mark.parametrize("limit", ["finality_p99 <= 1s", "finality_max <= 1s"])
def test_rate_that_fails_only_late_in_the_scenarios_load_is_not_the_result(model, limit) -> None:
    model(lambda rate, seconds: max(0, rate - (60 if seconds >= 600 else 100)))
    found = chainsim.capacity(network((LONG_LOAD,)), RATE, "10/s", "400/s", limit)
    assert 45 <= float(found.holds_up_to.removesuffix("/s")) <= 60


def test_lengthened_load_does_not_dilute_the_effect_of_other_business(model) -> None:
    """Beside the burst, rates above 60/s miss the limit, but only in the scenario's own 5 s."""
    model(lambda rate, seconds: max(0, rate - 100) + 30 * (seconds == 5 and rate > 60))
    load = '{kind="transfers",arrivals="even",rate="10/s",stop="6s"}'
    burst = f'workload=[{load},{{kind="requests",arrivals="even",rate="50/s",stop="2s"}}]'
    assert predicted_search("10/s", "400/s").passed.value == "97/s"
    found = predicted_search("10/s", "400/s", burst)
    assert 45 <= float(found.passed.value.removesuffix("/s")) <= 60


@pytest.mark.usefixtures("fluid")
def test_search_for_a_rate_makes_a_staged_load_level_and_keeps_its_length() -> None:
    stages = 'workload[0].stages=[{for="100s",rate="1/s"},{for="200s",rate="900/s"}]'
    staged = network((stages,))
    found = chainsim.capacity(staged, RATE, "10/s", "400/s", "finality_p99 <= 1s")
    load = found.passed.row.load
    assert (load.offered_per_hour, found.passed.row.load_us) == (97 * 3600, 300 * SECOND_US)


@pytest.mark.usefixtures("short_trials")
def test_predicted_capacity_is_the_calculated_one_and_lists_only_runs_with_checks(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(joint_load, "MIN_REQUESTS", sized(250, joint_load.MIN_REQUESTS))
    case = CASES["execution"]
    found = search(case.settings, "5/s", "200/s")
    assert 0.9 * case.capacity < float(found.passed.value.removesuffix("/s")) < case.capacity
    assert found.passed.row.load.keeps_up
    assert all(trial.row.passes for trial in found.trials)
    assert found.bottleneck.settings[0] == case.setting


@pytest.mark.parametrize(
    "expectation",
    [
        'expect.metric=["finality_max < 1ms"]',
        'expect.receipts=[{tx="TRANSFER", max=1}]',
        "expect.finality_p99=1ms",
    ],
)
@pytest.mark.usefixtures("without_trials")
def test_search_passes_no_value_at_which_a_stated_expectation_fails(expectation: str) -> None:
    found = chainsim.capacity(network((expectation,)), RATE, "1/s", "2/s", "p99 < 5s")
    assert (found.holds_up_to, found.failed.row.verdict) == (None, "unmet")
    assert (bool(found), found.exit_code, len(found.failures)) == (False, 1, 1)


def test_search_drops_the_expectations_of_a_shipped_scenario() -> None:
    settings = {"workload[0].stop": "3s", "consensus.signatures": "fast"}
    found = chainsim.capacity(
        "quick", RATE, "1/s", "2/s", "p99 < 5s", settings=settings, burst=True
    )
    assert found.holds_up_to == "2/s"
