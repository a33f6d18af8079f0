"""True statements that would mislead without their context are reworded or left out."""

import re

import pytest
from msgspec.structs import replace

from chainsim.report.story.facts import story_of
from chainsim.report.story.wording import sentences_of
from chainsim.runs.build import build
from chainsim.runs.recorded import summarise
from scenarios.loader import load
from tests.simulation.stories.event_table import events

pytestmark = pytest.mark.slow


def told(summary):
    return " ".join(sentences_of(story_of(summary)))


@pytest.mark.parametrize(
    ("name", "wanted", "unwanted"),
    [
        ("cap-race", "With or without the faults, 150.82 billion PKR", "Because"),
        (
            "freeze-races-transfer",
            "refused it because the holdings were frozen.",
            "ends with",
        ),
        ("explore-base", "refused it because the payer had too little cash", "did not fit"),
        ("double-spender", "not what an attacker moved", "distinct"),
        ("key-rotation", "a new key for v1 was proposed", "reliable"),
        ("hostile-clients", "original requests of repeater and no duplicate", "distinct"),
        ("explore-money", "(a coupon of SUKUK)", "at first refused"),
        ("cascading-primary-crashes", "Of 3 attempts to install a new leader, 1", "replaced"),
    ],
)
def test_a_shipped_story_gives_the_context_of_its_facts(shipped_run, name, wanted, unwanted):
    story = told(shipped_run(name))
    assert wanted in story
    assert unwanted not in story


@pytest.mark.parametrize(
    ("name", "wanted", "unwanted"),
    [
        ("court-order", r"^freeze .*: 3.00 million PKR of PIB.*^seizure .*: 48.00 million", "move"),
        ("revoked-mid-settlement", r"^refused trade .*not in force.^cancelled trade", "seizure"),
        ("upgrade-and-new-holiday", "moved a coupon and a redemption", "freeze"),
    ],
)
def test_a_shipped_run_lists_its_rulings_with_their_effects(shipped_run, name, wanted, unwanted):
    table = "\n".join(events(shipped_run(name)))
    assert re.search(wanted, table, re.DOTALL | re.MULTILINE)
    assert unwanted not in table


def test_a_loss_beside_a_fault_is_not_attributed_without_a_comparison():
    scenario = load("cap-race")
    result = build(scenario, memoise=True, baseline="unread").run()
    story = told(summarise(scenario, result, 0))
    assert story.startswith("150.82 billion PKR")
    assert "expect.beside=undisturbed shows what the faults added" in story
    assert "), because" not in story


def test_the_story_says_whether_censored_bids_got_in(shipped_run):
    summary = shipped_run("ministry-censors-bids")
    assert "censored 2 bids" in told(summary)
    assert "accepted every censored bid" in told(summary)

    def told_with(accepted):
        (fault,) = summary.faults
        censored = (replace(fault.censored[0], accepted=accepted),)
        return told(replace(summary, faults=(replace(fault, censored=censored),)))

    assert "only some of the censored bids" in told_with(1)
    assert "none of the censored bids" in told_with(0)
    assert "accepted" not in told_with(None)


def test_the_ledger_is_called_intact_only_if_lies_to_users_explain_every_failure(shipped_run):
    summary = shipped_run("liars-fool-a-client")
    story = told(summary)
    assert "The ledger itself is intact" in story
    assert [words for words in ("uncertain", "may not stand", "were lost") if words in story] == []
    amnesia = replace(summary.faults[0], kind="crash", behaviour="")
    assert "Ownership is uncertain" in told(replace(summary, faults=(*summary.faults, amnesia)))
    forked = tuple(replace(c, ok=False) if c.name == "agreement" else c for c in summary.checks)
    assert "Ownership is uncertain" in told(replace(summary, checks=forked))
