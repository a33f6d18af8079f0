"""The verb ``move``, which takes an investor or a firm's customers to another custodian."""

from datetime import date

import pytest

import chainsim
from chainsim.support.exit_codes import Refused
from chainsim.testing import cluster
from scenarios.loader import load_text
from scenarios.market.genesis import cheap_genesis, cheap_keys
from scenarios.plan.order import _MoveAccounts, places
from scenarios.plan.submissions import submissions
from scenarios.syntax.toml_writer import to_inline_toml
from scenarios.verbs.kinds.move import RECENT_ACCOUNTS
from tests.cases import sized
from tests.simulation.steps.moving_market import (
    BY_ORDER,
    MARKET,
    MOVE,
    MOVED,
    PAYMENT,
    away,
    covered,
    held,
    market,
    order,
    ran,
)
from tests.simulation.steps.verb_market import codes, outcomes


def with_entry_node(investor, node):
    genesis = market()["genesis"]
    next(party for party in genesis["parties"] if party["id"] == investor)["via"] = [node]
    return genesis


def final_s(run, client, type_):
    """When each of a client's requests of a type became final."""
    rows = (row for row in run.requests.rows() if (row["client"], row["type"]) == (client, type_))
    return [row["final_us"] / 1e6 for row in rows if row["final_us"]]


@pytest.mark.slow
@pytest.mark.parametrize("move", [MOVE, BY_ORDER, MOVE | {"wait": False}])
def test_all_customers_leave_a_revoked_exchange_that_is_down(move):
    run = ran({"at": "2s", "revoke": "old"}, move, faults=[away("old", "1h")])
    assert held(run) == MOVED


@pytest.mark.slow
@pytest.mark.parametrize("wait", [{}, {"wait": False}])
def test_one_investor_moves_to_a_bank_and_its_name_means_the_new_account(wait):
    run = ran(
        {"move": "ida", "to": "south"} | wait,
        {"sell": "1000 USD BOND", "from": "ida", "to": "north", "for": "900 USD"},
        {"pay": "5 USD", "from": "joe", "to": "ida", "travel_data": "joe to ida"},
    )
    expected = {("ida/south", "USD"): 1905, ("ida/south", "BOND"): 1000, ("joe/cash", "USD"): 495}
    assert held(run) == expected


@pytest.mark.slow
def test_a_refused_customer_holds_back_no_other_and_a_repetition_fetches_the_rest():
    steps = {"freeze": "ida"}, MOVE | {"expect_code": "E_FROZEN"}
    run = ran(*steps)
    assert held(run)["joe/new", "USD"] == 500
    assert "left behind: 1,000.00 USD frozen in ida/cash, 2,000.00 USD of BOND" in outcomes(run)[1]
    assert held(ran(*steps, {"unfreeze": "ida"}, MOVE | {"at": "20s"})) == MOVED


@pytest.mark.slow
@pytest.mark.parametrize("wait", [{}, {"wait": False}])
@pytest.mark.parametrize("early_ms", [-1, 1, 60, 180, *sized([], [-3000, 120, 240, 300])])
def test_an_order_never_takes_anything_out_of_a_frozen_account(early_ms, wait):
    freeze = {"at": f"{10_000 + early_ms}ms", "freeze": "joe/cash"}
    run = ran(freeze | wait, BY_ORDER | wait | {"expect_code": "any"}, duration="20s")
    types = [row["type"] for row in run.transactions.rows() if row["code"] == "OK"]
    moves = [row for row in run.postings.rows() if row["account"] == "joe/cash" and row["height"]]
    frozen = next(row for row in run.transactions.rows() if row["type"] == "FREEZE")
    assert "FORCED_TRANSFER" in types
    assert all(row["height"] < frozen["height"] for row in moves)


@pytest.mark.slow
def test_a_freeze_does_not_pass_the_order_of_a_licensor_that_is_cut_off():
    cut = {"kind": "isolate", "node": "regulator", "at": "9s", "for": "50s"}
    freeze = order("11s", "FREEZE", account="joe/cash", amount="200 USD")
    run = ran(BY_ORDER, freeze | {"expect_code": "any"}, faults=[cut])
    assert not any(row["partition"] == "frozen" for row in run.postings.rows())


