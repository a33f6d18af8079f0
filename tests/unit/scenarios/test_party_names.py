"""A name in a data file resolves to the party that has it, and never creates a second one."""

from __future__ import annotations

from pathlib import Path

import pytest

from scenarios.genesis import merged
from scenarios.loader import ScenarioErrors, load_text
from scenarios.schema import Scenario
from tests.unit.scenarios.registers import AUCTION, MARKET

NODES = '[{ id = "bank-a", name = "Kivu Bank S.A." }, { id = "b" }, { id = "c" }, { id = "d" }]'
LOG = '[[workload]]\nkind = "log"\n'
FILES = {
    "dealer": (AUCTION, "workload[1].bids", "Dealer,Amount (Rs m),Price\n{},100,98", ""),
    "holder": ("", "genesis.balances", "Holder,Amount\n{},5", 'role = "dealer"'),
    "custodian": ("", "genesis.balances", "Holder,Custodian,Amount\nbank-b,{},5", ""),
    "payer": (LOG, "workload[1].rows", "Time,From,To,Amount\n09:00,{},bank-b,5", 'role = "dealer"'),
}


def with_name(folder: Path, use: str, name: str, *settings: str) -> Scenario:
    workload, field, text, defaults = FILES[use]
    (folder / "t.csv").write_text(text.format(name), "utf-8")
    file = f'{field}={{ file = "t.csv", defaults = {{ {defaults} }} }}'
    overrides = [f"validators={NODES}", file, *settings]
    return load_text(MARKET + workload, overrides=overrides, folder=folder)


@pytest.mark.parametrize("use", FILES)
@pytest.mark.parametrize("name", ["Kivu Bank S.A.", "KIVU BANK SA"])
def test_name_of_a_validator_means_its_party(tmp_path: Path, use: str, name: str) -> None:
    assert with_name(tmp_path, use, name) == with_name(tmp_path, use, "bank-a")


@pytest.mark.parametrize("use", ["dealer", "holder", "payer"])
def test_new_firm_whose_name_begins_like_a_party_s_gets_a_warning(tmp_path: Path, use: str) -> None:
    scenario = with_name(tmp_path, use, "Kivu Bank S.A. Treasury")
    assert merged(scenario).parties[-1].id == "kivu-bank-s-a-treasury"
    assert "became a new party beside bank-a" in str(scenario.warnings)


@pytest.mark.parametrize("use", FILES)
def test_name_of_two_parties_is_refused(tmp_path: Path, use: str) -> None:
    with pytest.raises(ScenarioErrors, match="may be bank-a or bank-b"):
        with_name(
            tmp_path, use, "Kivu Bank SA", 'genesis.parties=[{id="bank-b", name="Kivu Bank S.A."}]'
        )


def test_misspelt_series_beside_a_bid_file_names_the_nearest_one(tmp_path: Path) -> None:
    with pytest.raises(ScenarioErrors, match=r"series: unknown series .* did you mean"):
        with_name(tmp_path, "dealer", "bank-a", "workload[1].series=PIB-5Y-05MAR2042")
