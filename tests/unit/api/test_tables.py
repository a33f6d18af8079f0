"""The tables of a run: exact amounts, agreement with the exports, and display."""

import csv
from decimal import Decimal
from pathlib import Path

import pandas as pd
import pytest

import chainsim
from tests.unit.cli.conftest import ROOT, SMALL

pytestmark = pytest.mark.slow

TABLES = (
    "transactions",
    "postings",
    "balances",
    "obligations",
    "settlements",
    "liquidity",
    "credit",
    "outages",
    "checks",
)


def test_tables_are_equal_when_fresh_stored_and_exported(cli):
    fresh = chainsim.run("euro-retail-bond", {"consensus.signatures": "fast"}, out="runs")
    stored = chainsim.open_run(fresh.folder)
    for name in TABLES:
        assert getattr(fresh, name) == getattr(stored, name)
    assert cli("export", "@last", "--format", "csv", "-o", "csv").returncode == 0
    for name in TABLES[:6]:
        lines = list(csv.DictReader(Path(f"csv/{name}.csv").read_text("utf-8").splitlines()))
        table = {key.removesuffix("_minor"): it for key, it in getattr(fresh, name).items()}
        for column in lines[0].keys() - {"cosigners"}:
            # The export writes flags as 0 and 1.
            table[column] = [int(it) if isinstance(it, bool) else it for it in table[column]]
            assert ["" if it is None else str(it) for it in table[column]] == [
                line[column] for line in lines
            ]
    bond = next(row for row in fresh.balances.rows() if row["asset"] == "BOND-2031")
    assert bond["amount_major"] * 100 == bond["amount_minor"]


@pytest.mark.parametrize(
    ("amount", "minor"),
    [("7 JPY", 7), ("0.007 KWD", 7), ("900719925474099.31 EUR", 90071992547409931)],
)
def test_amounts_are_exact_in_the_places_of_their_currency(amount, minor):
    number, currency = amount.split()
    body = {"source": "a/x", "target": "b/x", "amount": amount}
    accounts = [{"id": "a/x", "owner": "a", "balance": [amount]}, {"id": "b/x", "owner": "b"}]
    parties = [{"id": name, "role": "bank"} for name in "ab"]
    genesis = {"include": "none", "currencies": [currency], "parties": parties}
    step = {"at": "1s", "from": "a", "tx": "TRANSFER", "body": body}
    script = [{"kind": "script", "steps": [step]}]
    run = chainsim.run(SMALL, {"genesis": genesis | {"accounts": accounts}, "workload": script})
    for table, amounts in ((run.transactions, [minor]), (run.balances, [0, minor])):
        frame = pd.DataFrame(table)
        assert list(frame["amount_minor"]) == amounts
        assert str(frame["amount_major"].iloc[-1]) == number
    assert run.postings["delta_major"] == [-Decimal(number), Decimal(number)]


def test_empty_table_is_false_and_keeps_its_columns():
    outages = chainsim.run(SMALL).outages
    assert not outages
    assert pd.DataFrame(outages)["length_us"].sum() == 0


def test_to_pandas_keeps_large_integers_exact_in_a_column_with_missing_values():
    frame = chainsim.Table.of(["amount_minor"], [[2**53 + 1], [None]]).to_pandas()
    assert int(frame["amount_minor"][0]) == 2**53 + 1


def test_run_of_an_earlier_release_has_transactions_and_refuses_tables_it_did_not_record():
    run = chainsim.open_run(ROOT / "tests/stored/6f8ddc4/coupon-day-partition-1-34b792e1")
    assert len(run.transactions) == run.summary.transactions.final
    for name in ("outages", "obligations"):
        with pytest.raises(chainsim.Refused, match="earlier version"):
            getattr(run, name)


def test_display_escapes_text_and_is_bounded():
    text = "<img src=x>\x1b[2J"
    run = chainsim.run(SMALL, {"title": text})
    table = chainsim.Table.of([text], [[text]] * 1000)
    for shown in (run, table):
        html = shown._repr_html_()
        assert "&lt;img src=x&gt;" in html
        assert "<img" not in html
        assert "\x1b" not in html + repr(shown)
    assert table._repr_html_().count("<td>") == 20


def test_a_figure_is_read_by_any_name_that_a_limit_accepts():
    run = chainsim.run("quick", {"consensus.signatures": "fast"})
    figures, summary = run.figures, run.summary
    assert figures["height"] == summary.height
    assert figures["p99"] == figures.get("p99") == summary.figures["load_p99"]
    assert figures["finality p50"] == figures["finality_p50"] == summary.finality_us.p50
    assert figures["uptime"] == 1_000_000
    assert len(figures["name"]) == len(figures)
    assert ("p99" in figures, "cap used" in figures, figures.get("cap used")) == (True, False, None)
    with pytest.raises(KeyError, match="did not measure cap_used_ppm"):
        figures["cap used"]
    with pytest.raises(KeyError, match='its name here is "finality p99"'):
        figures["p99 latency"]