@pytest.mark.slow
@pytest.mark.parametrize("move", [MOVE, BY_ORDER])
def test_frozen_and_reserved_amounts_stay_and_are_listed(move):
    delivery = {"source": "ida/cash", "target": "north/cash", "amount": "1000 USD BOND"}
    payment = {"source": "north/cash", "target": "ida/cash", "amount": "900 USD"}
    trade = {"id": "t", "counterparty": "north", "delivery": delivery, "payment": payment}
    script = [
        order("3s", "FREEZE", account="joe/cash", amount="200 USD"),
        {"at": "4s", "from": "ida", "tx": "DVP_PROPOSE", "body": trade | {"deadline": "1h"}},
        {"at": "5s", "from": "north", "tx": "DVP_ACCEPT", "body": {"id": "t"}},
    ]
    run = ran(*script, move)
    stayed = {("ida/cash", "BOND"): 1000, ("joe/cash", "USD"): 200}
    assert held(run) == MOVED | stayed | {("ida/new", "BOND"): 1000, ("joe/new", "USD"): 300}
    left = "1,000.00 USD of BOND reserved in ida/cash, 200.00 USD frozen in joe/cash"
    assert left in covered(run)


@pytest.mark.slow
def test_a_recorded_coupon_is_listed_and_paid_to_the_old_account():
    calendar = {"start": date(2027, 3, 10), "day": "20s"}
    days = [{"kind": "days"}, {"kind": "coupons"}]
    late = MOVE | {"at": "61s"}
    run = ran(late, calendar=calendar, workload=days, duration="3m")
    assert held(run) == MOVED | {("ida/cash", "USD"): 60}
    assert "any unpaid coupon of BOND that was recorded for ida/cash" in covered(run)
    assert not covered(ran(MOVE, calendar=calendar, workload=days))
    after_payment = ran(MOVE | {"at": "79s"}, calendar=calendar, workload=days, duration="3m")
    assert held(after_payment) == MOVED | {("ida/new", "USD"): 1060}
    assert not covered(after_payment)


@pytest.mark.slow
@pytest.mark.parametrize("wait", [{}, {"wait": False}])
def test_an_absent_customer_delays_no_other_and_no_unrelated_step(wait):
    run = ran(
        MOVE | wait,
        {"at": "10.01s", "freeze": "ministry"},
        {"at": "10.02s", "onboard": "kim", "by": "north"},
        {"at": "10.03s", "pay": "1 USD", "from": "north", "to": "south"},
        {"at": "10.04s", "pay": "1 USD", "from": "joe", "to": "south"},
        faults=[away("ida")],
    )
    assert held(run) == MOVED | {("joe/new", "USD"): 499}
    assert min(final_s(run, "ida", "TRANSFER")) > 45
    others = final_s(run, "north", "TRANSFER") + final_s(run, "joe", "TRANSFER")
    assert len(others) == 3
    assert max(others + final_s(run, "cb", "FREEZE")) < 12


@pytest.mark.slow
def test_the_first_refusal_decides_although_a_later_customer_stays_away_for_a_day():
    move = MOVE | {"expect_code": "E_FROZEN"}
    # This payment shows that joe is absent, so his client doesn't get the move's transfer.
    unsent = PAYMENT | {"at": "6s", "from": "joe", "expect_code": "any"}
    document = market({"freeze": "ida"}, unsent, move, faults=[away("joe", "30h")], duration="26h")
    run = chainsim.run(chainsim.load(document))
    assert len(run.failures) == 1  # The refusal was expected, but not that joe is left behind.
    assert "500.00 USD free in joe/cash" in outcomes(run)[2]


@pytest.mark.slow
def test_an_issue_to_a_moved_investor_goes_through_its_new_custodian():
    issue = {"issue": "1000 USD BOND", "to": "ida", "price": 50}
    run = ran({"revoke": "old"}, {"move": "ida", "to": "new"}, issue)
    assert held(run)["ida/new", "BOND"] == 3000


