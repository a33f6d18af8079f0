"""The workload ``prices``, which must do what the equivalent steps with ``fix`` do."""

from collections import Counter
from datetime import date, timedelta
from decimal import Decimal

import pytest

import chainsim
from chainsim.api.loading import load
from chainsim.support.exit_codes import Refused
from nodes.ledger import transactions as tx
from scenarios.loader import load_text, resolved_toml
from scenarios.loading.cross_field_rules.planned_issues import outline
from scenarios.plan.context import cheap_context
from scenarios.plan.order import body_of
from scenarios.plan.submissions import plan_of
from scenarios.support.rng import Stream
from scenarios.verbs.planner import Planner
from scenarios.workload.prices import Prices
from tests.cases import sized
from tests.simulation.steps.quoted_market import DAILY_GOLD, DAYS, fix, issue, market, sale

FIRST_DAY = date(2027, 3, 1)
BUSINESS_DAYS = [FIRST_DAY + timedelta(days) for days in (0, 1, 2, 3, 4, 7, 8)]
DAY_S = 20
MOVES = {"2020-03-02": 50, "2020-03-03": 55, "2020-03-04": 55, "2020-03-07": 45, "2020-03-31": 1}


def prices(series: str, values: dict = MOVES, **fields) -> dict:
    return {"kind": "prices", "series": series, "values": values, "from": date(2020, 3, 2)} | fields


