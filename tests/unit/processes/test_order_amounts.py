"""``submit`` reads an amount or a price as a scenario file does, or refuses it."""

import json

import pytest

from chainsim.processes.deployed.deploy import deploy
from chainsim.processes.deployed.folder import Folder, Unusable
from chainsim.processes.deployed.intents import Order
from chainsim.processes.deployed.orders import ChainNow, operation_of, order_of, read_orders
from consensus.encoding import digest_of
from nodes.ledger.transactions import Money, decode
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.market.genesis import cheap_genesis
from scenarios.plan.submissions import plan_of
from tests.unit.processes.operations import cash, send

MARKET = """
schema = 6
name = "market"
duration = "60s"
validators = 4
%(steps)s
[genesis]
include = "none"
currencies = %(currencies)s
series = [
  { id = "BOND", instrument = "bond", coupon = "5%%", maturity_date = 2030-03-01 },
  { id = "GOLD", instrument = "commodity", metal = "gold" },
]
parties = [
  { id = "treasury", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "a", role = "bank", balance = ["1000000.00 EUR"] },
  { id = "b", role = "bank", balance = ["1000000.00 EUR"] },
]
"""
TRANSFER = 'source = "a/cash", target = "b/cash", amount = %s'
BID = (
    'auction = "x", reference = 1, cash_account = "a/cash", securities_account = "a/cash", '
    'amount = "1000 EUR BOND", price = %s'
)
OFFER = 'id = "o", amount = "%s", price = %s, settlement_date = 2026-01-07'


def market(steps: str = "", currencies: tuple[str, ...] = ("EUR", "JPY")) -> str:
    return MARKET % {"steps": steps, "currencies": json.dumps(currencies)}


def scripted(type_name: str, body: str) -> str:
    step = f'{{ at = "1s", from = "treasury", tx = "{type_name}", body = {{ {body} }} }}'
    return market(f'workload = [{{ kind = "script", steps = [{step}] }}]')


def in_file(type_name: str, body: str):
    plan = plan_of(load_text(scripted(type_name, body)))
    (step,) = (step for step in plan if step.type == type_name)
    return decode(step.operation).body


def submitted(type_name: str, body: str, currencies: tuple[str, ...] = ("EUR", "JPY")):
    chain = ChainNow(cheap_genesis(load_text(market(currencies=currencies))), 0)
    return decode(order_of(chain, type_name, body).operation).body


@pytest.mark.parametrize("read", [in_file, submitted])
@pytest.mark.parametrize(
    ("typed", "asset", "minor"),
    [
        ('"500 EUR"', "EUR", 50_000),
        ('"EUR 5m"', "EUR", 500_000_000),
        ('"5 EUR million"', "EUR", 500_000_000),
        ('"1.234,50 €"', "EUR", 123_450),
        ('"50,000 JPY"', "JPY", 50_000),
        ('"100 EUR BOND"', "BOND", 10_000),
        ('"100.00 BOND"', "BOND", 10_000),
        ('"€100 of BOND"', "BOND", 10_000),
        ('"1.500 GOLD"', "GOLD", 1_500),
        ('"1.500 fine ounces of GOLD"', "GOLD", 1_500),
        ('{ asset = "BOND", amount = 100 }', "BOND", 100),
        ('{ asset = "LATER", amount = 100 }', "LATER", 100),
    ],
)
def test_clear_amount_has_one_meaning(read, typed, asset, minor):
    assert read("TRANSFER", TRANSFER % typed).amount == Money(asset, minor)


