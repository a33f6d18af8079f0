"""The search for each target's largest failure, and its budget."""

import pytest

import chainsim
from tests.unit.cli.stress_market import MARKET, log

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

# If Alder's 50 EUR come late, Birch's payment waits, and Birch's own transfer takes the cash.
KNOCK_ON = log(
    *[(f"10:{minute:02}:00", "alder", "cedar", 100) for minute in range(1, 60, 3)],
    ("13:11:00", "alder", "birch", 50),
    ("13:20:00", "birch", "cedar", 1050),
    unqueued=[("13:41:00", "birch", "cedar", 50)],
)


def stress(day, targets, folder):
    return chainsim.stress(MARKET, day, targets=targets, every="6h", out=folder)


@pytest.mark.parametrize("screened_steps", [0, 1000])
def test_a_target_keeps_its_largest_failure_beside_its_hold_up_and_larger_failures_of_others(
    tmp_path, monkeypatch, screened_steps
):
    monkeypatch.setattr("chainsim.studies.stress.search.chooser.SCREENED_STEPS", screened_steps)
    day = log(
        ("10:11:00", "alder", "cedar", 2000),
        ("12:41:00", "alder", "birch", 400, "13:40:00"),
        ("15:10:00", "birch", "cedar", 500, "15:40:00"),
        ("15:20:00", "cedar", "alder", 600, "15:50:00"),
    )
    test = stress(day, ["alder.desk", "birch", "cedar"], tmp_path)
    own = [row for row in test.rows if "alder" in row.point[0]]
    assert max(row.money.amount("EUR", "value_failed") for row in own) == 400_00
    assert test.findings.scope.beyond_budget == ()


@pytest.mark.parametrize(
    "unqueued", [(), [("10:05:00", "alder", "cedar", 1)]], ids=["sketched", "all screened"]
)
def test_an_outage_that_ends_just_before_a_deadline_is_found_if_it_makes_most_fail(
    tmp_path, unqueued
):
    # If Birch's 600 EUR just meet their deadline, they take the cash of its last payment.
    day = log(
        ("12:30:00", "birch", "cedar", 600, "14:00:00"),
        ("12:40:00", "cedar", "birch", 1500, "12:50:00"),
        ("15:00:00", "birch", "alder", 900, "15:30:00"),
        unqueued=unqueued,
    )
    failure = stress(day, ["birch"], tmp_path).findings.sections[0].failure.outage
    assert (failure.value_failed, failure.when) == (2400_00, "11:59:50")


def test_an_outage_that_ends_between_the_close_and_a_deadline_is_tried_while_cash_suffices(
    tmp_path,
):
    # From just before the payment, the outage outlasts its deadline, so it fails and isn't late.
    day = log(
        ("15:50:00", "birch", "cedar", 5, "16:20:00"), unqueued=[("10:05:00", "alder", "cedar", 1)]
    )
    finish = stress(day, ["birch"], tmp_path).findings.sections[0].finish
    assert (finish.value, finish.outage.when) == (5_00, "14:19:50")


def test_a_failure_through_an_unqueued_transfer_is_found_within_the_budget(tmp_path):
    test = stress(KNOCK_ON, ["alder.desk"], tmp_path)
    failure = test.findings.sections[0].failure.outage
    assert (failure.value_failed, failure.when) == (1050_00, "13:10:59")
    assert not failure.is_beyond_budget
    assert "makes 1,050.00 EUR fail" in test.verdict


def test_the_largest_failure_is_a_lower_bound_if_a_target_is_beyond_the_budget(
    tmp_path, monkeypatch
):
    monkeypatch.setattr("chainsim.studies.stress.search.chooser.BUDGET_STEPS", 100)
    test = stress(KNOCK_ON, ["alder.desk", "birch"], tmp_path)
    [name] = test.findings.scope.beyond_budget
    assert "alder" in name.lower()
    # Birch is within the budget, but the untried starts of Alder may make more fail.
    assert "makes at least " in test.verdict
    assert "The search could try only some starts of" in test.page.read_text("utf-8")
