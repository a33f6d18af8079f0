"""The environment of drawn faults: continuing traffic and slow networks."""

import msgspec
import pytest

from chainsim.explore.generate.environment import draw_environment
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.model import FaultModel, cast_of, last_beginning_us, model_of
from chainsim.explore.sweep.strategies import STRATEGIES
from scenarios.faults import FAULTS
from scenarios.loader import load
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.schema import UniformLatency
from scenarios.support.rng import PPM, Stream
from scenarios.workload.transfers import Transfers
from tests.unit.explore.support import quick_base, shipped_base


@pytest.mark.parametrize("name", ["explore-base", "explore-money", "explore-twins"])
def test_shipped_bases_have_traffic_after_the_fault_window(name: str) -> None:
    base = load(name)
    model, cast = model_of(base), cast_of(base)
    begin_us = last_beginning_us(cast, model)
    assert cast.busy_us > 2 * begin_us
    draw = Draw(Stream(1, "test"), cast, model)
    moments = [draw.moment_us() for _ in range(200)]
    assert begin_us // 2 < max(moments) <= begin_us + 2 * cast.timeout_us


def test_the_fault_window_ends_with_the_workload_by_default() -> None:
    cast = cast_of(quick_base())
    assert last_beginning_us(cast, FaultModel()) == cast.busy_us
    assert last_beginning_us(cast, FaultModel(faults_before=10**9)) == cast.busy_us


@pytest.mark.slow
def test_some_seeds_get_a_network_latency_as_long_as_the_timeouts() -> None:
    base, latencies = shipped_base(), set()
    for seed in range(50):
        scenario = STRATEGIES["random"].draw(base, model_of(base), seed)
        assert not problems(scenario), seed
        latency = scenario.network.latency
        assert isinstance(latency, UniformLatency)
        latencies.add(latency.high)
    timeout_us = base.consensus.request_timeout
    assert latencies > {timeout_us // 2, timeout_us}


def test_steady_traffic_is_added_when_a_validator_censors() -> None:
    base = shipped_base()
    censor = FAULTS["byzantine"](node="v0", behaviour="censor")  # type: ignore[call-arg]
    never = FaultModel(kinds=("crash",), byzantine=0, min_faults=0, max_faults=0)
    steady = msgspec.structs.replace(never, steady_traffic=1, faults_before=1_500_000)
    with_censor = msgspec.structs.replace(base, faults=(censor,))
    assert STRATEGIES["random"].draw(with_censor, never, 1).workload == base.workload
    assert STRATEGIES["random"].draw(base, steady, 1).workload == base.workload
    *_, last = STRATEGIES["random"].draw(with_censor, steady, 1).workload
    assert isinstance(last, Transfers)
    assert 3_600_000_000 // last.rate < base.consensus.request_timeout
    assert last.stop > 7_000_000


@pytest.mark.slow
def test_steady_traffic_excludes_the_censored_client() -> None:
    censor = FAULTS["byzantine"](node="v0", behaviour="censor")  # type: ignore[call-arg]
    base = msgspec.structs.replace(shipped_base(), faults=(censor,))
    ignored = set()
    for seed in range(20):
        model = FaultModel(
            byzantine=0, min_faults=0, max_faults=0, steady_traffic=1, faults_before=1_500_000
        )
        scenario = STRATEGIES["random"].draw(
            base, msgspec.structs.replace(model, small_limits=0), seed
        )
        assert not problems(scenario)
        if scenario.consensus.checkpoint_interval < 3:  # a state transfer would never end
            assert scenario.workload == base.workload
            continue
        (client,) = scenario.faults[0].clients
        ignored.add(client)
        steady = scenario.workload[-1]
        assert len(steady.between) == 3
        assert not any(account.startswith(client) for account in steady.between)
    assert len(ignored) == 4


@pytest.mark.slow
def test_steady_traffic_on_a_slow_network_scales_with_the_latency() -> None:
    model = FaultModel(
        slow_network=PPM,
        byzantine=0,
        min_faults=0,
        max_faults=0,
        steady_traffic=1,
        faults_before=1_500_000,
    )
    for seed in range(6):
        scenario = STRATEGIES["random"].draw(shipped_base(), model, seed)
        assert not problems(scenario)
        latency, steady = scenario.network.latency, scenario.workload[-1]
        assert 3_600_000_000 // steady.rate > 5 * latency.high
        assert steady.stop >= min(scenario.duration, 1_500_000 + 200 * latency.high)


def test_only_the_ledger_policies_listed_under_explore_are_randomised():
    base = load("explore-money", ['explore.policies=["suspended_settlement"]'])
    model = model_of(base)
    drawn = {
        draw_environment(base, model, seed, Stream(seed, "test")).genesis.policies
        for seed in range(8)
    }
    own = base.genesis.policies
    assert drawn == {
        msgspec.structs.replace(own, suspended_settlement=it) for it in ("settle", "cancel")
    }
