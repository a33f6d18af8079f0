"""A contract reserves, releases, pays and trades only under the rules of a transfer."""

from decimal import Decimal

import pytest
from msgspec.structs import replace

from chainsim.contracts import Money
from nodes.ledger.settlement.contract_calls import ContractCall
from tests.unit.ledger.contracts.market import (
    BOND,
    TRAVEL_RULE,
    Market,
    bonds,
    cash,
    market_genesis,
)
from tests.unit.ledger.support import MILLION

DONE = ("OK", "")
SELLER, BUYER = "exchange-a", "ann"


def ruled(**rules) -> Market:
    return Market(genesis=market_genesis(**rules))


class TestReserving:
    def test_a_hold_stays_in_its_owners_account_until_it_is_released(self):
        market = Market()
        hold = market.keep(SELLER, bonds(30))
        assert (hold.number, hold.owner, hold.account) == (1, SELLER, "exchange-a/main")
        assert market.parts(SELLER) == (70, 30, 0)
        for _ in range(2):
            market.result("ali", "keeper.free", hold=hold)
            assert market.parts(SELLER) == (100, 0, 0)
        assert market.keep(SELLER, bonds(1)).number == 2
        assert market.alarms() == {}

    @pytest.mark.parametrize(
        ("sender", "amount", "code"),
        [
            (SELLER, bonds(101), "E_FREE_BAL"),
            (SELLER, cash(-1), "E_AMOUNT"),
            (SELLER, Money(50_000, BOND), "E_DENOM"),
            (SELLER, Money(1, "XYZ"), "E_CURRENCY"),
            ("exchange-n", cash(1), "E_LICENCE"),
            ("vault", cash(1), "E_ROLE"),
            ("mof", bonds(1), "E_ROLE"),
        ],
    )
    def test_a_wrong_amount_or_sender_is_refused(self, sender, amount, code):
        market = Market()
        assert market.call(sender, "keeper.keep", amount=amount).code == code
        assert market.alarms() == {}

    @pytest.mark.parametrize(
        ("restrain", "code"),
        [
            (lambda market: market.freeze("ali"), "E_FROZEN"),
            (lambda market: market.freeze("ali", 995, "PKR"), "E_FROZEN"),
            (lambda market: market.suspend("exchange-a"), "E_LICENCE"),
            (lambda market: market.bar("ali"), "E_UNVERIFIED"),
            (lambda market: market.ok("sbp", "PAUSE", "mof"), "E_PAUSED"),
        ],
    )
    def test_a_restrained_party_reserves_nothing(self, restrain, code):
        market = Market()
        restrain(market)
        assert market.call("ali", "keeper.keep", amount=cash(10)).code == code
        assert market.alarms() == {}

    @pytest.mark.parametrize("amount", [cash(0), Money(Decimal("0.009"), "PKR")])
    def test_an_amount_that_rounds_to_zero_gives_an_empty_hold(self, amount):
        market = Market()
        hold = market.keep("ali", amount)
        assert market.receipts[-1].postings == ()
        assert market.pay(hold, amount, BUYER) == DONE
        assert market.pay(hold, Money(Decimal("0.01"), "PKR"), BUYER) == ("E_FUNDS", "ali")
        assert (market.keep("ali", cash(1)).number, market.alarms()) == (hold.number + 1, {})

    def test_no_restraint_stops_a_release(self):
        market = Market()
        hold = market.keep(SELLER, bonds(30))
        market.freeze(SELLER)
        market.halt()
        market.suspend(SELLER)
        market.result("dealer-1", "keeper.free", hold=hold)
        assert (market.parts(SELLER), market.alarms()) == ((100, 0, 0), {})

    def test_a_contract_can_neither_release_nor_spend_the_hold_of_another(self):
        market = Market()
        hold = market.keep(SELLER, bonds(30))
        market.result(SELLER, "other.free", hold=hold)
        assert market.pay(hold, bonds(1), BUYER, by="other") == ("E_FUNDS", SELLER)
        assert market.parts(SELLER) == (70, 30, 0)


