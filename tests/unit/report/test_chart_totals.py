"""Each chart of rates or amounts, read back from its drawn data, gives the figure of its table."""

import datetime
import re
from itertools import pairwise

import pytest

import chainsim
from chainsim.report.drawing.curve import curve_figure
from chainsim.report.exports import slides, stage_chart
from chainsim.report.pages import charts, load_charts
from chainsim.report.pages.cap_chart import plot_cap_use
from chainsim.report.pages.contract_charts import plot_contract_figures
from chainsim.report.pages.ledger import read_ledger_measures
from chainsim.report.replay.observed import observe
from tests.points import WITH_BASELINE
from tests.simulation.contracts.till import till
from tests.unit.chain.browse.market import day, market
from tests.unit.cli.stress_market import MARKET

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs", "without_trials")]

STAGES = [("1500ms", 4), ("1s", 40), ("1300ms", 4), ("2s", 4)]
CRASH = {"kind": "crash", "nodes": ["v0", "v1"], "at": "1500ms", "for": "1s"}


@pytest.fixture(scope="module")
def recorded(tmp_path_factory):
    """A function that runs a scenario once, and returns the data of its report."""
    runs = {}

    def record(name, scenario, *settings):
        if name not in runs:
            run = chainsim.run(scenario, list(settings), out=tmp_path_factory.mktemp(name))
            runs[name] = observe(run.scenario, run.folder)
        return runs[name]

    return record


@pytest.fixture
def spike(recorded):
    """An overload of 12 s with an outage, whose results come stages after their requests."""
    stages = [{"for": length, "rate": f"{rate}/s"} for length, rate in STAGES]
    scenario = {
        "schema": 6,
        "duration": "12s",
        "consensus": {"signatures": "fast"},
        "cpu": {"execute": "60ms"},
        "faults": [CRASH],
        "workload": [{"kind": "transfers", "ordered": False, "stages": stages}],
    }
    return recorded("spike", scenario, WITH_BASELINE)


def legend_data(plot, label):
    """The data of the Bokeh renderer with this label in the legend."""
    [item] = [item for item in plot.legend.items if item.label.value == label]
    return item.renderers[0].data_source.data


def bokeh_lines(plots):
    labels = [(plot, item.label.value) for plot in plots for item in plot.legend.items]
    columns = {label: legend_data(plot, label) for plot, label in labels}
    return {label: list(zip(data["x"], data["y"], strict=True)) for label, data in columns.items()}


def matplotlib_lines(figure, start_s=0):
    lines = [line for axes in figure.axes for line in axes.lines]
    return {
        line.get_label(): [(x + start_s, y) for x, y in line.get_xydata().tolist()]
        for line in lines
    }


def area(points, from_s=0, until_s=1e9):
    """The area under the straight lines between the points of a period."""
    inside = [(x, y) for x, y in points if from_s - 1e-9 <= x <= until_s + 1e-9]
    return sum((x1 - x0) * (y0 + y1) / 2 for (x0, y0), (x1, y1) in pairwise(inside))


def step_area(points):
    """The area under a line that keeps each value until the next point."""
    return sum((x1 - x0) * y0 for (x0, y0), (x1, _) in pairwise(points))


@pytest.mark.parametrize("medium", ["report", "file"])
def test_the_charts_of_a_load_give_each_stages_served_rate_and_backlog(spike, medium):
    [load] = spike.summary.load.steady
    if medium == "report":
        lines = bokeh_lines(load_charts.stages(spike))
    else:
        lines = matplotlib_lines(stage_chart.plot_loads([load]), load.stages[0].from_us / 1e6)
    backlogs = {round(at_s * 1e6): backlog for at_s, backlog in lines["backlog"]}
    assert max(stage.backlog for stage in load.stages) > 10
    for stage in load.stages:
        from_s, until_s = stage.from_us / 1e6, stage.until_us / 1e6
        served = area(lines["served"], from_s, until_s) / (until_s - from_s)
        assert served == pytest.approx(stage.served_per_hour / 3600, abs=0.001)
        waiting = area(lines["offered"], 0, until_s) - area(lines["served"], 0, until_s)
        assert backlogs[stage.until_us] == round(waiting) == stage.backlog
    assert round(area(lines["offered"])) == load.arrivals
    assert round(area(lines["served"])) == load.results


def test_the_charts_of_requests_add_up_to_the_table_of_transactions(spike):
    work = spike.summary.transactions
    lines = bokeh_lines([charts.throughput(spike)])
    totals = {label: round(step_area(points)) for label, points in lines.items()}
    assert totals == {"offered": work.offered, "sent": work.submitted, "final": work.final}
    histogram = charts.plot_finality(spike).renderers[0].data_source.data
    assert sum(histogram["top"]) == work.final
    drawn = {chart.name: chart for chart in slides.charts([slides.read_run(spike.folder, "")])}
    lines = matplotlib_lines(drawn["answers"].figure)
    totals = {label: round(step_area(points)) for label, points in lines.items()}
    assert totals == {"requested": work.offered, "answered": work.final}
    _, share = matplotlib_lines(drawn["shares"].figure)["answered"][-1]
    assert share == pytest.approx(100 * work.final / work.offered)


