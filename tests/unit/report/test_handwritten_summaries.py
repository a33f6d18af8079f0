"""The summary of a hand-written run is accurate, and its opening is free of consensus terms."""

import re

import pytest
from msgspec.structs import replace

from chainsim.report.wording.outcome.alarms import BROKEN, STALLS, holdings
from chainsim.report.wording.outcome.plain_words import ASSUMED, longest_wait
from chainsim.report.wording.summary.overview import overview_of
from chainsim.results.values.summary import (
    CheckLine,
    ExpectationLine,
    FaultLine,
    Finality,
    Transactions,
)
from scenarios.faults import FAULTS
from scenarios.loader import load
from tests.unit.cli.printed import told
from tests.unit.report.summaries import FORKED, PASSED, QUIET, STUCK, check, outcome

JARGON = re.compile(
    r"\b(views?|quorum|primary|backups?|digests?|heights?|blocks?|byzantine|consensus|"
    r"hash|epochs?|p50|p99|nodes?|checkpoint|liveness|safety|fork|batch|exit code)\b",
    re.IGNORECASE,
)


def test_summary_of_a_passing_run_has_only_its_blocks_and_finality() -> None:
    assert told(QUIET) == (
        "No faults were injected. blocks 9, with 40 user transactions | "
        "finality p50 120 ms · p99 180 ms · slowest 240 ms |"
    )
    assert overview_of(QUIET).setting.startswith("4 validators")
    assert holdings(QUIET) == "no money was misplaced"


def test_summary_tells_a_run_of_real_processes_from_a_simulation() -> None:
    real = replace(QUIET, world="processes")
    assert "of real processes" in overview_of(real).setting
    assert "of real processes" not in overview_of(QUIET).setting
    assert "assumptions" not in ASSUMED[real.world]
    assert "assumptions" in ASSUMED[QUIET.world]


def test_summary_mentions_message_loss_without_injected_faults() -> None:
    assert "links set to lose 2.5 % of all messages |" in told(
        QUIET, load("quick", ["network.loss=0.025"])
    )
    assert "links" not in told(QUIET, load("quick"))


def test_summary_of_a_stall_names_the_cause_and_the_waiting_users() -> None:
    assert "mof, sbp 2 validators down, 5 s to the end |" in told(STUCK)
    assert "stood still, as too few validators could work together" in told(STUCK)
    assert "with 12 of 40 user transactions final |" in told(STUCK)


def test_summary_of_a_fork_does_not_say_that_money_vanished() -> None:
    checks = (check("conservation", "money", ok=False), check("agreement", "safety", ok=False))
    run = replace(FORKED, checks=checks)
    assert told(run).startswith("Honest validators recorded different histories")
    assert "money" not in overview_of(run).opening.lower()
    assert "vanished" in told(replace(FORKED, checks=checks[:1]))


def test_summary_of_a_fork_calls_ownership_uncertain() -> None:
    assert "2 validators colluded" in told(FORKED)
    assert "faulty 2 of 4 validators (exchange-a, exchange-b); the network" in told(FORKED)
    assert "there are two ledgers now." in told(FORKED)
    assert "evidence signed proof that exchange-a cheated |" in told(FORKED)
    assert "no proof against exchange-b |" in told(FORKED)
    assert "Ownership is uncertain." in told(FORKED)


@pytest.mark.parametrize(
    ("other", "reverted", "words"),
    [
        (check("client-history", "safety", ok=False), False, "Users were told results"),
        (replace(check("durability", "safety", ok=False), categories=("replaced",)), True, "lost"),
        (check("conservation", "money"), True, "it has ended"),
    ],
)
def test_repaired_split_leaves_ownership_uncertain_if_it_may_have_reached_users(
    other: CheckLine, reverted: bool, words: str
) -> None:
    split = replace(
        check("agreement", "safety", ok=False), repair="it has ended", reverted=reverted
    )
    run = replace(FORKED, checks=(split, other))
    assert (words in told(run), "two ledgers" in told(run)) == (True, False)
    assert "Ownership is uncertain." in told(run)


@pytest.mark.parametrize(
    ("wanted", "words"),
    [
        ("violated", "The scenario is designed to show this failure."),
        ("ignore", "The scenario permits this outcome, but it is a failure."),
    ],
)
def test_summary_reports_a_failure_even_if_the_scenario_allows_it(wanted: str, words: str) -> None:
    passed = replace(
        FORKED, ok=True, exit_code=0, expectations=(outcome("safety", wanted, "violated"),)
    )
    assert "there are two ledgers now" in told(passed)
    assert words in told(passed)
    assert "Ownership is uncertain." in told(passed)


def test_summary_reports_an_expected_failure_that_did_not_occur() -> None:
    tame = replace(QUIET, exit_code=1, expectations=(outcome("safety", "violated", "holds"),))
    assert "✗ FAILS safety: wanted violated, got holds |" in told(tame)


def test_summary_explains_an_unmet_expectation() -> None:
    late = ExpectationLine(
        name="finality_p99", ok=False, wanted="at most 1s", got="2.4 s", subject="finality_p99"
    )
    run = replace(QUIET, exit_code=1, expectations=(late,))
    assert told(run).startswith("The run misses 1 expectation: finality_p99.")
    assert "✗ FAILS finality_p99: wanted at most 1s, got 2.4 s |" in told(run)
    assert holdings(run) == "no money was misplaced"