class TestPaying:
    def test_payments_use_up_their_own_hold_and_no_other(self):
        market = Market()
        hold, _ = market.keep(SELLER, bonds(30)), market.keep(SELLER, bonds(50))
        assert market.pay(hold, bonds(20), BUYER) == DONE
        assert market.pay(hold, bonds(11), BUYER) == ("E_FUNDS", SELLER)
        assert market.pay(hold, bonds(10), BUYER) == DONE
        assert market.pay(hold, bonds(1), BUYER) == ("E_FUNDS", SELLER)
        assert (market.parts(SELLER), market.parts(BUYER)) == ((20, 50, 0), (30, 0, 0))
        assert market.alarms() == {}

    @pytest.mark.parametrize(
        ("amount", "to", "outcome"),
        [
            (bonds(0), BUYER, DONE),
            (bonds(-1), BUYER, ("E_AMOUNT", "")),
            (Money(50_000, BOND), BUYER, ("E_DENOM", "")),
            (bonds(1), "nobody", ("E_UNVERIFIED", "nobody")),
            (bonds(1), "exchange-n", ("E_LICENCE", "exchange-n")),
        ],
    )
    def test_an_empty_or_wrong_payment_moves_nothing(self, amount, to, outcome):
        market = Market()
        assert market.pay(market.keep(SELLER, bonds(30)), amount, to) == outcome
        assert market.receipts[-1].postings == ()

    def test_the_travel_rule_needs_data_from_the_call_that_reserved(self):
        market = Market(genesis=market_genesis(TRAVEL_RULE))
        plain, documented = (
            market.keep("ali", cash(50)),
            market.keep("ali", cash(50), travel_hash=bytes(32)),
        )
        assert market.pay(plain, cash(5), "ann") == ("E_TRAVEL", "ali")
        assert market.pay(plain, cash(4), "ann") == DONE, "below the threshold"
        assert market.pay(plain, cash(5), "exchange-a") == DONE, "within one exchange"
        assert [market.pay(documented, cash(5), "ann") for _ in range(2)] == [DONE, DONE]
        assert market.alarms() == {}

    def test_only_payments_that_are_made_count_towards_a_limit_per_period(self):
        market = ruled(window_days=7, window_limit=10 * MILLION)
        goods, funds = market.keep(SELLER, bonds(30)), market.keep(BUYER, cash(5))
        assert market.trade(goods, bonds(6), funds, cash(6)) == ("E_FUNDS", BUYER)
        assert market.trade(goods, bonds(6), funds, cash(5)) == DONE
        assert market.pay(goods, bonds(5), BUYER) == ("E_WINDOW", SELLER)
        assert market.pay(goods, bonds(4), BUYER) == DONE
        assert market.alarms() == {}

    def test_a_holding_period_is_blamed_on_the_seller(self):
        market = ruled(hold_days=5)
        assert market.pay(market.keep(SELLER, bonds(5)), bonds(5), "ali") == DONE
        assert market.pay(market.keep("ali", bonds(5)), bonds(5), BUYER) == ("E_LOCKED", "ali")
        assert market.alarms() == {}

    def test_reserved_bonds_still_count_towards_their_owners_limit(self):
        market = ruled(max_share_e4=50_000)
        goods = market.keep(SELLER, bonds(30))
        assert market.pay(goods, bonds(10), BUYER) == DONE
        market.keep(BUYER, bonds(10))
        assert market.pay(goods, bonds(1), BUYER) == ("E_MAXBAL", BUYER)


class TestTrading:
    def test_a_trade_moves_both_legs(self):
        market = Market()
        goods, funds = market.keep(SELLER, bonds(30)), market.keep(BUYER, cash(40))
        assert market.trade(goods, bonds(10), funds, cash(9)) == DONE
        assert (market.parts(SELLER), market.parts(BUYER)) == ((70, 20, 0), (10, 0, 0))
        assert market.parts(SELLER, "PKR") == (20_009, 0, 0)
        assert market.parts(BUYER, "PKR") == (960, 31, 0)
        assert market.alarms() == {}

    @staticmethod
    def blocked(market: Market, restrain=lambda _: None, buyer: str = BUYER) -> tuple[str, str]:
        """The outcome of a trade that must move nothing, and raise no alarm."""
        goods, funds = market.keep(SELLER, bonds(10)), market.keep(buyer, cash(9))
        restrain(market)
        outcome = market.trade(goods, bonds(10), funds, cash(9))
        assert (market.receipts[-1].postings, market.alarms()) == ((), {})
        return outcome

    @pytest.mark.parametrize(
        ("restrain", "outcome"),
        [
            (lambda market: market.freeze(SELLER), ("E_FROZEN", SELLER)),
            (lambda market: market.freeze(BUYER), ("E_FROZEN", BUYER)),
            (lambda market: market.suspend(SELLER), ("E_LICENCE", SELLER)),
            (lambda market: market.suspend("exchange-b"), ("E_LICENCE", BUYER)),
            (lambda market: market.bar(BUYER), ("E_UNVERIFIED", BUYER)),
            (lambda market: market.seize(BUYER, 1_000, "PKR"), ("E_FUNDS", BUYER)),
            (Market.halt, ("E_HALTED", "")),
        ],
    )
    def test_a_restraint_blocks_both_legs_and_names_its_side(self, restrain, outcome):
        assert self.blocked(Market(), restrain) == outcome

    @pytest.mark.parametrize(
        ("rules", "outcome"),
        [
            ({"countries": ("PK",)}, ("E_COUNTRY", BUYER)),
            ({"topics": ("accredited",)}, ("E_TOPIC", BUYER)),
            ({"max_balance": 9 * MILLION}, ("E_MAXBAL", BUYER)),
            ({"max_share_e4": 40_000}, ("E_MAXBAL", BUYER)),
            ({"max_abroad_e4": 40_000}, ("E_ABROAD", BUYER)),
            ({"max_investors": 0}, ("E_HOLDERS", BUYER)),
            ({"approval": True}, ("E_TOPIC", SELLER)),
        ],
    )
    def test_a_rule_blocks_both_legs_and_names_its_side(self, rules, outcome):
        assert self.blocked(ruled(**rules)) == outcome

    def test_a_party_does_not_trade_with_itself(self):
        assert self.blocked(Market(), buyer=SELLER) == ("E_ROLE", SELLER)