@pytest.mark.parametrize(
    ("type_name", "body"),
    [
        ("TRANSFER", TRANSFER % '"100 BOND"'),
        ("TRANSFER", TRANSFER % '"1,000,000 BOND"'),
        ("TRANSFER", TRANSFER % '"5 GOLD"'),
        ("TRANSFER", TRANSFER % '"1,500 GOLD"'),
        ("TRANSFER", TRANSFER % '"500.000 EUR"'),
        ("TRANSFER", TRANSFER % '"500.000 BOND"'),
        ("TRANSFER", TRANSFER % '"500.000 EUR BOND"'),
        ("TRANSFER", TRANSFER % '"100 JPY BOND"'),
        ("TRANSFER", TRANSFER % '{ asset = "BOND", amount = "100 BOND" }'),
        ("BID", BID.replace("EUR BOND", "BOND") % 98),
        ("BID", BID % "0.985"),
        ("BID", BID % '"0.985"'),
        ("BID", BID % "1"),
        ("BID", BID.replace("price", "price_e4") % 1),
        ("COLLATERAL_SET", 'series = "BOND", value = 0.98, haircut = 5'),
        ("OFFER_OPEN", OFFER % ("1000 EUR BOND", "1.9999")),
        ("OFFER_OPEN", OFFER % ("5 oz GOLD", '"1.5%"')),
    ],
)
def test_submit_refuses_what_a_file_refuses(type_name, body):
    with pytest.raises(ScenarioErrors, match=r"body\.(amount|price|value)"):
        in_file(type_name, body)
    with pytest.raises(Unusable, match=r"body\.(amount|price|value)"):
        submitted(type_name, body)


@pytest.mark.parametrize("read", [in_file, submitted])
@pytest.mark.parametrize(
    ("amount", "price", "price_e4"),
    [("1000 EUR BOND", '"0.985%"', 9_850), ("1000 EUR BOND", 2, 20_000), ("5 oz GOLD", 0.5, 5_000)],
)
def test_price_below_2_needs_a_percent_sign_only_for_debt(read, amount, price, price_e4):
    assert read("OFFER_OPEN", OFFER % (amount, price)).price_e4 == price_e4


@pytest.mark.parametrize(
    "text",
    [
        scripted("BID", BID % "PRICE"),
        market('steps = [{ issue = "1000 EUR BOND", to = "a", price = PRICE }]'),
        market().replace('coupon = "5%"', 'coupon = "5%", price = PRICE'),
    ],
    ids=["transaction", "verb", "series"],
)
def test_low_price_is_saved_with_its_sign_and_opens_in_a_stored_run_without(text):
    scenario = load_text(text.replace("PRICE", '"0.985%"'))
    saved = resolved_toml(scenario)
    assert load_text(saved) == scenario
    assert load_text(saved.replace('"0.985%"', "0.985"), stored=True) == scenario
    with pytest.raises(ScenarioErrors, match=r'price: .*write "0.985%" for that, or 98.5'):
        load_text(text.replace("PRICE", "0.985"))


@pytest.mark.parametrize(
    "typed", ["100 LATER", "100.00 LATER", "1,000 LATER", "5 oz LATER", "1 2Y"]
)
def test_amount_of_a_later_series_must_show_its_scale(typed):
    with pytest.raises(Unusable, match="is not in the genesis"):
        submitted("TRANSFER", TRANSFER % f'"{typed}"', ("EUR",))


def test_face_value_of_a_later_series_is_read_if_no_currency_would_change_it():
    body = TRANSFER % '"100 EUR LATER"'
    assert submitted("TRANSFER", body, ("EUR", "USD")).amount == Money("LATER", 10_000)
    with pytest.raises(Unusable, match='asset = "LATER", amount = 10000'):
        submitted("TRANSFER", body, ("EUR", "JPY"))


def test_definition_of_a_series_may_state_amounts_of_that_series():
    body = (
        'id = "SILVER", instrument = "commodity", metal = "silver", issue_date = 2026-01-05, '
        'maturity_date = 2099-01-05, issuer_account = "treasury/cash", denomination = "%s"'
    )
    assert submitted("SERIES_DEFINE", body % "1 oz").denomination == 1_000
    assert submitted("SERIES_DEFINE", body % "0.010 SILVER").denomination == 10
    with pytest.raises(Unusable, match="counts minor units"):
        submitted("SERIES_DEFINE", body % "10 SILVER")


