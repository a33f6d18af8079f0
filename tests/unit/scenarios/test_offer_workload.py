"""The ``offer`` workload, and crowds of investors."""

import pytest

from chainsim.benchmark import retail
from chainsim.runs.build import build
from nodes.ledger.issuance import offer_settlement
from scenarios import loader
from scenarios.market.genesis import make_genesis
from scenarios.plan.submissions import submissions
from scenarios.support.keys import Keys
from scenarios.syntax.conversion import Converter
from scenarios.tables.genesis_spec import CrowdSpec

EURO = "euro-retail-bond"
SALE = "workload[1]"
FAST = "consensus.signatures=fast"


@pytest.mark.parametrize(("sent_by", "senders"), [("owner", 50), ("custodian", 1)])
def test_each_investor_subscribes_once_and_the_settlement_pages_cover_all_investors(
    sent_by: str, senders: int
) -> None:
    scenario = loader.load(EURO, [f"{SALE}.sent_by={sent_by}", f"{SALE}.page=20"])
    keys = Keys(1, "fast")
    plan = list(submissions(scenario, make_genesis(scenario, keys), keys))
    orders = [it for it in plan if it.type == "SUBSCRIBE"]
    assert (len({it.operation for it in orders}), len({it.party for it in orders})) == (50, senders)
    assert sum(it.type == "OFFER_SETTLE" and it.path.startswith(SALE) for it in plan) == 3


@pytest.mark.parametrize(
    ("override", "message"),
    [
        (f'{SALE}.amount="40000.00 USD"', "expected an amount in EUR"),
        (f'{SALE}.min_order="150.00 EUR"', "a multiple of the denomination"),
        (f'{SALE}.max_order="100.00 EUR"', "at least min_order"),
        (f'{SALE}.accounts=["savers"]', 'unknown account or crowd "savers"'),
        (f"{SALE}.price=0", "a price above zero"),
        (f"{SALE}.close=145s", "add a days workload"),
        ("workload[0].start=4s", "before the first business day"),
        ("genesis.crowds[0].owner=bank", "each investor owns its own account"),
        ("genesis.crowds[0].custodian=exchang", 'unknown party "exchang"'),
        ("genesis.crowds[0].count=1000001", "1000000"),
    ],
)
def test_a_wrong_offer_or_crowd_is_refused_at_loading(override: str, message: str) -> None:
    with pytest.raises(loader.ScenarioErrors) as raised:
        loader.load(EURO, [override])
    assert any(message in it.message.replace(",", "") for it in raised.value.errors)


@pytest.mark.slow
def test_a_scripted_order_settles_although_the_workloads_own_orders_fill_the_last_page() -> None:
    body = 'offer="offer-1", amount="1000 EUR BOND-2031", cash_account="bank/main"'
    order = (
        f'at="15s", from="bank", tx="SUBSCRIBE", body={{{body}, securities_account="bank/main"}}'
    )
    settings = [FAST, f"{SALE}.page=25", f"steps[1]={{{order}}}", "expect.balance=[]"]
    cash = 'genesis.accounts[0].balance=["1m EUR BOND-2031", "5000 EUR"]'
    result = build(loader.load(EURO, [*settings, cash])).run()
    assert set(result.obligations.counts) == {"on-time"}


def test_a_crowd_may_have_a_million_investors() -> None:
    converter = Converter({})
    converter.struct(CrowdSpec, {"id": "a", "investors": True, "count": 1_000_000})
    assert not converter.errors


@pytest.mark.slow
def test_a_buyback_that_the_issuer_cannot_pay_is_reported_as_unpaid() -> None:
    result = build(loader.load(EURO, [FAST, "workload[3].price=5000%"]), memoise=True).run()
    (unpaid,) = (it for it in result.owed if it.outcome == "unpaid")
    interest = round(10_000 * 0.03 * 4 / 365)  # from the coupon to the last day, 20 March
    owed = [500_000 + interest] * 50
    assert (unpaid.debtor, list(unpaid.amounts.values())) == ("treasury/cash", owed)
    assert all(check.ok for check in result.checks)


@pytest.mark.slow
def test_the_retail_benchmark_pays_every_holder_over_several_pages(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(retail, "PAGE", 20)
    assert retail.life_cycle(50, memoise=True).count == 50, "it raises if a balance is wrong"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("function", "mutant"),
    [
        ("_allotted_face", lambda offer, unit, account, ordered, served: ordered),
        ("_lapse_code", lambda *arguments: "E_FROZEN"),
        ("cost", lambda ctx, offer, series, face, interest_e4=None: face),
    ],
)
def test_offers_check_detects_mutants_of_allotment_scaling_lapses_and_prices(
    monkeypatch: pytest.MonkeyPatch, function: str, mutant: object
) -> None:
    monkeypatch.setattr(offer_settlement, function, mutant)
    result = build(loader.load(EURO, [FAST, "genesis.crowds[0].count=41", "expect.balance=[]"]))
    assert "offers" in [check.name for check in result.run().checks if not check.ok]
