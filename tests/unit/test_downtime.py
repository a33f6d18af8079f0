"""Time without a quorum and leader failures, against formulas, enumeration and simulation."""

import heapq
import random  # noqa: TID251  # seeded; the reference shares no code with the product
from collections import Counter
from itertools import product
from math import ceil, comb, prod
from statistics import mean, stdev

import pytest

from chainsim.results.figures.downtime import exact
from chainsim.results.figures.downtime.leaders import leader_failures
from chainsim.results.figures.downtime.model import Unit, failure_units_of
from chainsim.results.figures.downtime.yearly import NoQuorum, no_quorum
from scenarios.schema import Validator
from scenarios.tables.reliability_spec import FailureTimes, Reliability

HOUR = 3_600_000_000
YEAR = 8760

Times = dict[tuple[str, str], tuple[int, int]]
"""(kind, name) -> (MTBF, MTTR) in hours."""


def causes(member: Validator) -> list[tuple[str, str]]:
    return [("validator", member.id), ("city", member.city), ("owner", member.owner)]


def has_quorum(members: list[Validator], down: set[tuple[str, str]]) -> bool:
    return sum(down.isdisjoint(causes(member)) for member in members) >= ceil(2 * len(members) / 3)


def network(
    seed: int, n: int, cities: int, owners: int, mtbf: tuple[int, int]
) -> tuple[list[Validator], Times]:
    """Validators with random cities, owners and times; some have no owner."""
    draw = random.Random(seed)
    names = ["", *(f"o{i}" for i in range(owners))]
    members = [
        Validator(id=f"v{i}", city=f"c{draw.randrange(cities)}", owner=draw.choice(names))
        for i in range(n)
    ]
    keys = [key for member in members for key in causes(member) if key[1]]
    return members, {key: (draw.randint(*mtbf), draw.randint(2, 12)) for key in keys}


def units(members: list[Validator], times: Times) -> tuple[Unit, ...]:
    def table(wanted: str) -> dict[str, FailureTimes]:
        return {
            name: FailureTimes(mtbf=mtbf * HOUR, mttr=mttr * HOUR)
            for (kind, name), (mtbf, mttr) in times.items()
            if kind == wanted
        }

    spec = Reliability(validators=table("validator"), cities=table("city"), owners=table("owner"))
    return failure_units_of(members, spec)


def computed(members: list[Validator], times: Times, seed: int = 1) -> NoQuorum:
    return no_quorum([member.id for member in members], units(members, times), seed)


@pytest.mark.parametrize("n", [1, 2, 3, 4, 5, 6, 7, 10, 31, 100])
@pytest.mark.parametrize("kind", ["validator", "city", "owner"])
@pytest.mark.parametrize(("mtbf", "mttr"), [(2160, 4), (10, 10)])
def test_downtime_of_independent_sites_matches_the_binomial_formula(
    n: int, kind: str, mtbf: int, mttr: int
) -> None:
    members = [Validator(id=f"x{i}", city=f"x{i}", owner=f"x{i}") for i in range(n)]
    found = computed(members, {(kind, member.id): (mtbf, mttr) for member in members})
    q, halt = mttr / (mtbf + mttr), n - ceil(2 * n / 3) + 1
    down = [comb(n, k) * q**k * (1 - q) ** (n - k) for k in range(n + 1)]
    assert found.method == "exact"
    assert found.hours_per_year == pytest.approx(YEAR * sum(down[halt:]), rel=1e-9, abs=0)
    outages = down[halt] * halt * YEAR / mttr  # each outage ends with a repair at the threshold
    assert found.outages_per_year == pytest.approx(outages, rel=1e-6, abs=0)


@pytest.mark.parametrize("seed", range(12))
def test_downtime_hours_and_causes_match_an_enumeration_of_all_failure_states(seed: int) -> None:
    members, times = network(seed, n=4 + seed % 4, cities=3, owners=2, mtbf=(20, 400))
    hours: Counter[frozenset[tuple[str, str]]] = Counter()
    for state in product((False, True), repeat=len(times)):
        down = {key for key, is_down in zip(times, state, strict=True) if is_down}
        if not has_quorum(members, down):
            chance = prod(pair[key in down] / sum(pair) for key, pair in times.items())
            hours[frozenset(key for key in down if key[0] != "validator")] += YEAR * chance
    found = computed(members, times)
    assert found.hours_per_year == pytest.approx(sum(hours.values()), rel=1e-9)
    for each, (shared, part) in zip(found.contributors, hours.most_common(10), strict=True):
        assert {("city", c) for c in each.cities} | {("owner", o) for o in each.owners} == shared
        assert each.hours_per_year == pytest.approx(part, rel=1e-9)


