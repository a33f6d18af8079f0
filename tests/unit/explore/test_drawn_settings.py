"""Sweeps draw every setting, or the manual says why they don't."""

import re
from functools import cache
from itertools import islice

import pytest
from msgspec import inspect
from msgspec.structs import fields, replace

from chainsim.explore.generate import options
from chainsim.explore.generate.delays import STEPS_PER_TIMEOUT
from chainsim.explore.generate.model import FaultModel, model_of
from chainsim.explore.shrink.passes import default_protocol_options
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategies import drawn
from chainsim.simulation.patching import swapped
from scenarios.loader import load, load_text, resolved_toml
from scenarios.schema import Scenario
from scenarios.tables.qbft_spec import Qbft
from tests.docs.pages import ROOT

pytestmark = pytest.mark.slow

TABLES = ("consensus", "network", "cpu", "disk", "clients")
QBFT = load("explore-base", ["consensus.protocol=qbft"])
FAULTS_OF_OPTIONS = {
    "remember_round": {"restart"},
    "late_commits": {"change-view", "mangle"},
    "max_round_timeout": {"isolate"},
    "max_build_percent": set(),
    "execute_before_voting": {"slow"},
    "max_clock_lead": {"skew"},
}


def subtable(annotation):
    """The struct of a field that is a table; None for a value, or for a choice among kinds."""
    info = inspect.type_info(annotation)
    choices = [it for it in getattr(info, "types", (info,)) if not isinstance(it, inspect.NoneType)]
    is_table = len(choices) == 1 and isinstance(choices[0], inspect.StructType)
    return choices[0].cls if is_table else None


@cache
def layout(cls):
    return [(field.name, subtable(field.type)) for field in fields(cls)]


def settings(table, prefix=""):
    """Map the path of each setting to its value. A table that is left out has its defaults."""
    found = {}
    for name, inner in layout(type(table)):
        if isinstance(table, Scenario) and name not in TABLES:
            continue
        value = getattr(table, name)
        if inner is None:
            found[prefix + name] = value
        else:
            found |= settings(value or inner(), f"{prefix}{name}.")
    return found


def test_each_setting_is_either_randomised_in_sweeps_or_documented_as_fixed():
    model = replace(model_of(QBFT), small_limits=1_000_000, slow_network=200_000)
    own, varied = settings(QBFT), set()
    with swapped(
        (options, "QBFT_OPTIONS_CHANCE", 1_000_000), (options, "REAL_SIGNATURES_CHANCE", 500_000)
    ):
        for strategy in ("swarm", "aimed"):
            for seed in range(60):
                scenario = drawn(QBFT, strategy, model, seed)
                varied |= {name for name, value in settings(scenario).items() if value != own[name]}
    page = (ROOT / "chainsim/explore/README.md").read_text(encoding="utf-8")
    table = page.partition("| not drawn | reason |")[2].partition("\n\n")[0]
    explained = set()
    for row in table.splitlines()[2:]:
        for name in re.findall("`(.+?)`", row.split("|")[1]):
            # The name of a subtable stands for all of its settings.
            explained |= {path for path in own if path.startswith(f"{name}.")} or {name}
    assert {"consensus.qbft.late_commits", "consensus.limits.pool_total"} <= varied
    assert set(own) - varied == explained


def with_option(name):
    """Yield draws that change the option ``name``, and have no faults but those of options."""
    for seed in range(1_000):
        scenario = options.with_drawn_options(replace(QBFT, seed=seed), FaultModel())
        if getattr(scenario.consensus.qbft or Qbft(), name) != getattr(Qbft(), name):
            yield scenario


@pytest.mark.parametrize("name", FAULTS_OF_OPTIONS)
def test_a_drawn_option_of_qbft_comes_with_its_fault_and_changes_a_run(name):
    for scenario in islice(with_option(name), 6):
        assert FAULTS_OF_OPTIONS[name] <= {fault.kind for fault in scenario.faults}
        assert load_text(resolved_toml(scenario)) == scenario
        rules = replace(scenario.consensus.qbft, **{name: getattr(Qbft(), name)})
        without = replace(scenario, consensus=replace(scenario.consensus, qbft=rules))
        outcome = run_scenario(scenario, memoise=True)
        assert outcome.found == ()
        if outcome.digest != run_scenario(without, memoise=True).digest:
            return
    pytest.fail(f"{name} changed no run")


def test_options_of_qbft_bring_no_fault_that_the_model_leaves_out():
    model = FaultModel(kinds=("isolate",))
    runs = [options.with_drawn_options(replace(QBFT, seed=seed), model) for seed in range(60)]
    assert {fault.kind for run in runs for fault in run.faults} == {"isolate"}


def test_shrinking_resets_the_options_of_qbft_together_and_singly():
    rules = Qbft(gossip=True, late_commits=False)
    scenario = replace(QBFT, consensus=replace(QBFT.consensus, qbft=rules))
    simpler = [candidate.consensus.qbft for candidate in default_protocol_options(scenario)]
    assert simpler == [None, Qbft(late_commits=False), Qbft(gossip=True)]


def test_random_delays_include_fsyncs_both_faster_and_slower_than_a_round_trip():
    base = load("explore-protocol", ["consensus.protocol=raft"])
    runs = [drawn(base, "aimed", model_of(base), seed) for seed in range(40)]
    ratios = [run.disk.fsync / (2 * run.network.latency.high) for run in runs]
    assert min(ratios) < 0.1 < 2 < max(ratios)
    longest_us = max(max(run.disk.fsync, run.network.latency.high) for run in runs)
    assert longest_us == base.consensus.view_change_timeout // STEPS_PER_TIMEOUT
