"""A sweep's finding names the epoch, a recent state transfer, and a message that was refused."""

import pytest

from chainsim.checks.base import Finding
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep.background import Background
from chainsim.explore.sweep.failures import Findings
from chainsim.explore.sweep.outcome import judges, run_scenario
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import MessageRefused, Reached
from consensus.pbft.replica import Replica
from tests.options import load

SECOND_US = 1_000_000
HONEST = {"v0", "v1", "v2"}


def background(*records, at_s=10):
    """The background of a finding at v1, in a run with time-outs of 0.3 s."""
    recorder = Recorder()
    collector = Background(load("explore-base"), recorder)
    for record in records:
        recorder.take(record)
    return collector.of(Finding(at_s * SECOND_US, "v1", 9, "it failed"), HONEST)


def entered(at_s, node, cause):
    return Reached(at_s * SECOND_US, node, "epoch-entered", 0, 12, b"", cause)


def transferred(at_s, node):
    return Reached(at_s * SECOND_US, node, "state-transferred", 0, 8, b"")


def refused(at_s, node, sender):
    return MessageRefused(at_s * SECOND_US, node, sender, "commit", "not-a-member")


def test_the_background_prefers_the_node_of_the_finding():
    assert background(
        entered(1, "v1", "epoch 1: v0, v1"),
        entered(2, "v0", "epoch 2: v0, v1, v2"),
        entered(3, "v2", "epoch 2: v0, v1, v2"),
        transferred(7, "v1"),
        transferred(8, "v2"),
        refused(8, "v1", "v2"),
        *[refused(9, "v0", "v2")] * 3,
    ) == (
        (
            "Epoch 2 began at 2 s, after block 12, with the validators v0, v1, v2. "
            "v1 was still in epoch 1."
        ),
        "v1 caught up to block 8 by a state transfer at 7 s.",
        (
            "v1 refused 1 COMMIT message from v2, last at 8 s, because the sender was not in its "
            "validator set."
        ),
    )


@pytest.mark.parametrize(
    "record",
    [
        transferred(1, "v1"),
        transferred(11, "v1"),
        transferred(9, "v3"),
        refused(1, "v1", "v2"),
        refused(11, "v1", "v2"),
        refused(9, "v1", "v3"),
        refused(9, "v3", "v1"),
        entered(11, "v1", "epoch 1: v0, v1"),
        entered(9, "v1", "a user's own words"),
    ],
)
def test_the_background_leaves_out_old_later_byzantine_and_unreadable_events(record):
    assert background(record) == ()


@pytest.mark.slow
def test_a_finding_after_a_return_names_the_epoch_and_the_ignored_validator():
    faults = (
        "remove-validator node=v4 at=100ms",
        "add-validator node=v4 at=2s",
        "crash node=v3 at=4s",
    )
    settings = ["validators=5", 'consensus.leaders=["v0", "v1"]']
    scenario = load("explore-base", [*settings, *(f"--fault={fault}" for fault in faults)])
    assert not run_scenario(scenario).found
    with planted(Planted("tests.mutants.membership", 902)):
        outcome = run_scenario(scenario, further=judges(scenario))
    findings = Findings()
    findings.add([outcome])
    epoch, *_, refusal = findings.groups[0].background
    assert epoch.startswith("Epoch 2 ")
    assert "from v4" in refusal
    assert "counts_vote" in refusal


class RefusesNewViews(Replica):
    def accepts_certificate(self, kind, votes, is_valid):
        return is_valid and kind != "new-view"


@pytest.mark.slow
def test_a_stall_names_the_message_whose_certificate_was_refused():
    protocol = f"consensus.protocol={__name__}:RefusesNewViews"
    scenario = load("explore-base", [protocol, "duration=10s", "--fault=crash node=v0 at=100ms"])
    (refusal,) = run_scenario(scenario).failure("liveness").background
    assert "NEW-VIEW" in refusal
