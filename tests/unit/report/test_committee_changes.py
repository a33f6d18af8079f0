"""The report follows changes of the validator set."""

from pathlib import Path

import pytest

from chainsim.report.replay.observed import Observed, observe
from chainsim.runs.folder_writing.recorded import run_recorded
from scenarios.loader import load

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def changing(tmp_path_factory: pytest.TempPathFactory) -> Observed:
    """A run in which exchange-b joins, the leader v0 crashes, and v2 follows the removed v1."""
    changes = ['faults[1].node="v0"', 'faults[2].node="v1"']
    changes.append("faults[1].for=3s")  # v0 is back in time to learn that v1 leads
    scenario = load("add-and-remove-validator", changes)
    runs = tmp_path_factory.mktemp("runs")
    return observe(scenario, Path(run_recorded(scenario, runs, "off").run_dir))


def test_timeline_views_restart_at_zero_in_each_epoch(changing: Observed) -> None:
    leads = [(lead.epoch, lead.view, lead.node) for lead in changing.timeline.history.leads]
    assert leads == [(0, 0, "v0"), (1, 0, "v0"), (1, 1, "v1"), (2, 0, "v2")]
    assert changing.validators == ("v0", "v1", "v2", "v3", "exchange-b")
    for node in changing.summary.nodes:
        *_, last = changing.timeline.history.view_spans(node.id, changing.summary.virtual_time_us)
        assert last[2:] == (node.view, node.active)


def test_the_diagram_highlights_the_lane_of_the_current_proposer_across_epochs(
    changing: Observed,
) -> None:
    pytest.importorskip("bokeh", reason="Bokeh draws the report: the extra `report`")
    from chainsim.report.pages.backdrop import lanes_of
    from chainsim.report.pages.spacetime import draw_spacetime_diagram

    lanes = lanes_of(changing)
    band = draw_spacetime_diagram(changing).model.select_one({"name": "primaries"}).data_source.data
    spans = list(zip(band["left"], band["right"], band["top"], band["bottom"], strict=True))
    proposals = [f for f in changing.messages.flights.values() if f.type == "pre-prepare"]
    assert {flight.sender for flight in proposals} == {"v0", "v1", "v2"}
    for flight in proposals:
        under = [
            (top + bottom) / 2
            for left, right, top, bottom in spans
            if left <= flight.sent_us / 1e6 < right
        ]
        assert under == [lanes[flight.sender]], flight


@pytest.mark.usefixtures("no_figures")
def test_the_page_shows_when_validators_joined_and_left(changing: Observed) -> None:
    pytest.importorskip("bokeh", reason="Bokeh draws the report: the extra `report`")
    from chainsim.report.pages.page import page

    html = page(changing)
    _, left, _, _, joined = changing.summary.nodes
    assert left.came_and_went.startswith("left after height ")
    assert joined.came_and_went.startswith("joined at height ")
    assert f"✓ caught up, {left.came_and_went}</td>" in html
    assert f"✓ caught up, {joined.came_and_went}</td>" in html
