"""The report says who cheated and whether money is safe, and its drawings agree on when."""

import pytest

from chainsim.report.drawing import style
from chainsim.report.pages import backdrop
from chainsim.report.pages.page import page
from chainsim.report.replay.observed import observe
from scenarios import loader
from tests.unit.report.conftest import recorded
from tests.unit.report.reader import Reader

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("no_figures", "without_summary_runs")]


def observed_run(place, name):
    scenario = loader.load(name)
    return observe(scenario, recorded(place, scenario))


@pytest.mark.parametrize(
    ("name", "sentences"),
    [
        ("equivocating-primary", "Signed messages prove that v0 cheated. No money was misplaced."),
        ("vault-shortfall", "The books add up, but a vault reported a shortfall."),
        ("fork-bond", None),  # The account of the fork names the culprits and the holdings.
    ],
)
def test_first_screen_names_a_proven_cheat_and_the_state_of_the_money(tmp_path, name, sentences):
    assert Reader(page(observed_run(tmp_path, name))).ids.get("integrity") == sentences


def test_charts_hatch_a_cheat_from_its_first_act_to_its_last(tmp_path):
    observed = observed_run(tmp_path, "equivocating-primary")
    (fault,) = observed.summary.faults
    (deeds,) = fault.deeds
    assert fault.until_us is None
    acts = (deeds.first_us / 1e6, deeds.last_us / 1e6)

    chart = style.timed(100, "", observed.summary)
    assert [box[1:3] for box in backdrop.hatch_faults(chart, observed, 1)] == [acts]
    backdrop.faults(chart, observed, backdrop.lanes_of(observed))
    boxes = chart.select_one({"name": "faults"}).data_source.data
    assert (*boxes["left"], *boxes["right"]) == pytest.approx(acts)