def test_the_bars_of_traffic_and_the_heat_map_of_work_give_their_totals(spike):
    bars = load_charts.traffic(spike).select_one({"name": "bars"}).data_source.data
    assert dict(zip(bars["type"], bars["sent"], strict=True)) == spike.summary.messages.by_type
    by_kind, heat_map = (plot.renderers[0] for plot in load_charts.cpu(spike).children)
    [percents] = heat_map.data_source.data["image"]
    for number, row in enumerate(percents):
        work_s = sum(by_kind.data_source.data[kind][number] for kind in load_charts.WORK)
        assert row.mean() / 100 * heat_map.glyph.dw == pytest.approx(work_s, rel=0.01)


def test_the_chart_of_settled_value_ends_with_a_short_run_at_the_value_settled(spike):
    summary = spike.summary
    [total] = summary.money.totals
    svg = curve_figure(summary.money, total.asset, summary.clock, "")
    grid = re.findall(r'<text x="-8" y="([\d.]+)"[^>]*>([\d,.]+)<', svg)
    (zero_y, _), (top_y, top) = grid[0], grid[-1]
    cents_per_pixel = 100 * float(top.replace(",", "")) / (float(zero_y) - float(top_y))
    last_y = re.findall(r'<polyline points="[^"]* 100.0,([\d.]+)"', svg)[-1]
    settled = (float(zero_y) - float(last_y)) * cents_per_pixel
    assert settled == pytest.approx(total.settled.value, rel=0.005)
    x, second = re.findall(r'<text x="([\d.]+)%"[^>]*>00:00:(\d\d)<', svg)[-1]
    assert 100 * int(second) / float(x) == pytest.approx(summary.virtual_time_us / 1e6, rel=0.01)


def test_the_slides_of_a_run_with_late_money_begin_with_that_money(recorded):
    folder = recorded("late", MARKET, "faults[0].for=150m").folder
    run = slides.read_run(folder, "")
    money, answers, *_ = slides.charts([run])
    euros = run.summary.money.totals[0]
    parts = euros.due, euros.on_time, euros.delayed, euros.late, euros.failed
    [bars] = money.figure.axes[0].containers
    assert [100 * bar.get_width() for bar in bars] == [part.value for part in parts]
    assert money.sentence == "6,500.00 EUR settled late."
    assert answers.sentence.endswith(f"were answered, but {money.sentence}")


def test_a_contracts_charts_end_at_its_figures_and_shade_the_outage(recorded):
    summary = recorded("till", till("1 USD", "2 USD", faults=[CRASH], duration="20s")).summary
    plots = {plot.name: plot for plot in plot_contract_figures(summary)}
    [outage] = summary.service.outages()
    for name in ("till.total", "till.count", "till.loss"):
        line = plots[name].renderers[0].data_source.data
        assert line["y"][-1] == summary.contract_figures[name].value
        shaded = legend_data(plots[name], "no service")
        assert sum(shaded["x1"]) - sum(shaded["x0"]) == pytest.approx(outage.length_us / 1e6)


def test_the_caps_chart_marks_each_peak_on_its_own_day_and_names_its_prices(recorded):
    issue = {"issue": "1000 USD BILL", "to": "ash", "price": 90}
    scenario = market(day(1), issue, day(2), day(3), {"fix": "BILL", "price": 99})
    run = recorded("cap", scenario)
    measures = read_ledger_measures(run.folder, run.scenario, run.summary)
    use, market_peak = measures.cap_use, measures.market_value.peak
    plot = plot_cap_use(use, measures.market_value)
    assert use.peak.date < market_peak.date
    peaks = {
        "issue": (use.peak.date, use.peak.used),
        "market": (market_peak.date, market_peak.value),
    }
    for prices, (date, amount) in peaks.items():
        mark = plot.select_one({"name": f"{prices} peak"}).data_source.data
        assert datetime.datetime.fromtimestamp(mark["x"][0] / 1000, datetime.UTC).date() == date
        assert mark["y"] == [100 * amount.minor / use.cap_cents]
    days = plot.select_one({"name": "days"}).data_source.data
    tooltip = {label: days[field[1:]][-1] for label, field in plot.hover[0].tooltips}
    assert tooltip["peak at market prices"] == f"{market_peak.value.minor / 100:,.2f} USD"
    assert tooltip["BILL at issue prices"] == "1,000.00 USD"
