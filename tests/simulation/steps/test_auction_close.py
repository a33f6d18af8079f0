"""The central bank closes and allots an auction with the bids that are on the ledger."""

import pytest

from chainsim.results.figures.money.market import settlement
from chainsim.results.history.receipts import receipts_of
from chainsim.runs.build import build
from nodes.ledger.versions import LATEST_RULES
from scenarios.loader import load
from tests.cases import sized
from tests.properties import sales
from tests.properties.sales import CLOSE_MS, auction, censor
from tests.simulation.markets.market_day import broken, down, executed, outage, run, script, step

pytestmark = pytest.mark.slow

BIDS = ("c", 89, 400), ("a", 90, 300)
ALL, WITHOUT_A = {"a": 300, "c": 200}, {"c": 400}
MISSED = "1 bid of a missed the auction of B"
UNIFORM = 'genesis.series[0].terms.pricing="uniform"'


def sell(workload, *faults, settings=()):
    settings = ['expect={refusals="ignore"}', *settings]
    result = run(workload, *faults, duration="40h", settings=settings)
    assert not broken(result)
    return result


def allotted(result):
    """The face value in EUR that each dealer was allotted."""
    return {
        it.debtor[0]: sum(it.goods.quantities.values()) // 100 for it in result.owed if it.debtor
    }


def table(result):
    [found] = settlement(result.scenario, result.chain, result.measures.tables).auctions
    return found


def remarks(result):
    return list(table(result).remarks())


def extended(by):
    return f"the auction of B was extended by {by}"


def near_close(ms):
    return f"{CLOSE_MS + ms}ms"


