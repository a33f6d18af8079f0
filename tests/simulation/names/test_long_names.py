"""A market works alike with short names and with the longest that a scenario accepts."""

import re
import tomllib
import warnings
from collections import Counter

import pytest

import chainsim
from chainsim.support.exit_codes import Refused
from tests.cases import sized

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

MARKET = """
schema = 6
name = "long-names"
duration = "40s"
consensus.signatures = "fast"
calendar.start = 2027-03-01
validators = ["<ministry>", "<cb>", "<north>", "<old>"]
faults = [{ kind = "crash", node = "<north>.desk", at = "38s", for = "1s" }]
workload = [
  { kind = "trades", rate = "1/s", stop = "3s" },
  { kind = "dvp", series = "<BOND>", between = ["<north>", "<south>"], rate = "1/s", stop = "3s" },
  { kind = "commodity", series = "<GOLD>", price = 4000 },
  { kind = "onboarding", exchanges = ["<applicant>"], clients = 2, step = "1s" },
]
steps = [
  { at = "10s", onboard = "<kim>", by = "near" },
  { pay = "5 USD", from = "<north>", to = "<kim>" },
  { sell = "1000 USD <BOND>", from = "<north>", to = "<ida>", for = "900 USD", reference = "r" },
  { issue = "1000 USD <BOND>", to = "<south>" },
  { move = "<ida>", to = "near" },
  { move = "near", to = "far" },
  { move = "<ida>", to = "near", by = "<regulator>" },
  { move = "joe", to = "<south>" },
  { pay = "5 USD", from = "<ida>", to = "joe" },
]

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "<ministry>", role = "ministry", balance = ["9m USD"] },
  { id = "<cb>", role = "central-bank" },
  { id = "<regulator>", role = "licensor" },
  { id = "<registrar>", role = "registrar" },
  { id = "<vault>", role = "vault" },
  { id = "<north>", role = "bank", balance = ["3m USD", "3m USD <BOND>"] },
  { id = "<south>", role = "bank", balance = ["2m USD", "3m USD <BOND>"] },
  { id = "near", role = "bank" },
  { id = "far", role = "bank" },
  { id = "<old>", role = "exchange", balance = [] },
  { id = "<applicant>", role = "exchange", licence = "NOC_GRANTED" },
  { id = "<ida>", role = "investor", custodian = "<old>", balance = ["1m USD"] },
  { id = "joe", role = "investor", custodian = "<old>", balance = ["500 USD"] },
]
crowds = [{ id = "<crowd>", count = 2, owner = "<north>", balance = ["1 USD"] }]
series = [
  { id = "<BOND>", instrument = "bond", coupon = "6%", maturity_date = 2030-09-15 },
  { id = "<GOLD>", instrument = "commodity", price = "4000 USD" },
]
"""


def market(length):
    """The market in which each name in angle brackets has ``length`` characters, or else its own.
    The names differ only at their ends."""

    def name(match):
        return match[1].rjust(length, "X" if match[1].isupper() else "x")

    return tomllib.loads(re.sub(r"<(\w+)>", name, MARKET))


def ran(document):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        run = chainsim.run(chainsim.load(document))
    assert run.failures == ()
    return run


@pytest.mark.parametrize("length", sized([59, 64], [0, 56, 59, 64]))
def test_every_transaction_succeeds_whatever_the_length_of_the_names(length):
    rows = ran(market(length)).transactions.rows()
    results = Counter((row["type"], row["code"]) for row in rows)
    assert {code for _, code in results} == {"OK"}
    assert results["ACCOUNT_OPEN", "OK"] == 8
    assert results["PARTY_REGISTER", "OK"] == 3


def test_imported_holders_with_alike_long_names_move_to_separate_accounts():
    fund, bank = "Municipal Employees Pension and Gratuity Fund of the", "Commercial Bank Limited"
    rows = [f"{fund} {place},Northern {bank},{size}" for place, size in (("East", 5), ("West", 7))]
    document = market(0) | {"workload": [], "steps": []}
    text = "\n".join(["Holder,Custodian,Amount", *rows, f"Elm,Southern {bank},1"])
    document["genesis"]["balances"] = {"file": "register.csv", "text": text}
    document["steps"] = [{"move": f"Northern {bank}", "to": f"Southern {bank}"}]
    held = {row["account"]: row["amount_minor"] for row in ran(document).balances.rows()}
    moved = [amount for id_, amount in held.items() if re.match("municipal.*/s", id_)]
    assert sorted(moved) == [500, 700]


def test_a_move_between_two_parties_that_leave_no_room_for_an_id_is_refused_at_loading():
    document = market(64)
    document["steps"] = [{"move": "ida".rjust(64, "x"), "to": "south".rjust(64, "x")}]
    with pytest.raises(Refused, match=r"at most 64 characters.*give the party a shorter id"):
        chainsim.load(document)
