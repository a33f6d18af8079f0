"""``report``, ``compare`` and the Python API show the figures that a stored run recorded."""

import json
import sqlite3
from collections import Counter
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec
import pytest

import chainsim as api
from chainsim.support.text.quantities import seconds
from tests.stored.runs import GRIDLOCK, RUNS, assert_recorded_figures, copied, flat, summary_of

pytestmark = pytest.mark.slow

RECOUNTED, DIVERGING = "recounted", "diverging"
CASES = [*RUNS, RECOUNTED, DIVERGING]
"""The last two imitate a later release, which computes other figures from the same execution, or
executes the scenario differently. Without them, a replay would give the recorded figures too."""

COLUMNS = {
    "transactions": ("height", "position", "sender", "number", "type", "digest", "body"),
    "postings": ("height", "position", "account", "asset", "partition", "delta_minor"),
    "balances": ("account", "asset", "partition", "amount_minor"),
    "obligations": ("kind", "debtor", "creditor", "amount_minor", "outcome", "due_us", "late_us"),
    "log": ("reference", "amount_minor", "outcome", "due_us", "settled_us", "delay_us"),
    "settlements": (
        *("kind", "series", "reference", "payer", "payee", "cash_from", "cash_to", "amount_minor"),
        *("currency", "delivery_from", "delivery_to", "delivery_asset", "quantity_minor"),
        *("tax_minor", "tax_to", "outcome", "reason", "planned_us", "due_us", "settled_us"),
        *("late_us", "delay_us", "source", "effect", "cause", "baseline_outcome"),
        *("baseline_value_minor", "baseline_settled_us"),
    ),
    "liquidity": ("party", "currency", "used_minor", "baseline_used_minor"),
}
"""Columns of the API's tables; those of ``chain.sqlite`` have no suffix ``_minor``."""


def prepared(case: str, tmp_path: Path) -> tuple[Path, Any]:
    """A copy of the run for ``case``, and its summary."""
    name = case if case in RUNS else GRIDLOCK
    folder, summary = tmp_path / "runs" / copied(name, tmp_path), summary_of(name)
    if case not in RUNS:
        summary["version"] = "0.2.9"
        summary["finality_us"]["p50"] += 7000
        summary["messages"]["sent"] += 7
        summary["settlement"]["market"]["availability_ppm"] -= 7
        (folder / "summary.json").write_text(json.dumps(summary), "utf-8")
    if case == DIVERGING:
        scenario = folder / "scenario.toml"
        scenario.write_text(scenario.read_text("utf-8").replace('"2s"', '"2500ms"'), "utf-8")
    return folder, summary


@pytest.mark.parametrize("case", [RECOUNTED, DIVERGING])
def test_each_figure_in_a_report_is_the_recorded_one(chainsim, tmp_path: Path, case: str) -> None:
    """``test_stored_runs.py`` checks the same on the reports of the unchanged runs."""
    pytest.importorskip("bokeh", reason="Bokeh draws the report: the extra `report`")
    folder, summary = prepared(case, tmp_path)
    done = chainsim("report", str(folder))
    assert done.returncode == 0, done.stderr
    page = (folder / "report.html").read_text("utf-8")
    assert "drawn from the recording" in page or case != DIVERGING
    assert_recorded_figures(page, summary)


@pytest.mark.parametrize("case", CASES)
def test_compare_shows_the_recorded_figures(chainsim, tmp_path: Path, case: str) -> None:
    folder, summary = prepared(case, tmp_path)
    rows = json.loads(chainsim("compare", str(folder), str(folder), "--json").stdout)["rows"]
    shown = {(row["section"], row["name"]): row["values"][0] for row in rows}
    counts = {"height": summary["height"], "view changes": summary["view_changes"]}
    counts |= {f"messages {it}": summary["messages"][it] for it in ("sent", "dropped")}
    counts |= {f"code {code}": n for code, n in summary["transactions"]["by_code"].items()}
    wanted = {("figures", name): f"{count:,}" for name, count in counts.items()}
    for name, label in (("p50", "finality p50"), ("p99", "finality p99"), ("max", "slowest")):
        bound = "at least " if f"finality_{name}" in summary.get("at_least", ()) else ""
        wanted["figures", label] = bound + seconds(summary["finality_us"][name])
    for name in ("digest", "state_root", "exit_code"):
        wanted["run", name.replace("_", " ")] = str(summary[name])
    for name, value in flat(summary["settlement"].get("market") or {}, "market"):
        if value is not None:
            wanted["settlement", name] = str(value)
    assert {key: shown.get(key) for key in wanted} == wanted


@pytest.mark.parametrize("case", CASES)
def test_open_run_has_the_recorded_summary_and_tables(tmp_path: Path, case: str) -> None:
    folder, summary = prepared(case, tmp_path)
    run = api.open_run(folder)
    recorded = dict(flat(summary | {"run_dir": run.summary.run_dir}))
    opened = dict(flat(json.loads(msgspec.json.encode(run.summary))))
    assert {path: opened.get(path) for path in recorded} == recorded
    assert (run.digest, run.exit_code) == (summary["digest"], summary["exit_code"])
    violated = [it["name"] for it in run.checks.rows() if it["verdict"] == "violated"]
    assert violated == [check["name"] for check in summary["checks"] if not check["ok"]]

    with closing(sqlite3.connect(folder / "chain.sqlite")) as chain:
        stored = {name for (name,) in chain.execute("SELECT name FROM sqlite_master")}
        for name in stored & COLUMNS.keys():
            columns = ", ".join(column.removesuffix("_minor") for column in COLUMNS[name])
            rows = zip(*(getattr(run, name)[column] for column in COLUMNS[name]), strict=True)
            assert Counter(rows) == Counter(chain.execute(f"SELECT {columns} FROM {name}")), name
