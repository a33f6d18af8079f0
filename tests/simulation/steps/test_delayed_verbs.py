"""A fault delays a verb, and doesn't change what it means."""

import pytest

import chainsim
from chainsim.testing import cluster
from tests.simulation.steps.moving_market import (
    BY_ORDER,
    MOVE,
    MOVED,
    PAYMENT,
    away,
    covered,
    held,
    market,
    ran,
)
from tests.simulation.steps.verb_market import codes, executed, outcomes
from tests.simulation.stories.event_table import events

pytestmark = pytest.mark.slow

ORDERS = [{}, {"wait": False}]


def for_a_day(verb, fault, *more):
    """Run a verb at 10 s, during a fault that outlasts its deadline."""
    genesis = market()["genesis"]
    genesis["parties"].append({"id": "registrar", "role": "registrar"})
    step = {"at": "10s", "expect_code": "any"} | verb
    return ran(step, *more, faults=[fault], duration="26h", genesis=genesis)


# A failed verb has no later effect


@pytest.mark.diagonal
@pytest.mark.parametrize("order", ORDERS)
@pytest.mark.parametrize(
    ("verb", "absent", "types"),
    [
        ({"onboard": "kim", "by": "new"}, "new", ["PARTY_REGISTER", "ACCOUNT_OPEN"]),
        ({"revoke": "old"}, "regulator", ["LICENCE_SET", "LICENCE_SET"]),
        ({"admit": "east"}, "regulator", ["PARTY_REGISTER", "NOOP", "VALIDATOR_UPDATE"]),
        ({"move": "ida", "to": "new"}, "new", ["ACCOUNT_OPEN", "TRANSFER", "TRANSFER"]),
        ({"move": "ida", "to": "new"}, "ida", ["ACCOUNT_OPEN", "TRANSFER", "TRANSFER"]),
    ],
)
def test_verb_whose_client_has_a_lasting_step_is_awaited(verb, absent, types, order):
    run = for_a_day(verb | order, away(absent, "25h"))
    assert (codes(run), executed(run)) == (["OK"], types)


def test_verb_that_was_never_sent_fails_and_changes_nothing():
    # The licensor's first step shows that it is absent, so its client doesn't get the second.
    revocation = {"at": "60s", "revoke": "old", "expect_code": "E_DEADLINE"}
    run = for_a_day({"suspend": "new"}, away("regulator", "25h"), revocation)
    assert (codes(run), executed(run)) == (["OK", "E_DEADLINE"], ["LICENCE_SET"])


def test_move_whose_customer_is_known_to_be_absent_fails_and_moves_nothing():
    move = {"at": "60s", "move": "ida", "to": "new", "expect_code": "E_DEADLINE"}
    run = for_a_day(PAYMENT, away("ida", "25h"), move)
    assert {account for account, _ in held(run)} == {"ida/cash", "joe/cash"}
    assert "of BOND free in ida/cash (the deadline had passed)" in outcomes(run)[1]


def test_failed_verb_lists_the_changes_that_it_has_made():
    faults = [away("registrar", "25h")]
    genesis = market()["genesis"]
    genesis["parties"].append({"id": "registrar", "role": "registrar"})
    steps = [
        {"at": "6s", "onboard": "east", "as": "exchange"},
        {"at": "10s", "license": "applicant", "expect_code": "any"},
        {"at": "60s", "license": "east", "expect_code": "E_DEADLINE"},
    ]
    run = ran(*steps, faults=faults, duration="26h", genesis=genesis)
    changes = "the no-objection certificate of east, the goAML attestation of east"
    assert f"not undone: {changes})" in outcomes(run)[2]
    assert executed(run).count("SECP_INCORPORATE") == 1


# A step waits for a move's new account


@pytest.mark.diagonal
@pytest.mark.parametrize("order", ORDERS)
@pytest.mark.parametrize(
    ("step", "change"),
    [
        (PAYMENT, {"USD": -1}),
        (PAYMENT | {"reference": "a"}, {"USD": -1}),
        ({"pay": "1 USD", "from": "north", "to": "ida", "reference": "a"}, {"USD": 1}),
        (
            {"sell": "1000 USD BOND", "from": "ida", "to": "north", "for": "9 USD"},
            {"USD": 9, "BOND": -1000},
        ),
        ({"issue": "1000 USD BOND", "to": "ida", "price": 50}, None),
        ({"redeem": "5 USD", "from": "ida"}, {"USD": -5}),
        ({"freeze": "ida/new"}, {}),
    ],
)
def test_step_waits_for_the_account_of_a_delayed_move(step, change, order):
    run = ran(MOVE, step | order | {"at": "25s"}, faults=[away("new")])
    assert codes(run) == ["OK", "OK"]
    assert all(" " not in type_ for type_ in executed(run))  # Nothing was refused.
    if change is not None:
        for asset in ("USD", "BOND"):
            assert held(run)["ida/new", asset] == MOVED["ida/new", asset] + change.get(asset, 0)


