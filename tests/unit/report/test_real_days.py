"""The report of an outage in a run with real days: its opening, dates and names."""

import re

import pytest
from msgspec.structs import replace

from chainsim.report.replay.observed import Observed, observe
from scenarios.loader import load_text
from tests.unit.report.conftest import HOLIDAY, recorded
from tests.unit.report.reader import Reader

pytestmark = pytest.mark.slow

pytest.importorskip("bokeh", reason="Bokeh draws the report: the extra `report`")

OUTAGE_S = 87_300


@pytest.fixture(scope="module")
def outage(tmp_path_factory: pytest.TempPathFactory) -> Observed:
    scenario = load_text(HOLIDAY)
    return observe(scenario, recorded(tmp_path_factory.mktemp("runs"), scenario))


@pytest.fixture(scope="module")
def html(outage: Observed) -> str:
    from chainsim.report.pages.page import page

    return page(outage)


def test_report_of_a_passing_run_opens_with_a_long_outage_as_a_warning(
    html: str, outage: Observed
) -> None:
    assert outage.summary.exit_code == 0
    assert "<title>holiday, seed 1: needs attention</title>" in html
    assert re.findall(r'class="(?:story|verdict) (\w+)"', html) == ["warning"] * 2
    opening = Reader(html).ids["answer"]
    assert "At 00:15 on Monday 29 March, service stopped for 5 min." in opening
    assert re.search(r"karachi\s+2 validators .* down, 29 Mar 00:15 to 00:20", opening)
    assert "2 of 4 could vote, 3 needed (bsp, v1 down)" in opening
    assert "Bangko <b>Sentral</b>" in Reader(html).ids["verdict"], "as text"


def test_tables_give_clock_times_client_names_and_observers(html: str) -> None:
    reader = Reader(html)
    text = reader.ids
    assert "2027-03-29 00:15:00.000000" in text["events"]
    assert "2027-03-29 00:15" in text["service"]
    assert "bsp's client" in text["events"]
    assert "2,000,000.00 PHP" in text["ledger"]
    assert "observers.0.height" in reader.numbers
    for section in ("answer", "verdict", "service", "space-time", "events", "report-data"):
        assert ".desk" not in text[section], section


def test_waits_chart_shows_the_longest_wait_and_marks_the_outage(outage: Observed) -> None:
    from chainsim.report.pages.charts import waits

    chart = waits(outage)
    data = {it.label.value: it.renderers[0].data_source.data for it in chart.legend[0].items}
    longest_min = outage.summary.figures["longest_wait"] / 60e6
    assert max(data["answered"]["y"]) == pytest.approx(longest_min)
    assert [*data["no service"]["x0"][:1], *data["fault"]["left"]] == [OUTAGE_S] * 2
    assert OUTAGE_S - 3600 < chart.x_range.start < OUTAGE_S


def test_the_diagram_keeps_all_blocks_of_a_long_idle_run(outage: Observed) -> None:
    assert "simulated messages are drawn. The totals add an estimate" in outage.messages.thinning


def test_slides_label_time_with_dates_past_the_weekend(outage: Observed) -> None:
    from chainsim.report.exports import slides

    axis = slides.charts([slides.read_run(outage.folder, "")])[-2].figure.axes[0].xaxis
    labels = [label.get_text() for label in axis.get_ticklabels()]
    assert (labels[1], labels[-1]) == ("06:00\n2027-03-26", "00:00\n2027-03-29")


def test_slide_axis_labels_stay_round_times_when_days_open_half_a_second_late(
    outage: Observed,
) -> None:
    from chainsim.report.exports import slides

    run = slides.read_run(outage.folder, "")
    clock = replace(run.summary.clock, openings_us=(500_000,))
    *_, chart, _ = slides.charts([run._replace(summary=replace(run.summary, clock=clock))])
    assert chart.figure.axes[0].get_xticklabels()[-1].get_text() == "00:00\n2027-03-29"
