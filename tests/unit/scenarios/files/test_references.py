"""References from a scenario to its data files."""

from pathlib import Path

import pytest

from scenarios.loader import ScenarioErrors, load
from scenarios.workload.auction import Auction, log_of
from tests.unit.scenarios.files.sovereign_market import AUCTION, BASE, BID_FILE


def test_data_files_resolve_relative_to_the_scenario_file(tmp_path: Path) -> None:
    folder = tmp_path / "a b #1 50%?"
    folder.mkdir()
    (folder / "bids.csv").write_text(BID_FILE, encoding="utf-8")
    text = "\ufeff" + BASE + AUCTION.replace("FILE", '"bids.csv"')
    (folder / "own.toml").write_text(text.replace("2021-03-03", '"2021-03-03"'), encoding="utf-8")
    auction = load(str(folder / "own.toml")).workload[0]
    assert isinstance(auction, Auction)
    assert log_of(auction.bids)[2].price_e4 == 940_000


def test_data_file_given_as_a_scenario_is_refused_naming_the_field_it_belongs_in() -> None:
    with pytest.raises(ScenarioErrors, match=r'not a scenario.*genesis.calendar = "days.ics"'):
        load("./days.ics")