def test_other_business_does_not_wait_for_a_delayed_move():
    other = {"at": "30s", "pay": "1 USD", "from": "north", "to": "south"}
    run = ran(MOVE, PAYMENT | {"at": "25s"}, other, faults=[away("new")])
    assert executed(run)[0] == "TRANSFER"


@pytest.mark.parametrize(("move", "absent"), [(MOVE, "new"), (BY_ORDER, "regulator")])
def test_move_of_the_new_custodians_customers_waits_for_those_that_arrive(move, absent):
    run = ran(move, {"at": "25s", "move": "new", "to": "south"}, faults=[away(absent)])
    expected = {("ida/south", "USD"): 1000, ("ida/south", "BOND"): 2000, ("joe/south", "USD"): 500}
    assert held(run) == expected


def test_sale_that_still_lacks_the_new_account_fails_at_its_deadline():
    sale = {"at": "25s", "sell": "1000 USD BOND", "from": "ida", "to": "north", "for": "9 USD"}
    run = for_a_day(MOVE, away("new", "25h"), sale | {"expect_code": "E_DEADLINE"})
    assert held(run) == MOVED
    assert not any(type_.startswith("DVP") for type_ in executed(run))


@pytest.mark.parametrize(
    ("routes", "remark"),
    [
        ({"ida": ["old"]}, "ida (via old)"),
        ({"ida": ["north"], "old": ["north"]}, "ida (via north)"),
        ({"ida": ["north"], "old": ["north"], "new": ["north"]}, ""),
        ({"ida": ["old", "north"]}, ""),
        ({"ida": ["north"]}, ""),
    ],
)
def test_move_names_a_customer_that_still_depends_on_its_old_custodian(routes, remark):
    genesis = market()["genesis"]
    for party in genesis["parties"]:
        if party["id"] in routes:
            party["via"] = routes[party["id"]]
    run = ran(MOVE, genesis=genesis, validators=["old", "north", "cb", "ministry"], duration="15s")
    assert covered(run) == (
        remark and f"still dependent on the old custodian's entry node: {remark}"
    )


# An early expulsion withdraws an admission

WITHDRAWN = [
    "withdrawn, since {} was expelled before the vote on its seat",
    "the admission of {} is withdrawn, so it got no seat",
]


def remarks(run):
    return [line.covered for line in run.summary.expectations if line.subject == "verb"]


@pytest.mark.diagonal
@pytest.mark.parametrize("expel_order", ORDERS)
@pytest.mark.parametrize("admit_order", ORDERS)
@pytest.mark.parametrize(("node", "at"), [("south", "10050ms"), ("east", "10001ms")])
def test_expulsion_before_the_vote_withdraws_the_admission(node, at, admit_order, expel_order):
    admission = {"at": "10s", "admit": node} | admit_order
    run = ran(admission, {"at": at, "expel": node} | expel_order, duration="20s")
    assert codes(run) == ["OK", "OK"]
    assert remarks(run) == [text.format(node) for text in WITHDRAWN]
    assert "VALIDATOR_UPDATE" not in executed(run)
    assert events(run.summary) == [f"membership | the admission of {node} was withdrawn"]


def test_node_whose_admission_was_withdrawn_can_be_admitted_again():
    steps = [{"at": "10s", "admit": "south"}, {"at": "10050ms", "expel": "south"}]
    run = ran(*steps, {"at": "15s", "admit": "south"}, duration="30s")
    assert remarks(run)[2] == "south has caught up, and votes"


@pytest.mark.parametrize(
    ("expulsion", "changes"),
    [({}, 2), ({"at": "10050ms", "wait": True}, 2), ({"at": "10050ms", "by": "north"}, 1)],
)
def test_expulsion_that_follows_or_has_no_right_withdraws_nothing(expulsion, changes):
    expulsion = {"expel": "south", "expect_code": "any"} | expulsion
    run = ran({"at": "10s", "admit": "south"}, expulsion, duration="30s")
    assert executed(run).count("VALIDATOR_UPDATE") == changes


def test_kit_tells_a_withdrawn_admission():
    net = cluster(scenario=chainsim.load(market(validators=["ministry", "cb", "north", "old"])))
    net.run_for("2s")
    ministry = net.party("ministry")
    results = ministry.wait(ministry.send.admit("south"), ministry.send.expel("south"))
    assert [(result.code, result.detail) for result in results] == [
        ("OK", text.format("south")) for text in WITHDRAWN
    ]
    assert net.reproduces()
