"""True statements that would mislead without their context are reworded or left out."""

import re

import pytest
from msgspec.structs import replace

from chainsim.report.wording.summary.overview import overview_of
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.runs.follow_ups.needs import NOTHING
from scenarios.loader import load
from tests.simulation.stories.event_table import events
from tests.unit.cli.printed import full, told

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("name", "wanted", "unwanted"),
    [
        ("cap-race", "With or without the faults, 150.82 billion PKR", "Because"),
        ("explore-base", "refused it because dealer-b lacked ", "lacked the holdings"),
        ("double-spender", "not what an attacker moved", "faulty"),
        ("key-rotation", "v1 a new key for validator was proposed, at 00:00:07 |", "faulty"),
        (
            "hostile-clients",
            "repeater: 58 original requests executed and no duplicate, 0 refused |",
            "babbler: 0 original",
        ),
        (
            "cascading-primary-crashes",
            "1 view change (3 attempted)",
            "until a new leader took over",
        ),
    ],
)
def test_a_shipped_story_gives_the_context_of_its_facts(shipped_run, name, wanted, unwanted):
    story = told(shipped_run(name))
    assert wanted in story
    assert unwanted not in story


def test_unpaid_coupons_name_their_payer_and_a_late_one_claims_no_refusal():
    scenario = load("explore-money", seed=3)
    story = told(summarise(scenario, build(scenario).run(), 0))
    assert "coupons, due from mof)" in story
    assert "late, with 800 ms counting as a day (a coupon of SUKUK)" in story
    assert "at first" not in story


@pytest.mark.parametrize(
    ("name", "wanted", "unwanted"),
    [
        ("court-order", r"^freeze .*: 3.00 million PKR of PIB.*^seizure .*: 48.00 million", "move"),
        ("revoked-mid-settlement", r"^refused sale .*not in force", "seizure"),
        ("gridlock", r"^cancelled payment .*exchange-a", "seizure"),
        ("upgrade-and-new-holiday", "moved a coupon and a redemption", "freeze"),
    ],
)
def test_a_shipped_run_lists_its_rulings_with_their_effects(shipped_run, name, wanted, unwanted):
    table = "\n".join(events(shipped_run(name)))
    assert re.search(wanted, table, re.DOTALL | re.MULTILINE)
    assert unwanted not in table


def test_a_step_that_only_the_run_without_faults_refuses_is_listed(shipped_run):
    text = full(shipped_run("freeze-races-transfer"), width=300)
    assert re.search(r"TRANSFER of .* OK +E_FROZEN", text)


def test_a_loss_beside_a_fault_is_not_attributed_without_a_comparison():
    scenario = load("cap-race")
    result = build(scenario, memoise=True, needs=NOTHING).run()
    story = told(summarise(scenario, result, 0))
    assert story.startswith("150.82 billion PKR")
    assert "expect.beside=undisturbed shows what the faults added" in story
    assert "), because" not in story


def test_the_story_says_whether_censored_bids_got_in(shipped_run):
    summary = shipped_run("ministry-censors-bids")
    assert "censored 2 bids" in told(summary)
    assert "censored the ledger accepted every bid in the end" in told(summary)

    def told_with(accepted):
        (fault,) = summary.faults
        censored = (replace(fault.censored[0], accepted=accepted),)
        return told(replace(summary, faults=(replace(fault, censored=censored),)))

    assert "only some of the bids" in told_with(1)
    assert "none of the bids" in told_with(0)
    assert "accepted" not in told_with(None)


def test_the_ledger_is_called_intact_only_if_lies_to_users_explain_every_failure(shipped_run):
    summary = shipped_run("liars-fool-a-client")
    story = overview_of(summary).opening
    assert "The ledger itself is intact" in story
    assert [words for words in ("uncertain", "were lost") if words in story] == []
    amnesia = replace(summary.faults[0], kind="crash", behaviour="")
    assert "Ownership is uncertain" in told(replace(summary, faults=(*summary.faults, amnesia)))
    forked = tuple(replace(c, ok=False) if c.name == "agreement" else c for c in summary.checks)
    assert "Ownership is uncertain" in told(replace(summary, checks=forked))
