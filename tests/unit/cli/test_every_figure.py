"""Every declared figure works in an expectation, a ranking, a chart and ``--worst``."""

import io
from functools import cache

import pytest
from msgspec.structs import replace
from rich.console import Console

import chainsim
from chainsim.api.results import Variation
from chainsim.cli.write_and_run.ranking_table import ranking_view
from chainsim.cli.write_and_run.variation_table import brief_tables, load_tables
from chainsim.explore.sweep.effect import Goal, effect_of
from chainsim.studies.stress.page.heat_map import HeatMap, figure_of
from chainsim.studies.stress.ranking import Ranking
from scenarios.tables.metrics import METRICS
from tests.points import WITH_BASELINE
from tests.unit.cli.stress_market import MARKET as STEPS
from tests.unit.cli.stress_market import RATE

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

LOWEST = {
    "count": 0,
    "share": 0,
    "duration": "0s",
    "rate": "1/h",
    "money": "0.00 EUR",
    "dollars": "0.00 USD",
}
URGENT = ("workload[1].steps[4].body.urgent=true",)
HALT = "faults[0].node=city:north"
ISSUERS = """parties = [
  { id = "state", role = "ministry", city = "south", country = "DE" },
  { id = "vault", role = "vault", city = "south" },"""
ACCOUNTS = 'accounts = [\n  { id = "state/a", owner = "state" },'
CAP = 'policies.programme_cap = "1m USD"\n'
MARKET = f"""{STEPS.replace("parties = [", CAP + ISSUERS).replace("accounts = [", ACCOUNTS)}
[[workload.steps]]
at = 2027-03-11T15:40:00
from = "vault"
tx = "VAULT_ATTEST"
body = {{ series = "GOLD", bars = [] }}

[[genesis.series]]
id = "GOLD"
instrument = "commodity"
issuer_account = "state/a"

[[workload]]
kind = "transfers"
rate = "6/h"
largest = "2.00 EUR"
start = 2027-03-11T10:15:00
stop = 2027-03-11T10:45:00
"""


@cache
def bounded_run():
    bounds = (
        f'{{name="{name}", op="<=", value={LOWEST[metric.unit]!r}}}'
        for name, metric in METRICS.items()
    )
    return chainsim.run(
        MARKET, [WITH_BASELINE, RATE, HALT, *URGENT, f"expect.metric=[{','.join(bounds)}]"]
    )


@cache
def varied_runs():
    return chainsim.vary(
        MARKET, {"faults[0].at": ["11h", "14h"]}, [WITH_BASELINE, RATE, HALT, *URGENT]
    ).rows


def printed(*parts):
    console = Console(width=80, file=io.StringIO())
    console.print(*parts)
    return " ".join(console.file.getvalue().split())


@pytest.mark.parametrize("name", METRICS)
def test_a_figure_has_one_value_in_an_expectation_a_ranking_and_a_chart(name):
    run, metric = bounded_run(), METRICS[name]
    figure = run.result.measures.figures[name]
    assert (name, str(figure)) in zip(run.figures["name"], run.figures["text"], strict=True)
    [line] = [line for line in run.summary.expectations if line.name == f"metric {name}"]
    assert line.ok == (figure.value <= (1 if metric.unit == "rate" else 0))
    assert effect_of(run.result, name).text == str(figure)
    assert Goal(name).lowest == metric.lower_is_worse

    ranking = Ranking(name, varied_runs())
    [asset] = ranking.assets
    values = [ranking.value(row, asset) for row in ranking.orders[asset]]
    assert ranking.value(varied_runs()[1], asset) == figure.value
    assert values == sorted(values, reverse=not metric.lower_is_worse)
    text = printed(*ranking_view(ranking, lambda _row: "", 80))
    assert all(word in text for word in metric.label.split())
    assert ("others" in text) == (name == "value_on_others")

    panel = figure_of([HeatMap(ranking, asset, name)]).axes[0]
    if figure.value:
        assert figure.value in panel.collections[1].get_array()


@pytest.mark.parametrize("name", METRICS)
def test_a_figure_with_a_limit_has_a_column_in_every_table(name):
    rows = [replace(varied_runs()[1], limited=(name,))]
    text = printed(*brief_tables(rows, 80))
    assert all(word in text for word in METRICS[name].label.split())
    assert "verdict" in text
    variation = Variation(rows, {})
    for table in (variation.table, variation.medians):
        (line,) = table.rows()
        cells = [cell for column, cell in line.items() if column.startswith(name)]
        assert rows[0].value(name) in cells


def test_figures_with_a_limit_get_further_tables_if_they_do_not_fit():
    limited = ("transactions_offered", "transactions_final", "messages_sent", "finality_max")
    rows = [replace(row, limited=limited) for row in varied_runs()]
    for tables in (brief_tables(rows, 40), load_tables(rows, 40, (), is_brief=True)):
        headings = [" ".join(column.header.split()) for table in tables for column in table.columns]
        assert {METRICS[name].label for name in limited} <= set(headings)


def test_the_table_of_settings_shows_the_wait_for_cash_only_if_payments_queue():
    def table(*settings):
        starts = {"workload[1].steps[4].at": ["10h", "930m"]}
        rows = chainsim.vary(STEPS, starts, ["faults=[]", *settings]).rows
        return printed(*brief_tables(rows, 80))

    # Half of the value in EUR waits from 10:00 until 15:00.
    assert "holds 2 h 30 min (EUR)" in table()
    assert "mean delay" not in table("workload[1].steps[4].tx=TRANSFER")
