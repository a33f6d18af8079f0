"""Rules 25 to 29 in complete runs: reconfiguration, key rotation and recovery."""

from collections import Counter
from functools import cache

import msgspec
import pytest

from chainsim.runs.build import Simulation, build
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Installed, Reached, Record, Signed
from consensus.messages import Prepare, signed
from nodes.client import Client
from nodes.validator import Validator
from scenarios import loader
from tests.simulation.runs import LATER, LATER_US, Run
from tests.unit.pbft.bench import Bench

pytestmark = pytest.mark.slow

VOTES = {"pre-prepare", "prepare", "commit", "checkpoint", "view-change", "new-view"}


@cache
def run(name: str, seed: int = 1, *overrides: str) -> tuple[Simulation, list[Record]]:
    records: list[Record] = []
    recorder = Recorder()
    for kind in (Reached, Signed, Executed, Installed):
        recorder.subscribe(kind, records.append)
    simulation = build(loader.load(name, overrides, seed), recorder)
    result = simulation.run()
    assert result.ok, [line for line in (*result.checks, *result.expectations) if not line.ok]
    return simulation, records


shared_run = cache(run)
"""For the tests that only read a run."""


def epochs(records: list[Record], node: str) -> list[str]:
    return [
        record.cause
        for record in records
        if isinstance(record, Reached) and (record.node, record.event) == (node, "epoch-entered")
    ]


@pytest.mark.runs_shipped("add-and-remove-validator")
def test_rule_27_added_and_removed_validators_vote_only_in_their_epochs() -> None:
    simulation, records = shared_run("add-and-remove-validator")
    for node in ("v0", "v1", "v2", "v3", "exchange-b"):
        assert epochs(records, node) == [
            "epoch 1: v0, v1, v2, v3, exchange-b",
            "epoch 2: v1, v2, v3, exchange-b",
        ]
    votes: dict[str, set[int]] = {}
    for record in records:
        if isinstance(record, Signed) and record.type in VOTES:
            votes.setdefault(record.node, set()).add(record.epoch)
    assert votes["exchange-b"] == {1, 2}
    assert votes["v0"] == {0, 1}
    heads = {host.node.chain.tip_hash for host in simulation.world.validators if host.node}  # type: ignore[attr-defined]
    assert len(heads) == 1


def test_rule_29_active_clients_learn_the_current_committee() -> None:
    simulation, _ = shared_run("add-and-remove-validator")
    planned = Counter(submission.party for submission in simulation.plan)
    busy = [
        host.node
        for host in simulation.world.hosts[1:]
        if isinstance(host.node, Client) and planned[host.node.party] > 3
    ]
    assert busy
    assert {client.committee.epoch for client in busy} == {2}


@pytest.mark.runs_shipped("key-rotation")
def test_rule_25_a_validator_with_a_lost_disk_votes_again_under_a_new_key() -> None:
    simulation, records = run("key-rotation")
    keys = simulation.keys
    node = simulation.world.node("v3")
    assert isinstance(node, Validator)
    assert node.committee.epoch == 4
    for id_ in ("v0", "v1", "v2", "v3"):
        assert node.committee.public_key(id_) == keys.validator(id_, 1).public_key
    lost_us = 10_000_000
    voted = [
        record
        for record in records
        if isinstance(record, Signed) and record.node == "v3" and record.type in VOTES
    ]
    assert {record.epoch for record in voted if record.at_us > lost_us} == {4}
    assert {record.epoch for record in voted if record.at_us < lost_us} == {0, 1, 2}
    assert node.replica.core.votes  # type: ignore[attr-defined]


def test_rule_25_a_validator_with_a_lost_disk_never_votes_without_a_new_key() -> None:
    _, records = run("key-rotation", 1, 'faults[4].node="v0"')
    after = [
        r for r in records if isinstance(r, Signed) and r.node == "v3" and r.at_us > 10_000_000
    ]
    assert not [record for record in after if record.type in VOTES]


