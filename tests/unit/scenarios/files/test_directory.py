"""A name in a data file resolves to the party that has it, and different names stay apart."""

import sys
import unicodedata
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chainsim.report.terminal.data_files import Preview
from scenarios.files.directory import Directory
from scenarios.files.logs.log_parties import resolve_parties
from scenarios.files.options import Reading
from scenarios.loader import ScenarioErrors
from scenarios.market.genesis_merge import merged_genesis
from scenarios.schema import Scenario
from scenarios.syntax.party_names import name_key
from tests.cases import sized
from tests.unit.scenarios.chosen_schema import load_text
from tests.unit.scenarios.files.samples import HEADER, NEW, PAY, STEPS, write
from tests.unit.scenarios.registers import AUCTION, MARKET, holdings

NODES = '[{ id = "bank-a", name = "Kivu Bank S.A." }, { id = "b" }, { id = "c" }, { id = "d" }]'
LOG = '[[workload]]\nkind = "log"\n'
FILES = {
    "dealer": (AUCTION, "workload[1].bids", "Dealer,Amount (Rs m),Price\n{},100,98", ""),
    "holder": ("", "genesis.balances", "Holder,Amount\n{},5", 'role = "dealer"'),
    "custodian": ("", "genesis.balances", "Holder,Custodian,Amount\nbank-b,{},5", ""),
    "payer": (LOG, "workload[1].rows", "Time,From,To,Amount\n09:00,{},bank-b,5", 'role = "dealer"'),
}


def with_name(folder: Path, use: str, name: str, *more: str) -> Scenario:
    workload, field, text, defaults = FILES[use]
    (folder / "t.csv").write_text(text.format(name), "utf-8")
    file = f'{field}={{ file = "t.csv", defaults = {{ {defaults} }} }}'
    overrides = [f"validators={NODES}", file, *more]
    return load_text(MARKET + workload, overrides=overrides, folder=folder)


@pytest.mark.parametrize("use", FILES)
@pytest.mark.parametrize("name", ["Kivu Bank S.A.", "KIVU BANK SA"])
def test_name_of_a_validator_means_its_party(tmp_path: Path, use: str, name: str) -> None:
    assert with_name(tmp_path, use, name) == with_name(tmp_path, use, "bank-a")


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.parametrize("use", ["dealer", "holder", "payer"])
def test_new_firm_whose_name_begins_like_a_party_s_gets_a_warning(tmp_path: Path, use: str) -> None:
    scenario = with_name(tmp_path, use, "Kivu Bank S.A. Treasury")
    assert merged_genesis(scenario).parties[-1].id == "kivu-bank-s-a-treasury"
    assert 'Treasury" beside bank-a' in str(scenario.warnings)


@pytest.mark.parametrize("use", FILES)
def test_name_of_two_parties_is_refused(tmp_path: Path, use: str) -> None:
    with pytest.raises(ScenarioErrors, match="may be bank-a or bank-b"):
        with_name(
            tmp_path, use, "Kivu Bank SA", 'genesis.parties=[{id="bank-b", name="Kivu Bank S.A."}]'
        )


def test_misspelt_series_beside_a_bid_file_names_the_nearest_one(tmp_path: Path) -> None:
    with pytest.raises(ScenarioErrors, match=r"series: unknown series .* did you mean"):
        with_name(tmp_path, "dealer", "bank-a", "workload[1].series=PIB-5Y-05MAR2042")


def with_names(use, names, *more):
    """A scenario whose file has a row for each name, and what was reported about it."""
    workload, field, text, defaults = FILES[use]
    header, row = text.split("\n")
    rows = "\\n".join([header, *map(row.format, names)])
    file = f'{field}={{ file = "t.csv", text = "{rows}", defaults = {{ {defaults} }} }}'
    read = []
    scenario = load_text(MARKET + workload, overrides=[file, *more], report=read.append)
    return scenario, "\n".join(map(str, read))


PAIRS = [
    ("12-345", "123-45"), ("12 345", "12-345"), ("किरण", "करण"), ("রানা", "রিনা"), ("มี", "มู"),
    ("Lê", "Lệ"), ("Müller", "muller"), ("Fund A+", "Fund A-"), ("中", "party"),
]  # fmt: skip


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.parametrize("use", ["dealer", "holder", "payer"])
@pytest.mark.parametrize("pair", PAIRS)
def test_new_names_that_differ_get_their_own_parties_and_money(use, pair):
    scenario, _ = with_names(use, pair)
    new = merged_genesis(scenario).parties[-2:]
    assert tuple(it.name or it.id for it in new) == pair
    _, *rows = Preview(scenario).of(FILES[use][1])
    for party, row in zip(new, rows, strict=False):
        assert row.strip().startswith((f"{party.id} ", f"{party.name} ({party.id}) "))


