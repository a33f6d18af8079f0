"""The first error about a newcomer's guess names all that is missing, or shows the right form."""

import re
from decimal import Decimal
from enum import Enum
from typing import Literal

import msgspec
import pytest

import chainsim.contracts
from chainsim.contracts import Contract, Money, Table, call
from chainsim.testing import WrongUse, cluster
from consensus.declaring.lookup import import_named
from consensus.errors import ConfigurationError
from nodes.ledger.contracts.guesses import EXPORTS
from nodes.ledger.contracts.program import ContractProgram
from scenarios.errors import ScenarioErrors
from scenarios.loading.examples import EXAMPLES, Example
from tests.options import load, load_text
from tests.unit.ledger.contracts.market import Market
from tests.unit.protocols.external.support import cli

MARKET = 'parties = ["alice", "bob"]\n'
ISSUE = '[[steps]]\nissue = "100 USD"\nto = "alice"\n'
SHOP = f'[contracts.shop]\ncode = "{__name__}:Shop"\n'


class Size(Enum):
    SMALL = "small"


class Shop(Contract):
    stock = Table(int)

    @call
    def order(self, side: Literal["buy", "sell"], sizes: list[Size]) -> None:
        pass

    def emitting(self) -> None:
        self.emit("Sold")

    def scheduling(self) -> None:
        self.after("10s", self.popping)

    def owing(self) -> None:
        self.owe(Money(1, "USD"), to="bob")

    def ordering(self) -> None:
        self.order()

    def popping(self) -> None:
        self.stock.pop(1)

    def looking_up(self) -> int:
        return self.stock[1]

    def waiting(self) -> object:
        return self.now + 5

    def assigning(self) -> None:
        self.price = Money("5 USD")

    def requiring(self) -> None:
        require(True, "never")  # noqa: F821


def errors_of(text: str) -> str:
    with pytest.raises(ScenarioErrors) as raised:
        load_text(MARKET + ISSUE + text)
    return str(raised.value)


def order(arguments: str) -> str:
    return f'{SHOP}[[steps]]\nby = "bob"\ncall = "shop.order({arguments})"'


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ('[[steps]]\npay = "1 USD"', ["`from`", "`to`"]),
        ('[[faults]]\nkind = "crash"', ["`at`", "`node`"]),
        ('[[faults]]\nkind = "partition"', ["`at`", "groups"]),
        ("[expect.metric]", ["[[expect.metric]]", "name, value"]),
        ('expect = "refused"', ["expect_code ="]),
        ('[[steps]]\ncrash = "leader"', ["faults = ["]),
        ('[[steps]]\nwait = "5s"', ["at ="]),
        ("[[steps]]\npay = 10", ['"10 USD"']),
        ("[network]\nlatency = 50", ['"50ms"']),
        (order(""), ["side", "sizes"]),
        (order("side='hold', sizes=[]"), ["'buy', 'sell'"]),
        (order("side='buy', sizes=['big']"), ["'small'"]),
        ('[[workload]]\nkind = "transfers"\nstop = "9s"\nrate = "10/s to 60/s"', ["stages ="]),
    ],
)
def test_first_error_names_all_that_the_entry_needs(text: str, words: list[str]) -> None:
    errors = errors_of(text)
    assert [word for word in words if word not in errors] == []


@pytest.mark.parametrize(
    "guess",
    [
        '[expect]\nbalance = "100 USD"',
        '[[steps]]\nexpect = "alice has 100 USD"',
        '[expect]\nalice = "100 USD"',
        "[expect.balances]\nalice = 100",
        '[[expect]]\nparty = "alice"\nhas = "100 USD"',
    ],
)
def test_advice_on_expecting_a_balance_is_a_valid_expectation(guess: str) -> None:
    lines = re.findall(r'\[\[[\w.]+\]\]|\w+ = "[^"]+"', errors_of(guess))
    scenario = load_text(MARKET + ISSUE + "\n".join(lines))
    assert [row.account for row in scenario.expect.balance] == ["alice"]


