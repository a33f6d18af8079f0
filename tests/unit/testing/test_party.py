"""Tests the parties of a cluster, the results of orders, and saving what they did."""

import pytest

from chainsim import Refused
from chainsim.testing import Order, WrongUse, cluster
from nodes.ledger.transactions import Money, Transaction, Transfer
from tests.settlement_bot import MARKET
from tests.unit.testing.markets import BUSY, saved_digest

BODY = {"source": "bob/cash", "target": "alice/cash", "amount": "300.00 USD"}


def order(cents):
    body = Transfer(source="alice/cash", target="bob/cash", amount=Money("USD", cents))
    return Order("alice", Transaction(body))


def test_equal_orders_have_their_own_codes_and_leave_a_label_alone():
    c = cluster(scenario=MARKET)
    first, second = order(600_00), order(600_00)
    c.submit("rent", order(1), first, second)
    c.settle()
    assert [c.code(key) for key in ("rent", first, second)] == ["OK", "OK", "E_FREE_BAL"]
    assert c.history("v1") == ("rent", "TRANSFER", "TRANSFER", "TRANSFER")


@pytest.mark.slow
def test_sent_transactions_keep_their_results_when_the_run_is_executed_again():
    c = cluster(scenario=MARKET)
    bob = c.party("bob")
    sent = [bob.send("TRANSFER", BODY), bob.send.pay("300 USD", to="alice")]
    assert [each.result.code for each in sent] == [None, None]
    c.byzantine("v3", "silent")
    assert [result.code for result in bob.wait(*sent)] == ["OK", "E_FREE_BAL"]
    assert bob.balance().free("USD") == 200_00
    assert saved_digest(c) == c.digest


@pytest.mark.slow
def test_a_time_out_leaves_the_result_open_until_wait():
    c = cluster()
    dealer = c.party("dealer-a", timeout="5s")
    c.crash("r0", "r1")
    assert dealer.pay("1 PKR", to="dealer-b", reference="x").is_open
    c.heal()
    assert dealer.wait()[0].ok


@pytest.mark.parametrize("seed", range(1, 5))
def test_a_batch_line_that_is_no_transfer_waits_for_the_lines_above_it(seed):
    key = "174254f7fd26df1dbba15f145a458ad44afd90a842a4aa3067ac1489a6e2fa7a"
    registration = {"id": "ann", "role": "investor", "public_key": key}
    batch = [
        {"reference": "who", "type": "PARTY_REGISTER", "body": registration},
        {"reference": "where", "type": "ACCOUNT_OPEN", "body": {"id": "ann/cash", "owner": "ann"}},
    ]
    first, second = cluster(scenario=MARKET, seed=seed).party("bob").submit_all(batch)
    assert (first.ok, second.ok, first.height < second.height) == (True, True, True)


@pytest.mark.slow
def test_a_batch_stops_at_a_time_out():
    c = cluster(scenario=MARKET)
    bob = c.party("bob", timeout="5s")
    c.crash("v0", "v1")
    results = bob.submit_all([{"type": "NOOP", "reference": name} for name in "ab"])
    assert [(it.reference, it.code, it.is_open) for it in results] == [
        ("a", None, True),
        ("b", None, False),
    ]
    c.heal()
    c.settle()
    assert [bob.receipt(name).receipt is None for name in "ab"] == [False, True]


def test_a_string_is_a_reference_and_an_integer_a_request_number():
    bob = cluster(scenario=MARKET).party("bob")
    rent = bob.pay("1 USD", to="alice", reference="rent")
    assert bob.receipt(str(rent.number)).receipt is None
    other = bob.pay("2 USD", to="alice", reference=str(rent.number))
    assert bob.receipt(str(rent.number)).receipt.number == other.number
    assert bob.receipt(rent.number).receipt.number == rent.number


@pytest.mark.slow
def test_a_full_queue_refuses_only_the_surplus():
    c = cluster(scenario=MARKET, settings={"consensus.limits.client_queue": 1})
    cent = {"source": "bob/cash", "target": "alice/cash", "amount": "0.01 USD"}
    batch = [{"type": "TRANSFER", "body": cent, "reference": str(n)} for n in range(300)]
    results = c.party("bob").submit_all(batch)
    assert (results[0].ok, results[-1].code, results[-1].detail) == (True, None, "queue-full")
    assert c.party("bob").submit("TRANSFER", BODY).ok


@pytest.mark.slow
def test_all_verbs_report_their_business_and_are_saved():
    c = cluster(scenario=BUSY)
    ministry, cb, bob = map(c.party, ("ministry", "cb", "bob"))
    assert ministry.issue("5 oz GOLD", to="bob").ok
    assert not ministry.issue("9000 USD BOND", to="bob", price=99.5).ok
    assert cb.issue("1 USD", to="bob").ok
    assert bob.sell("1 oz GOLD", to="alice", for_="9 USD").ok
    assert bob.redeem("1 oz GOLD").ok
    assert not bob.freeze("alice").ok
    assert cb.freeze("bob").ok
    assert bob.pay("1 USD", to="alice").code == "E_FROZEN"
    assert cb.unfreeze("bob").ok
    assert [bob.balance().free(asset) for asset in ("USD", "GOLD", "BOND")] == [510_00, 3000, 0]
    assert saved_digest(c) == c.digest


