"""The ``evidence`` workload: delay, deduplication and size limit."""

import pytest
from msgspec.structs import replace

from chainsim.runs.build import build
from consensus.encoding import encode
from consensus.limits import MAX_OPERATION_BYTES
from nodes.ledger.transactions import Evidence, decode
from scenarios.loader import load
from scenarios.workload.evidence import EvidenceDesk, Prosecutor
from tests.unit.ledger.samples import two_commits
from tests.unit.ledger.support import Desk

FOUND = two_commits(Desk())


def test_reported_misbehaviour_is_submitted_after_the_delay() -> None:
    prosecutor = Prosecutor(EvidenceDesk(from_="secp", propose_removal=True), "secp.desk")
    charge = prosecutor(5_000, FOUND)
    assert charge is not None
    at_us, node, operation = charge
    transaction = decode(operation)
    assert (at_us, node) == (1_005_000, "secp.desk")
    assert transaction is not None
    assert transaction.body == Evidence(misbehaviour=encode(FOUND), propose_removal=True)


def test_evidence_is_submitted_once_per_culprit_and_kind() -> None:
    prosecutor = Prosecutor(EvidenceDesk(from_="secp"), "secp.desk")
    assert prosecutor(0, FOUND) is not None
    assert prosecutor(1, two_commits(Desk(), second=b"c" * 32)) is None
    assert prosecutor(2, two_commits(Desk(), 3)) is not None
    assert prosecutor(3, replace(FOUND, kind="conflicting-prepare")) is not None


def test_oversized_proof_is_skipped_and_a_later_small_one_submitted() -> None:
    prosecutor = Prosecutor(EvidenceDesk(from_="secp"), "secp.desk")
    second = replace(FOUND.second, signature=bytes(MAX_OPERATION_BYTES))
    assert prosecutor(0, replace(FOUND, second=second)) is None
    assert prosecutor(1, FOUND) is not None


@pytest.mark.slow
def test_evidence_workload_submits_nothing_without_misbehaviour() -> None:
    scenario = load("evidence-on-record", ["consensus.signatures=fast"])
    faults = tuple(f for f in scenario.faults if not f.makes_hostile())
    result = build(replace(scenario, faults=faults), memoise=True).run()
    sent = [r.code for block in result.chain for r in block.receipts if r.type == "EVIDENCE"]
    assert sent == ["E_EVIDENCE"]
