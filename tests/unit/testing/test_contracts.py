"""A contract's unit test needs no scenario, and gets typed results, tables and figures."""

from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from enum import Enum

import pytest
import trio

import chainsim
from chainsim.contracts import Contract, Hold, Money, PartyId, Table, call, figure
from chainsim.testing import WrongUse, cluster
from nodes.ledger.programs import PROGRAMS

pytestmark = pytest.mark.slow


class Size(Enum):
    SMALL = "s"


@dataclass(frozen=True)
class Purchase:
    hold: Hold
    size: Size


class Shop(Contract):
    price: Money = Money(1, "USD")
    sign: str = "open"
    purchases = Table(Purchase)
    days = Table(int)

    @call
    def buy(self, size: Size = Size.SMALL) -> Purchase:
        purchase = Purchase(self.reserve(self.price), size)
        self.purchases[self.sender, len(self.purchases)] = purchase
        return purchase

    @call
    def collect(self, purchase: Purchase, to: PartyId) -> None:
        self.pay(purchase.hold, self.price, to=to)

    @call
    def greet(self):
        return [self.sign, self.sender, Decimal("1.5")]

    @call
    def misdeclared(self) -> int:
        return "seven"

    def on_day(self) -> None:
        self.days[self.today] = len(self.purchases)

    @figure
    def reserved(self) -> Money:
        return sum((self.left(row.hold) for row in self.purchases), self.price * 0)

    @figure
    def age(self) -> timedelta:
        return self.now


def shop_cluster(**options):
    return cluster(contracts={"shop": Shop}, parties={"ann": "10 USD", "bob": []}, **options)


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_a_returned_value_is_typed_and_is_a_valid_argument(protocol):
    c = shop_cluster(protocol=protocol, settings={"disk.fsync": "50ms"})
    shop = c.contract("shop")
    assert shop.purchases == {}
    purchase = c.party("ann").call("shop.buy", size=Size.SMALL).value
    assert (purchase.hold.owner, purchase.size) == ("ann", Size.SMALL)
    assert (shop.purchases, shop.reserved) == ({("ann", 0): purchase}, Money(1, "USD"))
    collected = c.party("ann").call("shop.collect", purchase=purchase, to="bob")
    assert (collected.ok, collected.value, c.balance("bob")) == (True, None, 1_00)
    c.check()


def test_listed_parties_start_without_money_and_have_their_authorities():
    c = cluster(contracts={"shop": Shop}, parties=["ann", "bob"])
    refused = c.party("ann").call("shop.buy")
    assert (refused.code, refused.value) == ("E_FREE_BAL", None)
    assert c.party("central-bank").issue("3 USD", to="ann").ok
    assert c.party("ann").call("shop.buy").ok
    assert c.party("regulator").seize("3 USD", from_="ann", to="bob").ok
    assert c.contract("shop").reserved == Money(0, "USD")
    assert c.reproduces()


def test_a_value_without_a_fitting_annotation_is_plain_json():
    ann = shop_cluster().party("ann")
    assert ann.call("shop.greet").value == ["open", "ann", "1.5"]
    assert ann.call("shop.misdeclared").value == "seven"


def test_a_repetition_a_receipt_and_a_handle_have_the_first_value():
    c = shop_cluster()
    ann = c.party("ann")
    first = ann.call("shop.buy", reference="a")
    sent = ann.send.call("shop.buy")
    assert sent.result.value is None
    ann.wait(sent)
    assert sent.result.value.hold != first.value.hold
    assert ann.call("shop.buy", reference="a").value == first.value
    assert ann.receipt("a").receipt.value == ann.receipt(first.number).receipt.value == first.value
    assert ann.submit("CONTRACT_CALL", {"contract": "shop", "method": "buy"}).value.hold.number == 3