def test_whole_number_of_gold_is_offered_in_ounces() -> None:
    gold = '[[genesis.series]]\nid = "GOLD"\ninstrument = "commodity"\n'
    errors = errors_of(f'{gold}[[steps]]\nissue = "100000 GOLD"\nto = "bob"')
    assert '"100000 oz GOLD"' in errors


@pytest.mark.parametrize(
    ("guess", "name"),
    [("shop.py:A", "shop:A"), ("./my/shop.py:A", "my.shop:A"), ("../shop.py:A", "shop:A")],
)
def test_file_in_place_of_a_module_gets_the_name_of_the_module(guess: str, name: str) -> None:
    with pytest.raises(ConfigurationError, match=f'write "{name}"'):
        import_named(guess, "check")


@pytest.mark.parametrize(
    ("source", "advice"),
    [
        ("@view\ndef total(self): pass", "@figure"),
        ("from chainsim.contracts import external", "@call"),
        ("from chainsim.contracts import Table\nTable[str, int]", "Table(int)"),
        ("from chainsim.contracts import Money\nMoney('5')", 'Money(5, "USD")'),
        ("from chainsim import Money", "from chainsim.contracts import Money"),
    ],
)
def test_unknown_name_in_the_module_of_a_contract_gets_advice(
    tmp_path, monkeypatch, source: str, advice: str
) -> None:
    (tmp_path / "guessed_contract.py").write_text(source)
    monkeypatch.syspath_prepend(tmp_path)
    assert advice in errors_of('[contracts.shop]\ncode = "guessed_contract:Shop"')


@pytest.mark.parametrize(
    ("method", "advice"),
    [
        ("emitting", "no events"),
        ("scheduling", "no timers.*on_day"),
        ("owing", r"self\.owe\(debtor: str, creditor: str, amount: Money, \*, due: "),
        ("ordering", r"self\.order\(side: "),
        ("popping", "del, in"),
        ("requiring", "self.require"),
        ("looking_up", "table.get"),
        ("waiting", "seconds=5"),
        ("assigning", r"price = Table\(Money\)"),
    ],
)
def test_unknown_name_in_a_method_of_a_contract_gets_advice(method: str, advice: str) -> None:
    program = ContractProgram(Shop, "shop", {})
    with pytest.raises((NameError, AttributeError, KeyError, TypeError), match=advice):
        program.ask(Market(program).ledger.reader(), method)


def test_advice_knows_the_public_names_of_contracts() -> None:
    assert list(EXPORTS) == chainsim.contracts.__all__


@pytest.mark.parametrize(
    ("guess", "advice"), [("fee", "write fee.toml"), ("fee.py", "Python"), ("fee:Fee", "Python")]
)
def test_other_file_in_place_of_a_scenario_gets_advice(
    tmp_path, monkeypatch, guess: str, advice: str
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "fee.toml").write_text(MARKET)
    with pytest.raises(ScenarioErrors, match=advice):
        load(guess)


def test_too_many_arguments_of_a_public_function_list_its_keywords() -> None:
    with pytest.raises(TypeError, match="protocol="):
        cluster(4, "raft")


@pytest.mark.parametrize("example", EXAMPLES, ids=lambda example: example.subject)
def test_example_below_an_error_is_a_scenario_that_passes(example: Example) -> None:
    assert chainsim.run(example.toml).ok


def step(fields: str) -> str:
    return f'steps = [{{ from = "alice", to = "bob", {fields} }}]'


