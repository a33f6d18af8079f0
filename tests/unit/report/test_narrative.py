"""The report's opening paragraph is accurate and free of consensus terms."""

from __future__ import annotations

import re

import pytest
from msgspec.structs import replace

from chainsim.report.narrative import longest_wait, narrative
from chainsim.report.plain_words import LASTING, SUDDEN
from chainsim.report.story.alarms import BROKEN, MISSED, STALLS
from chainsim.results.values.summary import (
    CheckLine,
    ExpectationLine,
    FaultLine,
    Finality,
    Messages,
    Transactions,
)
from tests.unit.report.summaries import FORKED, PASSED, QUIET, STUCK, banner, check, outcome

JARGON = re.compile(
    r"\b(views?|quorum|primary|backups?|digests?|heights?|blocks?|byzantine|consensus|"
    r"hash|epochs?|p50|p99|nodes?|checkpoint|liveness|safety|fork|batch|exit code)\b",
    re.IGNORECASE,
)


def test_narrative_of_a_passing_run_reports_answers_and_correct_money() -> None:
    assert banner(QUIET).startswith("40 of 40 requests got a final answer. No faults were")
    assert str(narrative(QUIET)) == (
        "40 of 40 "
        "transactions got a final answer. No money was misplaced. In this simulation, 4 validators "
        "kept a common ledger for 61 s. The speeds of machines and connections are assumptions, "
        "and other random delays may give another result."
    )


def test_narrative_describes_a_run_with_real_processes_as_a_real_trial() -> None:
    story = narrative(replace(QUIET, world="processes"))
    assert story.setting.startswith("In a real trial, 4 validators kept a common ledger")
    assert "assumptions" not in story.assumed
    assert "connections that were used" in story.assumed.lower()


def test_narrative_mentions_message_loss_without_injected_faults() -> None:
    lossy = replace(QUIET, messages=Messages(sent=9, delivered=7, dropped=2, by_type={}))
    assert "Connections lost some messages." in narrative(lossy).tried


def test_narrative_of_a_stall_names_the_cause_and_the_waiting_users() -> None:
    story = narrative(STUCK)
    assert "ministry's validator and the central bank's validator were down" in banner(STUCK)
    assert "stood still, as too few validators could work together" in banner(STUCK)
    assert story.answered == "12 of 40 transactions got a final answer; 28 still waited at the end."


def test_narrative_of_a_fork_does_not_say_that_money_vanished() -> None:
    checks = (check("conservation", "money", ok=False), check("agreement", "safety", ok=False))
    run = replace(FORKED, checks=checks)
    story = narrative(run)
    assert banner(run).startswith("Honest validators recorded different histories")
    assert "money" not in f"{banner(run)} {story}".lower()
    assert "vanished" in banner(replace(FORKED, checks=checks[:1]))


def test_narrative_of_a_fork_calls_ownership_uncertain() -> None:
    assert "exchange-a and exchange-b colluded" in banner(FORKED)
    assert "there are two ledgers now." in banner(FORKED)
    assert "proof that exchange-a cheated. The run recorded no proof against exchange-b." in banner(
        FORKED
    )
    assert "Ownership is uncertain." in banner(FORKED)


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
    assert (words in banner(run), "two ledgers" in banner(run)) == (True, False)
    assert "Ownership is uncertain." in banner(run)


@pytest.mark.parametrize(
    ("wanted", "words"),
    [
        ("violated", "The scenario is designed to show this failure."),
        ("ignore", "The scenario permits this outcome, but it is a failure."),
    ],
)
def test_narrative_reports_a_failure_even_if_the_scenario_allows_it(
    wanted: str, words: str
) -> None:
    passed = replace(
        FORKED, ok=True, exit_code=0, expectations=(outcome("safety", wanted, "violated"),)
    )
    story = narrative(passed)
    assert "there are two ledgers now" in banner(passed)
    assert words in banner(passed)
    assert "No money was misplaced" not in story.money


def test_narrative_reports_an_expected_failure_that_did_not_occur() -> None:
    tame = replace(QUIET, exit_code=1, expectations=(outcome("safety", "violated", "holds"),))
    assert "not the expected one (holds; wanted: violated)" in banner(tame)


def test_narrative_explains_an_unmet_expectation() -> None:
    late = ExpectationLine(
        name="finality_p99", ok=False, wanted="at most 1s", got="2.4 s", subject="finality_p99"
    )
    run = replace(QUIET, exit_code=1, expectations=(late,))
    story = narrative(run)
    assert "40 of 40 transactions got a final answer." in story.answered
    assert (
        "misses its expectations: "
        "answers took too long (99 % came within 2.4 s; wanted: at most 1s)" in (banner(run))
    )
    assert story.money.startswith("No money was misplaced")


