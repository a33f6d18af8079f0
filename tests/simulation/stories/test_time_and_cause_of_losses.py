"""The short summary says when a loss was planned, and why it happened."""

import pytest

import chainsim
from tests.unit.cli.printed import brief_words, told

pytestmark = pytest.mark.slow

MARKET = {
    "schema": 6,
    "name": "two-losses",
    "duration": "43h",
    "validators": 4,
    "consensus": {"signatures": "fast"},
    "calendar": {"start": "2027-03-08", "hours": "08:00-16:00"},
    "expect": {"beside": "undisturbed"},
    "workload": [{"kind": "days"}],
    "faults": ["crash nodes=v1,v2 at=15:20 for=70m"],
    "steps": [{"at": "15:30", "pay": "6m KES", "from": "acacia", "to": "baobab"}],
    "genesis": {
        "include": "none",
        "currencies": ["KES"],
        "parties": [
            {"id": "treasury", "role": "ministry", "balance": ["50m KES"]},
            {"id": "cbk", "role": "central-bank"},
            {"id": "acacia", "role": "bank", "balance": ["30m KES", "9m KES BOND"]},
            {"id": "baobab", "role": "bank"},
        ],
        "series": [
            {
                "id": "BOND",
                "instrument": "bond",
                "coupon": "8%",
                "issue_date": "2026-03-09",
                "maturity_date": "2031-03-09",
            }
        ],
    },
}


def test_each_of_two_losses_has_its_time_and_one_cause():
    run = chainsim.run(MARKET)
    short = brief_words(run.summary, run.scenario)
    assert "due to the faults; planned for 8 Mar 15:30" in short
    assert "but not because of the faults; due on 2027-03-09" in short
    assert "cause with or without the faults, 360,000.00 KES missed its deadline" in short
    everything = told(run.summary, run.scenario)
    assert everything.count("because the network was out") == 1
    assert everything.count("the scenario has no step that pays this") == 1


@pytest.mark.parametrize("expect", [{}, {"beside": "undisturbed"}], ids=["alone", "compared"])
def test_a_coupon_that_waits_for_its_day_to_open_names_the_central_bank(expect):
    changes = {
        "duration": "60h",
        "expect": expect,
        "workload": [{"kind": "days"}, {"kind": "coupons"}],
        "faults": ["crash node=cbk at=23h for=34h"],
    }
    run = chainsim.run(MARKET | changes)
    everything = told(run.summary, run.scenario)
    assert "because the central bank was absent" in everything
    assert "the network was out" not in everything


def test_a_full_screen_leaves_out_the_finality_before_a_loss():
    # Steps that fail, and faults of their own, take the lines that the losses need.
    unfunded = [
        {"at": f"0{hour}:00", "pay": "1m KES", "from": "baobab", "to": "acacia"} for hour in (8, 9)
    ]
    crashes = [f"crash node=v{node} at=1{node}:00 for={node + 1}m" for node in range(2)]
    steps, faults = unfunded + MARKET["steps"], crashes + MARKET["faults"]
    run = chainsim.run(MARKET | {"steps": steps, "faults": faults})
    short = brief_words(run.summary, run.scenario)
    assert " late 6.00 million KES (1 settlement)" in short
    assert " failed 2.36 million KES (3 settlements)" in short
    assert " finality " not in short
