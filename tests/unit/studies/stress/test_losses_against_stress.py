"""For drawn pairs of designs, a full stress test finds no loss of a city that is much worse than
the one which their comparison shows."""

from contextlib import ExitStack, closing
from datetime import datetime, timedelta

import pytest

import chainsim
from chainsim.api.loading import load
from chainsim.runs.paired_runs.child_processes import Forks
from chainsim.studies.stress.city_losses import FIGURES, CityLosses
from chainsim.studies.stress.outages.planned import read_outage
from chainsim.studies.stress.worst_losses import run_worst_losses
from scenarios.support.rng import Stream
from scenarios.values.units import HOUR_US
from tests.unit.studies.designs.small_designs import drawn_market, drawn_settings

pytestmark = [pytest.mark.slow, pytest.mark.acceptance]

CLOSE = datetime.fromisoformat("2027-03-11T16:00")
ABSENCES = (timedelta(hours=2), timedelta(minutes=20))
"""The length of a loss, and the time that a standby site needs to take over."""


def is_clear_of_close(row):
    (start,) = read_outage(row.settings).starts
    return all(abs(start + absence - CLOSE) >= timedelta(minutes=1) for absence in ABSENCES)


def losses_in(market, settings):
    return CityLosses(
        lambda point: load(market, (*settings, *(setting.text for setting in point))), 2 * HOUR_US
    )


@pytest.mark.parametrize("seed", range(10))
def test_a_full_stress_test_finds_nothing_over_five_per_cent_worse(seed, tmp_path):
    stream = Stream(seed, "designs")
    market, pair = drawn_market(stream), [drawn_settings(stream) for _ in range(2)]
    with Forks(1, lambda: None) as forks, ExitStack() as stack:
        designs = [stack.enter_context(closing(losses_in(market, settings))) for settings in pair]
        run_worst_losses(designs, forks)
    misses = []
    for settings, design in zip(pair, designs, strict=True):
        test = chainsim.stress(
            market, settings, targets=["city"], every="1h", full=True, jobs=1, out=tmp_path
        )
        for figure in FIGURES:
            worst = design.worst(figure)
            shown = design.cost(worst, figure) if worst else 0
            for row in filter(is_clear_of_close, test.rows):
                if 100 * (row.value(figure) or 0) > 105 * shown:
                    misses.append((settings, row.point, figure, row.value(figure), shown))
    assert not misses
