"""The cause of a difference or delay names the fault at its root, and no bystander."""

import pytest

from chainsim.results.comparison.causes import Causes
from chainsim.results.comparison.outcomes import Outcomes
from chainsim.results.values.normal_wait import NormalWait
from chainsim.results.wording import changes as wording
from chainsim.runs.build import build
from tests.properties.sales import censor
from tests.simulation.markets.market_day import (
    down,
    leg,
    outage,
    pay,
    run,
    scenario,
    script,
    step,
    trade,
)

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

NO_QUORUM = "(no quorum: v2, v3 are down)"
TRADE = script(*trade("9m", "10m", "12m"))
AUCTION = """{ kind = "auction", id = "x", series = "B", target = "100.00 EUR", cash = "main", \
securities = "main", opens = "1m", first_bid = "118s", closes = "2m", allots = "3m", \
settles = "25m", bids = [{ dealer = "a", amount = "100.00 EUR", price = 92 }, \
{ dealer = "c", amount = "100.00 EUR", price = 91 }, \
{ dealer = "b", amount = "100.00 EUR", price = 90 }] }"""
SHORT_DAYS = ("calendar.day=24m",)


def changed(workloads, *faults, settings=()):
    """(type, cause) of each receipt that differs."""
    result = run(workloads, *faults, duration="30m", settings=(*SHORT_DAYS, *settings))
    return [(it.type, wording.cause(it.cause)) for it in result.beside.changes.receipts]


def roots(workloads, *faults, **options):
    return {cause for _, cause in changed(workloads, *faults, **options)}


def causes_of(steps, fault):
    simulations = [build(scenario(steps, *it, duration="20m")) for it in ((), (fault,))]
    results = [it.run() for it in simulations]
    runs = (Outcomes(it.measures.tables.requests, it.chain) for it in results)
    owner = results[1].measures.tables.settlements.owner
    return Causes(*runs, simulations[1].context, NormalWait(2_100_000), owner)


def queued(at, source, target, more=""):
    return step(at, source, "PAYMENT_QUEUE", leg(source, target, "100.00 EUR") + more)


@pytest.mark.parametrize("kind", ["crash", "isolate"])
def test_a_trade_lost_to_an_unopened_day_names_the_central_bank(kind):
    fault = down("cb", "23m", "28m").replace("crash", kind)
    assert roots(script(*trade("25m", "26m", "27m")), fault) == {"cb was absent"}


@pytest.mark.parametrize(
    ("faults", "root"),
    [
        ((down("c", "8m", "14m"), outage("13m", "20m")), "c was absent"),
        ((down("c", "8m", "14m"), outage("10m", "610s")), "c was absent"),
        ((down("c", "8m", "14m"), outage("690s", "13m")), "c was absent"),
        (
            (down("c", "8m", "700s"), outage("690s", "13m")),
            f"c was absent, and then the network was out {NO_QUORUM}",
        ),
        (
            (down("c", "8m", "620s"), outage("615s", "13m")),
            f"a deadline passed in an outage {NO_QUORUM}",
        ),
    ],
)
def test_of_two_faults_the_one_that_used_up_the_time_before_the_deadline_is_named(faults, root):
    assert roots(TRADE, *faults) == {root}


@pytest.mark.parametrize(("by", "matched"), [("5m", "10m"), ("-5m", "13m")])
def test_a_deadline_that_a_leaders_clock_moves_names_that_clock(by, matched):
    skew = f'{{ kind = "skew", node = "v0", by = "{by}", at = "570s" }}'
    found = roots(script(*trade("9m", matched, "12m")), skew, settings=["consensus.protocol=raft"])
    assert found == {"the clock of the leader v0 was wrong"}


def test_a_coupon_that_overtakes_an_absent_buyers_match_is_no_race():
    coupons = '{ kind = "coupons", start = "0s" }'
    workloads = f"{script(*trade('25m', '26m', '55m'))}, {coupons}"
    result = run(workloads, down("c", "25m", "52m"), duration="1h", settings=SHORT_DAYS)
    assert {wording.cause(it.cause) for it in result.beside.changes.receipts} == {"c was absent"}


def test_two_payments_from_one_balance_that_an_outage_reorders_have_raced():
    first = step("9m", "cb", "CASH_MINT", 'account = "c/main", amount = "1.00 EUR"')
    steps = script(first, pay("10m", "a", "c"), pay("11m", "a", "b", more=", wait = false"))
    race = ("TRANSFER", f"steps raced after an outage {NO_QUORUM}")
    assert changed(steps, outage("8m", "12m")) == [race, race]


def test_cash_that_an_outage_kept_away_is_no_race():
    first = step("9m", "cb", "CASH_MINT", 'account = "c/main", amount = "1.00 EUR"')
    steps = script(first, pay("10m", "c", "b"), pay("11m", "b", "a", more=", wait = false"))
    assert roots(steps, outage("8m", "12m")) == {f"the network was out {NO_QUORUM}"}


@pytest.mark.parametrize(("protocol", "leader"), [("pbft", "v0"), ("qbft", "v3")])
def test_a_payment_that_a_leader_put_before_its_cash_names_that_leader(protocol, leader):
    payments = ("60s", "c", "a"), ("60100ms", "c", "b"), ("60200ms", "b", "a")
    steps = script(*(pay(*payment, more=", wait = false") for payment in payments))
    fault = f'{{ kind = "byzantine", node = "{leader}", behaviour = "reorder-transactions" }}'
    settings = f"consensus.protocol={protocol}", "consensus.block_interval=500ms"
    assert roots(steps, fault, settings=settings) == {f"the leader {leader} reordered transactions"}