@pytest.mark.parametrize(
    ("guess", "subject"),
    [
        ('bonds.GOV1 = { coupon = "5%" }', "a bond"),
        ('genesis.series = [{ id = "B", price = 99, face = "1 USD" }]', "a bond"),
        (step('trade = "1 USD"'), "a trade"),
        (step('pay = "1 USD", times = 5'), "repeated payments"),
        ("rate = 100", "repeated payments"),
        (step('pay = "1 USD", deadline = "5s"'), "a deadline"),
        ('expect.max_outage = "5s"', "a fault"),
        ('validators = ["central-bank", "a", "b", "c"]', "validators"),
        ('latency = "5ms"', "validators"),
        ('expect.latency = "5ms"', "a fault"),
        (step('pay = "5 GOLD"'), "a commodity"),
        ("expect.alice = 5", "payments and balances"),
    ],
)
def test_unknown_entry_gets_the_nearest_example(guess: str, subject: str) -> None:
    with pytest.raises(ScenarioErrors) as raised:
        load_text(MARKET + guess)
    [example] = raised.value.examples
    assert example.startswith(f"An example of {subject}")


def test_expected_refusal_gets_the_usual_code_of_its_verb() -> None:
    assert "E_FREE_BAL" in errors_of('[[steps]]\npay = "1 USD"\nexpect = "rejected"')
    assert "E_CONTRACT" in errors_of('[[steps]]\ncall = "a.b()"\nexpect = "rejected"')


@pytest.mark.slow  # A report needs the libraries that the quick tests lack.
def test_advice_on_a_report_of_a_run_writes_a_page(tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    with pytest.raises(AttributeError) as raised:
        chainsim.run(MARKET + ISSUE).report()
    out, command = re.search(r'out="(.+?)".*`chainsim (.+?)`', str(raised.value)).groups()
    chainsim.run(MARKET + ISSUE, out=out)
    assert cli(*command.split()) == 0
    assert list(tmp_path.rglob("*.html"))


def test_table_leads_to_its_rows_and_to_a_single_balance() -> None:
    run = chainsim.run(MARKET + ISSUE)
    assert ".rows()" in repr(run.settlements)
    with pytest.raises(KeyError, match=r"table\.rows\(\)"):
        run.settlements["alice"]
    with pytest.raises(KeyError) as raised:
        run.balances["alice"]
    assert "run.balance('alice')" in raised.value.args[0]


@pytest.mark.parametrize(("faults", "is_met"), [([], True), (["crash node=leader at=2.9s"], False)])
def test_limit_on_latency_is_judged_by_when_open_requests_end(faults, is_met: bool) -> None:
    load = 'duration = "3s"\nworkload = [{ kind = "transfers", rate = "20/s", stop = "3s" }]'
    run = chainsim.run(
        load, {"network.latency": "40ms", "expect.metric": ["p99 < 2s"]}, faults=faults
    )
    if is_met:
        assert run.summary.measured["finality_p99"].at_least
    assert [line.ok for line in run.summary.expectations if line.figure == "load_p99"] == [is_met]


def test_unknown_field_of_a_step_lists_only_the_fields_of_its_verb() -> None:
    errors = errors_of('[[steps]]\npay = "1 USD"\nfrom = "alice"\nto = "bob"\nevery = "1s"')
    assert "queue" in errors
    assert "rate" not in errors


def test_verb_with_an_invalid_value_gets_one_error() -> None:
    assert len(errors_of('[[steps]]\npay = 10\nfrom = "alice"\nto = "bob"').splitlines()) == 1


def test_money_takes_the_text_of_an_amount_but_its_json_needs_an_asset() -> None:
    assert Money("1,000.50 USD") == Money(Decimal("1000.50"), "USD")
    with pytest.raises(TypeError):
        Money("5 million USD")
    with pytest.raises(msgspec.ValidationError):
        msgspec.json.decode('{"amount": "5"}', type=Money)


def test_slice_of_a_table_has_those_rows() -> None:
    run = chainsim.run(MARKET + ISSUE * 3)
    assert run.settlements[1:].rows() == run.settlements.rows()[1:] != []
    assert run.figures[:2].rows() == run.figures.rows()[:2]


def test_number_in_place_of_a_validator_or_a_duration_gets_advice() -> None:
    with pytest.raises(WrongUse, match=r'crash\("r0"\)'):
        cluster(4).crash(0)
    with pytest.raises(TypeError, match="run_for"):
        cluster(4).run(5)
