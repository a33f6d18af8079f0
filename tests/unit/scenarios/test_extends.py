"""A scenario that extends another equals the one that is written out in full."""

import re
from contextlib import nullcontext
from pathlib import Path

import pytest

from scenarios.loader import ScenarioErrors, data_files_of, load, load_text, resolved_toml

BASE = """name = "base"
duration = "10s"
validators = [{ id = "a", city = "Oslo", role = "bank" }, { id = "b", city = "Oslo" }]
network = { latency = "rtt.csv", loss = 0.01 }
cpu.cores = 2
faults = [{ kind = "crash", node = "a", at = "1s" }]
expect.min_height = 1
"""


def variant(folder: Path, text: str, base: str = BASE) -> str:
    (folder / "common").mkdir(exist_ok=True)
    (folder / "common/rtt.csv").write_text("from,to,rtt ms\nOslo,Rome,40\n", encoding="utf-8")
    (folder / "common/base.toml").write_text(base, encoding="utf-8")
    (folder / "own.toml").write_text(f'extends = "common/base.toml"\n{text}', encoding="utf-8")
    return str(folder / "own.toml")


@pytest.mark.parametrize(
    ("text", "settings"),
    [
        ("network.jitter = 0", ["network.jitter=0"]),
        ('validators = [{ id = "a", city = "Rome" }]', ["validators[0].city=Rome"]),
        ("faults = []", ["faults=[]"]),
        ('replace = ["expect", "network.loss"]', ["expect={}", "network.loss=0"]),
        (
            'replace = ["validators"]\nvalidators = [{ id = "a", city = "Oslo" }]',
            ['validators=[{ id = "a", city = "Oslo" }]'],
        ),
        (
            'network.latency = { kind = "constant", value = "1ms" }',
            ['network.latency={ kind = "constant", value = "1ms" }'],
        ),
    ],
)
def test_extending_a_scenario_equals_loading_it_with_overrides(
    tmp_path: Path, text: str, settings: list[str]
) -> None:
    made = load(variant(tmp_path, text))
    assert made == load(str(tmp_path / "common/base.toml"), [*settings, "name=own"])
    assert load_text(resolved_toml(made)) == made


def test_variant_without_a_name_is_named_after_its_file(tmp_path: Path) -> None:
    assert load(variant(tmp_path, 'name = "mine"')).name == "mine"
    (tmp_path / "Second Try.toml").write_text('extends = "own.toml"')
    assert load(str(tmp_path / "Second Try.toml")).name == "second-try"
    (tmp_path / "faster.toml").write_text('extends = "quick"')
    assert load(str(tmp_path / "faster.toml")).name == "faster"
    assert load_text('extends = "quick"').name == "quick"


def test_validator_count_replaces_the_validators_of_the_extended_scenario() -> None:
    made = load_text('extends = "quick"\nvalidators = 5\nreplace = ["expect"]')
    assert [it.id for it in made.validators] == ["v0", "v1", "v2", "v3", "v4"]


def test_data_files_of_a_chain_of_bases_are_found(tmp_path: Path) -> None:
    variant(tmp_path, "")
    (tmp_path / "deep").mkdir()
    (tmp_path / "deep/last.toml").write_text('extends = "../own.toml"', encoding="utf-8")
    [file] = data_files_of(str(tmp_path / "deep/last.toml"))
    assert file.samefile(tmp_path / "common/rtt.csv")


@pytest.mark.parametrize(
    ("text", "base", "message"),
    [
        (
            "cpu.sign = '1ms'",
            BASE.replace("cores = 2", "cores = 0"),
            r"\(line 5 of common/base.toml\)",
        ),
        ("\ncpu.cores = 0", BASE, r"cpu.cores: .* \(line 3\)"),
        ('validators = [{ id = "b" }]', BASE, r'add replace = \["validators"\]'),
        ('replace = ["fault"]', BASE, 'did you mean "faults"'),
        ("", 'extends = "../own.toml"', r"circle \(own.toml -> base.toml -> own.toml\); remove"),
        ('faults.0.for = "1s"', BASE, r"write the whole array.* \(line 2\)"),
        ('[[faults]]\nfor = "1s"', BASE, r"write the whole array.* \(line 2\)"),
        ('[faults]\nkind = "crash"', BASE, r"double brackets \(line 2\)"),
        ('validators = [{ id = "b", role = "x" }]', BASE, r"validators.1..role: .* \(line 2\)"),
        (
            'validators = [{ id = "a", role = "other" }]',
            BASE.replace('"bank"', '"bank", name = 1'),
            r"validators.0..name: .* \(line 3 of common/base.toml\)",
        ),
        ('duration = "1ms"', BASE, r'replace = \["faults"\] \(line 6 of common/base.toml\)'),
        ("", 'extends = "absent.toml"', "extends: absent.toml: can't read"),
    ],
    ids=range(12),
)
def test_error_names_its_file_and_line(tmp_path: Path, text: str, base: str, message: str) -> None:
    with pytest.raises(ScenarioErrors, match=message):
        load(variant(tmp_path, text, base))


MARKET = """name = "base"
duration = "10s"
validators = [{ id = "mof" }, { id = "sbp" }, { id = "pvara" }, { id = "bank-a" }]
genesis = { include = "market", balances = "held.csv" }
faults = [{ kind = "crash", node = "sbp", at = "1s" }]
"""


def market_variant(folder: Path, text: str) -> str:
    file = variant(folder, text, MARKET)
    (folder / "common/held.csv").write_text("account,amount\nbank-a/cash,12.50\n", encoding="utf-8")
    return file


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ('validators = [{ id = "spb", city = "dubai" }]', 'to change "sbp"'),
        ('validators = [{ id = "pvra" }]', 'to change "pvara"'),
        ('validators = [{ id = "bank-b" }, { id = "secp" }]', ""),
        ("validators = 7", 'faults[0].node: "sbp" was a node'),
        ('validators = 7\nfaults = [{ kind = "crash", node = "sbp", at = "1s" }]', ""),
        ('genesis.accounts = [{ id = "bank-a/cash", balance = ["9 PKR"] }]', "has no effect"),
        ('genesis.accounts = [{ id = "bank-b/cash", balance = ["9 PKR"] }]', ""),
    ],
    ids=range(7),
)
def test_variant_is_refused_only_for_a_change_that_misses_its_aim(
    tmp_path: Path, text: str, expected: str
) -> None:
    with pytest.raises(ScenarioErrors, match=re.escape(expected)) if expected else nullcontext():
        load(market_variant(tmp_path, text))


def test_variant_gives_options_to_the_data_file_of_its_base(tmp_path: Path) -> None:
    made = load(market_variant(tmp_path, 'genesis.balances.units = { amount = "million" }'))
    assert [it.amount for it in made.genesis.balances] == ["12500000.00 PKR"]