def test_a_refusal_for_funds_names_the_missing_payer_and_not_a_later_difference_of_the_account():
    bond = pay("10m", "a", "b", "100.00 EUR B")
    steps = script(pay("9m", "c", "b"), bond, pay("11m", "b", "a"))
    assert changed(steps, down("a c", "8m"))[-1] == ("TRANSFER", "c was absent")


def test_a_censored_bid_names_the_censor():
    root = "v0 censored a"
    assert changed(AUCTION, censor("a")) == [("BID", root), ("AUCTION_SETTLE", root)]


@pytest.mark.parametrize("aim", ['clients = ["c"]', 'transactions = ["DVP_MATCH"]', 'at = "10m"'])
def test_a_deadline_that_passes_before_a_censor_is_replaced_names_the_censor(aim):
    fault = f'{{ kind = "byzantine", node = "v0", behaviour = "censor", {aim} }}'
    assert roots(script(*trade("9m", "719s", "12m")), fault) == {"v0 censored c"}


@pytest.mark.parametrize(
    ("fault", "root"),
    [
        (down("c", "8m", "14m").replace("crash", "isolate"), "c was absent"),
        (outage("570s", "14m"), f"a deadline passed in an outage {NO_QUORUM}"),
    ],
)
def test_a_censor_is_not_blamed_for_a_request_that_no_leader_could_have_served(fault, root):
    assert roots(TRADE, censor("c"), fault) == {root}


def test_payments_that_wait_for_the_money_of_a_failed_trade_have_its_cause():
    large = step("15m", "a", "PAYMENT_QUEUE", leg("a", "b", "500.00 EUR"))
    onward = queued("16m", "b", "c", ', deadline = "17m"'), queued("18m", "b", "c")
    steps = script(*trade("9m", "10m", "12m"), large, *onward, pay("19m", "c", "a", "400.00 EUR"))
    causes = causes_of(steps, down("c", "8m", "14m"))
    assert [wording.cause(causes.of_change(it) or causes.of_delay(it)) for it in (4, 5, 6)] == [
        "c was absent"
    ] * 3


def test_a_bid_that_is_accepted_too_late_to_count_names_its_absent_dealer():
    slow = '{ kind = "link", from = "cb", latency = "1s", at = "110s", until = "130s" }'
    undersubscribed = AUCTION.replace('target = "100.00', 'target = "200.00')
    found = changed(undersubscribed, down("b", "90s"), down("c", "90s", "121500ms"), slow)
    assert found == [("BID", "b was absent"), ("AUCTION_SETTLE", "c was absent")]


def test_a_balance_names_an_outage_once_for_all_deadlines_that_passed_in_it():
    steps = script(*trade("9m", "10m", "12m"), queued("11m", "c", "a", ', deadline = "12m"'))
    balances = run(steps, outage("8m", "13m"), duration="20m").beside.changes.balances
    assert {len(it.causes) for it in balances} == {1}


def test_a_changed_auction_names_the_absent_winner_and_not_the_absent_loser():
    assert changed(AUCTION, down("a b", "90s", "4m"))[-1] == ("AUCTION_SETTLE", "a was absent")


@pytest.mark.parametrize(("refusals", "exit_code"), [("report", 0), ("named", 1)])
def test_the_late_bid_of_an_absent_dealer_fails_only_if_refusals_must_be_named(refusals, exit_code):
    settings = (*SHORT_DAYS, f"expect.refusals={refusals}")
    result = run(AUCTION, down("b", "90s", "4m"), duration="30m", settings=settings)
    assert (result.exit_code, result.expectations[-1].got[:6]) == (exit_code, "E_LATE")


@pytest.mark.parametrize(
    ("fault", "root"),
    [
        (down("a", "8m", "15m"), "a was absent"),
        (outage("8m", "15m"), f"the network was out {NO_QUORUM}"),
    ],
)
def test_a_mere_delay_passes_its_root_on_to_the_payment_that_waits_for_the_money(fault, root):
    steps = script(queued("7m", "b", "c"), pay("9m", "a", "b"), pay("16m", "c", "a"))
    causes = causes_of(steps, fault)
    found = [it and wording.cause(it) for it in map(causes.of_delay, range(5))]
    assert (causes.differences, found) == ([], [None, None, root, root, None])


def test_a_missed_deadline_names_its_absent_sender_and_the_whole_chain_that_funds_it():
    funding = pay("9m", "c", "a", "300.00 EUR"), pay("10m", "a", "b", "300.00 EUR")
    last = step("11m", "b", "PAYMENT_QUEUE", leg("b", "c", "300.00 EUR") + ', deadline = "12m"')
    found = changed(script(*funding, last), down("a b c", "8m", "14m"))
    assert found == [("PAYMENT_QUEUE", "a, b and c were absent")] * 2


def test_a_bidders_missing_bonds_have_the_cause_of_its_own_bid():
    both_win = AUCTION.replace('target = "100.00', 'target = "200.00')
    sale = script(pay("27m", "a", "b", "1100.00 EUR B"))
    assert changed(f"{both_win}, {sale}", down("a c", "90s", "4m"))[-2:] == [
        ("AUCTION_SETTLE", "a and c were absent"),
        ("TRANSFER", "a was absent"),
    ]


def test_an_outage_that_began_with_an_absence_and_ended_first_did_not_follow_it():
    assert roots(TRADE, down("a c", "8m", "14m"), outage("8m", "10m")) == {"a and c were absent"}
