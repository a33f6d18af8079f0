"""The distribution of generated scenarios, and the command that sweeps them."""

from operator import attrgetter

import pytest
from hypothesis import given, settings
from msgspec.structs import replace

from chainsim.support.exit_codes import ExitCode
from chainsim.testing.random_scenarios.generator import draw_scenario, ends_without_quorum, generate
from chainsim.testing.random_scenarios.machines import with_random_machines
from chainsim.testing.strategies import scenarios
from consensus.types import max_faulty, quorum_size
from scenarios.derived_facts import conduct
from scenarios.loader import load, load_text, resolved_toml
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.properties.generated import Run
from tools.acceptance import generated as sweep

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def sample():
    return [draw_scenario(Stream(seed, "generator")) for seed in range(1000)]


@pytest.mark.parametrize("trait", sweep.TRAITS)
def test_overload_long_faults_and_lost_quorums_each_occur_in_5_to_30_percent_of_scenarios(
    sample, trait
):
    assert 50 <= sum(map(sweep.TRAITS[trait], sample)) <= 300


@pytest.mark.parametrize(
    "setting",
    [
        "duration",
        "consensus.request_timeout",
        "consensus.view_change_timeout",
        "consensus.status_interval",
        "consensus.block_interval",
        "consensus.block_max_txs",
        "network.bandwidth",
        "cpu.verify",
        "cpu.execute",
        "disk.fsync",
    ],
)
def test_middle_90_percent_of_a_generated_setting_span_two_orders_of_magnitude(sample, setting):
    values = sorted(map(attrgetter(setting), sample))
    assert values[950] >= 100 * values[50]


def test_generated_faults_cover_twenty_kinds_and_last_from_milliseconds_to_hours(sample):
    faults = [fault for scenario in sample for fault in scenario.faults]
    lengths = [fault.length_us() for fault in faults if fault.length_us()]
    assert len({fault.kind for fault in faults}) >= 20
    assert min(lengths) < 2_000 < 7_200_000_000 < max(lengths)


def test_generated_faults_leave_an_honest_quorum_unless_crashes_alone_remove_it(sample):
    for scenario in sample:
        n, faults = len(scenario.validators), scenario.faults
        byzantine = {id_ for f in faults if f.makes_hostile() for id_ in f.selectors()}
        permanent = {f.node for f in faults if f.length_us() is None and not f.ENDS_THEN}
        assert len(byzantine) <= max_faulty(n)
        assert ends_without_quorum(scenario) == (n - len(byzantine | permanent) < quorum_size(n))


@given(scenarios(protocols=("qbft",)))
@settings(max_examples=sized(10, 25))
def test_scenarios_strategy_draws_valid_files_for_the_given_protocol(scenario):
    assert scenario.consensus.protocol == "qbft"
    assert load_text(resolved_toml(scenario)) == scenario


def test_sweep_reports_and_saves_a_wrong_verdict_and_resumes(tmp_path, monkeypatch, capsys):
    calls = []
    monkeypatch.setattr(sweep, "run", lambda s: calls.append(s) or Run((), 0, "", ExitCode.OK))
    assert sweep.main(["--seeds", "5:7", "--out", str(tmp_path)]) == 0
    assert sweep.main(["--seeds", "5:8", "--out", str(tmp_path)]) == 1
    assert calls == [generate(seed) for seed in (5, 6, 7)]
    assert "seed 7 qbft wrong-verdict: ends without a quorum" in capsys.readouterr().out
    assert load(str(tmp_path / "7.toml")) == generate(7)


def test_sweep_option_toml_prints_the_scenario_of_a_seed(capsys):
    assert sweep.main(["--toml", "3"]) == 0
    assert load_text(capsys.readouterr().out) == generate(3)


def test_all_hardware_settings_are_randomised_without_changing_workload_or_faults() -> None:
    written = ""
    for seed in range(40):
        plain = draw_scenario(Stream(seed, "generator"))
        full = with_random_machines(Stream(seed, "generator/machines"), plain)
        assert (full.workload, full.faults, full.seed) == (plain.workload, plain.faults, plain.seed)
        written += repr((full.cpu, full.network, full.validators, full.clients, full.consensus))
    for name in ("cores", "downlink", "replies", "payload_bytes", "block_max_bytes"):
        assert any(f"{name}={digit}" in written for digit in "123456789"), name


def test_observers_reconfiguration_client_faults_and_markets_are_all_generated() -> None:
    generated = [generate(seed) for seed in range(60)]
    for name, applies in sweep.ADDITIONS.items():
        assert sum(map(applies, generated)) >= 3, name
    changing = filter(sweep.ADDITIONS["with reconfiguration"], generated)
    assert not any(map(ends_without_quorum, changing))
    assert any(
        fault.kind == "crash" and fault.for_ is None and fault.node.startswith("dealer")
        for scenario in generated
        for fault in scenario.faults
    )


def test_generated_besu_scenarios_use_the_preset_and_fit_a_transaction_into_a_block() -> None:
    preset = load("besu-restart-forks").consensus.qbft
    for seed in range(8):
        scenario = generate(seed, besu=True)
        rules = scenario.consensus.qbft
        assert replace(rules, max_build_percent=75) == preset
        assert conduct(scenario).block_txs(1, scenario.cpu.execute) == 1
