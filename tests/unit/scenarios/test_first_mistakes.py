"""Mistakes in a user's first market get a message with a remedy."""

from pathlib import Path

import pytest

from scenarios.errors import ScenarioErrors
from scenarios.loading.reading.fault_line import read_fault_line
from scenarios.support.data_files import shipped_text
from tests.options import load, load_text

MARKET = 'schema = 6\nname = "mine"\nextends = "programme"\nreplace = ["workload", "expect"]\n'
AUCTION = """
[[workload]]
kind = "auction"
id = "march"
series = "BILL"
target = "1m USD"
bids = [{ dealer = "bank-a", amount = "1m USD", price = 98 }]
opens = "1s"
first_bid = "2s"
closes = "5s"
allots = "6s"
settles = "7s"
"""


@pytest.mark.parametrize(("word", "hint"), [("pledge", "."), ("isue", '; did you mean "issue"?')])
def test_step_without_a_verb_names_the_verbs_and_the_script(word: str, hint: str) -> None:
    with pytest.raises(ScenarioErrors) as caught:
        load_text(f'{MARKET}steps = [{{ {word} = "100 oz GOLD" }}]')
    [error] = caught.value.errors
    assert (error.path, error.line) == ("steps[0]", 5)
    assert error.message.startswith(f"the step has no verb{hint} The verbs are issue, pay, ")
    assert 'kind = "script"' in error.message


@pytest.mark.parametrize("line", ["byzantine exchange-b double-vote", "byzantine"])
def test_byzantine_fault_without_a_behaviour_says_where_they_are_listed(line: str) -> None:
    remedy = "needs a behaviour, such as .*--fault help"
    with pytest.raises(ScenarioErrors, match=remedy):
        load("sandbox", [f"--fault={line}"])
    with pytest.raises(ScenarioErrors, match=remedy):
        read_fault_line(line, load("sandbox"), 0)


# Old version: schema 6 opens the days itself, so only earlier ones need the remedy.
@pytest.mark.parametrize(
    ("opener", "is_warned"),
    [
        ("steps = []", True),
        ('steps = []\n[[workload]]\nkind = "days"', False),
        ('steps = [{ issue = "1 oz GOLD", to = "ministry" }]', False),
    ],
)
def test_auction_without_a_business_day_gets_a_remedy(
    tmp_path: Path, opener: str, is_warned: bool
) -> None:
    """Schema 6, in the file or in its base, opens the day instead."""
    base = shipped_text("programme").replace("schema = 6", "schema = 5")
    (tmp_path / "base.toml").write_text(base, encoding="utf-8")
    text = MARKET.replace('"programme"', '"base.toml"') + opener + AUCTION
    warnings: list = []
    load_text(text, overrides=["schema=5"], folder=tmp_path, report=warnings.append)
    assert any('add a workload of kind = "days"' in str(text) for text in warnings) == is_warned
