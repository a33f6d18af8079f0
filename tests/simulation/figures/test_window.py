"""In real days, figures cover the time that the scenario states, wherever its last event is."""

import pytest

from chainsim.runs.build import build
from chainsim.studies.planning.costs import measure
from chainsim.studies.planning.horizon import horizon_of
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

HOUR = 3_600_000_000
HOURS = 'calendar.hours = "09:00-15:00"'
IDLE = '{ kind = "torn-write", node = "v3", at = "47h", for = "1s" }'
OUTAGE = '{ kind = "crash", nodes = ["v2", "v3"], at = "9h30m", for = "1h" }'
PAYMENTS = """workload = [{ kind = "log", rows = [
  { time = "09:00:00", from = "dealer-a", to = "dealer-b", amount = "500.00 PKR" },
  { time = "12:00:00", from = "dealer-b", to = "dealer-c", amount = "400.00 PKR" },
  { time = "14:30:00", from = "dealer-c", to = "dealer-a", amount = "300.00 PKR" },
] }]"""


def two_days(*lines, faults=()):
    head = 'schema = 6\nname = "days"\nduration = "48h"\nvalidators = 4\ncalendar.day = "24h"'
    start = "calendar.start = 2021-03-03"
    return load_text("\n".join((head, start, f"faults = [{', '.join(faults)}]", *lines)))


def run(*lines, faults):
    return build(two_days(*lines, faults=faults)).run()


@pytest.mark.parametrize("idle", [(), (IDLE,)])
@pytest.mark.parametrize(("hours", "share"), [("", 47 / 48), (HOURS, 11 / 12)])
def test_uptime_is_a_share_of_the_stated_days(hours, share, idle):
    result = run(PAYMENTS, hours, faults=(OUTAGE, *idle))
    assert result.metrics["uptime_ppm"] == pytest.approx(share * 1e6, abs=10)


@pytest.mark.parametrize("hours", ["", HOURS])
def test_an_idle_fault_changes_no_figure_of_a_payment_that_is_never_sent(hours):
    gone = '{ kind = "crash", node = "dealer-c", at = "13h" }'
    one, other = (run(PAYMENTS, hours, faults=(gone, *idle)) for idle in ((), (IDLE,)))
    for name in ("longest_wait", "final_rate", "final_by_value_date_ppm"):
        assert one.metrics[name] == other.metrics[name], name
    assert one.metrics["longest_wait"] == 33.5 * HOUR
    assert one.money == other.money


def test_rates_below_one_an_hour_are_compared_before_rounding():
    result = run(PAYMENTS, 'expect.beside = "undisturbed"', faults=(OUTAGE,))
    assert result.metrics["throughput"] == 0
    assert result.metrics["beside_throughput_ppm"] == pytest.approx(1e6, abs=1000)


@pytest.mark.parametrize("hours", ["", HOURS])
def test_costs_are_the_same_for_early_and_late_payments(hours):
    def costs(hour):
        load = f'rate = "20/h", arrivals = "even", start = "{hour}h", stop = "{hour}h30m"'
        scenario = two_days(f'workload = [{{ kind = "transfers", {load} }}]', hours)
        return measure(scenario, horizon_of(scenario, None, None, None))

    early, late = costs(9), costs(38)
    assert early.per_day(early.final) == late.per_day(late.final) == 5
    assert early.years[0].traffic_bytes == pytest.approx(late.years[0].traffic_bytes, rel=0.05)


def test_market_hours_keep_the_volume_of_real_days_without_opening_hours():
    load = 'rate = "20/h", arrivals = "even", start = "9h", stop = "9h30m"'
    scenario = two_days(f'workload = [{{ kind = "transfers", {load} }}]', "")
    costs = measure(scenario, horizon_of(scenario, None, 8, None))
    assert costs.per_day(costs.final) == 5
