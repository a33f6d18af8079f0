"""Fifteen situations under limits on holders, through the test kit or a scenario."""

import pytest

import chainsim
from chainsim.testing import cluster
from tests.simulation.steps.limited_market import MILLION, executed, holds, market, sell, started
from tests.unit.cli.printed import brief_words

pytestmark = pytest.mark.slow

THIRTY = {"max_abroad": "30%"}
FAST = {"consensus.signatures": "fast"}


def with_ann_at_the_limit():
    net = started(market(THIRTY))
    assert sell(net, "north", "ann", 60) == "OK"
    return net


def open_offer(net, amount: str, orders: dict[str, str], **terms) -> None:
    """Open an offer, send its orders, close it, and go on to its settlement day."""
    terms |= {"id": "o", "amount": amount, "price": 100, "settlement_date": "2027-03-04"}
    assert net.party("ministry").submit("OFFER_OPEN", terms, cosigners=["cb"]).ok
    for party, face in orders.items():
        accounts = {"cash_account": f"{party}/cash", "securities_account": f"{party}/cash"}
        order = {"offer": "o", "amount": face, **accounts}
        assert net.party(party).submit("TENDER" if terms.get("buyback") else "SUBSCRIBE", order).ok
    assert net.party("cb").submit("OFFER_CLOSE", {"offer": "o"}).ok
    net.run_for("10s")


def test_1_foreigners_can_reach_the_limit_but_not_pass_it():
    net = with_ann_at_the_limit()
    assert sell(net, "north", "ann", 1) == "E_ABROAD"
    net.check()


def test_2_an_investor_of_unknown_country_counts_as_abroad():
    net = with_ann_at_the_limit()
    assert net.party("south").onboard("zed").ok
    assert net.party("south").pay("1m USD BOND", to="zed").code == "E_ABROAD"
    net.check()


def test_3_the_second_settlement_of_a_block_is_refused_and_its_verb_cancels_the_trade():
    net = cluster(scenario="last-headroom", settings=FAST | {"faults": []})
    net.run_for("15s")
    chain = net.chain("ministry")
    settlements = [[r.code for r in block.receipts if r.type == "DVP_SETTLE"] for block in chain]
    assert ["OK", "E_ABROAD"] in settlements
    assert executed(net)[-1] == "DVP_CANCEL"
    assert (holds(net, "asia-fund"), holds(net, "gulf-fund")) == (40, 0)
    assert (holds(net, "bank-b"), holds(net, "gulf-fund", "USD")) == (100, 50), "nothing reserved"
    net.check("safety")


def test_4_a_leader_that_swaps_them_changes_the_winner_and_is_named():
    scenario = chainsim.load("last-headroom", settings=FAST)
    summary = chainsim.run(scenario).summary
    assert summary.exit_code == 0
    assert set(summary.changes.by_cause) == {"reordered"}
    (race,) = summary.changes.races
    assert (race.winner, race.loser, race.cause.party) == ("gulf-fund", "asia-fund", "exchange-a")
    assert not summary.money.escapes, "the winner met the limit"
    assert (
        "Gulf Fund got the last headroom in BOND instead of Asia Fund, because the leader "
        "Exchange A reordered transactions"
    ) in brief_words(summary, scenario)


def test_5_above_a_tightened_limit_foreigners_trade_with_each_other_and_leave():
    net = with_ann_at_the_limit()
    assert net.party("ministry").restrict("BOND", max_abroad="0%").ok
    assert [sell(net, "ann", buyer, 10) for buyer in ("bob", "south")] == ["OK", "OK"]
    assert sell(net, "south", "bob", 1) == "E_ABROAD"
    net.check()


def test_6_a_buy_back_at_home_may_leave_the_series_above_its_limit():
    net = with_ann_at_the_limit()
    open_offer(net, "100m USD BOND", {"south": "100m USD BOND"}, buyback=True)
    assert net.party("cb").submit("OFFER_SETTLE", {"offer": "o"}).ok
    assert [holds(net, party) for party in ("ann", "north", "south")] == [60, 40, 0]
    assert sell(net, "north", "bob", 1) == "E_ABROAD"
    net.check()


def test_7_a_seizure_passes_the_limit_and_is_counted():
    net = started(market(THIRTY))
    body = {"source": "north/cash", "target": "ann/cash", "amount": "70m USD BOND", "order": "o"}
    assert net.party("regulator").submit("FORCED_TRANSFER", body, cosigners=["cb"]).ok
    assert sell(net, "ann", "north", 11) == "OK"
    assert [sell(net, "south", "bob", millions) for millions in (2, 1)] == ["E_ABROAD", "OK"]
    net.check()


