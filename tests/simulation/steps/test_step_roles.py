"""Loading warns of exactly the verbs that the ledger refuses because of a role."""

import warnings

import pytest

import chainsim
from chainsim.support.exit_codes import Refused
from chainsim.testing import cluster
from tests.simulation.steps.role_market import ROLES, market, travelling
from tests.simulation.steps.verb_market import codes


def load(scenario):
    """The loaded scenario, and its warnings about roles."""
    with warnings.catch_warnings(record=True, action="always") as caught:
        loaded = chainsim.load(scenario)
    return loaded, [str(each.message) for each in caught if "never succeed" in str(each.message)]


def business(party):
    """Every verb but those of seats, with ``party`` in each place that names one."""
    steps = [{"issue": "50 oz GOLD", "to": holder} for holder in (party, "other")]
    for amount in ("1 USD", "1 USD BOND", "1 oz GOLD"):
        steps.append({"issue": amount, "to": "other", "by": party})
        for giver, taker in ((party, "other"), ("other", party), (party, party)):
            steps.append({"pay": amount, "from": giver, "to": taker})
            if amount != "1 USD":
                steps.append({"sell": amount, "from": giver, "to": taker, "for": "1 USD"})
    for amount in ("1 USD", "1 oz GOLD"):
        steps += {"redeem": amount, "from": party}, {"redeem": amount, "from": "other", "by": party}
    if ROLES[party] in ("bank", "exchange", "investor"):  # Loading refuses the others.
        steps.append({"issue": "1 USD BOND", "to": party})
    if ROLES[party] in ("bank", "exchange"):
        steps.append({"onboard": "ann", "by": party})
    steps += ({"onboard": f"new-{role}", "as": role, "by": party} for role in ("bank", "registrar"))
    steps += {"onboard": "east", "as": "exchange"}, {"license": "east", "by": party}
    steps.append({"onboard": "west", "as": "exchange", "by": party})
    for kind in ("freeze", "unfreeze", "suspend", "license", "revoke"):
        steps.append({kind: "other", "by": party})
    return [step | {"origin": f"#{number}"} for number, step in enumerate(steps)]


@pytest.mark.slow
@pytest.mark.parametrize("party", ROLES)
def test_a_verb_gets_a_warning_if_and_only_if_the_ledger_refuses_its_role(party):
    loaded, texts = load(market(business(party)))
    with warnings.catch_warnings(action="ignore"):
        lines = [
            line for line in chainsim.run(loaded).summary.expectations if line.subject == "verb"
        ]
    outcomes = {line.name.rpartition(" ")[2]: line.got.partition(" ")[0] for line in lines}
    warned = {place for place in outcomes if any(place in text for text in texts)}
    assert set(outcomes.values()) == {"OK", "E_ROLE"}
    assert warned == {place for place, code in outcomes.items() if code == "E_ROLE"}


MINISTRY_PAYS = """
schema = 6
name = "ministry-pays"
validators = 4
duration = "10s"
steps = [
  { pay = "1 USD", from = "accra", to = "mof" },
  { pay = "80 USD", from = "mof", to = "accra" },
]

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "mof", role = "ministry", balance = ["50m USD"] },
  { id = "bog", role = "central-bank" },
  { id = "accra", role = "bank", balance = ["400m USD"] },
]
"""
WARNING = (
    '"pay 80 USD from mof to accra" (pays.toml, line 8) can never succeed: mof, with the role '
    "ministry, may not send TRANSFER; only the role central-bank, exchange, bank or investor "
    "may (bog, accra)"
)


@pytest.mark.parametrize("use", [chainsim.load, chainsim.run, lambda file: cluster(scenario=file)])
def test_the_api_and_the_kit_warn_with_the_line(tmp_path, use):
    (file := tmp_path / "pays.toml").write_text(MINISTRY_PAYS)
    with warnings.catch_warnings(record=True, action="always") as caught:
        use(file)
    shown = [(each.category, str(each.message)) for each in caught]
    assert shown == [(chainsim.ScenarioWarning, WARNING)]


PAY = {"pay": "1 USD", "from": "mof", "to": "bank"}


@pytest.mark.parametrize(
    "step",
    [
        *(PAY | {"expect_code": code} for code in ("E_ROLE", "E_FUNDS", "any", "OK")),
        {"admit": "bank", "by": "vault"},
        {"expel": "v0", "by": "ida"},
    ],
)
def test_a_step_with_an_expected_code_or_about_seats_gets_no_warning(step):
    assert load(market([step]))[1] == []


def test_the_repetition_of_a_forbidden_verb_gets_a_warning():
    sale = {"sell": "1 USD BOND", "from": "mof", "to": "bank", "reference": "a"}
    (text,) = load(market([sale | {"expect_code": "E_ROLE"}, sale]))[1]
    assert "may not trade debt" in text


@pytest.mark.slow
def test_an_authorised_minter_gets_a_warning_only_for_another_token():
    body = {"party": "bank", "limit": "9000000 USD"}
    steps = [
        {"at": "1s", "from": "cb", "tx": "MINTER_AUTHORISE", "body": body},
        {"at": "2s", "issue": "5 USD", "to": "ida", "by": "bank"},
        {"redeem": "5 USD", "from": "ida", "by": "bank"},
        {"issue": "5 EUR", "to": "ida", "by": "bank"},
    ]
    loaded, (text,) = load(market(steps, currencies=["USD", "EUR"]))
    assert "EUR" in text
    with warnings.catch_warnings(action="ignore"):
        assert codes(chainsim.run(loaded)) == ["OK", "OK", "E_ROLE"]


@pytest.mark.slow
def test_a_large_payment_between_exchanges_needs_its_travel_data():
    pay = {"pay": "100 USD", "from": "bourse", "to": "other"}
    run = chainsim.run(travelling([pay, pay | {"travel_data": "Ann to Bob, salt 81"}]))
    assert codes(run) == ["E_TRAVEL", "OK"]
    assert "Ann to Bob" not in "".join(run.transactions["body"])


@pytest.mark.slow
def test_the_kit_sends_travel_data():
    net = cluster(scenario=chainsim.load(travelling([])))
    bourse = net.party("bourse")
    assert bourse.pay("100 USD", to="other").code == "E_TRAVEL"
    assert bourse.pay("100 USD", to="other", travel_data="Ann to Bob").ok
    assert net.reproduces()


@pytest.mark.parametrize(
    ("step", "advice"),
    [
        ({"pay": "1 USD", "from": "bare", "to": "bank"}, "licensor may not send TRANSFER; name"),
        ({"sell": "1 USD BOND", "from": "bare", "to": "bank"}, "may not send DVP_PROPOSE; name"),
        ({"sell": "1 USD BOND", "from": "bank", "to": "bare"}, "may not send DVP_ACCEPT; name"),
        ({"redeem": "1 oz GOLD", "from": "bare"}, "may not send COMMODITY_REDEEM; name"),
        ({"pay": "1 USD", "from": "bank", "to": "bare"}, "give the party `balance"),
        ({"issue": "1 USD BOND", "to": "mof"}, "role ministry, may not order debt; name a bank"),
    ],
)
def test_an_error_advises_an_account_or_a_custodian_only_if_that_would_help(step, advice):
    scenario = market([step])
    scenario["genesis"]["parties"].append({"id": "bare", "role": "licensor"})
    with pytest.raises(Refused, match=advice):
        chainsim.load(scenario)
