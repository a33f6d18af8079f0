"""Costs over years, market hours and business days, against calculations by hand."""

from datetime import date

import pytest

import chainsim
from chainsim.runs.build import build
from chainsim.studies.planning.cost_figures import Costs, Idle, with_yearly_projection
from chainsim.studies.planning.disk_use import DiskUse, State
from chainsim.studies.planning.horizon import Horizon, Year, horizon_of
from chainsim.studies.planning.usage import Meter, Work
from scenarios.values.units import CLOCK_DAY_US
from tests.unit.cli.conftest import SMALL

SECOND_US, HOUR_US = 1_000_000, 3_600_000_000


def measured(length_s: int, horizon: Horizon) -> Costs:
    """Ten transactions, 1,000 bytes and 20 signatures; idle, 100 bytes and 1 signature in 100 s."""
    idle = Idle(
        virtual_time_us=100 * SECOND_US,
        lines={"a > b": 60, "a > a": 40},
        work={"v0": Work(signatures=1)},
        archive_bytes=5,
    )
    return Costs(
        virtual_time_us=length_s * SECOND_US,
        final=10,
        blocks=1,
        lines={"a > b": 1000},
        work={"v0": Work(signatures=20)},
        chain_bytes=0,
        state_bytes=500,
        grown_bytes=30,
        horizon=horizon,
        idle=idle,
    )


def disk(state: State, _growth: State) -> DiskUse:
    return DiskUse(snapshot_bytes=2 * state.size)


def test_costs_use_the_measured_load_in_market_hours_and_idle_traffic_otherwise() -> None:
    horizon = Horizon(7 * HOUR_US, (Year(365, 250), Year(366, 240)))
    costs = with_yearly_projection(measured(10, horizon), State(5, 500), State(1, 30), 200, disk)
    # A business day has 25,200 s of load and 61,200 idle seconds.
    assert costs.traffic(horizon.business_day) == {"a > b": 2_520_000 + 36_720, "a > a": 24_480}
    assert costs.work_in(horizon.business_day)["v0"].signatures == 50_400 + 612
    # The years have 6,300,000 and 6,048,000 s of load, and 25,236,000 and 25,574,400 idle ones.
    first, second = costs.years
    assert (first.transactions, second.transactions) == (6_300_000, 6_048_000)
    assert first.traffic_bytes == 630_000_000 + 25_236_000
    assert second.between_cities_bytes == 604_800_000 + 15_344_640
    assert costs.archive_bytes_per_year == first.archive_bytes == 126_000_000 + 1_261_800
    assert second.archive_bytes == 246_960_000 + 2_540_520
    assert second.validator_disk_bytes == 2 * second.state_bytes == 2 * (500 + 37_044_000)


def test_yearly_cost_figures_are_not_computed_from_rounded_daily_figures() -> None:
    costs = with_yearly_projection(measured(50_000, Horizon()), State(0, 0), State(1, 30), 0, disk)
    assert costs.per_day(1) == 2  # 1.728
    assert costs.state_entries_after_a_year == 631  # 630.72


@pytest.mark.parametrize(
    ("holidays", "given", "counts", "words"),
    [
        # 2027 has 52 weeks and a Friday; 2028 has 52 weeks, a Saturday and a Sunday.
        ([], None, [261, 260], "genesis.calendar has no holidays"),
        ([date(2027, 12, 24), date(2027, 12, 25)], None, [260, 260], "has none for 2028"),
        ([date(2027, 12, 24)], 200, [200, 200], "400 from 2027-01-01 to 2028-12-31: as given"),
    ],
)
def test_business_days_come_from_the_calendar_and_its_gaps_are_stated(
    holidays: list[date], given: int | None, counts: list[int], words: str
) -> None:
    scenario = chainsim.load(
        SMALL, {"calendar.start": date(2027, 1, 1), "genesis.calendar": holidays}
    )
    horizon = horizon_of(scenario, 2, None, given)
    assert horizon.years == (Year(365, counts[0]), Year(366, counts[1]))
    assert words in horizon.basis


@pytest.mark.slow
def test_projected_traffic_of_a_business_day_matches_a_fully_simulated_day() -> None:
    """40 transfers in two hours, and then 22 idle hours, which send most of the bytes."""
    settings = {"consensus.signatures": "ed25519"}
    priced = chainsim.costs(SMALL, settings, trades=40, market_hours=2)
    load = {"workload[0].rate": "20/h", "workload[0].stop": "2h", "duration": "24h"}
    scenario = chainsim.load(SMALL, settings | load)
    meter = Meter(scenario)
    build(scenario, meter.recorder).world.run(CLOCK_DAY_US)
    assert priced.report.trades_per_day == 40
    assert sum(priced.traffic["bytes_per_day"]) == pytest.approx(meter.bytes.total(), rel=0.03)


@pytest.mark.parametrize(
    "options",
    [
        *({"years": it} for it in (0, 51, 1.5)),
        *({"market_hours": it} for it in (0, 25, "7h", float("nan"))),
        {"business_days": 366},
        {"trades": 1000, "kind": "repo"},
    ],
)
def test_invalid_horizon_is_refused(options: dict[str, object]) -> None:
    with pytest.raises(chainsim.Refused, match="expected"):
        chainsim.costs(SMALL, **options)
