"""An equivocating leader is convicted by combining the proposals that different peers received."""

import pytest
from msgspec.structs import replace

from chainsim.checks.context import CheckContext
from chainsim.results.history.equivocation import Equivocations
from chainsim.results.history.evidence import evidence_file
from chainsim.results.history.run_history import History
from chainsim.runs.build import build
from chainsim.trace.records import Proposed
from consensus.messages import PrePrepare
from consensus.misbehaviour import Misbehaviour
from consensus.protocol import Parameters
from consensus.types import NodeId
from scenarios.loader import load_text
from tests.unit.evidence.cases import A, B, vote
from tests.unit.pbft.bench import CHAIN, Bench

pytestmark = pytest.mark.slow

KIND = "conflicting-pre-prepare"


def convicted(*told: PrePrepare, bench: Bench) -> dict[tuple[NodeId, str], Misbehaviour | None]:
    context = CheckContext(
        committee=bench.committee,
        chain=CHAIN,
        honest=frozenset(),
        verifier=bench.verifier,
        parameters=Parameters(),
    )
    history = History(context.committee, context.protocol)
    stories = Equivocations(history, context)
    for proposal in told:
        stories.on_record(Proposed(1, "r0", proposal))
    return history.evidence


def test_only_two_signed_proposals_for_one_slot_convict() -> None:
    bench = Bench()
    first, second = vote(bench, PrePrepare, "r0", A), vote(bench, PrePrepare, "r0", B)
    later = vote(bench, PrePrepare, "r0", B, view=4)
    junk = replace(second, signature=b"junk")
    elsewhere = replace(second, epoch=1)
    assert not convicted(first, first, later, junk, elsewhere, bench=bench)
    assert list(convicted(first, second, bench=bench)) == [("r0", KIND)]
    assert list(convicted(junk, first, second, bench=bench)) == [("r0", KIND)], "junk hides nothing"


SEVEN = """
schema = 6
name = "two-stories"
duration = "30s"
validators = 7
[consensus]
signatures = "fast"
[genesis]
include = "cash"
[[workload]]
kind = "transfers"
rate = "4/s"
stop = "2s"
[[faults]]
kind = "byzantine"
behaviour = "{}"
node = "v0"
[expect]
culprits = ["v0"]
"""


def test_equivocating_leader_is_convicted_even_if_no_replica_sees_both_proposals() -> None:
    """With seven validators neither half prepares a batch; they only notice a time-out."""
    simulation = build(load_text(SEVEN.format("equivocate"), "two-stories"))
    result = simulation.run()
    assert result.measures.view_changes == 1
    assert [(line.name, line.ok) for line in result.expectations if line.name == "culprits"] == [
        ("culprits", True)
    ]
    ((culprit, proof),) = result.measures.evidence.items()
    assert culprit == ("v0", KIND)
    assert proof is not None
    assert evidence_file(proof, simulation.measurement.forks.logs.origin()) is not None


def test_leader_with_one_consistent_bad_proposal_is_not_convicted() -> None:
    result = build(load_text(SEVEN.format("bad-block-time"), "two-stories")).run()
    assert not result.measures.evidence