@pytest.mark.runs_shipped("proactive-recovery")
def test_rule_26_proactive_recovery_rotates_all_keys_within_the_fault_budget() -> None:
    simulation, records = shared_run("proactive-recovery")
    assert len(epochs(records, "v0")) == 5
    node = simulation.world.node("v1")
    assert isinstance(node, Validator)
    for id_, generation in (("v0", 2), ("v1", 1), ("v2", 1), ("v3", 1)):
        assert (
            node.committee.public_key(id_) == simulation.keys.validator(id_, generation).public_key
        )
    down = (9_000_000, 12_000_000)
    orders = [r for r in records if isinstance(r, Executed) and r.node == "v0" and r.block]
    ordered = [
        r.at_us
        for r in orders
        for receipt in r.block.receipts
        if receipt.type == "VALIDATOR_UPDATE"
    ]
    assert not [at_us for at_us in ordered if down[0] < at_us < down[1]]


def test_rule_26_a_vote_signed_with_a_rotated_key_is_rejected() -> None:
    simulation, _ = shared_run("proactive-recovery")
    stolen = simulation.keys.validator("v1")
    node = simulation.world.node("v2")
    assert isinstance(node, Validator)
    core = node.replica.core  # type: ignore[attr-defined]
    vote = Prepare(core.chain, core.committee.epoch, "v1", core.view, core.stable + 1, b"d" * 32)
    assert not core.authentic(signed(vote, stolen))
    assert core.authentic(signed(vote, simulation.keys.validator("v1", 1)))


def test_rule_26_a_replica_halts_if_its_stored_state_differs_from_the_checkpoint() -> None:
    bench = Bench(4, checkpoint_interval=2, window=4, block_interval_us=1)
    for number in (1, 2):
        bench.submit(number)
        bench.run_for(10)
    host = bench["r1"]
    bench.crash("r1")
    state = msgspec.structs.replace(host.blocks[-1].state, header_hash=b"x" * 32)
    host.blocks[-1] = msgspec.structs.replace(host.blocks[-1], state=state)
    host.start()
    assert "differs from a quorum's" in host.replica.halted


REFUSED = """
[[observers]]
id = "joiner"
[[faults]]
kind = "add-validator"
node = "joiner"
at = "600ms"
[[faults]]
kind = "rotate-key"
node = "v1"
at = "601ms"
[[faults]]
kind = "rotate-key"
node = "v1"
at = "1500ms"
[[faults]]
kind = "crash"
node = "v3"
at = "5s"
for = "30s"
"""
"""Two key rotations, of which the first is refused because a reconfiguration is pending."""


@pytest.mark.parametrize("later", ["1500ms", "700ms"])
def test_rule_27_a_validator_keeps_voting_after_a_refused_key_rotation(later: str) -> None:
    run = Run(REFUSED.replace("1500ms", later) + LATER)
    assert run.result.exit_code == 0, run.why()
    codes = [
        (receipt.code, receipt.height)
        for block in run.result.chain
        for receipt in block.receipts
        if receipt.type == "VALIDATOR_UPDATE"
    ]
    assert [code for code, _ in codes][:2] == ["OK", "E_STATE"]
    # With v3 down all the others are needed: v1 votes, under whichever key is in force.
    assert [r for r in run.signed("v1") if r.type == "commit" and r.at_us > LATER_US]


def test_rule_22_a_validator_isolated_for_two_epochs_fetches_the_state_and_votes() -> None:
    simulation, records = run(
        "add-and-remove-validator",
        1,
        'faults[1]={kind="isolate", node="v3", at="2s", for="17s"}',
        'workload[0].stop="26s"',
        'duration="30s"',
        'expect.sometimes=["epoch-entered", "state-transfer"]',
    )
    assert [r for r in records if isinstance(r, Installed) and r.node == "v3"]
    node = simulation.world.node("v3")
    assert isinstance(node, Validator)
    assert node.committee.ids == ("v1", "v2", "v3", "exchange-b")
    votes = [r for r in records if isinstance(r, Signed) and r.node == "v3" and r.type in VOTES]
    assert {r.epoch for r in votes if r.at_us > 19_000_000} == {2}
    assert {r.epoch for r in votes if r.at_us < 19_000_000} == {0}