@pytest.mark.slow
def test_verbs_know_a_day_that_the_test_has_opened():
    c = cluster(scenario=BUSY[: BUSY.index("workload")] + BUSY[BUSY.index("[genesis]") :])
    assert c.party("cb").submit("DAY_OPEN", "date = 2027-03-01").ok
    assert c.party("ministry").issue("5 oz GOLD", to="bob").ok
    c.settle()
    assert saved_digest(c) == c.digest


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda c: c.party("bobb"), 'unknown party "bobb".*"bob"'),
        (lambda c: c.party("bob").pay("1 USD", to="alise"), '"alice"'),
        (lambda c: c.party("bob").pay(10, to="alice"), "pay: expected"),
        (lambda c: c.party("bob").balance("alice/cash"), "that bob may read"),
        (lambda c: c.party("bob").submit("NOOP", cosigners=["x"]), "unknown co-signer"),
        (lambda c: cluster("market.toml"), "write scenario="),
    ],
)
def test_wrong_input_is_refused_before_anything_is_sent(call, message):
    c = cluster(scenario=MARKET)
    with pytest.raises(WrongUse, match=message) as refusal:
        call(c)
    assert isinstance(refusal.value, Refused)
    assert not c.scenario.workload


@pytest.mark.slow
@pytest.mark.parametrize("length", ["1s", "200s"])
def test_a_saved_test_repeats_before_and_after_the_end_of_its_scenario(length):
    rotation = 'faults = [{ kind = "rotate-key", node = "v2", at = "10s" }, '
    c = cluster(scenario=BUSY.replace("faults = [", rotation))
    c.run_for(length)
    assert c.party("bob").submit("TRANSFER", BODY).ok
    c.run_for("200ms")
    assert saved_digest(c) == c.digest


@pytest.mark.slow
def test_a_test_with_too_many_byzantine_validators_is_saved_loadably():
    c = cluster()
    c.byzantine("r2", "silent")
    c.byzantine("r3", "silent")
    c.submit("a")
    c.run_for("100ms")
    assert saved_digest(c) == c.digest


@pytest.mark.diagonal
@pytest.mark.slow
@pytest.mark.parametrize("kind", ["crash", "isolate", "pause"])
@pytest.mark.parametrize("length", [None, "30s"])
def test_healing_does_not_execute_the_run_again(kind, length):
    c = cluster()
    replica = c.replica("r1")
    c.fault(kind, node="r0", for_=length)
    c.submit("a")
    c.run_for("2s")
    c.heal()
    c.run_for("60s")
    assert c.replica("r1") is replica
    assert saved_digest(c) == c.digest


@pytest.mark.slow
def test_refusals_have_real_amounts_and_say_who_may():
    bob = cluster(scenario=BUSY).party("bob")
    details = {
        bob.pay("600 USD", to="alice", reference="x").detail,
        bob.receipt("x").receipt.detail,
        bob.submit("TRANSFER", BODY | {"amount": "600.00 USD"}).detail,
    }
    assert details == {"bob/cash has 500.00 USD free"}
    refused = bob.issue("1 oz GOLD", to="bob")
    assert refused.detail == "bob may not send COMMODITY_MINT, but ministry may"


@pytest.mark.slow
@pytest.mark.parametrize(("issuer", "at"), [("ministry", "9s"), ("cb", "2s")])
def test_added_metal_leaves_the_scenarios_own_issue_covered(issuer, at):
    step = f'steps = [{{ at = "{at}", issue = "5 oz GOLD", to = "bob" }},'
    c = cluster(scenario=BUSY.replace("steps = [", step))
    assert c.party(issuer).issue("1 oz GOLD", to="bob").ok
    c.run_for("10s")
    assert c.party("bob").balance().free("GOLD") == 6_000
    assert saved_digest(c) == c.digest


@pytest.mark.slow
def test_an_offer_whose_day_never_opens_is_refused_before_it_locks_cash():
    # Old version: from rules 9 on, this issue settles at once, and so needs no later day.
    market = BUSY.replace("[genesis]", "[genesis]\nrules_version = 8")
    c = cluster(scenario=market.replace('"bob", role = "bank"', '"bob", role = "exchange"'))
    c.run_for("65s")
    with pytest.raises(WrongUse, match="never opens; raise duration"):
        c.party("ministry").issue("10 USD BOND", to="bob")


@pytest.mark.slow
def test_a_balance_refuses_an_asset_that_the_ledger_does_not_know():
    c = cluster(scenario=BUSY)
    assert c.party("ministry").issue("5 oz GOLD", to="bob").ok
    balance = c.party("alice").balance()
    assert balance.free("GOLD") == 0
    for typed, meant in (("gold", "GOLD"), ("USF", "USD")):
        with pytest.raises(ValueError, match=f'unknown asset "{typed}"; did you mean "{meant}"'):
            balance.free(typed)