async def test_call_that_an_earlier_release_left_pending_can_be_repeated(
    network, autojump_clock, tmp_path
):
    body = {"source": "dealer-a/cash", "target": "dealer-d/cash", "amount": "500.000 PKR"}
    written = digest_of("order", "TRANSFER", json.dumps(body, sort_keys=True))
    earlier = Order(operation_of("TRANSFER", json.dumps(body)), "old", written)
    await network.start("v0", "v1")
    before = cash(network)
    assert (await send(network, [earlier], wait_s=3))[0].is_open
    await network.start("v2", "v3")

    folder, file = network.folders["dealer-a"], tmp_path / "payments.jsonl"
    file.write_text(json.dumps({"reference": "old", "type": "TRANSFER", "body": body}))
    for orders in ([order_of(folder, "TRANSFER", body, "old")], read_orders(folder, file)):
        assert (await send(network, orders))[0].ok
    await network.heights()
    assert before - cash(network) == 50_000
    for other, reference in ((body, "new"), (body | {"amount": "600.000 PKR"}, "old")):
        with pytest.raises(Unusable, match="may mark thousands"):
            order_of(folder, "TRANSFER", other, reference)


@pytest.mark.parametrize("read", [in_file, submitted])
def test_country_uk_is_gb(read):
    body = f'id = "c", role = "bank", public_key = "{"ab" * 32}", country = "UK"'
    assert read("PARTY_REGISTER", body).country == "GB"


@pytest.mark.parametrize(
    ("setting", "stated", "country"),
    [('country = "DE"', "", "DE"), ('country = "DE"', ', country = "PK"', "PK"), ("", "", "ZZ")],
)
def test_a_party_that_is_registered_without_a_country_has_that_of_the_market(
    setting: str, stated: str, country: str, tmp_path
) -> None:
    deploy(load_text(market() + setting), tmp_path / "net", (), 7000)
    body = f'id = "c", role = "investor", public_key = "{"ab" * 32}"{stated}'
    order = order_of(Folder(tmp_path / "net/a"), "PARTY_REGISTER", body)
    assert decode(order.operation).body.country == country


def test_verb_converts_ounces_to_the_unit_of_its_series():
    text = market('steps = [{ issue = "1 oz GOLD", to = "a" }]')
    text = text.replace('metal = "gold"', 'metal = "gold", unit = "g", price = "80 EUR"')
    text = text.replace("parties = [", 'parties = [{ id = "vault", role = "vault" },')
    (step,) = (step for step in plan_of(load_text(text)) if step.type == "COMMODITY_MINT")
    assert decode(step.operation).body.amount == 31_103


def test_json_with_a_repeated_key_is_refused(tmp_path):
    body = '{"source": "a/cash", "target": "b/cash", "amount": "1 EUR", "amount": "9 EUR"}'
    with pytest.raises(Unusable, match='--body: "amount" is given more than once'):
        submitted("TRANSFER", body)
    file = tmp_path / "payments.jsonl"
    file.write_text(f'{{"reference": "r", "type": "TRANSFER", "body": {body}}}')
    with pytest.raises(Unusable, match='line 1: "amount"'):
        read_orders(ChainNow(cheap_genesis(load_text(market())), 0), file)


@pytest.mark.parametrize(
    ("type_name", "body"),
    [
        ("PARTY_REGISTER", 'id = "new", role = "investor", public_key'),
        ("KEY_ROTATE", "new_public_key"),
        ("VALIDATOR_UPDATE", 'change = "rotate", validator = "v0", public_key'),
    ],
)
def test_a_key_for_which_anybody_can_sign_is_not_sent(type_name: str, body: str) -> None:
    assert operation_of(type_name, f'{body} = "{"11" * 32}"')
    with pytest.raises(Unusable, match="public_key: anybody can sign"):
        operation_of(type_name, f'{body} = "{"00" * 32}"')


@pytest.mark.parametrize("read", [in_file, submitted])
@pytest.mark.parametrize(
    ("type_name", "body", "slip", "confirmed"),
    [
        ("BID", BID, "985", '"985%"'),
        ("VAULT_REPORT", 'series = "GOLD", redeemed = 0, amount = %s', "400", '"0.400 GOLD"'),
    ],
)
def test_probable_slip_is_refused_with_the_text_that_confirms_it(
    read, type_name, body, slip, confirmed
):
    with pytest.raises((ScenarioErrors, Unusable), match=confirmed):
        read(type_name, body % slip)
    read(type_name, body % confirmed)
