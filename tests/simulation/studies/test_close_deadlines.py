"""A validator's outage runs in full if the wait for a new leader could miss a deadline."""

import pytest

import chainsim
from chainsim.studies.stress.screening.rows import screen_tasks
from tests.cases import sized

pytestmark = pytest.mark.slow


def market(seconds_left, protocol="qbft", *, steps=(), series=(), **fault):
    """Four payments from 09:10 to 09:40, each due ``seconds_left`` after it is sent."""
    rows = [
        {"time": f"09:{n}0:00", "deadline": f"09:{n}0:{seconds_left:02}", "amount": f"{n}000 EUR"}
        | {"from": "a", "to": "b"}
        for n in range(1, 5)
    ]
    banks = [{"id": id_, "role": "bank", "balance": ["1m EUR"]} for id_ in "ab"]
    return chainsim.load(
        {
            "duration": "12h",
            "calendar": {"start": "2027-03-15", "hours": "09:00-11:00"},
            "consensus": {"protocol": protocol, "signatures": "fast"},
            "workload": [{"kind": "log", "queue": True, "rows": rows}],
            "genesis": {
                "include": "none",
                "currencies": ["EUR"],
                "parties": [
                    {"id": "cb", "role": "central-bank"},
                    {"id": "mof", "role": "ministry"},
                    *banks,
                ],
                "series": series,
            },
            "steps": steps,
            "faults": [{"kind": "crash", "for": "15m"} | fault] * bool(fault),
        }
    )


@pytest.mark.parametrize(
    ("seconds_left", "node", "at", "is_screened"),
    [
        (1, "v1", "09:05", False),
        (1, "v1", "08:50", True),
        (1, "v1", "09:45", True),
        (1, "b", "09:05", True),
        (30, "v1", "09:05", True),
    ],
)
def test_only_a_validators_outage_around_a_close_deadline_is_not_screened(
    seconds_left, node, at, is_screened
):
    rows = screen_tasks({0: (market(seconds_left, node=node, at=at), ())})
    assert bool(rows) == is_screened


def test_leaders_that_are_down_in_a_row_need_more_slack():
    def is_screened(*nodes):
        scenario = chainsim.load(
            market(10, nodes=["v0"], at="09:05"), {"validators": 7, "faults[0].nodes": list(nodes)}
        )
        return bool(screen_tasks({0: (scenario, ())}))

    assert is_screened("v1", "v4")
    assert not is_screened("v6", "v0")


@pytest.mark.parametrize("protocol", ["qbft", *sized([], ["pbft", "raft"])])
def test_screened_test_finds_the_failures_of_a_full_one(protocol, tmp_path):
    def failed(*, full):
        test = chainsim.stress(
            market(1, protocol), targets=["validator"], full=full, jobs=1, out=tmp_path / str(full)
        )
        worst = {}
        for row in test.rows:
            target = row.point[0]
            worst[target] = max(worst.get(target, 0), row.money.amount("EUR", "value_failed") or 0)
        return worst

    in_full = failed(full=True)
    assert failed(full=False) == in_full
    assert any(in_full.values()) or protocol == "raft"


@pytest.mark.parametrize(("closes_at", "is_screened"), [("601s", False), ("700s", True)])
def test_last_minute_bid_has_a_close_deadline_too(closes_at, is_screened):
    bond = {"id": "B", "instrument": "bond", "coupon": "5%", "maturity_date": "2030-03-15"}
    opening = {"id": "x", "series": "B", "target": "1000 EUR", "closes_at": closes_at}
    bid = {"auction": "x", "reference": 1, "amount": "1000 EUR", "price": 99}
    bid |= {"cash_account": "a/cash", "securities_account": "a/cash"}
    steps = [
        {"at": "100s", "from": "cb", "tx": "AUCTION_OPEN", "body": opening},
        {"at": "600s", "from": "a", "tx": "BID", "body": bid},
    ]
    scenario = market(30, node="v1", at="500s", steps=steps, series=[bond])
    assert bool(screen_tasks({0: (scenario, ())})) == is_screened
