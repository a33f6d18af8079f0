"""Suggestions for data files help when followed, and summaries describe the rows that are kept."""

from __future__ import annotations

from pathlib import Path

import pytest

from scenarios.files.summary import FileSummary
from scenarios.loader import ScenarioErrors, load_text
from tests.unit.scenarios.registers import imported, remedy

BASE = 'schema = 2\nname = "t"\nduration = "24h"\nvalidators = 4\ngenesis.include = "market"\n'
LOG = """calendar = { start = 2021-03-01, day = "24h" }
[[workload]]
kind = "log"
rows = { file = "t.markdown", defaults.role = "dealer", %s }
"""
CITIES = 'cities = ["Oslo", "Rome"]\nnetwork.latency = %s\n'
MATRIX = "| RTT | Oslo | Rome |\n| --- | --- | --- |\n| Oslo | 1 | 40 |\n| Rome | 40 | 2 |\n"


def summary(folder: Path, text: str, fields: str) -> str:
    (folder / "t.markdown").write_text(text, encoding="utf-8")
    read: list[FileSummary | str] = []
    load_text(BASE + fields, folder=folder, report=read.append)
    return str(read[0])


def refusal(folder: Path, text: str, fields: str) -> ScenarioErrors:
    with pytest.raises(ScenarioErrors) as caught:
        summary(folder, text, fields)
    return caught.value


def test_log_summary_leaves_out_rows_that_round_to_zero(tmp_path: Path) -> None:
    text = "time,from,to,amount\n08:00,ash,elm,0\n09:00,oak,fir,5\n10:00,yew,fir,0.001\n"
    read = summary(tmp_path, text, LOG % 'rounding = "down"')
    assert "1 row; total 5.00 PKR" in read
    assert "payments: 1\n  from 09:00:00 to 09:00:00" in read
    assert "gives some): oak, fir\n" in read
    assert "warning" not in read


@pytest.mark.parametrize("second", [MATRIX, MATRIX.replace("Oslo", "Bern").replace("Rome", "Riga")])
def test_one_suggested_option_skips_all_tables_after_the_first(tmp_path: Path, second: str) -> None:
    text = f"{MATRIX}caption\n\n## Later\n{second}caption\n"
    mapping = remedy(refusal(tmp_path, text, CITIES % '"t.markdown"'))
    assert mapping == '{ file = "t.markdown", skip = ["5-12"] }'
    assert summary(tmp_path, text, CITIES % mapping) == "read t.markdown (network.latency): 2 rows"


def test_malformed_range_of_lines_is_refused(tmp_path: Path) -> None:
    error = refusal(tmp_path, MATRIX, CITIES % '{ file = "t.markdown", skip = ["9-3"] }')
    assert 'invalid entry "9-3" in skip' in str(error)


def test_implausible_latency_from_a_city_to_itself_is_reported(tmp_path: Path) -> None:
    error = refusal(tmp_path, MATRIX.replace("| 2 |", "| 3000 |"), CITIES % '"t.markdown"')
    assert "in t.markdown, the round trip from Rome to itself is 3,000 ms" in str(error)
    read = summary(tmp_path, MATRIX.replace("| 2 |", "| 90 |"), CITIES % '"t.markdown"')
    assert "from most other cities: Rome (90.0 ms);" in read


@pytest.mark.parametrize(("amount", "unit"), [("1.5", "PKR million"), ("1.51", "PKR")])
def test_unit_of_millions_is_suggested_only_if_it_makes_the_bids_valid(
    tmp_path: Path, amount: str, unit: str
) -> None:
    text = f"amount,price\n{amount},99\n{amount},98\n0.01,97\n"
    with pytest.raises(ScenarioErrors) as caught:
        imported(tmp_path, "bids", text)
    mapping = remedy(caught.value) or ""
    assert f'amount = "{unit}"' in mapping
    refused = 3 if unit == "PKR" else 1
    assert f"will refuse {refused} of 3 bids" in imported(tmp_path, "bids", text, mapping)[1]