CASES = {
    "the dealer returns before the central bank": (
        [down("a", "8h", "670m"), down("cb", "650m", "680m")],
        ALL,
        [extended("20 min")],
    ),
    "the dealer crashes after sending": ([down("a", "36000030ms", "13h")], ALL, []),
    "the dealer is down": ([down("a", "8h", "13h")], WITHOUT_A, [MISSED]),
    "an outage spans the close": ([outage("590m", "670m")], ALL, [extended("10 min")]),
    "the dealer stays down after an outage": (
        [outage("590m", "670m"), down("a", "8h", "13h")],
        WITHOUT_A,
        [extended("10 min"), MISSED],
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_auction_sells_to_the_bids_on_the_ledger_and_reports_delays(case):
    faults, sold, said = CASES[case]
    result = sell(auction(*BIDS), *faults)
    assert (allotted(result), remarks(result)) == (sold, said)


def test_last_moment_bid_from_a_distant_dealer_counts_on_a_healthy_network():
    far = ['cities=["karachi"]', "genesis.parties[3].city=london"]
    result = sell(auction(*BIDS, first_bid=near_close(-11)), settings=far)
    assert (allotted(result), remarks(result)) == (ALL, [])
    assert not result.measures.tables.requests.absent


def test_dealers_get_time_to_send_again_if_an_outage_ends_just_before_the_close():
    assert allotted(sell(auction(*BIDS), down("v0 v1 v2 v3", "590m", near_close(-100)))) == ALL


def test_close_does_not_wait_for_a_censored_bid():
    result = sell(auction(*BIDS, first_bid=near_close(-1_000)), censor("a"))
    assert (allotted(result), remarks(result)) == (WITHOUT_A, [MISSED])


def scripted(bid_at, more=""):
    """An auction that closes at 11:00, with one bid of ``a``."""
    terms = 'auction = "x", amount = "300.00 EUR"'
    accounts = 'cash_account = "a/main", securities_account = "a/main"'
    return script(
        step("9h", "cb", "AUCTION_OPEN", f'id = "x", series = "B", target = "500.00 EUR"{more}'),
        step(bid_at, "a", "BID", f"{terms}, reference = 1, price = 90, {accounts}"),
        step("11h", "cb", "AUCTION_CLOSE", f"{terms}, cutoff = 90"),
    )


@pytest.mark.parametrize(("end", "extension"), [("655m", []), ("665m", [extended("5 min")])])
def test_late_close_extends_the_bidding_only_until_its_stated_end(end, extension):
    result = sell(scripted("10h", f', closes_at = "{end}"'), outage("590m", "680m"))
    assert remarks(result) == [*extension, "the close of the auction of B was 20 min late", MISSED]


def test_scripted_close_does_not_wait_for_a_censored_bid():
    result = sell(scripted(near_close(-1_000)), censor("a"))
    assert executed(result, "BID", "AUCTION_CLOSE") == [("cb", "OK"), ("a", "E_LATE")]


def test_auction_that_sold_nothing_shows_neither_a_settlement_nor_a_cut_off():
    found = table(sell(auction(*BIDS, more=", cut_off = 89.5"), down("a", "8h", "13h")))
    assert (found.title, found.standing) == ("x, nothing sold (due 2027-03-23)", "unsold")
    assert list(found.totals) == ["target", "accepted"]


@pytest.mark.parametrize(("settings", "price"), [([], "average"), ([UNIFORM], "cut-off")])
def test_row_of_a_non_competitive_bid_names_the_price_that_it_pays(settings, price):
    bid = '{ dealer = "c", amount = "100.00 EUR", account = "b/main" }'
    workload = auction(*BIDS).replace("bids = [", f"bids = [{bid}, ").replace('"500.', '"90000.')
    investor = [
        'genesis.parties[4]={ id = "b", role = "investor", custodian = "c" }',
        "genesis.accounts[2].custodian=c",
    ]
    assert table(sell(workload, settings=[*investor, *settings])).rows[-1].price == price


def overtaken(bid):
    """A run in which the bid of ``a`` arrives while the close is on a slow link."""
    slow = '{ kind = "link", from = "cb", latency = "1s", at = "659m", until = "661m" }'
    return sell(auction(BIDS[0], bid), down("a", "8h", near_close(1_500)), slow)


def test_close_that_a_better_bid_invalidates_is_decided_again():
    result = overtaken(("a", 90, 500))
    assert executed(result, "AUCTION_CLOSE") == [("cb", "E_PRICE"), ("cb", "OK")]
    assert allotted(result) == {"a": 500}


def test_allotment_follows_the_sent_close_and_the_bid_that_came_after_it_is_reported():
    result = overtaken(("a", 88, 100))
    assert allotted(result) == WITHOUT_A
    assert "1 bid of a reached the ledger too late to count in the auction of B" in remarks(result)


@pytest.mark.parametrize(
    ("stated", "sold"),
    [
        ('accept = "500.00 EUR"', WITHOUT_A),
        ('accept = "300.00 EUR"', {"c": 300}),
        ("cut_off = 89.5", {}),
    ],
)
def test_stated_amount_is_a_ceiling_and_stated_cut_off_a_limit(stated, sold):
    assert allotted(sell(auction(*BIDS, more=f", {stated}"), down("a", "8h", "13h"))) == sold


def test_uniform_price_rises_above_the_stated_cut_off_if_the_bid_at_it_is_missing():
    result = sell(auction(*BIDS, more=", cut_off = 89"), down("c", "8h", "13h"), settings=[UNIFORM])
    [close] = (dict(it.data) for it in receipts_of(result.chain) if it.type == "AUCTION_CLOSE")
    assert (close["cutoff_e4"], allotted(result)) == ("900000", {"a": 300})


def test_bid_from_a_script_counts_in_the_auction_of_a_workload():
    terms = 'auction = "x", reference = 7, amount = "300.00 EUR", price = 90'
    bid = step(
        "630m", "a", "BID", f'{terms}, cash_account = "a/main", securities_account = "a/main"'
    )
    assert allotted(sell(f"{auction(BIDS[0])}, {script(bid)}")) == ALL


@pytest.mark.parametrize("version", [2, LATEST_RULES])
def test_probe_counts_neither_as_a_request_nor_as_a_refusal(version):
    crash, rules = down("a", "36000030ms", "13h"), [f"genesis.rules_version={version}"]
    result = sell(auction(*BIDS), crash, settings=rules)
    requests = result.measures.tables.requests
    assert len(requests.probes) == 1
    assert result.transactions.by_code == {"OK": len(requests.planned)}


def test_scripted_auction_of_sealed_bids_settles_without_an_absent_dealer():
    scenario = load("sealed-sukuk-auction", overrides=[f"faults=[{down('bank-a', '0s')}]"])
    result = build(scenario, memoise=True).run()
    settled = [it for it in receipts_of(result.chain) if it.type == "AUCTION_SETTLE"]
    assert int(dict(settled[-1].data)["settled"]) > 0


@pytest.mark.parametrize("seed", range(sized(2, 3)))
def test_no_sale_fails_for_a_stale_decision_under_random_faults(seed):
    assert not list(sales.problems(*sales.play(seed)))
