"""A DataFrame stands wherever a data file can, and goes through the same reader."""

import io
from pathlib import Path

import pandas as pd
import pytest

import chainsim
from tests.unit.scenarios.imported_tables import CLEAN, loaded, meaning
from tests.unit.scenarios.registers import holdings

pytestmark = pytest.mark.slow

REGISTER = pd.DataFrame(
    {"Konto": ["bank-a/x", "bank-b/y"], "Amount": [0.1 + 0.2, 2], "Status": ["open", "shut"]}
)
BASE = {"schema": 6, "name": "t", "duration": "2s", "validators": 4}


@pytest.mark.parametrize("kind", CLEAN)
def test_dataframe_loads_as_the_same_scenario_as_its_csv_file(kind: str) -> None:
    field, source, text = CLEAN[kind]
    frame = pd.read_csv(io.StringIO(text), index_col=0 if kind == "square" else None)
    if kind == "calendar":
        frame["Date"] = pd.to_datetime(frame["Date"])
    assert meaning(chainsim.load(source, {field: frame})) == meaning(loaded(kind, text))


def test_amount_is_not_joined_with_the_number_in_the_next_column() -> None:
    frame = pd.DataFrame({"Account": ["bank-a/x"], "Amount": [500], "Notes": [103]})
    genesis = {"include": "market", "balances": frame}
    scenario = chainsim.load(BASE | {"schema": 6, "genesis": genesis})
    assert list(holdings(scenario).values()) == [50_000]


def test_error_for_an_unclear_dataframe_suggests_a_column_mapping_that_works() -> None:
    with pytest.raises(chainsim.Refused, match="DataFrame, line 1") as refusal:
        chainsim.load(BASE | {"genesis": {"include": "market", "balances": REGISTER}})
    mapping = str(refusal.value).splitlines()[-1].strip()
    assert mapping.startswith('{"file": frame, "meanings": {"Konto": "?", "Status": "?"}, "def')
    table = {"file": REGISTER, "meanings": {"Konto": "account", "Status": "ignore"}}
    scenario = chainsim.load(BASE | {"genesis": {"include": "market", "balances": table}})
    assert sorted(holdings(scenario).values()) == [30, 200]


def test_dataframe_passed_in_place_of_a_file_keeps_the_options_of_that_file(tmp_path: Path) -> None:
    table = {"file": "absent.csv", "columns": {"account": "Konto"}, "where": {"Status": "open"}}
    scenario = BASE | {"genesis": {"include": "market", "balances": table}}
    run = chainsim.run(scenario, {"genesis.balances.file": REGISTER}, out=tmp_path)
    assert run.inputs[0].totals == {"PKR": 30}
