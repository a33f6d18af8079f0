"""What a contract reads of the ledger."""

from datetime import date

import pytest
from msgspec.structs import replace

from chainsim.contracts import Contract, Money, call, figure
from nodes.ledger.contracts.program import ContractProgram
from nodes.ledger.values.contract_records import DeployedContract
from nodes.ledger.values.records import OPEN_ENDED, Series
from scenarios.plan.contracts import load_program
from scenarios.verbs.names import Names
from scenarios.verbs.spec import VerbError
from tests.unit.ledger.contracts.market import BOND, Market, bonds, cash, market_genesis
from tests.unit.ledger.support import AUCTION_DAY, COUPON_DAY, PIB, RECORD_DAY, SETTLEMENT_DAY


class Reader(Contract):
    """Its setting and its figure have the names of methods that read."""

    coupon: int

    @call
    def give_all(self, to: str) -> dict[str, Money]:
        amount = self.balance(self.sender, BOND)
        self.pay(self.reserve(amount), amount, to=to)
        return self.holders(BOND)

    @call
    def look(self, party: str, asset: str) -> None:
        self.holders(asset)
        self.balance(party, asset)

    @figure
    def supply(self) -> Money:
        return super().supply(BOND)


def on_coupon_day() -> Market:
    return Market(genesis=replace(market_genesis(), first_business_day=COUPON_DAY))


def test_a_balance_includes_what_is_reserved_or_frozen():
    market = Market()
    market.keep("dealer-1", bonds(10))
    market.freeze("dealer-1", 20)
    reader = market.contract("keeper")
    assert reader.balance("dealer-1", BOND) == bonds(100)
    assert reader.balance("ann", BOND) == bonds(0)
    assert reader.balance("ann", "PKR") == cash(1_000)
    assert list(reader.holders(BOND).items()) == [
        ("dealer-1", bonds(100)),
        ("exchange-a", bonds(100)),
    ]
    assert reader.supply(BOND) == bonds(200)
    assert (reader.country("ann"), reader.country("ali")) == ("AE", "PK")


def test_a_call_reads_its_own_payments():
    market = Market(ContractProgram(Reader, "reader", {}))
    holders = market.result("dealer-1", "reader.give_all", to="sara")
    assert list(holders) == ["exchange-a", "sara"]
    assert Money(**holders["sara"]) == bonds(100)


@pytest.mark.parametrize(
    ("party", "asset", "code"), [("anne", BOND, "E_UNVERIFIED"), ("ann", "pib", "E_CURRENCY")]
)
def test_a_misspelt_name_refuses_the_call(party, asset, code):
    market = Market(ContractProgram(Reader, "reader", {}))
    assert market.call("ali", "reader.look", party=party, asset=asset).code == code


def test_the_terms_are_in_the_units_of_money():
    terms = Market().contract("keeper").terms(BOND)
    assert terms == ("mof", "PKR", PIB.issue_date, PIB.maturity_date, 7, Money(100_000, BOND))


def test_a_fixing_replaces_the_opening_price_and_keeps_its_date():
    assert Market().contract("keeper").fixing(BOND) is None
    market = Market(genesis=replace(market_genesis(), prices=((BOND, 990_000),)))
    assert market.contract("keeper").fixing(BOND) == (Money("0.99", "PKR"), AUCTION_DAY)
    market.open_day(SETTLEMENT_DAY)
    market.ok("sbp", "PRICE_FIX", series=BOND, date=SETTLEMENT_DAY, price_e4=975_000)
    market.open_day(date(2021, 3, 5))
    assert market.contract("keeper").fixing(BOND) == (Money("0.975", "PKR"), SETTLEMENT_DAY)


def test_a_fixing_at_a_yield_of_zero_is_the_sum_of_the_payments():
    market = on_coupon_day()
    market.ok("sbp", "PRICE_FIX", series=BOND, date=COUPON_DAY, yield_e4=0)
    assert market.contract("keeper").fixing(BOND).price == Money("1.14", "PKR")


def test_a_commodity_in_dollars_is_priced_at_the_latest_rate_and_earns_nothing():
    gold = replace(
        PIB, id="gold", instrument="commodity", metal="gold", coupon_e4=0, denomination=1
    )
    series: tuple[Series, ...] = (PIB, replace(gold, maturity_date=OPEN_ENDED))
    genesis = replace(market_genesis(), series=series, usd_prices=(("gold", 20_000_000),))
    reader = Market(genesis=genesis).contract("keeper")
    assert reader.fixing("gold") == (Money(2_000 * 157, "PKR"), AUCTION_DAY)
    assert reader.accrued(Money(1, "gold")) == reader.coupon(Money(1, "gold")) == cash(0)


def test_interest_accrues_until_the_coupon_is_payable():
    market = Market()
    reader = market.contract("keeper")
    # The period from 20 February has 181 days, and 11 of them have passed.
    assert reader.accrued(bonds(181)) == Money(11 * 35_000, "PKR")
    assert reader.accrued(bonds(181), on=RECORD_DAY) == Money(180 * 35_000, "PKR")
    assert reader.accrued(bonds(1), on=date(2030, 1, 1)) == reader.coupon(bonds(1)) == cash(0)
    assert on_coupon_day().contract("keeper").coupon(bonds(1)) == Money(35_000, "PKR")


def test_a_setting_or_figure_may_take_the_name_of_a_method_that_reads():
    def load(settings):
        deployed = DeployedContract("reader", f"{__name__}:Reader", settings)
        return load_program(deployed, Names(market_genesis()))

    reader = Market(load('{"coupon": 5}')).contract("reader")
    assert (reader.coupon, reader.supply()) == (5, bonds(200))
    with pytest.raises(VerbError) as raised:
        load("{}")
    assert raised.value.field == "coupon"