@pytest.mark.slow
def test_the_authorities_move_a_customer_that_is_away():
    assert held(ran(BY_ORDER, faults=[away("ida", "1h")])) == MOVED


@pytest.mark.slow
def test_an_order_against_the_new_custodian_waits_for_the_move():
    assert held(ran(MOVE, {"at": "10.001s", "suspend": "new"})) == MOVED


@pytest.mark.slow
def test_a_former_customer_is_not_pulled_back_and_a_return_opens_another_account():
    run = ran(
        {"move": "ida", "to": "south"},
        {"pay": "7 USD", "from": "north", "to": "ida/cash"},
        {"move": "old", "to": "new"},
        {"move": "joe", "to": "north"},
        {"move": "joe", "to": "new"},
    )
    expected = {("ida/south", "USD"): 1000, ("ida/south", "BOND"): 2000, ("joe/new-2", "USD"): 500}
    assert held(run) == expected | {("ida/new", "USD"): 7}


@pytest.mark.slow
@pytest.mark.parametrize("move", [MOVE, BY_ORDER, MOVE | {"wait": False}])
def test_leftovers_go_to_the_named_custodian_and_change_no_name(move):
    run = ran(
        MOVE,
        {"at": "15s", "pay": "7 USD", "from": "north", "to": "ida/cash"},
        move | {"at": "20s", "to": "south"},
        PAYMENT | {"at": "25s"},
        {"at": "30s", "pay": "2 USD", "from": "north", "to": "ida/cash"},
        {"at": "35s", "suspend": "new"},
        move | {"at": "40s", "to": "south"},
    )
    assert held(run) == MOVED | {("ida/new", "USD"): 999, ("ida/south", "USD"): 9}
    assert len(final_s(run, "south", "ACCOUNT_OPEN")) == 1  # Joe has no leftovers.


@pytest.mark.diagonal
@pytest.mark.slow
@pytest.mark.parametrize("move", [MOVE, BY_ORDER, BY_ORDER | {"wait": False}])
@pytest.mark.parametrize(
    "frozen",
    [{"party": "joe"}, {"account": "joe/cash"}, {"account": "joe/cash", "amount": "500 USD"}],
)
def test_a_frozen_customer_gets_no_new_account_until_the_move_is_repeated(move, frozen):
    receipt = {"pay": "1 USD", "from": "north", "to": "joe"}
    refused = {"expect_code": "E_FROZEN"}
    steps = (
        order("3s", "FREEZE", **frozen),
        move | refused,
        receipt | refused | {"at": "20s"},
        {"at": "21s", "sell": "1000 USD BOND", "from": "north", "to": "joe", "for": "1 USD"}
        | refused,
    )
    run = ran(*steps)
    assert len(final_s(run, "new", "ACCOUNT_OPEN")) == 1
    assert "a freeze has kept joe from moving; left behind: 500.00 USD frozen" in outcomes(run)[0]
    assert "repeat the move, or name the old account" in outcomes(run)[1]
    assert not any(setback.ground == "refused" for setback in run.summary.money.setbacks or ())
    later = order("30s", "UNFREEZE", **frozen), move | {"at": "40s"}, receipt | {"at": "50s"}
    assert held(ran(*steps, *later)) == MOVED | {("joe/new", "USD"): 501}


@pytest.mark.slow
def test_a_second_move_opens_no_account_for_a_frozen_customer_either():
    refused = {"expect_code": "E_FROZEN"}
    run = ran({"freeze": "joe/cash"}, BY_ORDER | refused, {"move": "new", "to": "south"} | refused)
    assert len(final_s(run, "south", "ACCOUNT_OPEN")) == 1


@pytest.mark.slow
def test_a_move_that_outlasts_its_deadline_lists_what_arrived_meanwhile():
    run = ran(
        {"at": "10s", "move": "ida", "to": "new"},
        {"at": "1h", "pay": "9 USD", "from": "north", "to": "ida/cash", "wait": False},
        faults=[away("old", "25h")],
        duration="26h",
        genesis=with_entry_node("ida", "old"),
        validators=["ministry", "cb", "regulator", "old"],
    )
    assert held(run)["ida/cash", "USD"] == 9
    assert held(run)["ida/new", "BOND"] == 2000
    remark = next(line.covered for line in run.summary.expectations if line.subject == "verb")
    assert remark.startswith("left behind: 9.00 USD free in ida/cash (it came later); ")


