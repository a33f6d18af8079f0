"""On generated markets, the table of settlements is complete, and all outputs agree with it."""

import json
import re
from collections import Counter
from itertools import combinations

import pytest
from python_calamine import CalamineWorkbook

import chainsim
from chainsim.api import junit
from chainsim.chain.export.workbook import write_workbook
from chainsim.dashboard.app import App
from chainsim.report.comparison.differences import compare
from chainsim.report.replay.observed import observe
from tests.cases import sized
from tests.properties import settlement_oracle as oracle
from tests.properties.settlement_markets import market, nested_outages
from tests.unit.dashboard.support import finish, in_view, live, screen

pytestmark = pytest.mark.slow

OUTCOMES = ("on_time", "late", "failed", "open")


def exported(scenario, out):
    run = chainsim.run(scenario, out=out, trace="off")
    return run, oracle.Exported(run.scenario, run.folder)


def of_lines(lines):
    """The totals of lines of ``summary.json``, summed over their parties."""
    counts, values = Counter(), Counter()
    for line in lines:
        for field, sums in (("count", counts), ("value", values)):
            assert sum(line[it][field] for it in OUTCOMES) == line["due"][field]
            sums.update({(line["asset"], it): line[it][field] for it in ("due", *OUTCOMES)})
    return {key: (count, values[key]) for key, count in counts.items() if count}


def first_screen(run):
    """The totals on the report's first screen, as (value, count) by (asset, column)."""
    pages = pytest.importorskip("chainsim.report.pages.page", reason="Bokeh draws the report")
    html = pages.page(observe(run.scenario, run.folder))
    cell = r'class="(\w+)"><span>(.*?)</span> <small>\((.*?)\)'
    return {
        (asset, column): (value, count)
        for asset, row in re.findall(r">Total in (\S+)</th>(.*?)</tr>", html, re.DOTALL)
        for column, value, count in re.findall(cell, row)
    }


@pytest.mark.parametrize("seed", sized(range(3), range(300)))
def test_table_agrees_with_plan_balances_postings_and_summary(seed, tmp_path):
    scenario = market(seed)
    run, found = exported(scenario, tmp_path)
    oracle.check_balances(found)
    oracle.check_outcomes(found)
    is_compared = "beside" in scenario["expect"] and bool(scenario["faults"])
    calm = {"faults": [], "expect": {"refusals": "ignore"}}
    oracle.check_liquidity(found, exported(scenario | calm, tmp_path)[1] if is_compared else None)
    summary = json.loads((run.folder / "summary.json").read_text("utf-8"))
    totals = oracle.totals(found.rows)
    for lines in ("totals", "payers", "payees"):
        assert of_lines(summary["settlements"][lines]) == totals
    if any(column in ("late", "failed") for _, column in totals):
        assert summary["outcome"]["tone"] != "good"
    oracle.check_one_row_each(found)


@pytest.mark.parametrize("seed", sized([0], range(40)))
def test_all_outputs_give_the_totals_of_the_exported_table(seed, tmp_path):
    run, found = exported(market(seed), tmp_path)
    totals = oracle.totals(found.rows)
    rows = ({k.removesuffix("_minor"): v for k, v in it.items()} for it in run.settlements.rows())
    assert oracle.totals(rows) == totals
    (path,) = write_workbook(run.folder / "chain.sqlite", tmp_path / "run.xlsx")
    with CalamineWorkbook.from_path(path) as book:
        header, *cells = book.get_sheet_by_name("settlements", load_merged_cells=False).to_python()
    assert oracle.totals(dict(zip(header, it, strict=True)) for it in cells) == totals

    (varied,) = chainsim.vary(run.scenario, {"seed": [seed]}).table.rows()
    compared = {it.name: it.values[0] for it in compare([run.folder] * 2).rows}
    suite = junit.suite_of_run("run", run.summary, run.scenario.expect).output
    app = in_view(App(live(run.scenario), None), "consensus")
    finish(app.run)
    dashboard = screen(app, 240, 200)
    report = first_screen(run)
    assert report.keys() == totals.keys()
    for (asset, column), (count, value) in totals.items():
        assert varied[f"{column}_{asset}_count"] == count
        assert varied[f"{column}_{asset}_minor"] == value
        if asset in ("EUR", "JPY"):
            heading = column.replace("_", " ")
            text = f"{value / 100:,.2f} EUR" if asset == "EUR" else f"{value:,} JPY"
            assert report[asset, column] == (text, f"{count:,}")
            assert compared[f"{asset} {heading}"] == f"{text} ({count})"
            assert f"{count} {heading} ({text})" in suite
            assert column == "due" or f"{count} {heading} ({text})" in dashboard
            assert column not in ("late", "failed") or text in run.verdict


@pytest.mark.parametrize("seed", sized([0], range(60)))
def test_longer_outage_never_settles_more_on_time(seed, tmp_path):
    runs = []
    for scenario in nested_outages(seed):
        run, found = exported(scenario, tmp_path)
        planned = [it for it in found.rows if it["kind"] in ("transfer", "payment", "trade")]
        runs.append((run.outages.rows(), oracle.totals(planned)))
    pairs = [(a, b) for (inner, a), (outer, b) in combinations(runs, 2) if contains(outer, inner)]
    assert len(pairs) >= len(runs)
    for shorter, longer in pairs:
        for asset in ("EUR", "JPY"):
            assert longer.get((asset, "due")) == shorter.get((asset, "due"))
            before, after = (it.get((asset, "on_time"), (0, 0)) for it in (shorter, longer))
            assert after[0] <= before[0]
            assert after[1] <= before[1]


def contains(outer, inner):
    """Whether each of the ``inner`` outages lies within one of the ``outer`` ones."""
    return all(
        any(o["from_us"] <= it["from_us"] and it["until_us"] <= o["until_us"] for o in outer)
        for it in inner
    )
