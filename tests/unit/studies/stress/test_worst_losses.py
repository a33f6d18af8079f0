"""The worst losses of a city in several designs, on a market whose costs are known by hand."""

from contextlib import ExitStack, closing

import pytest

from chainsim.api.loading import load
from chainsim.runs.paired_runs.child_processes import Forks
from chainsim.studies.planning.measuring import measure
from chainsim.studies.stress.city_losses import CityLoss, CityLosses
from chainsim.studies.stress.outages.key_times import clear_of_ends, day_ends_us
from chainsim.studies.stress.screening.rows import Screening
from chainsim.studies.stress.worst_losses import run_worst_losses
from tests.unit.cli.stress_market import MARKET, log

pytestmark = pytest.mark.usefixtures("shared_runs")

SECOND_US, HOUR_US = 1_000_000, 3_600_000_000
DAY = log(
    ("11:00:00", "cedar", "birch", 70, "11:45:00"),
    ("14:00:00", "cedar", "birch", 500),  # from here, a loss of 2 h ends exactly at the close
    ("15:00:00", "cedar", "birch", 30),
    ("15:40:00", "cedar", "birch", 4),
)
ONE_SEAT_IN_EACH_CITY = "validators[1].city=west"
STANDBY = 'genesis.parties[3].standby={city="east",after="30m"}'


def at(hours, seconds=0):
    return round(hours * HOUR_US + seconds * SECOND_US)


def loader(*settings):
    own = (*DAY, ONE_SEAT_IN_EACH_CITY, *settings)
    return lambda point: load(MARKET, (*own, *(setting.text for setting in point)))


def searched(*settings_of_designs):
    """The shared losses, and each design."""
    with Forks(1, lambda: None) as forks, ExitStack() as stack:
        designs = [
            stack.enter_context(closing(CityLosses(loader(*settings), at(2))))
            for settings in settings_of_designs
        ]
        return run_worst_losses(designs, forks), *designs


def costs(design, figure):
    return {loss: design.cost(loss, figure) for loss in design.rows if design.cost(loss, figure)}


@pytest.mark.parametrize(
    ("start_us", "returns_us", "clear_us"),
    [
        (at(14), [at(2)], at(14, -60)),
        (at(14, -1), [at(2)], at(14, -60)),
        (at(14, 59), [at(2)], at(14, -60)),
        (at(14, 60), [at(2)], at(14, 60)),
        (at(15.5), [at(0.5), at(2)], at(15.5, -60)),  # a standby site takes over at the close
        (at(14), [at(2), at(2, 60)], at(14, -120)),
        (at(22), [at(2)], at(22, -60)),  # midnight
    ],
)
def test_nobody_returns_within_a_minute_of_a_days_end(start_us, returns_us, clear_us):
    ends_us = day_ends_us(load(MARKET, ["duration=30h"]))
    assert clear_of_ends(ends_us, returns_us, start_us) == clear_us


@pytest.mark.slow
def test_each_design_meets_the_worst_losses_of_all_and_its_settings_repeat_them():
    losses, plain, standby = searched((), [STANDBY])
    failing, late, last = (CityLoss("west", at(hours, -1)) for hours in (11, 15, 15 + 40 / 60))
    assert losses == [failing, late, last]
    assert set(losses) == set(plain.rows) == set(standby.rows)
    assert costs(plain, "value_failed") == {failing: 70_00}
    assert costs(plain, "value_late") == {late: 34_00, last: 4_00}
    assert (standby.worst("value_failed"), standby.worst("value_late")) == (None, last)

    alone = measure(loader(STANDBY)(standby.settings(last)), ())
    assert alone.money == standby.rows[last].money
    undisturbed = measure(loader(STANDBY)(standby.baseline_settings), ())
    assert undisturbed.metrics["finality_p50"] == standby.baseline_metrics["finality_p50"]


@pytest.mark.slow
def test_designs_share_a_search_only_if_their_cash_is_equal(monkeypatch):
    screen, screened = Screening.screen, []

    def counted(self, *arguments):
        screened.append(self.setup.scenario.name)
        screen(self, *arguments)

    monkeypatch.setattr(Screening, "screen", counted)
    poor = ["name=c", 'genesis.accounts[2].balance=["500.00 EUR"]']
    _, second, _, first = searched(["name=b"], poor, ["name=a"])
    assert set(screened) == {"a", "c"}
    assert costs(first, "value_late") == costs(second, "value_late") != {}


@pytest.mark.slow
def test_a_design_that_cannot_be_screened_has_the_same_worst_losses(monkeypatch):
    for module in ("screening.rows", "shared_run"):
        name = f"chainsim.studies.stress.{module}.screening_obstacle"
        monkeypatch.setattr(name, lambda _scenario: "it has a contract")
    losses, design = searched(())
    assert losses == [CityLoss("west", at(11, -1)), CityLoss("west", at(15, -1))]
    assert design.cost(losses[1], "value_late") == 34_00
    assert design.baseline_metrics["finality_p50"] > 0


@pytest.mark.slow
def test_a_failure_that_no_sketch_shows_is_found_where_cash_runs_short():
    # If Alder's 50 EUR come late, Birch's payment waits, and Birch's own transfer takes the cash.
    day = log(
        ("10:01:00", "alder", "cedar", 100),
        ("13:11:00", "alder", "birch", 50),
        ("13:20:00", "birch", "cedar", 1050),
        unqueued=[("13:41:00", "birch", "cedar", 50)],
    )
    _, design = searched(day)
    assert costs(design, "value_failed") == {CityLoss("north", at(13 + 11 / 60, -1)): 1050_00}