def test_narrative_claims_nothing_if_no_check_was_judged() -> None:
    idle = replace(
        QUIET,
        transactions=Transactions(submitted=0, final=0, failed=0, by_code={}),
        finality_us=Finality(),
        checks=tuple(replace(line, judged=False) for line in PASSED),
        expectations=(),
    )
    story = banner(idle) + str(narrative(idle))
    assert "Whether the network serves its users in time could not be judged." in story
    assert "Nothing could be judged, so the run proves nothing." in story
    assert "No transaction was requested." in story
    assert "Whether holdings are correct could not be judged." in story
    assert "No money was misplaced" not in story


def test_narrative_does_not_present_ineffective_faults_as_survived() -> None:
    fault = FaultLine(kind="crash", nodes=("mof",), from_us=1, nothing="it was down already")
    never = replace(fault, index=1, began=False)
    story = banner(replace(QUIET, faults=(fault, never)))
    assert "planned faults had no effect, so the run tests none" in story
    assert "down" not in story
    acted = replace(fault, index=2, nothing="", until_us=10_000_001)
    story = banner(replace(QUIET, faults=(fault, acted)))
    assert "the finance ministry's validator was down" in story
    assert "1 planned fault had no effect" in story


def test_narrative_reports_wrong_holdings_if_a_money_check_fails() -> None:
    broken = replace(
        QUIET, exit_code=3, checks=(*PASSED[:2], replace(PASSED[2], ok=False), *PASSED[3:])
    )
    assert "A party delivered or paid and did not get the other side." in banner(broken)
    assert "Some holdings of money or securities were wrong." in banner(broken)


def test_narrative_of_an_interrupted_run_covers_only_the_observed_part() -> None:
    cut = replace(
        QUIET,
        exit_code=130,
        ended="interrupted",
        transactions=Transactions(submitted=40, offered=40, open=1, final=39, failed=0, by_code={}),
        expectations=(ExpectationLine(name="min_height", ok=False, wanted="9", got="1"),),
    )
    story = narrative(cut)
    assert banner(cut).startswith("The run was interrupted")
    assert "39 of 40 transactions got a final answer; 1 still waited" in story.answered
    assert "expectations" not in banner(cut)
    assert story.money.startswith("No money was misplaced until then")


def test_narrative_of_an_older_summary_omits_unrecorded_figures() -> None:
    bare = replace(
        STUCK,
        transactions=Transactions(submitted=40, final=12, failed=0, by_code={"OK": 12}),
        checks=(*PASSED[:3], replace(PASSED[3], ok=False)),
        clients=(),
        nodes=(),
        figures={},
        views={"a": 0, "b": 0},
    )
    story = banner(bare) + str(narrative(bare))
    assert "2 validators kept" in story
    assert "28 still waited at the end" in story
    assert "The network did not serve all users in time" in story
    assert longest_wait(bare) == "the longest time to a final answer was 240 ms"
    assert "transactions_offered" not in bare.measured


@pytest.mark.parametrize(
    ("groups", "words"),
    [
        ((("mof", "a", "b"), ("sbp", "sbp.desk")), "the central bank was cut off from the others"),
        ((("sbp",), ("mof",)), "the network was split, with the central bank on one side"),
        ((("city:Cebu",),), "Cebu was cut off from the others"),
        ((("mof",), ("sbp",), ("a",)), "connections failed between parts of the network"),
    ],
)
def test_narrative_names_the_smaller_side_of_a_partition(
    groups: tuple[tuple[str, ...], ...], words: str
) -> None:
    fault = FaultLine(kind="partition", nodes=(), from_us=0, groups=groups, note="it stays so")
    run = replace(QUIET, faults=(fault,))
    assert f"From the start, {words}." in banner(run)
    assert narrative(run).tried == "The faults were injected on purpose. Note: it stays so."


def test_a_stored_run_with_a_fault_and_a_check_that_no_longer_exist_is_described() -> None:
    fault = FaultLine(kind="meteor", nodes=("mof",), from_us=0)
    failed = check("gravity", "safety", ok=False)
    opening = banner(replace(QUIET, faults=(fault,), checks=(failed,)))
    assert "had a fault (meteor)" in opening
    assert "broke the rule gravity" in opening


def test_the_most_severe_failed_check_is_described_rather_than_the_first() -> None:
    failed = tuple(check(name, "safety", ok=False) for name in ("true-votes", "durability"))
    happened = banner(replace(QUIET, checks=failed))
    assert happened.startswith("Confirmed transactions were lost")


def test_phrases_of_faults_and_checks_are_free_of_jargon() -> None:
    words = [*LASTING.values(), *SUDDEN.values(), *BROKEN.values(), *STALLS.values()]
    words += MISSED.values()
    words += [banner(run) + str(narrative(run)) for run in (QUIET, STUCK, FORKED)]
    assert [text for text in words if JARGON.search(text)] == []


def test_narrative_tells_a_client_from_the_validator_of_its_institution() -> None:
    fault = FaultLine(kind="crash", nodes=("a.desk", "b", "b.desk"), from_us=0)
    assert "a's own system and b were down" in banner(replace(QUIET, faults=(fault,)))