@pytest.mark.parametrize("use", FILES)
def test_loose_match_with_a_declared_party_is_shown(use):
    assert 'similar name: "Bank_A." as bank-a' in with_names(use, ["Bank_A."])[1]
    assert "similar name" not in with_names(use, ["BANK-A"])[1]


@pytest.mark.parametrize("use", ["dealer", "holder", "payer"])
@pytest.mark.parametrize(("declared", "name"), [("No 12-345", "No 123-45"), ("करण", "किरण")])
def test_other_vowels_or_groups_of_digits_match_no_declared_party(use, declared, name):
    scenario, _ = with_names(use, [name], f'genesis.parties=[{{id="bank-a", name="{declared}"}}]')
    assert merged_genesis(scenario).parties[-1].name == name


@pytest.mark.usefixtures("under_schema_5")
def test_new_names_that_are_alike_get_a_warning():
    _, read = with_names("payer", ["Acme Ltd.", "ACME  LTD.", "Acme Ltd"])
    assert 'resembles another: "Acme Ltd" beside acme-ltd;' in read


@pytest.mark.slow
def test_folding_drops_no_character_of_unicode():
    characters = map(chr, range(sys.maxunicode + 1))
    assigned = (it for it in characters if unicodedata.category(it) not in ("Cn", "Co"))
    assert [it for it in assigned if name_key(f"a{it}b") in ("ab", "a b") and it.strip()] == []


def folded(name):
    """The words of a name under Unicode's compatibility caseless matching."""
    once = unicodedata.normalize("NFKD", unicodedata.normalize("NFD", name).casefold())
    return tuple(unicodedata.normalize("NFKD", once.casefold()).split())


@pytest.mark.slow
@settings(max_examples=sized(30, 150))
@given(st.text(min_size=1, max_size=4), st.text(max_size=5))
def test_new_names_are_one_party_exactly_if_they_fold_alike(stem, extras):
    names = [stem, stem.upper(), *(stem[:n] + it + stem[n:] for it in extras for n in (1, 2))]
    directory = Directory({})
    options = Reading(file="", currencies={}, directory=directory, defaults={"role": "dealer"})
    ids, index = resolve_parties(names, options), directory.ledger_names()
    found = set()
    for name in names:
        written = ids.get(name, name)
        [party] = [written] if written in directory.parties else index.nearest(written)
        found.add((folded(name), party))
    assert len(found) == len(dict(found)) == len({party for _, party in found})


def numbered(*codes):
    return [HEADER, *([(123, {"num_format": it}), 9] for it in codes)]


@pytest.mark.parametrize(
    ("code", "id_"),
    [("000000", "000123"), ("00\\-000", "00-123"), ('"k"0000', "k0123"), ("0.00", "123")],
)
def test_id_is_what_the_workbook_shows(load, code, id_):
    assert holdings(load("balances", numbered(code), NEW)) == {(f"{id_}/cash", "PKR"): 900}


@pytest.mark.slow
@pytest.mark.parametrize("name", ["123", "000123"])
def test_later_files_may_spell_an_id_with_or_without_zeros(load, tmp_path, name):
    write(tmp_path / "r.xlsx", numbered("000000"))
    register = [f'genesis.balances={{ file = "r.xlsx", {NEW} }}']
    log = load("log", PAY.replace("bank-a", name), settings=register).workload[1]
    script = load("steps", STEPS.format(name), settings=register).workload[1]
    assert log.rows[0].from_ == script.steps[0].from_ == "000123"


def test_id_without_zeros_is_refused_if_it_fits_two_holders(load, tmp_path):
    write(tmp_path / "r.xlsx", numbered("000000", "0000"))
    register = [f'genesis.balances={{ file = "r.xlsx", {NEW}, names.0123 = "0123" }}']
    with pytest.raises(ScenarioErrors, match='"123"'):
        load("log", PAY.replace("bank-a", "123"), settings=register)


@pytest.mark.slow
def test_scenario_that_spells_an_id_without_zeros_keeps_that_id(load):
    row = '{ time = "09:00", from = "123/cash", to = "bank-a", amount = "1.00 PKR" }'
    log = f'workload=[{{ kind = "log", rows = [{row}] }}]'
    assert ("123/cash", "PKR") in holdings(load("balances", numbered("0000"), NEW, settings=[log]))
    renamed = load("balances", numbered("0000"), 'names.123 = "bank-a"')
    assert ("bank-a/cash", "PKR") in holdings(renamed)
