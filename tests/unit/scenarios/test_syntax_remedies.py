"""Ordinary mistakes in a scenario file get a remedy, or a warning if the file is valid."""

import sys
from decimal import Decimal

import pytest

from scenarios.loader import ScenarioErrors, load_text, resolved_toml

START = 'name = "x"\nduration = "10s"\nvalidators = 4\n'
BOND = 'genesis.include = "market"\n[[genesis.series]]\nid = "PIB-5Y-05MAR2024"\n'
STEP = """genesis.include = "market"
[[workload]]
kind = "script"
[[workload.steps]]
at = "1s"
from = "sbp"
tx = "RATE_FIX"
"""
TAX = 'terms.tax = { account = "bank-a/cash", '
REMEDIES = {
    "network.loss = 5%": 'put the value in quotes: "5%"',
    'faults = [{ kind = "crash", at = 10s, for = "1s" }] # x': 'put the value in quotes: "10s"',
    "cities = [karachi, lahore]": 'put the value in quotes: "karachi"',
    "calendar.hours = 09:00-15:00": 'put the value in quotes: "09:00-15:00"',
    "title = “a”": "replace the curly quotes",
    "title = Bob's test": "the whole text in double quotes",
    "seed = 3,": "remove the comma",
    'cities = ("a", "b")': "square brackets",
    'faults = [\n{ kind = "crash" at = "1s" },\n]': "separate the items with commas",
    "title: a": "write key = value",
    'title = "a': "close the quote",
    "title =": "give a value",
    "title = null": "leave the key out",
    "skip_idle = True": "in lower case",
    "seed = 1,000": "without commas",
    "seed\u00a0= 1": "invisible character",
    "// a": "a comment starts with #",
    "calendar.start = 05/01/2026": "like 2026-01-05",
    'network.latency = "C:\\users"': "write / in a path",
    'cities = ["a" "b"]': "separate the items with commas",
    'faults[0].for = "1s"': "write the whole array",
    "[faults]\n[faults]": "like [[faults]]",
    '[faults]\nkind = "crash"': "start each entry with [[faults]]",
    "[[network]]": "write [network]",
    "[network]\nseed = 3": "above the first [header]",
    '[network]\nextends = "quick"': "above the first [header]",
    '[network]\nduration = "1s"': "unknown field; known: bandwidth",
    'protocol = "qbft"': "a field of [consensus]",
    'cities = "karachi"': 'put it in brackets: ["karachi"]',
    "title = 2024": 'put it in quotes: "2024"',
    'faults = [{ kind = "mangle", at = "1s", corrupt = true }]': 'to corrupt, like "signature"',
    'faults = [{ kind = "mangle", at = "1s", corrupt = 0.5 }]': 'to corrupt, like "signature"',
    'schema = "2"': "without quotes",
    'network.loss = "0.05"': "without quotes",
    'network.latency = "50"': "a duration",
    'genesis.balances.sheet = "a"': 'add file = "NAME"',
    'genesis.crowds = [{ id = "c", owner = "sbp", count = 1000001 }]': "from 1 to 1000000",
    'cpu.sign = "9999999999999999999s"': "at most 10^18",
}
if sys.version_info < (3, 15):  # later versions read TOML 1.1, which allows this
    REMEDIES["network = { loss = 0,\njitter = 0 }"] = "must end on its line"


def warnings_of(text: str) -> list[str]:
    found: list[object] = []
    load_text(START + text, report=found.append)
    # The scripted RATE_FIX also gets the warning that no business day is open for it.
    return [it for it in found if isinstance(it, str) and "needs a business day" not in it]


@pytest.mark.parametrize("text", REMEDIES, ids=range(len(REMEDIES)))
def test_mistake_gets_one_error_with_its_line_and_remedy(text: str) -> None:
    with pytest.raises(ScenarioErrors) as caught:
        load_text(f"{START}{text}\n")
    [error] = caught.value.errors
    assert REMEDIES[text] in error.message
    assert error.line in (4, 5)


@pytest.mark.parametrize(
    "text",
    [
        BOND + "coupon = VALUE",
        BOND + TAX + "rate = VALUE }",
        BOND + TAX + "countries.AE = VALUE }",
        "genesis.policies.ncb_share = VALUE",
        STEP + 'body = { series = "PIB-5Y-05MAR2024", number = 1, rate = VALUE }',
    ],
    ids=range(5),
)
def test_percentage_takes_a_percent_sign_and_a_fraction_is_doubted(text: str) -> None:
    signed, plain = (load_text(START + text.replace("VALUE", it)) for it in ('"3.5%"', "3.5"))
    assert signed == plain == load_text(resolved_toml(signed))
    with pytest.raises(ScenarioErrors, match=r'write "3\.5%"'):
        warnings_of(text.replace("VALUE", "0.035"))
    assert warnings_of(text.replace("VALUE", '"0.035%"')) == []


def test_low_but_usual_coupon_is_read_without_a_warning() -> None:
    assert warnings_of(BOND + "coupon = 0.5") == []
    assert load_text(START + BOND + 'coupon = "0.5 %"').genesis.series[0].coupon == Decimal("0.5")


def test_duration_as_latency_is_a_constant_latency_and_is_saved_in_the_long_form() -> None:
    long = load_text(START + 'network.latency = { kind = "constant", value = "10ms" }')
    in_file = load_text(START + 'network.latency = "10ms"')
    as_setting = load_text(START, overrides=["network.latency=10ms"])
    changed = load_text(START + 'network.latency = "1s"', overrides=["network.latency.value=10ms"])
    assert in_file == as_setting == changed == long
    assert 'kind = "constant"' in resolved_toml(as_setting)
