"""The run without faults happens only if something reads it."""

import pytest

from chainsim.explore.sweep.outcome import run_scenario
from chainsim.runs.build import build
from chainsim.runs.follow_ups.baseline import SHARED, shared_baseline
from chainsim.runs.play import Play
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

TEXT = """
schema = 6
name = "compared"
duration = "30s"
validators = 4
consensus.signatures = "fast"
genesis.include = "cash"
workload = [{ kind = "transfers", rate = "2/s", arrivals = "random", stop = "3s" }]
faults = [{ kind = "crash", nodes = ["v0", "v1"], at = "2s", for = "1s" }]
expect.beside = "undisturbed"
"""


def scenario(*settings):
    return load_text(TEXT, "compared", settings)


@pytest.fixture
def baselines(monkeypatch):
    """The seeds of the simulations without faults that have run."""
    seeds, run = [], Play.play

    def counting(self, *arguments, **options):
        if not self.scenario.faults:
            seeds.append(self.scenario.seed)
        return run(self, *arguments, **options)

    monkeypatch.setattr(Play, "play", counting)
    SHARED.forget()
    return seeds


def test_a_sweep_runs_the_baseline_only_for_a_figure_that_compares(baselines):
    assert run_scenario(scenario(), metric="finality_p50").effect.value
    assert baselines == []
    assert run_scenario(scenario(), metric="beside_finality_p99_ppm").effect.value > 10**6
    assert baselines == [1]


def test_a_shared_baseline_gives_the_same_result_until_more_than_the_faults_change(baselines):
    later = scenario("faults[0].at=2500ms")
    build(scenario()).run(baseline=shared_baseline)
    shared = build(later).run(baseline=shared_baseline)
    assert baselines == [1]
    own = build(later).run()
    assert (shared.beside, shared.money) == (own.beside, own.money)
    build(scenario("seed=2")).run(baseline=shared_baseline)
    assert baselines == [1, 1, 2]


def test_report_and_costs_run_no_baseline_but_the_comparison_of_tables_does(
    baselines, chainsim, tmp_path
):
    file, out = tmp_path / "compared.toml", tmp_path / "runs"
    file.write_text(TEXT)
    assert chainsim("run", str(file), "--out", str(out)).returncode == 0
    baselines.clear()  # that of the run itself, unless a fork has simulated it
    [folder] = out.glob("compared-*")
    assert chainsim("report", str(folder), "-o", str(tmp_path / "r.html")).returncode == 0
    assert chainsim("costs", str(file)).returncode == 0
    assert baselines == []
    assert chainsim("replay", str(folder), "--verify").returncode == 0
    assert len(baselines) == 1
