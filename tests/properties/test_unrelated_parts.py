"""Under schema 6, no part of a file changes the meaning of an unrelated one, and stopping early
changes no result."""

from copy import deepcopy
from datetime import date

import pytest

import chainsim
from scenarios.plan.submissions import plan_of
from scenarios.plan.timetable import timetable_of
from scenarios.support.rng import Stream
from tests.cases import sized

pytestmark = pytest.mark.slow

BANKS = ("ash", "elm", "oak")
REGISTER = {"file": "holders.csv", "text": "Holder,Custodian,Asset,Amount\nfund,ash,USD,700.00"}
SAME_FIGURES = (
    "virtual_time", "uptime_ppm", "availability_ppm", "time_down", "longest_recovery",
    "final_by_value_date_ppm", "obligations_unpaid", "value_unsettled", "mean_delay", "throughput",
)  # fmt: skip


def generated(seed):
    """A hand-written market with an outage. It leaves out a random part of its calendar."""
    draw = Stream(seed, "unrelated parts")
    calendar = {"start": date(2027, 3, 1)} | draw.pick(({}, {}, {"day": "24h"}, {"day": "40s"}))
    has_clock_times = calendar.get("day") != "40s" and draw.below(2)

    def time(second):
        return f"9:{second // 60:02d}:{second % 60:02d}" if has_clock_times else f"{second}s"

    if has_clock_times and draw.below(2):
        calendar["hours"] = "09:00-17:00"
    steps = []
    for second in sorted(draw.between(3, 50) for _ in range(draw.between(1, 5))):
        giver, taker = draw.sample(BANKS, 2)
        verbs = (
            {"pay": f"{draw.between(1, 9)},000 USD", "from": giver, "to": taker},
            {"issue": "1,000 USD NOTE", "to": taker, "price": "99%"},
            {"issue": "1 kg GOLD", "to": taker},
            {"sell": "100 USD NOTE", "from": giver, "to": taker, "for": "99 USD"},
        )
        steps.append(draw.pick(verbs) | {"at": time(second), "expect_code": "any"})
    outage = {"kind": "crash", "nodes": ["v2", "v3"], "at": time(draw.between(2, 60))}
    parties = [{"id": bank, "role": "bank", "balance": ["50,000 USD"]} for bank in BANKS]
    roles = {"treasury": "ministry", "reserve": "central-bank", "vault": "vault"}
    parties += [{"id": id_, "role": role} for id_, role in roles.items()]
    # Nobody pays this note's redemption, which falls due after the last step if days are short.
    note = {"id": "NOTE", "instrument": "bill", "maturity_date": date(2027, 3, 3)}
    gold = {"id": "GOLD", "instrument": "commodity", "metal": "gold"}
    return {
        "schema": 6,
        "name": "generated",
        "seed": seed,
        "validators": 4,
        "duration": time(draw.pick((100, 150))),
        "calendar": calendar,
        "consensus": {"signatures": "fast", "protocol": draw.pick(("pbft", "qbft", "raft"))},
        "genesis": {
            "include": "none",
            "currencies": ["USD"],
            "parties": parties,
            "series": [note, gold],
        },
        "steps": steps,
        "faults": [outage | draw.pick(({"for": "3s"}, {"for": "15s"}, {"for": "15s"}, {}))],
        "expect": {"liveness": "ignore"},
    }


def with_unrelated_parts(market):
    """Yield copies of a market with a further workload, party, data file or calendar field."""
    for workload in ({"kind": "requests"}, {"kind": "transfers", "largest": "2 USD"}):
        load = {"rate": "1/s", "start": "1s", "stop": "3s"}
        if workload["kind"] == "transfers":
            load["smallest"] = "1 USD"
        yield market | {"workload": [workload | load]}
    yield market | {"workload": [{"kind": "days"}]}
    party = deepcopy(market)
    party["genesis"]["parties"].append({"id": "saver", "role": "investor", "custodian": "ash"})
    yield party
    account = {"id": "ash/spare", "owner": "ash"}
    for part in ({"balances": REGISTER}, {"accounts": [account]}):
        yield market | {"genesis": market["genesis"] | part}
    for field in ({"held_up_after": "1m"}, {"hours": "00:00-24:00"}):
        yield market | {"calendar": field | market["calendar"]}


def timing(market):
    """The length of a day, and when the run ends and its verbs and faults happen."""
    scenario = chainsim.load(market)
    days = timetable_of(scenario)
    verbs = [(step.type, step.at_us) for step in plan_of(scenario) if step.verb]
    moments = [days.moment_at(at_us) for _, at_us in verbs]
    return scenario.calendar.day, scenario.duration, scenario.faults, verbs, moments


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("seed", sized(range(2), range(300)))
def test_an_unrelated_part_changes_neither_the_day_nor_the_times_of_steps(seed):
    market = generated(seed)
    expected = timing(market)
    for longer in with_unrelated_parts(market):
        assert timing(longer) == expected, longer


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("seed", sized(range(2), range(200)))
def test_stopping_early_changes_neither_uptime_nor_settlements(seed):
    market = generated(seed)
    early, whole = (chainsim.run(market | {"stop_early": stop}).summary for stop in (True, False))
    assert early.virtual_time_us == early.service.length_us == chainsim.load(market).duration
    for name in SAME_FIGURES:
        assert early.figures.get(name) == whole.figures.get(name), name
    assert early.service.periods == whole.service.periods
    assert early.settlement == whole.settlement
    assert early.money == whole.money
