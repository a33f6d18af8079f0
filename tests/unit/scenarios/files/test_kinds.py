"""Steps of a script that are read from a table."""

import datetime
from pathlib import Path
from typing import Any

import pytest

from scenarios.loader import ScenarioErrors, load_text
from scenarios.workload.script import Script
from tests.unit.scenarios.files.sovereign_market import sovereign
from tests.unit.scenarios.payment_logs import SCENARIO

pytestmark = pytest.mark.slow


def test_script_steps_are_read_from_csv_with_located_errors(tmp_path: Path) -> None:
    (tmp_path / "pay.csv").write_text(
        "at (s),From,TX,Source,target,amount,currency,expect code,remarks\n"
        "3.5,pd-1,Transfer,pd-1/cash,pd-2/cash,1500.25,PKR,,checked\n"
        "4,pd-1,TRANSFER,pd-1/cash,pd-2/cash,99999999999.00,PKR,E_FREE_BAL\n", encoding="utf-8",
    )  # fmt: skip
    text = '[[workload]]\nkind = "script"\nsteps = "pay.csv"\n'
    [script] = sovereign(text, tmp_path).workload
    assert isinstance(script, Script)
    assert [(step.at, step.expect_code) for step in script.steps] == [
        (3_500_000, None),
        (4_000_000, "E_FREE_BAL"),
    ]
    assert script.steps[0].body["amount"] == "1500.25 PKR"
    wrong = (tmp_path / "pay.csv").read_text(encoding="utf-8").replace("4,pd-1", "4,pd-x")
    (tmp_path / "pay.csv").write_text(wrong, encoding="utf-8")
    with pytest.raises(ScenarioErrors, match=r'pay.csv, line 3, column 2: unknown party "pd-x"'):
        sovereign(text, tmp_path)


def test_script_columns_fill_nested_fields_and_lists(tmp_path: Path) -> None:
    (tmp_path / "steps.csv").write_text(
        "at,from,tx,id,counterparty,deadline,delivery.source,delivery.target,delivery.amount,"
        "payment.source,payment.target,payment.amount,series,bars[0].serial,bars[0].fine_units,"
        "dates,Desk\n"
        "1s,north,DVP_PROPOSE,t1,south,9s,north/bonds,south/bonds,100.00 BUND,south/cash,"
        "north/cash,99.00 EUR,,,,,x\n"
        "2s,north,VAULT_ATTEST,,,,,,,,,,GOLD,0071,400000,,x\n"
        "3s,central,HOLIDAYS_ADD,,,,,,,,,,,,,2026-05-01; 2026-05-04,x\n",
        encoding="utf-8",
    )
    text = SCENARIO.replace(
        'kind = "log"', 'kind = "script"\nsteps = { file = "steps.csv", ignore = ["Desk"] }'
    )
    read: list[Any] = []
    script: Any = load_text(text, folder=tmp_path, report=read.append).workload[0]
    trade, bars, holidays = (step.body for step in script.steps)
    assert trade["payment"] == {
        "source": "south/cash",
        "target": "north/cash",
        "amount": "99.00 EUR",
    }
    assert bars["bars"] == [{"serial": "0071", "fine_units": 400_000}]
    assert holidays["dates"] == [datetime.date(2026, 5, 1), datetime.date(2026, 5, 4)]
    assert read[0].ignored == ["Desk"]
    content = (tmp_path / "steps.csv").read_text(encoding="utf-8")
    for wrong, message in (
        (
            content.replace("99.00 EUR", "99"),
            "line 2, column 12: expected an amount with its currency",
        ),
        (content.replace(",south/bonds,", ",,"), "line 2: delivery.target: missing"),
    ):
        (tmp_path / "steps.csv").write_text(wrong, encoding="utf-8")
        with pytest.raises(ScenarioErrors, match=message):
            load_text(text, folder=tmp_path)