@pytest.mark.slow
@pytest.mark.parametrize("frozen", [{}, {"amount": "200 USD"}])
def test_a_check_fails_if_an_unordered_freeze_overtakes_the_authorities_move(frozen):
    cut = {"kind": "isolate", "node": "regulator", "at": "9s", "for": "20s"}
    freeze = order("11s", "FREEZE", account="joe/cash", **frozen) | {"wait": False}
    run = chainsim.run(chainsim.load(market(BY_ORDER, freeze, faults=[cut])))
    assert held(run)["joe/new", "USD"] == 500
    [failure] = run.failures
    assert "frozen" in failure
    assert "joe/cash" in failure


@pytest.mark.slow
def test_a_move_to_an_unlicensed_exchange_fails_and_changes_no_name():
    run = ran(
        {"move": "ida", "to": "applicant", "expect_code": "E_LICENCE"},
        {"pay": "1 USD", "from": "ida", "to": "north"},
    )
    assert held(run)["ida/cash", "USD"] == 999


@pytest.mark.slow
def test_a_failed_onboarding_holds_back_no_other_customer():
    run = ran(
        {"suspend": "old"},
        {"onboard": "kim", "by": "old", "expect_code": "E_LICENCE"},
        MOVE | {"expect_code": "E_UNVERIFIED"},
    )
    assert held(run) == MOVED


@pytest.mark.slow
def test_a_move_in_a_later_workload_decides_the_names_of_earlier_ones():
    first = {"kind": "verbs", "steps": [MOVE | {"at": "20s"}, PAYMENT]}
    second = {"kind": "verbs", "steps": [{"at": "5s", "move": "ida", "to": "south"}]}
    balance = [{"account": "ida", "amount": "999 USD"}]
    run = ran(workload=[first, second], expect={"balance": balance})
    assert held(run)["ida/south", "USD"] == 999


@pytest.mark.slow
def test_random_trades_follow_a_move():
    trades = {"kind": "trades", "rate": "2/s", "stop": sized("25s", "40s")}
    document = market({"at": "15s", "move": "old", "to": "new"}, workload=[trades])
    for party in document["genesis"]["parties"][3:]:
        party["balance"] = ["9m USD", "9m USD BOND"] if party.get("balance") else []
    run = chainsim.run(chainsim.load(document | {"expect": {"refusals": "named"}}))
    assert run.failures == ()
    assert {account for account, _ in held(run)} == {"ida/new", "joe/new"}
    assert any(
        row["account"] == "ida/new" and row["type"] == "DVP_SETTLE" for row in run.postings.rows()
    )


def test_loading_refuses_a_workload_that_goes_on_with_an_old_account():
    transfers = {"kind": "transfers", "rate": "1/s", "between": ["ida/cash", "north/cash"]}
    chainsim.load(market(MOVE, workload=[transfers | {"stop": "9s"}]))
    with pytest.raises(Refused, match="uses ida/cash, which a `move` has emptied"):
        chainsim.load(market(MOVE, workload=[transfers | {"stop": "20s"}]))


@pytest.mark.parametrize(
    ("step", "problem"),
    [
        ({"move": "ida", "to": "old"}, "ida has no accounts to move"),
        ({"move": "cb", "to": "new"}, "cb has no accounts to move"),
        ({"move": "new", "to": "old"}, "new has no accounts to move"),
        ({"move": "old", "to": "joe"}, "expected another bank or exchange"),
        ({"move": "ida/cash", "to": "new"}, "expected a party"),
        ({"move": "old", "to": "new", "by": "north"}, "expected the licensor"),
    ],
)
def test_loading_refuses_a_move_that_makes_no_sense(step, problem):
    with pytest.raises(Refused, match=problem):
        chainsim.load(market(step))


