"""The faults' share in a failure is that of its business, and its cause names who was needed."""

import pytest

import chainsim
from chainsim.report.wording.outcome.verdict import full_verdict
from tests.points import WITH_BASELINE
from tests.simulation.markets.euro_market import AUCTION, MARKET, OFFER, QUORUM, TRADE, pay, step

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

FOUR_BANKS = MARKET.replace(
    "parties = [", 'parties = [{ id = "cedar", role = "bank" }, { id = "elm", role = "bank" },'
).replace(
    "accounts = [",
    'accounts = [{ id = "elm/a", owner = "elm" },'
    '{ id = "cedar/a", owner = "cedar", balance = ["5000.00 EUR"] },',
)
THREE_BIDS = AUCTION.replace(
    "bids = [", 'bids = [{ dealer = "cedar", amount = "2000.00 EUR", price = 93 },'
)


def run(workloads, *settings):
    return chainsim.run(FOUR_BANKS + workloads, [*settings, WITH_BASELINE]).summary


def away(*periods, kind="crash"):
    """Faults from (nodes, first hour, last hour)."""
    faults = (
        f'{{kind="{kind}",nodes={nodes.split()},at="{since}h",until="{until}h"}}'
        for nodes, since, until in periods
    )
    return f"faults=[{','.join(faults)}]"


def harm(workloads, *settings):
    """The euros that failed or were late because of the faults, and the parties of each cause."""
    money = run(workloads, *settings).money
    causes = [" ".join(it.parties) if it.kind == "absent" else it.kind for it in money.causes]
    return money.impacts[0].value_failed_or_late // 100, causes


def transfer(hour, payer, payee, euros, tx="TRANSFER", more=""):
    body = f'source = "{payer}/a", target = "{payee}/a", amount = "{euros}.00 EUR"'
    return step(hour, payer, tx, body, more)


@pytest.mark.parametrize(
    ("absent", "euros"), [("alder", 0), ("birch", 2000), ("alder birch", 2000)]
)
def test_a_bid_that_lapses_anyway_costs_nothing(absent, euros):
    poor = 'genesis.accounts[3].balance=["1.00 EUR"]', "workload[1].target=4000.00 EUR"
    assert harm(AUCTION, *poor, away((absent, 9, 14)))[0] == euros


def test_an_allotment_to_another_winner_that_settles_late_is_harm():
    assert harm(AUCTION, away(("alder", 9, 14), ("cb", 36, 41))) == (1880, ["cb"])


def test_an_order_that_others_replace_costs_nothing():
    assert harm(OFFER, 'workload[1].min_order="2000.00 EUR"', away(("birch", 9, 14)))[0] == 0


@pytest.mark.parametrize(
    "expectation", ["{}", '{receipts=[{tx="TRANSFER",code="E_FREE_BAL",min=1}]}']
)
def test_an_expected_refusal_changes_no_amount(expectation):
    steps = transfer(10, "alder", "elm", 7) + transfer(11, "elm", "birch", 7)
    steps += transfer(12, "cedar", "birch", 9000)
    faults = 'faults=[{kind="crash",nodes=["alder","cedar"],at="9h"}]'
    money = run(steps, f"expect={expectation}", faults).money
    assert (money.impacts[0].value_failed_or_late, money.impacts[0].value_on_others) == (1400, 700)
    assert (money.count("due"), money.count("failed")) == (3, 3)


def test_a_refusal_that_an_expectation_counts_has_failed_without_any_fault():
    counted = 'expect={receipts=[{tx="TRANSFER",code="E_FREE_BAL",min=1}]}'
    assert run(transfer(12, "elm", "birch", 7), counted).money.count("failed") == 1


@pytest.mark.diagonal
@pytest.mark.parametrize("kind", ["crash", "isolate"])
@pytest.mark.parametrize(
    ("settings", "parties"),
    [((), "alder birch cedar"), (("workload[1].cut_off=94",), "alder birch")],
)
def test_unsold_bonds_name_each_absent_bidder_whose_bid_could_have_won(kind, settings, parties):
    faults = away(("alder birch cedar elm", 9, 14), kind=kind)
    assert harm(THREE_BIDS, faults, *settings) == (2000, [parties])


def test_a_late_allotment_names_the_central_bank_and_not_the_bidder_that_returned_with_it():
    assert harm(AUCTION, away(("birch cb", 9.5, 41))) == (1900, ["cb"])


@pytest.mark.parametrize(
    ("periods", "parties"),
    [
        ((("alder", 9, 13), ("birch", 9, 14)), "alder birch"),
        ((("alder", 9, 11.9), ("birch", 9, 14)), "birch"),
        ((("alder", 9, 14), ("birch", 9, 11.9)), "alder"),
        ((("alder", 9, 14), ("birch", 11.5, 14)), "alder"),
    ],
)
def test_a_failed_trade_names_each_side_that_was_away_at_its_deadline(periods, parties):
    assert harm(TRADE, away(*periods)) == (990, [parties])


def test_a_late_payment_names_both_its_sender_and_the_bank_that_did_not_open_the_day():
    assert harm(pay(35, 5), away(("cb", 20, 41), ("alder birch", 20, 42))) == (5, ["alder cb"])


@pytest.mark.diagonal
@pytest.mark.parametrize("tx", ["TRANSFER", "PAYMENT_QUEUE"])
@pytest.mark.parametrize(
    ("amounts", "parties"),
    [((50, 50), "alder birch"), ((100, 100), "alder birch"), ((100, 1), "alder")],
)
def test_an_unfunded_payment_names_each_absent_payer_whose_money_it_needed(tx, amounts, parties):
    steps = transfer(10, "alder", "elm", amounts[0]) + transfer(11, "birch", "elm", amounts[1])
    steps += transfer(12, "elm", "cedar", 100, tx)
    summary = run(steps, away(("alder", 9, 18), ("birch", 9, 17)))
    [row] = (it for it in summary.money.details.worst if it.debtor == "elm/a")
    assert " ".join(row.baseline.cause.parties) == parties


@pytest.mark.parametrize("nodes", ["cb", QUORUM])
def test_a_late_close_of_an_offer_is_reported(nodes):
    summary = run(OFFER, away((nodes, 12, 15)))
    [offer] = summary.settlement.extended_offers
    assert offer.extended_us // 60_000_000 == 120
    assert "the offer of BILL was extended by 2 h" in full_verdict(summary)
    assert not run(OFFER).settlement.extended_offers


def test_a_sale_in_which_another_bid_wins_holds_up_only_the_lost_proceeds():
    money = run(AUCTION, away(("alder", 9, 14))).money
    lost = money.harm(without_faults=True).value_due - 1880_00
    assert 0 < lost == money.hold_up().value_held_up == money.hold_up().never_settled


def test_unsold_bonds_wait_from_the_planned_settlement_of_their_sale():
    [planned_us] = set(chainsim.run(FOUR_BANKS + AUCTION).settlements["planned_us"]) - {None}
    unsold = run(AUCTION, away(("alder birch", 9, 14)), "duration=44h").money.harm()
    assert (unsold.value_unsettled, unsold.delay_at_least) == (2000_00, True)
    assert unsold.mean_delay_us == 44 * 3_600_000_000 - planned_us
