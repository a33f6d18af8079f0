"""A default sweep runs every strategy, and its report names what was left out."""

import json
import shlex
import sys

import pytest
from msgspec.structs import replace
from rich.console import Console

from chainsim.examples import tendermint
from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep.chunks import run_chunk
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.journal import Journal, folder_of, resumable_job
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.report import report
from chainsim.explore.sweep.runner import Sweep
from chainsim.explore.sweep.strategy_mix import parts_of
from chainsim.explore.sweep.terminal import caveats, render
from chainsim.explore.sweep.untried import never_seen
from chainsim.users_protocols.external import commands, setting
from scenarios.loader import load

OWN_SIZES = ("name=mine", "consensus.protocol=raft", "explore.sizes=[4, 4, 4, 5, 6, 7]")


def job(*overrides):
    base = load("explore-protocol", overrides=overrides)
    return Job(base=base, strategy="swarm", model=model_of(base))


def reported(own, *chunks):
    found = Sweep()
    for chunk in chunks:
        found.merge(chunk)
    return report(own, 0, {}, found)


def test_own_sizes_stay_even_if_a_shipped_base_has_the_same():
    assert job(*OWN_SIZES).model.sizes == (4, 4, 4, 5, 6, 7)
    assert set(job().model.sizes) == {4, 5, 6, 7}


def test_a_sweep_resumes_without_the_optional_checks_if_it_began_without_them(tmp_path):
    begun, checked = job(), replace(job(), further=("specification",))
    assert resumable_job(tmp_path, checked) == checked
    Journal(folder_of(tmp_path, begun), begun, resume=False).close()
    assert resumable_job(tmp_path, checked) == begun


@pytest.mark.slow
def test_fault_in_the_base_turns_no_strategy_off():
    own = job('faults=[{kind="crash", node="n4", at="1s"}]', "explore.sizes=[4]")
    result = reported(own, run_chunk(own, 15, 1))
    assert result.strategies == {"aimed": 1, "swarm": 1, "twins": 1}
    assert "strategies not tried: locks, byzzfuzz, stale, stages" in caveats(result)
    assert (result.exit_code, result.never_claimed) == (0, ())


@pytest.mark.slow
@commands.temporary_permissions()
def test_byzantine_child_gets_all_strategies_early_and_its_missing_claims_are_named():
    own = job(setting(shlex.join([sys.executable, "-S", tendermint.__file__])), "explore.sizes=[4]")
    early = {name for seed in range(20) for name, _ in parts_of(own, seed)}
    assert early == {"swarm", "aimed", "locks", "stale", "stages", "protocol"}
    chunk = run_chunk(own, 2, 1)
    missing = reported(own, chunk).never_claimed
    assert "at-most" in missing
    assert "same" not in missing
    assert not any("made no claim" in line for line in caveats(reported(own, chunk)))


def sweep_of_base(*overrides):
    base = load("explore-base", overrides=overrides)
    return replace(reported(Job(base=base, strategy="swarm", model=model_of(base))), runs=1)


QBFT = "consensus.protocol=qbft"


@pytest.mark.parametrize(
    ("overrides", "line"),
    [
        (
            ["explore.kinds=['crash', 'link']"],
            "faults, because the sweep is limited to crash, link",
        ),
        (["explore.behaviours=['silent']"], "behaviours, because the sweep is limited to silent"),
        (["consensus.protocol=raft"], "validators, because the protocol tolerates only crashes"),
        ([QBFT, "consensus.qbft.gossip=true"], "QBFT, because the scenario sets consensus.qbft"),
        ([QBFT, "expect.within=1m"], "QBFT, because they could miss the scenario's expect.within"),
    ],
)
def test_a_sweep_names_what_its_settings_rule_out(overrides, line):
    [untested] = [it for it in caveats(sweep_of_base(*overrides)) if it.startswith("not tested")]
    assert untested.endswith(line)


@pytest.mark.parametrize("overrides", [(), (QBFT,)])
def test_the_settings_of_a_default_sweep_rule_nothing_out(overrides):
    assert sweep_of_base(*overrides).not_drawn == {}


def test_a_strategy_with_few_kinds_of_faults_names_them():
    base = load("explore-base")
    result = reported(Job(base=base, strategy="twins", model=model_of(base)))
    assert result.not_drawn == {
        "other kinds of faults": "the sweep is limited to mangle, byzantine"
    }


def test_behaviours_are_not_named_as_tested_in_a_sweep_without_attackers():
    result = sweep_of_base("explore.kinds=['crash']", "explore.behaviours=['silent']")
    assert list(result.not_drawn) == ["other kinds of faults"]


@pytest.mark.slow
def test_an_attack_counts_as_seen_only_if_it_did_what_it_is_named_for():
    # Without a view change, no validator sends a NEW-VIEW.
    faults = "faults=[{kind='byzantine', node='v1', behaviour='%s'}]"
    for behaviour, is_seen in ("conflicting-votes", True), ("bogus-new-view", False):
        base = load("explore-base", [faults % behaviour])
        coverage = dict.fromkeys(run_scenario(base).coverage, 1)
        unseen = never_seen(Job(base=base, strategy="swarm", model=model_of(base)), coverage)
        assert (f"attack:{behaviour}" not in unseen) == is_seen
        assert "attack:censor" in unseen


@pytest.mark.slow
def test_options_of_qbft_that_no_run_changed_count_as_never_seen():
    base = load("explore-base", [QBFT])
    run = run_scenario(load("explore-base", [QBFT, "consensus.qbft.gossip=true"]))
    job = Job(base=base, strategy="swarm", model=model_of(base))
    unseen = never_seen(job, dict.fromkeys(run.coverage, 1))
    assert "option:remember_round" in unseen
    assert "option:gossip" not in unseen


@pytest.mark.slow
def test_no_seed_replaces_an_fsync_that_is_varied(chainsim):
    options = "--seeds", "1", "--kinds", "crash", "--vary", "disk.fsync=1ms,20ms", "--json"
    first, second = json.loads(chainsim("explore", "explore-base", *options).stdout)["sweeps"]
    assert first["digest"] != second["digest"]


def test_rare_faults_count_as_never_seen_unless_the_protocol_gets_none():
    rare = {"fault:drift", "fault:jump", "fault:flood", "fault:outsider", "fault:change-view"}
    assert rare <= set(sweep_of_base().never_seen)
    under_raft = set(sweep_of_base("consensus.protocol=raft").never_seen)
    assert rare & under_raft == {"fault:drift", "fault:jump"}


def test_sweep_that_judged_no_seed_exits_with_1():
    assert reported(job()).exit_code == 1


def test_varied_values_that_differ_only_at_their_ends_are_shown_whole():
    result = replace(reported(job()), runs=1, never_seen=("fault:partition",) * 20)
    values = [f'{{kind="constant",value="{ms}ms"}}' for ms in (1, 5)]
    console = Console(width=80)
    with console.capture() as shown:
        console.print(render([replace(result, varied={"latency": it}) for it in values], ""))
    assert [line.split()[0] for line in shown.get().splitlines()[1:3]] == values