@pytest.mark.parametrize(
    "options",
    [
        {"contracts": {"shop": {"code": Shop, "price": Money(2, "EUR"), "sign": "7"}}},
        {
            "contracts": {"shop": Shop},
            "settings": {"contracts.shop.price": "2 EUR", "contracts.shop.sign": '"7"'},
        },
    ],
)
def test_settings_reach_the_contract_and_balances_give_the_currencies(options):
    c = cluster(parties={"ann": ["5 EUR", Money(1, "USD")]}, **options)
    assert c.party("ann").call("shop.buy").ok
    assert c.party("ann").call("shop.greet").value[0] == "7"
    assert (c.balance("ann"), c.balance("ann", "USD")) == (3_00, 1_00)


def test_a_class_replaces_that_of_a_scenario_whose_settings_stay():
    scenario = {
        "schema": 6,
        "parties": ["ann"],
        "contracts": {"shop": {"code": "a:B", "sign": "x"}},
    }
    c = cluster(scenario=scenario, contracts={"shop": Shop})
    assert c.party("ann").call("shop.greet").value[0] == "x"


def test_a_contract_is_read_as_of_its_last_block_even_if_all_validators_are_down():
    c = shop_cluster()
    c.run_for("1s")
    c.isolate("r3")
    assert c.party("ann").call("shop.buy").ok
    c.run_for("100ms")
    shop, age = c.contract("shop"), timedelta(microseconds=c.chain("r0")[-1].header.time_us)
    assert c.contract("shop", node="r3").purchases == {}
    assert shop.age == age
    c.crash(c.nodes)
    assert (shop.age, shop.reserved) == (age, Money(1, "USD"))


def test_days_open_in_a_cluster():
    c = shop_cluster()
    c.run_for("45s")
    assert list(c.contract("shop").days.values()) == [0, 0, 0]


@pytest.mark.trio
async def test_an_async_network_takes_contracts_and_parties(network):
    async with network(contracts={"shop": Shop}, parties={"ann": "1 USD"}) as net:
        await trio.sleep(1)
        purchase = (await net.party("ann").call("shop.buy")).value
        assert net.contract("shop").purchases == {("ann", 0): purchase}


def test_a_fresh_run_and_a_stored_one_have_typed_tables_and_figures(tmp_path, monkeypatch):
    steps = [{"issue": "5 USD", "to": "ann"}, {"at": "2s", "call": "shop.buy()", "by": "ann"}]
    scenario = {"schema": 6, "parties": ["ann"], "contracts": {"shop": Shop}, "steps": steps}
    run = chainsim.run(scenario, out=tmp_path)
    shop = run.contract("shop")
    assert (shop.purchases["ann", 0].size, shop.reserved) == (Size.SMALL, Money(1, "USD"))
    assert shop.age == timedelta(microseconds=int(run.figures["shop.age"]))

    for deployed in list(PROGRAMS):
        monkeypatch.delitem(PROGRAMS, deployed)
    with pytest.raises(chainsim.Refused, match="trusted_code="):
        chainsim.open_run(run.folder).contract("shop")
    stored = chainsim.open_run(run.folder, trusted_code=f"{__name__}:Shop")
    assert stored.contract("shop").purchases == shop.purchases

    stored.summary.code[f"{__name__}:Shop"] = "0" * 16
    with pytest.raises(chainsim.Refused, match="may misread"):
        stored.contract("shop")


def test_unknown_names_get_the_known_ones():
    c = shop_cluster()
    with pytest.raises(WrongUse, match='did you mean "shop"'):
        c.contract("shopp")
    with pytest.raises(AttributeError, match=r"tables:? +days, purchases"):
        _ = c.contract("shop").buy


@pytest.mark.parametrize(
    ("options", "remedy"),
    [
        ({"contracts": [Shop]}, "gives each class a name"),
        ({"contracts": {"shop": (Shop, {"sign": "x"})}}, "or a dict like"),
        ({"contracts": {"shop": Size}}, "not a subclass"),
        ({"contracts": {"shop": {"code": Shop, "prize": "1 USD"}}}, "unknown setting"),
        ({"parties": "ann"}, "expected parties="),
        ({"parties": [{"id": "ann"}]}, "expected parties="),
        ({"parties": ["ann"], "scenario": "sandbox"}, "starts a new market"),
    ],
)
def test_wrong_arguments_get_a_remedy(options, remedy):
    with pytest.raises(WrongUse, match=remedy):
        cluster(**options)