def fixings(*workload: dict) -> list[tuple[int, str]]:
    """The number of the day and the text of each planned ``fix``."""
    plan = plan_of(load(market(workload=workload)))
    return [(step.at_us // (DAY_S * 10**6), str(step.verb.spec)) for step in plan if step.verb]


def test_a_value_is_fixed_on_the_first_business_day_after_each_change():
    expected = [(0, "fix GOLD price 50"), (1, "fix GOLD price 55"), (5, "fix GOLD price 45")]
    assert fixings(prices("GOLD")) == expected


@pytest.mark.parametrize("start", [date(2020, 3, 2) + timedelta(days) for days in range(7)])
def test_no_published_price_is_lost_to_the_runs_weekend(start):
    days = [date(2020, 3, 2) + timedelta(days) for days in range(21)]
    values = {str(day): day.day for day in days if day.weekday() < 5}
    first = max(day for day in values if day <= str(start))
    expected = [f"fix GOLD price {value}" for day, value in values.items() if day >= first]
    planned = fixings(prices("GOLD", values, **{"from": start}))
    assert [text for _, text in planned] == expected[: len(BUSINESS_DAYS)]


def test_a_change_that_the_ledger_would_round_away_is_not_sent():
    values = {"2020-03-02": Decimal("99.515625"), "2020-03-03": Decimal("99.51561")}
    assert fixings(prices("BOND", values)) == [(0, "fix BOND price 99.5156")]


@pytest.mark.parametrize(
    ("series", "as_", "expected"),
    [
        ("GOLD", "price", ["price 2000", "price 2200", "price 1800"]),
        ("BOND", "yield", ["yield 10%", "yield 15%", "yield 5%"]),
        ("EUR", "per_usd", ["per_usd 280", "per_usd 308", "per_usd 252"]),
        ("EUR", "inverse", ["per_usd 280", "per_usd 254.545455", "per_usd 311.111111"]),
    ],
)
def test_relative_values_start_from_the_scenarios_own(series, as_, expected):
    planned = fixings(DAYS, prices(series, relative=True, **{"as": as_}))
    assert [text for _, text in planned] == [f"fix {series} {quote}" for quote in expected]


def test_a_plan_handles_each_fixing_once_however_many_series_are_replayed(monkeypatch):
    rates = prices("EUR", **{"as": "per_usd"})
    scenario = load(market(workload=(DAYS, prices("GOLD"), prices("BOND"), rates)))
    handled = []

    def counted(method):
        def call(planner, verb, *others):
            handled.append(verb)
            return method(planner, verb, *others)

        return call

    monkeypatch.setattr(Planner, "plan", counted(Planner.plan))
    monkeypatch.setattr(Planner, "note_fixing", counted(Planner.note_fixing))
    planned = [step.verb.spec for step in plan_of(scenario) if step.verb]
    assert {verb.fix for verb in planned} == {"GOLD", "BOND", "EUR"}
    assert Counter(handled) == Counter(planned)


@pytest.mark.parametrize(
    ("types", "count"),
    [(("PRICE_FIX",), 3), (("FX_", "CLAIM_ADD"), 3), (("CLAIM_ADD",), 0)],
)
def test_an_outline_plans_the_prices_only_if_it_is_asked_for_fixings(types, count):
    rates = prices("EUR", **{"as": "per_usd"})
    context = cheap_context(load(market(workload=(prices("GOLD"), rates))))
    indexes = [index for index, _ in outline(context, types)]
    assert sum(isinstance(context.workloads[index], Prices) for index in indexes) == count
    assert bool(context.fixing_plans) == bool(count)


def test_debt_is_not_fixed_from_its_maturity_on():
    document = market(workload=(prices("BILL"),))
    document["genesis"]["series"][1]["maturity_date"] = BUSINESS_DAYS[5]
    assert sum(step.type == "PRICE_FIX" for step in plan_of(load(document))) == 2


@pytest.mark.parametrize(
    ("workload", "message"),
    [
        (prices("GOLD", **{"from": date(2020, 3, 1)}), "but not 2020-03-01; choose a date"),
        ({"kind": "prices", "series": "GOLD", "values": MOVES}, "add from = 2020-03-02"),
        (prices("GOLD", MOVES | {"2020-03-03": -37}), "has -37 on 2020-03-03"),
        (prices("BOND", {"2020-03-02": 5000}), "`fix BOND price 5000` for 2020-03-02: expected"),
        (prices("EUR"), 'expected "per_usd" or "inverse" for EUR'),
        ({"kind": "prices", "series": "GOLD"}, "name the data file"),
    ],
)
def test_values_that_cannot_be_replayed_are_refused_with_the_remedy(workload, message):
    with pytest.raises(Refused, match=message):
        load(market(workload=(workload,)))


@pytest.mark.parametrize("step", [{"file": "a.csv"}, {"price": "a.csv"}, {"fix": "a.csv"}])
def test_a_fix_with_a_file_names_the_workload(step):
    with pytest.raises(Refused, match='kind = "prices"'):
        load(market(fix("1s", "GOLD", **step)))


@pytest.mark.parametrize("price", ["gold.csv", {"file": "gold.csv"}])
def test_a_file_as_the_price_of_a_series_names_the_workload(price):
    with pytest.raises(Refused, match='kind = "prices"'):
        load(market(series=[{"id": "GOLD", "instrument": "commodity", "price": price}]))


def test_a_saved_scenario_needs_no_file_and_says_that_the_values_end_early(tmp_path):
    (file := tmp_path / "gold.csv").write_text("Date,USD\n2027-03-01,1600.5\n2027-03-02,1650.25")
    scenario = load(market(workload=({"kind": "prices", "series": "GOLD", "file": str(file)},)))
    file.unlink()
    warnings = []
    assert load_text(resolved_toml(scenario), report=warnings.append) == scenario
    (warning,) = warnings
    assert warning == (
        "gold.csv ends on 2027-03-02, but the run reaches 2027-03-09, so GOLD keeps its last value "
        "from then on"
    )


def drawn_series(draw: Stream, lowest: int, highest: int) -> dict[int, Decimal]:
    """Values with six decimals, by the number of days after the first; some days have none."""
    days = [0, *(day for day in range(1, 8) if draw.between(0, 2)), 8]
    return {day: Decimal(draw.between(lowest * 10**6, highest * 10**6)).scaleb(-6) for day in days}


def equivalent_steps(series: str, field: str, values: dict[int, Decimal], unit: str) -> list[dict]:
    steps, previous = [], None
    for number, day in enumerate(BUSINESS_DAYS):
        value = values[max(known for known in values if known <= (day - FIRST_DAY).days)]
        if value != previous:
            steps.append(
                fix(f"{number * DAY_S}s", series, **{field: f"{value}{unit}" if unit else value})
            )
        previous = value
    return steps


@pytest.mark.parametrize("seed", range(sized(2, 20)))
def test_files_give_the_prices_and_balances_of_the_equivalent_steps(tmp_path, seed):
    draw = Stream(seed, "price series")
    currencies = ["EUR", "USD"] if seed % 2 else ["USD", "EUR"]
    start = date(2020, 1, 6) + timedelta(weeks=draw.between(0, 60))
    quotes = [
        ("EUR", "per_usd", drawn_series(draw, 1, 3), ""),
        ("GOLD", "price", drawn_series(draw, 1500, 2500), " USD"),
        ("BOND", "yield", drawn_series(draw, 2, 15), ""),
        ("BILL", "price", drawn_series(draw, 95, 99), ""),
    ]
    files, steps = [], []
    for series, field, values, unit in quotes:
        rows = [f"{start + timedelta(day)},{value}" for day, value in values.items()]
        (file := tmp_path / f"{series}.csv").write_text("\n".join(["Date,USD", *reversed(rows)]))
        files.append(
            {"kind": "prices", "series": series, "file": str(file), "as": field, "from": start}
        )
        steps += equivalent_steps(series, field, values, unit)
    assets = ("GOLD", "BOND", "BILL")
    business = [issue(f"{5 + number}s", series) for number, series in enumerate(assets)]
    for series in assets:
        business.append(sale(f"{draw.between(1, 6) * DAY_S + draw.between(3, 15)}s", series))
    others = (DAYS, DAILY_GOLD) if draw.between(0, 1) else (DAYS,)

    def outcome(document: dict) -> tuple:
        for party in document["genesis"]["parties"][3:]:
            party["balance"] = ["50m USD", "50m EUR"]
        for series in document["genesis"]["series"][1:]:
            series["currency"] = "USD"
        run = chainsim.run(document)
        assert run.ok
        prices = [
            body
            for body in map(body_of, plan_of(load(document)))
            if isinstance(body, tx.PriceFixing | tx.FxFixing)
        ]
        return sorted(map(repr, prices)), list(run.balances)

    from_files = outcome(market(*business, workload=(*others, *files), currencies=currencies))
    assert from_files == outcome(market(*business, *steps, workload=others, currencies=currencies))
