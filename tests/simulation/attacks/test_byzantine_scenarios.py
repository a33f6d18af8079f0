"""Shipped Byzantine scenarios fail only when both the attack is on and its guard is removed."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from pathlib import Path

import pytest
from msgspec.structs import replace

from chainsim.chain.entries import ChainEntry, read_chain
from chainsim.results.figures.run_result import RunResult
from chainsim.results.history.evidence import evidence_file, judge
from chainsim.results.storage import run_folder
from chainsim.results.values.summary import RunSummary
from chainsim.runs.build import build
from chainsim.runs.follow_ups.needs import for_expectations
from scenarios.loader import load
from tests.cases import sized
from tests.mutants.client_and_disk import one_reply
from tests.mutants.log import future_unbounded
from tests.mutants.views import patient_backups
from tests.mutants.votes import quorum_2f
from tests.properties.fork_relations import investigate_scenario
from tests.shipped_runs import ShippedRun
from tests.simulation.attacks import weakened

pytestmark = pytest.mark.slow

Patch = AbstractContextManager[None]

FAST = "consensus.signatures=fast"


def run(name: str, *settings: str, fault_free: bool = False) -> RunResult:
    scenario = load(name, [FAST, *settings])
    if fault_free:
        scenario = replace(scenario, faults=())
    return build(scenario, memoise=True, needs=for_expectations(scenario)).run()


def failures(result: RunResult) -> list[str]:
    """Names of checks and expectations that fail."""
    checks = [check.name for check in result.checks if not check.ok]
    return checks + [row.name for row in result.expectations if not row.ok]


def codes(result: RunResult, type_name: str) -> list[str]:
    """The codes of all receipts of one transaction type, in chain order."""
    receipts = (receipt for block in result.chain for receipt in block.receipts)
    return [receipt.code for receipt in receipts if receipt.type == type_name]


GUARDS: list[tuple[str, Callable[[], Patch], str]] = [
    ("ministry-censors-bids", patient_backups, "liveness"),
    ("ministry-censors-bids", weakened.one_deadline_for_all, "receipts BID OK of bank-b"),
    ("primary-reorders-bids", weakened.first_come_first_served, "receipts AUCTION_ALLOT OK"),
    ("primary-reorders-bids", weakened.no_window, "receipts TRANSFER OK"),
    ("wrong-allotment", weakened.own_key_will_do, "validity"),
    ("equivocator-redeems-itself", quorum_2f, "agreement"),
    ("equivocating-primary", quorum_2f, "agreement"),
    ("future-flood", future_unbounded, "bounded-memory"),
]
"""(scenario, patch, the check or expectation that must fail)."""
ONLY_HERE = [row for row in GUARDS if row[0] == "wrong-allotment"]
"""The behaviours that ``test_byzantine.py`` doesn't run against a weakened protocol."""


@pytest.mark.parametrize(("name", "guard", "notices"), sized(ONLY_HERE, GUARDS))
def test_a_byzantine_scenario_fails_without_its_guard(
    name: str, guard: Callable[[], Patch], notices: str
) -> None:
    with guard():
        assert notices in failures(run(name))


@pytest.mark.acceptance
@pytest.mark.parametrize(("name", "guard", "notices"), GUARDS)
def test_a_removed_guard_is_harmless_without_the_byzantine_node(
    name: str, guard: Callable[[], Patch], notices: str
) -> None:
    """Only the expectations that the attack occurred may fail."""
    with guard():
        found = failures(run(name, fault_free=True))
    wanted = {"sometimes", "culprits", "receipts AUCTION_ALLOT E_SIG"}
    assert set(found) <= wanted, found
    assert notices not in found


def test_bids_can_be_censored_if_the_auction_closes_before_the_time_outs() -> None:
    result = run("ministry-censors-bids", "workload[1].closes=8s")
    assert "E_LATE" in codes(result, "BID")


def stored_entries(summary: RunSummary, type_name: str) -> list[ChainEntry]:
    """The entries of one transaction type in a run's folder, in chain order."""
    chain = read_chain(Path(summary.run_dir) / run_folder.CHAIN)
    return [entry for entry in chain.entries if entry.type == type_name]


def test_a_reordering_primary_puts_its_own_bids_first(shipped_run: ShippedRun) -> None:

    def dealers(result: RunResult) -> list[str]:
        receipts = (receipt for block in result.chain for receipt in block.receipts)
        return [r.client for r in receipts if r.type == "BID_COMMIT"]

    bids = stored_entries(shipped_run("primary-reorders-bids"), "BID_COMMIT")
    assert [bid.sender for bid in bids[:2]] == ["bank-b", "bank-b"]
    assert dealers(run("primary-reorders-bids", fault_free=True))[0] == "bank-a"


def test_a_forged_allotment_does_not_consume_the_genuine_request_number(
    shipped_run: ShippedRun,
) -> None:
    found = [
        entry.code for entry in stored_entries(shipped_run("wrong-allotment"), "AUCTION_ALLOT")
    ]
    assert found[0] == "E_ALLOT_MISMATCH"
    assert found[-1] == "OK"
    assert set(found[1:-1]) == {"E_SIG"}


def test_one_false_reply_fools_only_a_client_that_accepts_a_single_reply() -> None:
    alone = 'faults=[{ kind = "byzantine", node = "exchange-a", behaviour = "false-reply" }]'
    honest = ["expect.safety=holds", alone]
    assert run("liars-fool-a-client", *honest).exit_code == 0
    with one_reply():
        assert "client-history" in failures(run("liars-fool-a-client", *honest))


def test_forensics_convicts_exactly_the_coalition_with_verifiable_proofs() -> None:
    scenario = load("coalition-forks", [FAST, "faults[0].groups=[]"])
    found = investigate_scenario(scenario)
    assert sorted(found.findings.culprits) == ["exchange-a", "exchange-b", "exchange-c"]
    for proof in found.findings.proofs:
        content = evidence_file(proof, found.origin)
        assert content is not None
        assert judge(content, found.origin.scheme).holds


@pytest.mark.parametrize(
    "name",
    [
        "coalition-forks",
        *sized([], ["equivocating-primary", "equivocator-redeems-itself", "future-flood"]),
    ],
)
def test_reported_evidence_verifies_offline_and_names_the_expected_culprits(name: str) -> None:
    scenario = load(name, [FAST])
    simulation = build(scenario, memoise=True)
    reported = simulation.run().measures.evidence
    origin = simulation.measurement.forks.logs.origin()
    assert {culprit for culprit, _ in reported} == set(scenario.expect.culprits or ())
    assert reported
    for (culprit, kind), proof in reported.items():
        assert proof is not None
        content = evidence_file(proof, origin)
        assert content is not None
        assert (content.culprit, content.kind) == (culprit, kind)
        assert judge(content, origin.scheme).holds
