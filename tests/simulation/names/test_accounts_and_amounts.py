"""A party's name follows the verbs in balances, and a commodity's tables take its unit alone."""

import pytest

import chainsim
from chainsim.testing import cluster
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.market.genesis import cheap_keys, make_genesis

MARKET = """
schema = 6
name = "market"
duration = "20s"
validators = 4
consensus.signatures = "fast"
genesis.include = "none"
genesis.currencies = ["USD"]
genesis.parties = [
  { id = "mof", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "reg", role = "licensor" },
  { id = "vault", role = "vault" },
  { id = "ash", role = "bank", balance = ["90 USD"] },
  { id = "fir", role = "exchange", balance = [] },
  { id = "ida", role = "investor", custodian = "fir", balance = ["5 USD"] },
]
"""
JOINS = 'steps = [{ onboard = "ann", by = "fir" }, { pay = "7 USD", from = "ash", to = "ann" }]\n'
MOVES = 'steps = [{ at = "2s", move = "ida", to = "ash" }]\n'


def expecting(account, amount):
    return f'expect.balance = [{{ account = "{account}", amount = "{amount}" }}]\n'


def balance_line(summary):
    [line] = [line for line in summary.expectations if line.name.startswith("balance ")]
    return line.name, line.ok


@pytest.mark.slow
@pytest.mark.parametrize(
    ("steps", "name", "amount", "account", "is_met"),
    [
        (JOINS, "ann", "7 USD", "ann/cash", True),
        (JOINS, "ann/cash", "7 USD", "ann/cash", True),
        (JOINS, "ann", "0 USD", "ann/cash", False),
        (MOVES, "ida", "5 USD", "ida/ash", True),
        (MOVES, "ida/ash", "5 USD", "ida/ash", True),
        (MOVES, "ida/cash", "5 USD", "ida/cash", False),
    ],
    ids=range(6),
)
def test_expectation_takes_the_accounts_that_verbs_open(steps, name, amount, account, is_met):
    run = chainsim.run(MARKET + steps + expecting(name, amount))
    assert balance_line(run.summary) == (f"balance {account}", is_met)


@pytest.mark.slow
def test_name_means_the_new_account_once_its_move_is_due():
    network = cluster(scenario=MARKET + MOVES)
    assert (network.party("ida").balance().account, network.balance("ida")) == ("ida/cash", 500)
    network.run_for("8s")
    assert (network.balance("ida"), network.balance("ida/cash")) == (500, 0)
    assert network.party("ida").balance().account == "ida/ash"
    assert network.party("ash").balance("ida").free("USD") == 500


def test_expectation_follows_a_move_that_a_test_adds():
    network = cluster(scenario=MARKET + expecting("ida", "5 USD"))
    assert network.party("ash").move("ida").ok
    assert balance_line(network.result()) == ("balance ida/ash", True)


def test_account_goes_before_a_party_with_its_id_in_an_expectation():
    shadow = 'genesis.accounts = [{ id = "ida", owner = "ash", balance = ["3 USD"] }]\n'
    run = chainsim.run(MARKET + shadow + expecting("ida", "3 USD"))
    assert balance_line(run.summary) == ("balance ida", True)


@pytest.mark.parametrize(
    ("name", "problem"), [("cb", '"cb" has no account'), ("ann/csh", 'did you mean "ann/cash"')]
)
def test_expectation_on_no_account_is_refused(name, problem):
    with pytest.raises(ScenarioErrors, match=problem):
        load_text(MARKET + JOINS + expecting(name, "0 USD"))


@pytest.mark.slow
def test_light_observer_watches_an_account_that_a_verb_opens():
    observer = 'observers = [{ id = "eye", light = true, watch = ["ann/cash", "ann"] }]\n'
    assert chainsim.run(MARKET + JOINS + observer).ok


def series(id_, more):
    return f'genesis.series = [{{ id = "{id_}", instrument = "commodity", {more} }}]\n'


@pytest.mark.parametrize("rule", ["max_balance", "supply_limit", "window_limit"])
@pytest.mark.parametrize(
    ("id_", "unit", "typed", "minor"),
    [
        ("GOLD", "ounce", "50 oz", 50_000),
        ("GOLD", "ounce", "1 kg", 32_151),
        ("GOLD", "ounce", "2 million fine ounces", 2 * 10**9),
        ("OIL", "barrel", "1,500 bbl", 1_500_000),
        ("WHEAT", "tonne", "500 kg", 500),
    ],
)
def test_rule_of_a_commodity_takes_its_unit_alone(rule, id_, unit, typed, minor):
    rules = f'rules = {{ {rule} = "{typed}", window_days = 1 }}'
    if rule != "window_limit":
        rules = f'rules.{rule} = "{typed}"'
    scenario = load_text(MARKET + series(id_, f'unit = "{unit}", {rules}'))
    [made] = make_genesis(scenario, cheap_keys(scenario)).series
    assert getattr(made.rules, rule) == minor
    assert load_text(resolved_toml(scenario)) == scenario


def test_unit_of_another_commodity_is_refused():
    with pytest.raises(ScenarioErrors, match="expected OIL in barrels"):
        load_text(MARKET + series("OIL", 'unit = "barrel", rules.max_balance = "50 oz"'))


def test_workloads_and_scripts_take_the_unit_of_their_commodity():
    def loaded(bar, mint):
        return load_text(f"""{MARKET}{series("GOLD", 'price = "9 USD"')}
[[workload]]
kind = "commodity"
series = "GOLD"
account = "ash/cash"
price = 9
bar = {bar}
mint = {mint}
[[workload]]
kind = "script"
steps = [{{ at = "9s", from = "vault", tx = "VAULT_ATTEST", body = {{ series = "GOLD", bars = [
  {{ serial = "a", fine_units = {bar} }}] }} }}]
""").workload

    with_units = loaded('"400 oz"', '"1.5 oz GOLD"')
    assert (with_units[0].bar, with_units[0].mint) == (400_000, 1_500)
    assert with_units[1].steps[0].body["bars"][0]["fine_units"] == "400000 GOLD"
    with pytest.raises(ScenarioErrors, match="bar: expected a quantity of the workload's series"):
        loaded('"400 USD"', 1)


@pytest.mark.slow
def test_step_that_expects_a_wrong_unit_keeps_it():
    body = '{ series = "GOLD", bars = [{ serial = "a", fine_units = "5 oz" }] }'
    step = f'at = "2s", from = "vault", tx = "VAULT_ATTEST", body = {body}'
    steps = f'steps = [{{ {step}, expect_code = "E_CURRENCY" }}]'
    assert chainsim.run(MARKET + series("GOLD", 'price = "9 USD"') + steps).ok