def simulate(members: list[Validator], times: Times, years: int) -> list[Counter[str]]:
    """Plays failures and repairs over time; returns each year's hours down, outages and failovers.

    Repair times are uniform, not exponential: the result must depend on their mean only.
    """
    draw = random.Random(7)
    events = [(draw.expovariate(1 / mtbf), key) for key, (mtbf, _) in times.items()]
    events += [(YEAR * year, ("year", "")) for year in range(1, years + 1)]
    heapq.heapify(events)
    down: set[tuple[str, str]] = set()
    rows: list[Counter[str]] = [Counter()]
    before, serving, leader = 0.0, True, 0
    while len(rows) <= years:
        now, key = heapq.heappop(events)
        rows[-1]["hours"] += 0 if serving else now - before
        before = now
        if key[0] == "year":
            rows.append(Counter())
            continue
        down ^= {key}
        mtbf, mttr = times[key]
        wait = draw.uniform(0, 2 * mttr) if key in down else draw.expovariate(1 / mtbf)
        heapq.heappush(events, (now + wait, key))
        served, serving = serving, has_quorum(members, down)
        rows[-1]["outages"] += served and not serving
        if serving and not down.isdisjoint(causes(members[leader])):
            rows[-1]["failovers"] += 1
            while not down.isdisjoint(causes(members[leader])):
                leader = (leader + 1) % len(members)
    return rows[:years]


def assert_agrees(value: float, rows: list[Counter[str]], column: str) -> None:
    """Within four standard errors, which must be small enough to mean something."""
    samples = [row[column] for row in rows]
    error = stdev(samples) / len(samples) ** 0.5
    assert error < 0.03 * value
    assert abs(mean(samples) - value) < 4 * error


@pytest.mark.slow
@pytest.mark.parametrize(
    ("n", "cities", "owners", "mtbf", "years"),
    [
        (7, 3, 2, (200, 900), 150),
        (16, 5, 4, (100, 400), 40),
        pytest.param(100, 10, 25, (50, 150), 8, marks=pytest.mark.acceptance),
    ],
)
def test_shared_failures_agree_with_a_monte_carlo_simulation(
    n: int, cities: int, owners: int, mtbf: tuple[int, int], years: int
) -> None:
    members, times = network(n, n, cities, owners, mtbf)
    found, rows = computed(members, times), simulate(members, times, years)
    assert found.method == "exact"
    assert_agrees(found.hours_per_year, rows, "hours")
    assert_agrees(found.outages_per_year, rows, "outages")


@pytest.mark.slow
def test_estimated_downtime_is_within_twice_its_stated_error_of_the_exact_result(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    members, times = network(3, n=40, cities=9, owners=12, mtbf=(200, 2000))
    right = computed(members, times)
    monkeypatch.setattr(exact, "MAX_STEPS", 0)
    found = computed(members, times)
    assert (right.method, found.method) == ("exact", "estimate")
    assert 0 < found.error_hours < 0.02 * right.hours_per_year
    assert abs(found.hours_per_year - right.hours_per_year) < 2 * found.error_hours
    assert found.outages_per_year == pytest.approx(right.outages_per_year, rel=0.05)


@pytest.mark.slow
def test_failovers_of_a_stable_leader_agree_with_a_monte_carlo_simulation() -> None:
    members = [Validator(id=f"v{i}", city=f"c{i % 4}") for i in range(7)]
    times: Times = {("validator", f"v{i}"): (300 * (i + 1), 1) for i in range(7)}
    times |= {("city", f"c{i}"): (2000, 1) for i in range(4)}
    (only,) = leader_failures([m.id for m in members], units(members, times), 3, rotating=False)
    assert_agrees(only.per_year, simulate(members, times, 200), "failovers")


@pytest.mark.parametrize(
    ("rotating", "per_year"), [(False, {1: 3 / 7, 2: 1 / 7}), (True, {1: 1, 2: 1})]
)
def test_failure_rates_are_grouped_by_how_many_successive_leaders_fail_together(
    rotating: bool, per_year: dict[int, float]
) -> None:
    """City a wraps around the order, b is spread out, and c alone costs the quorum."""
    members = [Validator(id=f"v{i}", city=city) for i, city in enumerate("abccbca")]
    times: Times = {("city", city): (YEAR - 1, 1) for city in "abc"}
    found = leader_failures([m.id for m in members], units(members, times), 3, rotating=rotating)
    assert {each.in_a_row: each.per_year for each in found} == pytest.approx(per_year)
    assert found[1].leader == "v6"