def test_summary_claims_nothing_if_no_check_was_judged() -> None:
    idle = replace(
        QUIET,
        transactions=Transactions(submitted=0, final=0, failed=0, by_code={}),
        finality_us=Finality(),
        checks=tuple(replace(line, judged=False) for line in PASSED),
        expectations=(),
    )
    story = told(idle)
    assert "Liveness is not judged" in story
    assert "No check could be judged, so the run proves nothing about the ledger." in story
    assert "with 0 user transactions |" in story
    assert holdings(idle).startswith("whether holdings are correct could not be judged, since ")


def test_summary_does_not_present_ineffective_faults_as_survived() -> None:
    fault = FaultLine(kind="crash", nodes=("mof",), from_us=1, nothing="it was down already")
    never = replace(fault, index=1, began=False)
    story = told(replace(QUIET, faults=(fault, never)))
    assert "the crash fault of mof at 1 us did nothing: it was down already |" in story
    assert "the crash fault of mof did nothing" in story
    assert [words for words in ("validator down", "kept serving") if words in story] == []
    acted = replace(fault, index=2, nothing="", until_us=10_000_001)
    story = told(replace(QUIET, faults=(fault, acted)))
    assert "mof validator down, 1 us to 10 s |" in story
    assert story.count("did nothing") == 1


def test_summary_reports_wrong_holdings_if_a_money_check_fails() -> None:
    broken = replace(
        QUIET, exit_code=3, checks=(*PASSED[:2], replace(PASSED[2], ok=False), *PASSED[3:])
    )
    assert "A party delivered or paid and did not get the other side." in told(broken)
    assert "Some holdings of money or securities were wrong." in told(broken)


def test_summary_of_an_interrupted_run_covers_only_the_observed_part() -> None:
    cut = replace(
        QUIET,
        exit_code=130,
        ended="interrupted",
        transactions=Transactions(submitted=40, offered=40, open=1, final=39, failed=0, by_code={}),
        expectations=(ExpectationLine(name="min_height", ok=False, wanted="9", got="1"),),
    )
    assert told(cut).startswith("The run was interrupted")
    assert "with 39 of 40 user transactions final |" in told(cut)
    assert "min_height" not in told(cut)


def test_summary_of_an_older_summary_omits_unrecorded_figures() -> None:
    bare = replace(
        STUCK,
        transactions=Transactions(submitted=40, final=12, failed=0, by_code={"OK": 12}),
        checks=(*PASSED[:3], replace(PASSED[3], ok=False)),
        clients=(),
        figures={},
    )
    story = told(bare)
    assert "with 12 of 40 user transactions final |" in story
    assert "The network did not serve all users in time" in story
    assert longest_wait(bare) == "the longest time to a final answer was 240 ms"
    assert "transactions_offered" not in bare.measured


@pytest.mark.parametrize(
    ("groups", "words"),
    [
        ((("mof", "a", "b"), ("sbp", "sbp.desk")), "sbp validator and client cut off"),
        ((("sbp",), ("mof",)), "sbp network split, with validator on one side"),
        ((("primary",), ("mof", "sbp")), "primary validator cut off"),
        ((("role:bank",), ("mof", "sbp")), "role:bank nodes cut off"),
        ((("city:Cebu",),), "Cebu site cut off"),
        ((("mof",), ("sbp",), ("a",)), "mof, sbp 2 validators cut off"),
    ],
)
def test_summary_names_the_smaller_side_of_a_partition(
    groups: tuple[tuple[str, ...], ...], words: str
) -> None:
    fault = FaultLine(kind="partition", nodes=(), from_us=0, groups=groups, note="it stays so")
    run = replace(QUIET, faults=(fault,))
    assert f"{words}, 0 s to the end |" in told(run)
    assert "note it stays so |" in told(run)


def test_a_stored_run_with_a_fault_and_a_check_that_no_longer_exist_is_described() -> None:
    fault = FaultLine(kind="meteor", nodes=("mof",), from_us=0)
    failed = check("gravity", "safety", ok=False)
    opening = told(replace(QUIET, faults=(fault,), checks=(failed,)))
    assert "had a fault (meteor)" in opening
    assert "broke the rule gravity" in opening


def test_the_most_severe_failed_check_is_described_rather_than_the_first() -> None:
    failed = tuple(check(name, "safety", ok=False) for name in ("true-votes", "durability"))
    happened = told(replace(QUIET, checks=failed))
    assert happened.startswith("Confirmed transactions were lost")


def test_phrases_of_faults_and_checks_are_free_of_jargon() -> None:
    words = [*(fault.PHRASE for fault in FAULTS.values()), *BROKEN.values(), *STALLS.values()]
    words += [overview_of(run).opening for run in (QUIET, STUCK, FORKED)]
    assert [text for text in words if JARGON.search(text)] == []


def test_summary_tells_a_client_from_the_validator_of_its_institution() -> None:
    fault = FaultLine(kind="crash", nodes=("mof.desk", "sbp"), from_us=0)
    assert "client (mof) and validator (sbp) down" in told(replace(QUIET, faults=(fault,)))
