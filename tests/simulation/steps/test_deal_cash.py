"""``pay_from`` and ``proceeds_to``, and the guess of a deal's cash accounts without them."""

import pytest

import chainsim
from chainsim.testing import WrongUse, cluster
from nodes.ledger.versions import LATEST_RULES
from scenarios.loader import brief_toml
from tests.simulation.steps.second_accounts import ISSUE, PURCHASE, SALE, as_stored, document
from tests.simulation.steps.verb_market import codes

pytestmark = pytest.mark.slow

STATED = {"pay_from": "ida/till"}


def unordered(target, at="2s", sender="north"):
    body = {"source": f"{sender}/cash", "target": target, "amount": "1600 USD"}
    step = {"at": at, "wait": False, "from": sender, "tx": "TRANSFER", "body": body}
    return {"kind": "script", "steps": [step]}


def logged(target, source="north/cash", amount="1600 USD", time="00:00:03"):
    return {"kind": "log", "rows": [{"time": time, "from": source, "to": target, "amount": amount}]}


def down(party):
    return {"kind": "crash", "node": party, "at": "1s", "until": "30s"}


def cash_of(run):
    """The free dollars in each of Ida's accounts that has any, by the end of its id."""
    cash = {}
    for row in run.balances.rows():
        is_free_cash = (row["asset"], row["partition"]) == ("USD", "free")
        if row["account"].startswith("ida/") and is_free_cash and row["amount_minor"]:
            cash[row["account"].removeprefix("ida/")] = row["amount_minor"] // 100
    return cash


def cash_after(*steps, **settings):
    run = chainsim.run(chainsim.load(document(*steps, **settings)))
    run.check()
    return cash_of(run)


def stored_cash_after(*steps, **settings):
    run = chainsim.run(as_stored(document(*steps, **settings)))
    run.check()
    return cash_of(run)


def errors_of(*steps, **settings):
    """The loader's errors, each on a line."""
    with pytest.raises(chainsim.Refused) as refused:
        chainsim.load(document(*steps, **settings))
    return [line.strip() for line in str(refused.value).splitlines()[1:]]


# Stated accounts


def test_a_stated_account_overrules_every_other_rule():
    deposit = {"at": "1s", "pay": "1600 USD", "from": "north", "to": "ida/safe"}
    sale = SALE | {"at": "5s", "for": "1501 USD", "proceeds_to": "ida/till"}
    cash = cash_after(deposit, sale, PURCHASE | STATED)
    assert cash == {"cash": 1000, "safe": 1600, "till": 1}


@pytest.mark.parametrize("deal", [PURCHASE, ISSUE])
def test_a_stated_account_that_lacks_the_price_has_no_fallback(deal):
    tables = document(deal | {"pay_from": "ida/cash"}, workload=[unordered("ida/safe")])
    assert codes(chainsim.run(chainsim.load(tables))) == ["E_FUNDS"]


def test_a_deal_waits_for_the_delayed_move_that_opens_its_stated_account():
    move = {"at": "2s", "move": "ida", "to": "south"}
    sale = SALE | {"from": "ida", "to": "west", "proceeds_to": "ida/south"}
    assert cash_after(move, sale, faults=[down("south")]) == {"south": 1090}


def test_an_onboarded_buyer_states_its_new_account():
    steps = [
        {"at": "1s", "onboard": "ann", "by": "north"},
        {"pay": "90 USD", "from": "north", "to": "ann"},
        SALE | {"to": "ann", "pay_from": "ann/cash", "proceeds_to": "ida/safe"},
    ]
    assert cash_after(*steps) == {"cash": 1000, "safe": 90}


@pytest.mark.parametrize(
    ("step", "message"),
    [
        (SALE | STATED, 'pay_from: "ida/till" belongs to ida; name one .* of south: south/cash'),
        (SALE | {"proceeds_to": "south/cash"}, "proceeds_to: .* belongs to south; .*ida/till"),
        (ISSUE | {"pay_from": "ida/tile"}, 'pay_from: there is no account "ida/tile"'),
        (ISSUE | {"pay_from": ""}, 'pay_from: there is no account ""'),
        (ISSUE | {"pay_from": "ida"}, 'pay_from: "ida" is a party'),
        (ISSUE | STATED | {"issue": "5 USD"}, "pay_from: USD is issued without payment"),
        (ISSUE | STATED | {"issue": "5 oz GOLD"}, "pay_from: GOLD is issued without payment"),
        (ISSUE | {"proceeds_to": "ida/till"}, "issue takes no `proceeds_to`"),
    ],
)
def test_a_wrong_cash_account_is_an_error(step, message):
    with pytest.raises(chainsim.Refused, match=message):
        chainsim.load(document(step))