class TestMinistry:
    @pytest.mark.parametrize(
        ("cosigners", "outcome"),
        [([], ("E_ROLE", "mof")), (["pvara"], ("E_ROLE", "mof")), (["sbp"], DONE)],
    )
    def test_it_pays_and_buys_its_debt_only_with_the_central_bank(self, cosigners, outcome):
        market = Market()
        funds = market.keep("mof", cash(20), cosigners=cosigners)
        goods = market.keep(SELLER, bonds(20))
        assert market.pay(funds, cash(2), BUYER) == outcome
        assert market.trade(goods, bonds(10), funds, cash(9)) == outcome
        assert market.trade(funds, cash(9), goods, bonds(10)) == outcome, "as the first leg"
        assert market.alarms() == {}

    def test_it_reserves_and_sells_its_debt_only_with_the_central_bank(self):
        market = Market()
        assert market.pay(market.keep(SELLER, bonds(10)), bonds(10), "mof") == DONE
        assert market.call("mof", "keeper.keep", amount=bonds(10)).code == "E_ROLE"
        goods = market.keep("mof", bonds(10), cosigners=["sbp"])
        assert market.trade(goods, bonds(10), market.keep(BUYER, cash(9)), cash(9)) == DONE
        assert market.alarms() == {}

    def test_a_signature_on_the_call_that_pays_is_not_enough(self):
        market = Market()
        terms = {"hold": market.keep("mof", cash(5)), "amount": cash(5), "to": BUYER}
        outcome = market.result("mof", "keeper.send", cosigners=["sbp"], **terms)
        assert outcome == ["E_ROLE", "mof"]

    def test_a_hold_that_names_another_owner_is_still_the_ministrys(self):
        market = Market()
        forged = replace(market.keep("mof", cash(5)), owner="ali")
        assert market.pay(forged, cash(5), BUYER) == ("E_ROLE", "mof")


# Old version: chains of release 0.20.0 must execute as they did.
class TestRulesVersion13:
    @pytest.fixture
    def market(self) -> Market:
        return Market(genesis=replace(market_genesis(TRAVEL_RULE), rules_version=13))

    def test_the_ministry_pays_alone_but_never_buys_its_debt(self, market):
        funds = market.keep("mof", cash(20), cosigners=["sbp"])
        assert market.pay(market.keep("mof", cash(5)), cash(5), BUYER) == DONE
        goods = market.keep(SELLER, bonds(10))
        assert market.trade(goods, bonds(10), funds, cash(9)) == ("E_ROLE", "mof")
        assert market.alarms() == {}

    def test_a_trade_falls_under_the_travel_rule(self, market):
        assert TestTrading.blocked(market) == ("E_TRAVEL", BUYER)

    def test_no_hold_is_empty(self, market):
        assert market.call("ali", "keeper.keep", amount=cash(0)).code == "E_AMOUNT"


class TestRefusedCalls:
    @pytest.mark.parametrize(
        ("last", "code"),
        [
            ({"second": "exchange-n"}, "E_LICENCE"),
            ({"second": "ali", "refuse": True}, "E_CONTRACT"),
        ],
    )
    def test_a_call_that_is_refused_late_changes_nothing(self, last, code):
        market = ruled(window_days=7, window_limit=10 * MILLION)
        before = market.ledger.entries()
        receipt = market.call(SELLER, "keeper.send_twice", amount=bonds(5), first=BUYER, **last)
        assert (receipt.code, receipt.postings, receipt.data) == (code, (), ())
        assert (market.ledger.entries(), market.alarms()) == (before, {})

    @pytest.mark.parametrize(
        ("contract", "method", "arguments", "code"),
        [
            ("nothing", "keep", "{}", "E_STATE"),
            ("keeper", "reserve", '{"amount": {"amount": "1", "asset": "PKR"}}', "E_TERMS"),
            ("keeper", "keep", "{}", "E_TERMS"),
            ("keeper", "keep", "{", "E_TERMS"),
            ("keeper", "keep", '{"amount": 1}', "E_TERMS"),
            ("keeper", "keep", '{"amount": {"amount": "NaN", "asset": "PKR"}}', "E_TERMS"),
        ],
    )
    def test_a_malformed_call_is_refused(self, contract, method, arguments, code):
        body = ContractCall(contract=contract, method=method, arguments=arguments)
        assert Market().send("ali", body).code == code
