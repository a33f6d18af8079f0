"""Only the outages that could meet an authority's order run in full; the others are screened."""

from contextlib import closing

import pytest
from msgspec.structs import replace

from chainsim.studies.planning.measuring import measure
from chainsim.studies.stress.screening.rows import Screening, screen_tasks
from tests.simulation.studies.order_market import PAYMENT, SALE, market

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

ORDERS = {
    "freeze": ({"freeze": "alder"}, {"unfreeze": "alder"}),
    "suspension": ({"suspend": "elm"}, {"license": "elm"}),
    "halt": ({"halt": "GOLD"}, {"resume": "GOLD"}),
    "report": ({"attest": "4 oz GOLD"}, {"attest": "10 oz GOLD"}),
}


def screened_starts(steps, starts, **fault):
    tasks = {start: (market(steps, at=f"{start}s", **fault), ()) for start in starts}
    return sorted(screen_tasks(tasks))


@pytest.mark.parametrize("kind", ORDERS)
def test_only_outages_at_an_order_or_its_lifting_are_not_screened(kind):
    order, lifting = ORDERS[kind]
    steps = [(1000, order), (1100, SALE), (2000, lifting), (2100, PAYMENT)]
    assert screened_starts(steps, [600, 900, 1050, 1900, 2050]) == [600, 1050, 2050]


@pytest.mark.diagonal
@pytest.mark.parametrize("order", [{"halt": "GOLD"}, {"freeze": "alder"}])
@pytest.mark.parametrize(
    ("other", "harms"), [(PAYMENT, ()), (PAYMENT | {"pay": "99999 EUR"}, ("failed",))]
)
def test_a_screened_row_counts_no_blocked_business_as_harm(order, other, harms):
    task = market([(100, other), (1000, order), (1100, SALE)], at="3000s"), ()
    assert screen_tasks({0: task})[0].money.harms == measure(*task).money.harms == harms


def test_the_margin_after_an_outage_grows_with_its_backlog():
    freeze = (1030, {"freeze": "elm"})
    sales = [(701 + number, SALE | {"sell": "0.01 oz GOLD"}) for number in range(150)]
    assert screened_starts([sales[0], freeze], [700]) == [700]
    assert screened_starts([*sales, freeze], [700]) == []


def test_an_order_during_a_validators_lasting_outage_is_not_screened():
    steps = [(100, PAYMENT), (1000, {"freeze": "alder"})]
    tasks = {}
    for start in (50, 1100):
        scenario = market(steps, at=f"{start}s", nodes=["v3"])
        tasks[start] = replace(scenario, faults=(replace(scenario.faults[0], for_=None),)), ()
    assert list(screen_tasks(tasks)) == [1100]


@pytest.mark.parametrize(
    ("order", "later", "races"),
    [
        ({"freeze": "alder"}, PAYMENT, True),
        ({"freeze": "elm"}, PAYMENT, False),
        ({"halt": "GOLD"}, SALE, True),
        ({"attest": "4 oz GOLD"}, {"redeem": "5 oz GOLD", "from": "alder", "wait": False}, True),
        ({"attest": "4 oz GOLD"}, {"redeem": "5 oz GOLD", "from": "alder"}, False),
    ],
)
def test_a_market_that_races_without_an_outage_is_not_screened_at_all(order, later, races):
    with closing(Screening(market([(1000, order), (1001, later)]))) as screening:
        assert bool(screening.obstacle) == races