def test_a_repetition_with_another_cash_account_is_other_business():
    sale = SALE | {"reference": "r", "proceeds_to": "ida/till"}
    tables = document(sale, sale | {"at": "12s", "proceeds_to": "ida/cash"})
    assert codes(chainsim.run(chainsim.load(tables))) == ["OK", "E_DUP"]


def test_the_kit_states_accounts_and_refuses_to_guess():
    net = cluster(scenario=chainsim.load(document(workload=[logged("ida/safe")])))
    net.run_for("5s")
    ida, west = net.party("ida"), net.party("west")
    with pytest.raises(WrongUse, match='write pay_from = "ida/safe"'):
        west.sell("100 USD BOND", to="ida/safe", for_="1500 USD")
    assert west.sell("100 USD BOND", to="ida/safe", for_="1500 USD", pay_from="ida/safe").ok
    assert west.sell("100 USD BOND", to="ida", for_="7 USD", pay_from="ida/safe").ok
    assert ida.sell("100 USD BOND", to="west", for_="120 USD", proceeds_to="ida/till").ok
    assert net.party("ministry").issue("100 USD BOND", to="ida", pay_from="ida/till").ok
    assert net.reproduces()
    assert cash_of(chainsim.run(net.scenario)) == {"cash": 1000, "safe": 93, "till": 20}


def test_the_kit_refuses_to_guess_after_a_payment_of_its_own():
    net = cluster(scenario=chainsim.load(document()))
    assert net.party("west").sell("100 USD BOND", to="ida/safe", for_="1 USD").ok
    assert net.party("north").pay("5 USD", to="ida/safe").ok
    with pytest.raises(WrongUse, match="pay_from"):
        net.party("ministry").issue("100 USD BOND", to="ida/safe")
    assert net.party("ministry").issue("100 USD BOND", to="ida/safe", pay_from="ida/cash").ok
    assert net.reproduces()


# The fallback of a purchase in a stored run


@pytest.mark.parametrize(
    ("deal", "settings"),
    [
        (PURCHASE, {"workload": [unordered("ida/safe")]}),
        (PURCHASE, {"workload": [unordered("ida/safe", at="9s")]}),
        (PURCHASE | {"wait": False}, {"workload": [logged("ida/safe")]}),
        (PURCHASE | {"reference": "r"}, {"workload": [logged("ida/safe")]}),
        (PURCHASE, {"workload": [logged("ida/safe")], "faults": [down("north")]}),
        (ISSUE, {"workload": [logged("ida/safe")]}),
    ],
)
def test_a_purchase_that_the_usual_account_cannot_pay_uses_the_named_one(deal, settings):
    run = chainsim.run(as_stored(document(deal, **settings)))
    run.check()
    assert cash_of(run) == {"cash": 1000, "safe": 100}
    deals = [row for row in run.settlements.rows() if row["payer"] == "ida"]
    assert [(row["cash_from"], row["outcome"]) for row in deals] == [("ida/safe", "on-time")]


def test_a_purchase_does_not_count_on_an_unordered_payment_of_a_crashed_bank():
    workload = [logged("ida/safe"), unordered("ida/cash", "5s", "south")]
    cash = stored_cash_after(PURCHASE, workload=workload, faults=[down("south")])
    assert cash == {"cash": 2600, "safe": 100}


def test_a_coupon_pays_for_a_purchase():
    tables = document(PURCHASE | {"at": "30s"}, workload=[{"kind": "coupons"}])
    tables["genesis"]["parties"][0]["balance"] = ["9000 USD"]
    tables["genesis"]["accounts"][0]["balance"] = ["64000 USD BOND"]
    dates = {"issue_date": "2026-03-02", "maturity_date": "2030-03-02"}
    tables["genesis"]["series"][0] |= dates | {"coupon": "5%"}
    tables["calendar"]["day"] = "20s"
    run = chainsim.run(as_stored(tables))
    run.check()
    assert cash_of(run) == {"cash": 1000, "safe": 100}


def test_a_purchase_from_the_named_account_is_accepted_again_once_the_seller_has_its_bonds():
    delivery = {"at": "5s", "pay": "100 USD BOND", "from": "west", "to": "south"}
    settings = {"workload": [unordered("ida/safe")], "faults": [down("west")]}
    cash = stored_cash_after(delivery, PURCHASE | {"from": "south"}, **settings)
    assert cash == {"cash": 1000, "safe": 100}