def test_8_a_matched_trade_waits_until_a_sale_at_home_makes_room():
    net = with_ann_at_the_limit()
    delivery = {"source": "south/cash", "target": "bob/cash", "amount": "10m USD BOND"}
    payment = {"source": "bob/cash", "target": "south/cash", "amount": "10m USD"}
    trade = {"counterparty": "bob", "delivery": delivery, "payment": payment, "deadline": "100s"}
    assert net.party("south").submit("DVP_PROPOSE", {"id": "t", **trade}).ok
    assert net.party("bob").submit("DVP_MATCH", {"id": "t"}).ok
    assert holds(net, "bob") == 0
    assert sell(net, "ann", "north", 10) == "OK"
    assert holds(net, "bob") == 10
    net.check()


@pytest.mark.parametrize("page", [1, 3])
def test_9_an_order_that_does_not_fit_into_a_new_series_lapses_and_is_refunded(page):
    net = started(market(THIRTY, series="NEW"))
    orders = {"ann": "21m USD NEW", "bob": "30m USD NEW", "north": "49m USD NEW"}
    open_offer(net, "100m USD NEW", orders)
    for _ in range(len(orders) // page):
        assert net.party("cb").submit("OFFER_SETTLE", {"offer": "o", "limit": page}).ok
    assert [holds(net, party, "NEW") for party in orders] == [21, 0, 49]
    assert holds(net, "bob", "USD") == 200
    net.check()


def test_10_the_lower_bid_of_a_foreign_bank_lapses():
    bids = [("gulf", 101), ("gulf", 99), ("north", 100)]
    auction = {"kind": "auction", "id": "a", "series": "BOND", "target": "300m USD"}
    auction["bids"] = [{"dealer": bank, "price": p, "amount": "100m USD"} for bank, p in bids]
    auction |= {"opens": "2s", "first_bid": "3s", "closes": "5s", "allots": "6s", "settles": "12s"}
    document = market(THIRTY)
    document["workload"].append(auction | {"securities": "cash"})
    net = started(document)
    net.run_for("12s")
    assert (holds(net, "gulf"), holds(net, "north")) == (100, 200)
    assert 101 <= 500 - holds(net, "gulf", "USD") < 102, "it paid the price of its higher bid"
    net.check()


def test_11_an_investor_with_two_accounts_counts_once():
    net = started(market({"max_share": "10%", "max_investors": 1}))
    account = {"id": "ann/south", "owner": "ann"}
    assert net.party("south").submit("ACCOUNT_OPEN", account, cosigners=["ann"]).ok
    north = net.party("north")
    assert north.pay("10m USD BOND", to="ann/cash").ok
    assert north.pay("10m USD BOND", to="ann/south").ok
    assert north.pay("1m USD BOND", to="ann/south").code == "E_MAXBAL"
    net.check()


def test_12_the_only_investor_can_sell_all_to_another_but_not_a_part():
    net = started(market({"max_investors": 1}))
    assert sell(net, "north", "ann", 20) == "OK"
    assert [sell(net, "ann", "bob", millions) for millions in (10, 20)] == ["E_HOLDERS", "OK"]
    net.check()


def test_13_a_holding_period_follows_the_owner_and_ends_on_its_day():
    net = started(market({"hold_days": 7}))
    assert sell(net, "north", "ann", 10) == "OK"
    assert net.party("south").move("ann").ok
    net.run_for("40s")  # four business days and a weekend
    assert sell(net, "north", "ann", 5) == "OK"
    assert sell(net, "ann", "north", 1) == "E_LOCKED"
    net.run_for("10s")
    assert [sell(net, "ann", "north", millions) for millions in (11, 10)] == ["E_LOCKED", "OK"]
    net.check()


def test_14_a_recovered_key_keeps_the_counts_and_the_holding_period():
    recovery = {"at": "4s", "from": "north", "tx": "KEY_RECOVER", "body": {"party": "ann"}}
    rules = {"max_investors": 1, "hold_days": 7}
    # Ann's client keeps her first key, so she gives that up, and the recovery restores it.
    rotation = {"at": "3s", "from": "ann", "tx": "KEY_ROTATE", "cosigners": ["ann"]}
    steps = [rotation, recovery | {"cosigners": ["regulator"]}]
    net = started(market(rules, steps=steps))
    assert sell(net, "north", "ann", 10) == "OK"
    net.run_for("3s")
    assert "KEY_RECOVER" in executed(net)
    assert sell(net, "south", "bob", 1) == "E_HOLDERS"
    assert sell(net, "ann", "north", 1) == "E_LOCKED"
    assert net.balance("ann", "BOND") == 10 * MILLION
    net.check()


def test_15_rules_9_refuse_even_a_limit_of_zero_until_they_are_upgraded():
    document = market()
    # Old version: limits on holders came with rules version 10.
    document["genesis"]["rules_version"] = 9
    net = started(document)
    ministry, body = net.party("ministry"), {"series": "BOND", "max_investors": 0}
    assert ministry.submit("SERIES_RESTRICT", body, cosigners=["cb"]).code == "E_SCHEMA"
    assert ministry.restrict("BOND", max_investors=0).ok
    assert executed(net)[-2:] == ["RULES_UPGRADE", "SERIES_RESTRICT"]
    assert sell(net, "north", "ann", 1) == "E_HOLDERS"
    net.check()