@pytest.mark.slow
def test_the_test_kit_moves_customers_and_its_saved_run_is_the_same(tmp_path):
    net = cluster(scenario=chainsim.load(market()))
    net.run_for("5s")
    assert net.party("cb").freeze("ida").ok
    result = net.party("new").move("old")
    assert result.code == "E_FROZEN"
    assert "left behind: 1,000.00 USD frozen in ida/cash" in result.detail
    assert net.party("joe").pay("1 USD", to="north").ok
    assert net.party("cb").unfreeze("ida").ok
    assert net.party("new").move("old", by="regulator").ok
    assert net.party("new").move("old").ok
    net.save(tmp_path / "moved.toml")
    run = chainsim.run(chainsim.load(tmp_path / "moved.toml"))
    assert codes(run) == ["OK", "E_FROZEN", "OK", "OK", "OK", "OK"]
    assert held(run) == MOVED | {("joe/new", "USD"): 499}


@pytest.mark.slow
def test_a_name_follows_a_move_of_its_custodian_directly_after_the_investors_own_move():
    run = ran({"move": "ida", "to": "north"}, {"move": "north", "to": "south"}, PAYMENT)
    assert held(run)["ida/south", "USD"] == 999


def back_and_forth(count, subject="ida", **fields):
    """Moves of one investor between two banks; ``subject = ""`` moves all customers of each."""
    banks = ("north", "south")
    return [
        {"move": subject or banks[(number + 1) % 2], "to": banks[number % 2]} | fields
        for number in range(count)
    ]


@pytest.mark.slow
@pytest.mark.parametrize("subject", ["ida", ""])
def test_the_plan_grows_linearly_with_the_number_of_moves(subject):
    def planned(count):
        steps = (*back_and_forth(1), *back_and_forth(count, subject)[1:])
        scenario = load_text(
            MARKET, overrides=[f"steps={to_inline_toml(list(steps))}", "duration=1h"]
        )
        return len(list(submissions(scenario, cheap_genesis(scenario), cheap_keys(scenario))))

    assert planned(60) - planned(40) == planned(40) - planned(20) > 0


@pytest.mark.slow
def test_only_the_first_and_last_step_of_a_move_are_ordered_on_all_old_accounts():
    payment = {"pay": "2 USD", "from": "south", "to": "ida/north"}
    steps = to_inline_toml([*back_and_forth(3 * RECENT_ACCOUNTS), payment])
    scenario = load_text(MARKET, overrides=[f"steps={steps}", "duration=1h"])
    plan = list(submissions(scenario, cheap_genesis(scenario), cheap_keys(scenario)))
    lane = [step.lane for step in plan if step.lane][-1]
    placed = zip(plan, places(plan, 0), strict=True)
    first, *between, last = (place.subjects.accounts for step, place in placed if step.lane == lane)
    assert first == last == lane.accounts
    original, *recent = lane.sources
    assert set(between) == {(original, "ida/north", *recent, lane.accounts[-1])}


@pytest.mark.slow
def test_a_payment_during_a_move_waits_as_if_each_transfer_held_all_old_accounts(monkeypatch):
    *earlier, last = back_and_forth(RECENT_ACCOUNTS + 3)
    payment = {"at": "60070ms", "pay": "2 USD", "from": "south", "to": "ida/north"}
    steps = (*earlier, last | {"at": "60s"}, payment)
    digest = ran(*steps, duration="2m").summary.digest
    monkeypatch.setattr(_MoveAccounts, "of", lambda _self, lane, _body: lane.accounts)
    assert ran(*steps, duration="2m").summary.digest == digest


@pytest.mark.slow
@pytest.mark.parametrize("fields", [{}, {"by": "regulator"}])
def test_a_move_empties_accounts_that_are_too_old_for_planned_transfers(fields):
    *earlier, last = back_and_forth(RECENT_ACCOUNTS + 5, **fields)
    late = [{"pay": "2 USD", "from": "south", "to": to} for to in ("ida/north", "ida/south")]
    run = ran(*earlier, *late, last)
    home = f"ida/north-{(RECENT_ACCOUNTS + 6) // 2}"
    assert held(run) == {(home, "USD"): 1004, (home, "BOND"): 2000, ("joe/cash", "USD"): 500}