@pytest.mark.parametrize(
    ("top_up", "faults"),
    [
        (logged("ida/cash", "south/cash"), []),
        (logged("ida/cash", "south/cash"), [down("south")]),
        (unordered("ida/cash", "8990ms", "south"), []),
        (unordered("ida/cash", "9s", "south"), []),
        (unordered("ida/cash", "5s", "south"), [down("v0"), down("v1")]),
        (unordered("ida/cash", "9005ms", "south"), []),
    ],
)
def test_a_purchase_stays_with_the_usual_account_if_its_price_arrives_there(top_up, faults):
    settings = {"workload": [unordered("ida/safe"), top_up], "faults": faults}
    assert stored_cash_after(PURCHASE, **settings) == {"cash": 1100, "safe": 1600}


@pytest.mark.parametrize("faults", [[], [down("south")]])
def test_a_purchase_that_only_the_usual_account_can_pay_settles(faults):
    settings = {"workload": [logged("ida/cash", "south/cash")], "faults": faults}
    today = chainsim.run(as_stored(document(PURCHASE, **settings)))
    assert codes(today) == ["OK"]


def test_an_expected_refusal_has_no_fallback():
    cash = stored_cash_after(
        PURCHASE | {"expect_code": "E_FUNDS"}, workload=[unordered("ida/safe")]
    )
    assert cash == {"cash": 1000, "safe": 1600}


# The refusal to guess

SPENDING = logged("south/cash", "ida/safe", "90 USD", "00:00:20")


def test_proceeds_that_a_log_spends_are_refused_with_the_field_that_repairs_the_file():
    (error,) = errors_of(SALE, workload=[SPENDING])
    assert error == (
        "steps[0]: other steps make it unclear which account gets the proceeds; "
        'write proceeds_to = "ida/safe" or "ida/cash"'
    )
    assert cash_after(SALE | {"proceeds_to": "ida/safe"}, workload=[SPENDING]) == {"cash": 1000}


def test_deals_with_the_same_accounts_share_one_error():
    deposit = {"at": "1s", "pay": "1600 USD", "from": "north", "to": "ida/safe"}
    sales, purchase = errors_of(deposit, SALE, SALE | {"at": "10s"}, ISSUE)
    assert (sales[:8], sales.endswith("in all 2 such deals")) == ("steps[1]", True)
    assert (purchase[:8], "pay_from" in purchase) == ("steps[3]", True)


def test_a_purchase_is_refused_only_if_cash_can_reach_the_named_account():
    chainsim.load(document(SALE, PURCHASE, workload=[logged("ida/till")]))
    (error,) = errors_of(PURCHASE, workload=[logged("ida/safe")])
    assert "pay_from" in error


def test_a_stored_run_and_a_find_that_guessed_still_replay(tmp_path):
    scenario = as_stored(document(SALE, workload=[SPENDING]))
    run = chainsim.run(scenario, out=tmp_path)
    (find := tmp_path / "find.toml").write_text(brief_toml(scenario))
    for file in (run.folder / "scenario.toml", find):
        assert chainsim.run(file).summary.digest == run.summary.digest


def test_a_users_file_that_begins_like_a_find_is_refused():
    tables = {"schema": 6, "name": "mine", "seed": 1} | document(workload=[SPENDING])
    tables["workload"].append({"kind": "verbs", "steps": [SALE]})
    del tables["steps"]
    tables["genesis"]["rules_version"] = LATEST_RULES
    with pytest.raises(chainsim.Refused, match="proceeds_to"):
        chainsim.load(tables)


@pytest.mark.parametrize(
    ("sides", "field"),
    [
        ({"from": "north", "to": "ida/bonds"}, "pay_from"),
        ({"from": "ida/bonds", "to": "north"}, "proceeds_to"),
    ],
)
def test_a_deal_between_two_funded_accounts_is_refused_with_the_field_to_write(sides, field):
    balances = {"ida/bonds": "1000 USD BOND", "ida/one": "5 USD", "ida/two": "5 USD"}
    genesis = {
        "include": "none",
        "currencies": ["USD"],
        "parties": [
            {"id": "treasury", "role": "ministry"},
            {"id": "north", "role": "bank", "balance": ["1000 USD", "1000 USD BOND"]},
            {"id": "ida", "role": "investor", "custodian": "north"},
        ],
        "accounts": [
            {"id": id_, "owner": "ida", "custodian": "north", "balance": [amount]}
            for id_, amount in balances.items()
        ],
        "series": [
            {"id": "BOND", "instrument": "bond", "coupon": "5%", "maturity_date": "2031-03-05"}
        ],
    }
    step = {"sell": "1000 USD BOND", "for": "1 USD", **sides}
    market = {"schema": 6, "name": "two", "duration": "9s", "validators": 4, "steps": [step]}
    with pytest.raises(chainsim.Refused, match=f"could hold USD; name one in {field}"):
        chainsim.load(market | {"genesis": genesis})
