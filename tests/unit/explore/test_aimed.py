"""Aimed faults: the moves of the ``Aimer``, their replay, and the shares of a default sweep."""

from collections import Counter

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.strategies.aimed import BLINK_US, Aimer, Sending, short_run
from chainsim.explore.sweep import aimed_run
from chainsim.explore.sweep.chunks import run_chunk
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategy_mix import parts_of
from chainsim.trace.records import FaultChanged, NodeChanged, Reached, Signed
from scenarios.errors import ScenarioErrors
from scenarios.loader import load, load_text, resolved_toml
from tests.cases import sized
from tests.mutants.published import BUGS
from tests.mutants.published_bugs import planted
from tests.unit.explore.support import job

PBFT_SHARES = {
    "swarm": 320,
    "aimed": 80,
    "twins": 20,
    "locks": 18,
    "byzzfuzz": 16,
    "stages": 1,
    "stale": 8,
}


def aimers(**model):
    """The aimers of many seeds, which differ in their odds."""
    own = job("pbft", **model)
    scenario = short_run(own.base, own.model, 0)
    return (Aimer(replace(scenario, seed=seed), own.model) for seed in range(200))


def sending(now_us, node="n2", view=1, *, is_unsynced=False):
    return Sending(now_us, node, "commit", view, 0, is_unsynced, is_leader=False)


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
@pytest.mark.parametrize("seed", sized([1], [1, 2]))
def test_saved_scenario_reproduces_a_run_with_aimed_faults(monkeypatch, protocol, seed):
    traces = []

    def recorded(scenario, **options):
        traces.append([])

        def listen(recorder):
            for kind in (Signed, Reached, NodeChanged):
                recorder.subscribe(kind, traces[-1].append)

        return run_scenario(scenario, listen=listen, **options)

    monkeypatch.setattr(aimed_run, "run_scenario", recorded)
    own = job(protocol)
    bare = short_run(own.base, own.model, seed)
    outcome, complete = aimed_run.aim(own, bare)
    recorded(load_text(resolved_toml(complete)))
    assert len(complete.faults) > len(bare.faults)
    assert traces[0] == traces[1]
    assert not outcome.found


@pytest.mark.slow
def test_send_after_an_unsynced_write_is_followed_by_a_crash_more_often_than_another_send():
    def blinks(*, is_unsynced):
        return [
            fault
            for aimer in aimers()
            for view in range(5)
            for fault in aimer.faults_for(sending(10 + view, view=view, is_unsynced=is_unsynced))
            if fault.kind == "crash" and fault.for_ == BLINK_US and fault.when
        ]

    unsynced = blinks(is_unsynced=True)
    assert len(unsynced) > 2 * len(blinks(is_unsynced=False))
    assert {(it.when.event, it.when.node, it.when.type) for it in unsynced} == {
        ("sent", "n2", "commit")
    }


def test_aimed_faults_restart_a_receiver_just_before_a_message_of_an_old_view_arrives():
    restarts = 0
    for aimer in aimers():
        first = aimer.faults_for(sending(10, "n1"))
        if len(first) == 1 and getattr(first[0], "delay", None) and "n2" in first[0].to:
            for fault in aimer.faults_for(sending(20, view=2)):
                if fault.kind == "crash" and fault.at:
                    assert fault.at + fault.for_ < 10 + first[0].delay < fault.at + 3 * BLINK_US
                    restarts += 1
    assert restarts


def test_message_repeated_within_one_timeout_triggers_no_second_aimed_fault():
    for aimer in aimers():
        aimer.faults_for(sending(10))
        assert not aimer.faults_for(sending(20, is_unsynced=True))


def test_only_the_first_validator_that_decides_an_index_is_isolated():
    faults = [
        fault
        for aimer in aimers()
        for node in ("n3", "n1")
        for fault in aimer.faults_for_decision(10, node, 1)
    ]
    assert {(it.kind, it.node, it.when.sequence) for it in faults} == {("isolate", "n3", 1)}


def test_aimed_faults_keep_to_the_kinds_of_the_fault_model():
    kinds = {
        fault.kind
        for aimer in aimers(kinds=("clog",))
        for fault in (*aimer.faults_for(sending(9)), *aimer.faults_for_decision(10, "n1", 1))
    }
    assert kinds == {"clog"}


@pytest.mark.slow
def test_forgotten_vote_is_found_and_its_scenario_passes_without_the_bug(tmp_path):
    own = job("raft")
    with planted(next(bug for bug in BUGS if bug.name == "volatile-vote"), tmp_path):
        failure, *_ = run_chunk(own, 0, 4).outcomes
        assert run_scenario(load_text(failure.scenario)).found == failure.found
    assert failure.worst.check == "claims"
    assert not run_scenario(load_text(failure.scenario)).found


def crash_when(trigger):
    fault = f'faults=[{{kind="crash",node="n2",for="1ms",when={{{trigger}}}}}]'
    return load("explore-protocol", overrides=[fault])


@pytest.mark.slow
def test_trigger_with_a_type_fires_just_after_the_matching_message():
    signed, changes = [], []

    def listen(recorder):
        recorder.subscribe(Signed, signed.append, ("commit",))
        recorder.subscribe(FaultChanged, changes.append)

    run_scenario(crash_when('event="sent",node="n2",type="commit",sequence=3'), listen=listen)
    first = next(it for it in signed if (it.node, it.sequence) == ("n2", 3))
    assert changes[0].at_us == first.at_us + 1


@pytest.mark.parametrize(
    ("trigger", "message"),
    [
        ('event="sent",type="comit"', 'no message has the type "comit"'),
        ('event="prepared",type="commit"', '`type` requires event = "sent"'),
    ],
)
def test_trigger_with_a_wrong_type_is_refused(trigger, message):
    with pytest.raises(ScenarioErrors, match=message):
        crash_when(trigger)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("protocol", "name", "model", "expected"),
    [
        ("raft", "explore-protocol", {}, {"swarm": 64, "aimed": 240, "stages": 16}),
        ("raft", "explore-base", {}, {"swarm": 320, "aimed": 240, "stages": 16}),
        ("raft", "explore-protocol", {"kinds": ("crash",)}, {"swarm": 80, "aimed": 240}),
        ("raft", "explore-protocol", {"kinds": ("pause",)}, {"swarm": 320}),
        ("pbft", "explore-base", {}, PBFT_SHARES),
        ("pbft", "primary-crash", {}, PBFT_SHARES),
    ],
)
def test_default_sweep_gives_each_allowed_strategy_its_share(protocol, name, model, expected):
    own = job(protocol, name, "swarm", **model)
    assert Counter(part for seed in range(320) for part, _ in parts_of(own, seed)) == expected
