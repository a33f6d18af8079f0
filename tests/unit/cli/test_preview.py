"""The sentences in which ``validate`` describes what it read from data files."""

import datetime
from pathlib import Path

import pandas as pd
import pytest

import chainsim
from chainsim.report.terminal.data_files import Preview
from chainsim.support.exit_codes import Refused
from scenarios.loader import load_text
from tests.unit.cli.printed import invoke
from tests.unit.scenarios.registers import AUCTION, BOND, MARKET

pytestmark = pytest.mark.slow

LOG = '[[workload]]\nkind = "log"\noutside = "skip"\n'
SCRIPT = '[[workload]]\nkind = "script"\n'
CASES = {
    "workload[1].rows": (
        LOG,
        (
            "Date,Time,From,To,Amount,Security,Nominal\n"
            "2021-03-02,08:00,bank-a,bank-b,7,,\n"  # before the run
            "2021-03-03,09:15,bank-a,bank-b,100,,\n"
            f"2021-03-03,10:00:30,bank-a,bank-b,99000,{BOND},100000\n"
        ),
        [
            "bank-a pays bank-b 100.00 PKR at 09:15 on 2021-03-03",
            f"bank-a sells bank-b 100,000.00 PKR of {BOND} for 99,000.00 PKR at 10:00:30",
            "in all, 99,100.00 PKR moves: bank-a pays 100.00 PKR and receives 99,000.00 PKR",
            "bank-a delivers 100,000.00 PKR and receives 0.00 PKR",
        ],
    ),
    "workload[1].bids": (
        AUCTION,
        "Dealer,Amount (Rs m),Yield\nbank-a,100,9.25\nbank-b,1,NC\n",
        [
            f"bank-a bids for 100,000,000.00 PKR of {BOND} at a rate of 9.25 %",
            "in all, the non-competitive bids are for 1,000,000.00 PKR",
        ],
    ),
    "workload[1].steps": (
        SCRIPT,
        "At,From,Tx,Source,Target,Amount\n2s,bank-a,TRANSFER,bank-a/cash,bank-b/cash,5\n",
        ["at 2 s (2021-03-03), bank-a asks to pay bank-b 5.00 PKR"],
    ),
    "genesis.balances": (
        "",
        "Account,Amount,Partition\nbank-a/cash,5,free\nbank-b/cash,6,frozen\nbank-b/cash,1,free\n",
        ["bank-b holds 6.00 PKR in bank-b/cash, frozen by pvara", "in all, 6.00 PKR is free"],
    ),
    "genesis.calendar": (
        "",
        "Date\n2021-01-01\n2021-03-06\n2021-03-23\n",
        ["start: the market is closed on Tuesday 2021-03-23"],
    ),
    "network.latency": (
        "",
        "From,To,Round trip (ms)\nkarachi,islamabad,25\n",
        ["a message from karachi to islamabad takes 12.5 ms one way"],
    ),
}


@pytest.mark.parametrize("field", CASES)
def test_preview_states_the_values_that_the_run_uses(tmp_path: Path, field: str) -> None:
    workload, text, sentences = CASES[field]
    (tmp_path / "t.csv").write_text(text, "utf-8")
    scenario = load_text(MARKET + workload, overrides=[f"{field}=t.csv"], folder=tmp_path)
    printed = "\n".join(Preview(scenario).of(field))
    assert max(map(len, printed.splitlines())) <= 80
    assert [it for it in sentences if it not in " ".join(printed.split())] == []


def test_validate_describes_a_calendar_of_several_files_once(tmp_path: Path) -> None:
    (tmp_path / "s.toml").write_text(MARKET, "utf-8")
    for name, day in (("a", 24), ("b", 23)):
        (tmp_path / f"{name}.csv").write_text(f"Date\n2021-03-{day}\n", "utf-8")
    setting = 'genesis.calendar=["a.csv", "b.csv"]'
    _, text = invoke("validate", str(tmp_path / "s.toml"), "--set", setting)
    assert [line.split()[-1] for line in text.splitlines() if "is closed" in line] == [
        "2021-03-23",
        "2021-03-24",
    ]


def test_timedelta_of_a_frame_is_the_time_since_midnight() -> None:
    def time_of(hours: float) -> str:
        row = {"time": datetime.timedelta(hours=hours), "from": "bank-a", "to": "bank-b"}
        scenario = {"name": "log", "duration": "24h", "validators": 4}
        scenario |= {"calendar": {"day": "24h"}, "genesis": {"include": "market"}}
        log = {"kind": "log", "rows": pd.DataFrame([row | {"amount": 5}])}
        return chainsim.load(scenario, {"workload": [log]}).workload[0].rows[0].time

    assert time_of(9.25) == "09:15:00"
    with pytest.raises(Refused, match="below 24 hours"):
        time_of(25)
