"""True statements that would mislead without their context are reworded or left out."""

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.results.story.facts import story_of
from chainsim.results.story.wording import sentences_of


def told(summary):
    return " ".join(sentences_of(story_of(summary)))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "wanted", "unwanted"),
    [
        ("cap-race", "expect.beside=undisturbed. 150.82 billion PKR", "Because"),
        ("freeze-races-transfer", "a freeze only with the faults, and a transfer", "ends with"),
        ("hostile-clients", "original requests of repeater and no duplicate", "distinct"),
        ("explore-money", "(a coupon of SUKUK)", "at first refused"),
        ("cascading-primary-crashes", "Of 3 attempts to install a new leader, 1", "replaced"),
        ("ministry-censors-bids", "censored 2 bids", "2 requests"),
    ],
)
def test_a_shipped_story_gives_the_context_of_its_facts(name, wanted, unwanted):
    story = told(chainsim.run(name).summary)
    assert wanted in story
    assert unwanted not in story


def test_the_ledger_is_called_intact_only_if_lies_to_users_explain_every_failure():
    summary = chainsim.run("liars-fool-a-client").summary
    story = told(summary)
    assert "The ledger itself is intact" in story
    assert [words for words in ("uncertain", "may not stand", "were lost") if words in story] == []
    amnesia = replace(summary.faults[0], kind="crash", behaviour="")
    assert "Ownership is uncertain" in told(replace(summary, faults=(*summary.faults, amnesia)))
    forked = tuple(replace(c, ok=False) if c.name == "agreement" else c for c in summary.checks)
    assert "Ownership is uncertain" in told(replace(summary, checks=forked))
