"""A name with several meanings opens the one that no sender chose, and names the others."""

import re
from functools import cache

import pytest

import chainsim
from tests.unit.chain.browse.market import day, market, sent

pytestmark = pytest.mark.slow


@cache
def chain():
    later = ("programme", "note", "refused", "last", "elm-bank", "2")
    steps = [day(1), *({"onboard": id_, "by": "fir"} for id_ in later)]
    steps += [sent("ash", "ACCOUNT_OPEN", id=id_, owner="ash") for id_ in ("BILL", "1.0")]
    for reference in ("accounts", "elm", "ash#0"):
        steps.append({"pay": "1 USD", "from": "ash", "to": "elm", "reference": reference})
    scenario = market(*steps)
    # Old version: from rules version 9, no sender can open an account under such a name.
    scenario["genesis"]["rules_version"] = 8
    return chainsim.run(scenario).chain


@pytest.mark.parametrize(
    ("name", "meaning", "other_meaning"),
    [
        ("programme", "Programme", "Account"),
        ("NOTE", "Asset", "Account"),
        ("note", "Asset", "Account"),
        ("BILL", "Asset", "Account"),
        ("refused", "Transactions", "Account"),
        ("last", "Block", "Account"),
        ("2", "Block", "Account"),
        ("1.0", "Transaction", "Account"),
        ("accounts", "Balances", "Transaction"),
        ("elm", "Account", "Transaction"),
    ],
)
def test_a_later_name_hides_nothing_and_can_still_be_opened(name, meaning, other_meaning):
    found = chain().find(name)
    assert type(found).__name__ == meaning
    [other] = re.findall('"(.+?)"', found.notes[-1])
    assert other in repr(found)
    chosen = chain().find(other)
    assert type(chosen).__name__ == other_meaning
    assert "ambiguous" not in repr(chosen)


def test_an_id_that_resembles_a_full_name_gives_a_choice():
    assert [match.name for match in chain().find("Elm Bank").matches] == ["elm", "elm-bank"]
    assert chain().find("elm-bank").id == "elm-bank"


@pytest.mark.parametrize("name", ["", "ash", "USD", "3", "assets"])
def test_a_name_with_one_meaning_gets_no_note(name):
    assert "ambiguous" not in repr(chain().find(name))
