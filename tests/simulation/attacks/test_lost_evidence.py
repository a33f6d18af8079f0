"""A validator that receives two conflicting signed messages must report them."""

import pytest

from chainsim.explore.sweep.outcome import run_scenario
from consensus.common.ballot import Ballot
from consensus.common.checkpoints import Checkpoints
from consensus.pbft.normal_case import NormalCase
from consensus.qbft.agreement import Agreement
from scenarios.loader import load_text
from tests.mutants.edits import table

pytestmark = pytest.mark.slow

SCENARIO = """
schema = 6
name = "evidence"
calendar.day = "20s"
duration = "3s"
validators = 4
consensus = {{ protocol = "{protocol}", signatures = "fast", checkpoint_interval = 2, window = 4 }}
workload = [{{ kind = "transfers", arrivals = "even", rate = "5/s", stop = "2s" }}]
faults = [{faults}]
"""
BOTH_PROPOSALS = (
    '{ kind = "byzantine", at = "0s", node = "v0", behaviour = "equivocate", '
    'groups = [["v1", "v2", "v3"], ["v3"]] }'
)
BOTH_VOTES = '{ kind = "byzantine", at = "0s", node = "v1", behaviour = "conflicting-votes" }'


def findings(protocol, *faults):
    text = SCENARIO.format(protocol=protocol, faults=", ".join(faults))
    return [found.detail for found in run_scenario(load_text(text)).found]


@pytest.mark.parametrize(
    ("protocol", "attack", "owner", "method", "message"),
    [
        ("pbft", BOTH_PROPOSALS, NormalCase, "on_pre_prepare", "PRE-PREPARE"),
        ("qbft", BOTH_PROPOSALS, Agreement, "on_proposal", "PROPOSAL"),
        ("pbft", BOTH_VOTES, Ballot, "take", "PREPARE"),
        ("qbft", BOTH_VOTES, Ballot, "take", "PREPARE"),
        ("qbft", BOTH_VOTES, Checkpoints, "on_checkpoint", "CHECKPOINT"),
    ],
    ids=["pbft-proposal", "qbft-proposal", "pbft-vote", "qbft-vote", "checkpoint"],
)
def test_a_replica_that_overlooks_a_conflict_fails(protocol, attack, owner, method, message):
    assert findings(protocol, attack) == []
    right, wrong = ("==", "!=") if attack is BOTH_PROPOSALS else ("!=", "==")
    edit = (owner, method, f"if known.digest {right}", f"if known.digest {wrong}")
    with table(1, [("edited", "liveness", (edit,))])[1].apply():
        [finding] = findings(protocol, attack)
    assert f"received two conflicting {message} messages" in finding


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_a_report_that_waits_for_a_slow_disk_or_is_lost_in_a_crash_is_no_alarm(protocol):
    slow = '{ kind = "slow-fsync", at = "0s", node = "v3", factor = 200, for = "2s" }'
    crash = '{ kind = "crash", at = "900ms", node = "v3", for = "100ms" }'
    assert findings(protocol, BOTH_VOTES, slow, crash) == []
