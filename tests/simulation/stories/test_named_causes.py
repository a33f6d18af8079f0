"""The summary names the cause of a loss, the leader that was replaced, and who was really down."""

import pytest

import chainsim
from tests.unit.cli.printed import brief_words, fits_one_screen

MISSED_AUCTION = """
schema = 6
name = "missed-auction"
duration = 2027-07-07T17:00:00
calendar = { start = 2027-07-06, hours = "09:00-16:00" }
validators = 4
consensus.signatures = "fast"
expect.beside = "undisturbed"
steps = [
  { at = 2027-07-07T13:00:00, sell = "90m LKR BOND", from = "hill", to = "coast", for = "89m LKR" },
  { at = 2027-07-07T14:00:00, sell = "50m LKR BOND", from = "hill", to = "coast", for = "51m LKR" },
  # more steps
]
faults = [{ kind = "crash", node = "hill", at = 2027-07-06T10:00:00, for = "2h" }]
[[workload]]
kind = "auction"
id = "sale"
series = "BOND"
target = "900m LKR"
bids = [
  { dealer = "coast", amount = "500m LKR", price = 99.5 },
  { dealer = "hill", amount = "400m LKR", price = 99.2 },
]
opens = 2027-07-06T09:30:00
first_bid = 2027-07-06T10:30:00
closes = 2027-07-06T11:00:00
allots = 2027-07-06T14:00:00
settles = 2027-07-07T11:00:00
[genesis]
include = "none"
currencies = ["LKR"]
parties = [
  { id = "treasury", role = "ministry" },
  { id = "cbsl", role = "central-bank" },
  { id = "coast", role = "bank", balance = ["1bn LKR"] },
  { id = "hill", role = "bank", balance = ["1bn LKR"] },
]
series = [{ id = "BOND", instrument = "bond", coupon = "10%", maturity_date = 2032-03-01 }]
"""
SLOW_LINKS = """
schema = 6
name = "slow-links"
duration = "2m"
validators = 7
cities = ["dubai", "karachi", "karachi", "karachi", "karachi", "islamabad", "singapore"]
network.latency = "pakistan-gulf"
consensus.signatures = "fast"
steps = [
  { at = "60s", pay = "1m LKR", from = "north", to = "west", wait = false },
  { at = "60200ms", pay = "2m LKR", from = "south", to = "west", wait = false },
  { at = "60400ms", pay = "3m LKR", from = "east", to = "west", wait = false },
  { at = "100s", pay = "4m LKR", from = "east", to = "west", wait = false },
]
faults = [{ kind = "link", node = "city:karachi", latency = "1500ms", at = "30s", for = "1m" }]
[genesis]
include = "none"
currencies = ["LKR"]
parties = [
  { id = "north", role = "bank", city = "karachi", balance = ["100m LKR"] },
  { id = "south", role = "bank", city = "islamabad", balance = ["100m LKR"] },
  { id = "east", role = "bank", city = "karachi", balance = ["100m LKR"] },
  { id = "west", role = "bank", city = "islamabad", balance = ["100m LKR"] },
]
"""
ISOLATED_GATEWAY = """
schema = 6
name = "isolated-gateway"
seed = 3
duration = "1h"
validators = 4
observers = [{ id = "gate" }]
calendar = { start = 2027-03-08, day = "24h", hours = "00:00-12:00" }
consensus.signatures = "fast"
expect.beside = "undisturbed"
faults = [{ kind = "isolate", node = "gate", at = "5m", for = "25m" }]
[[workload]]
kind = "script"
[[workload.steps]]
at = "10m"
from = "alder"
tx = "TRANSFER"
via = "gate"
body = { source = "alder/cash", target = "birch/cash", amount = "1.00 EUR" }
[[workload]]
kind = "transfers"
rate = "12/h"
start = "12m"
stop = "28m"
smallest = "1.00 EUR"
largest = "2.00 EUR"
queue = true
deadline = "30m"
[genesis]
include = "none"
currencies = ["EUR"]
parties = [
  { id = "central", role = "central-bank" },
  { id = "alder", role = "bank", balance = ["100.00 EUR"] },
  { id = "birch", role = "bank", balance = ["100.00 EUR"] },
]
"""
NETWORK = """
schema = 6
name = "network"
validators = 4
duration = "6s"
consensus.signatures = "fast"
workload = [{ kind = "requests", rate = "1/s", start = "0s", stop = "5s" }]
"""


def screen(scenario):
    summary = chainsim.run(scenario).summary
    assert fits_one_screen(summary, None)
    return brief_words(summary)


@pytest.mark.slow
def test_the_opening_names_the_cause_that_different_failures_share():
    text = screen(MISSED_AUCTION)
    assert "(3 of 4 settlements), because hill was absent and missed the auction." in text
    assert "more cause" not in text


@pytest.mark.slow
def test_a_failure_that_happens_anyway_is_not_given_the_cause_of_the_others():
    too_much = '{ at = 2027-07-07T15:00:00, pay = "9bn LKR", from = "coast", to = "hill" },'
    text = screen(MISSED_AUCTION.replace("# more steps", too_much))
    assert "of it because of the faults (because hill was absent and missed the auction)." in text
    # The other cause takes the room of a figure of the network.
    assert "cause with or without the faults, 9.00 billion LKR failed" in text
    assert "more cause" not in text
    assert "finality p50" not in text


@pytest.mark.slow
def test_a_change_of_leader_blames_a_leader_that_was_replaced(tmp_path):
    run = chainsim.run(SLOW_LINKS, out=tmp_path)
    changes = [(change.leader, change.cause) for change in run.chain.blocks.leader_changes]
    assert changes == [("v2", "validators give up on v1"), ("v3", "validators give up on v2")]
    blamed = {node for period in run.summary.service.periods for node in period.reason.nodes}
    assert blamed == {"v0", "v1", "v2"}


@pytest.mark.parametrize("at_s", [0, 3])
@pytest.mark.parametrize("kinds", [("crash", "restart"), ("restart", "crash")])
def test_a_crash_lasts_to_the_end_only_if_its_validator_stays_down(kinds, at_s):
    faults = [{"kind": kind, "node": "v1", "at": f"{at_s}s"} for kind in kinds]
    summary = chainsim.run(NETWORK, settings={"faults": faults}).summary
    assert ("to the end" in brief_words(summary)) == (not summary.nodes[1].up)


@pytest.mark.parametrize(("restart_s", "until_us"), [(4, 4_000_000), (1, None)])
def test_a_loss_of_power_ends_with_a_restart_that_follows_it(restart_s, until_us):
    faults = [
        {"kind": "power-loss", "node": "v1", "at": "1s"},
        {"kind": "restart", "node": "v1", "at": f"{restart_s}s"},
    ]
    summary = chainsim.run(NETWORK, settings={"faults": faults}).summary
    assert summary.faults[0].until_us == until_us
    assert summary.nodes[1].up == (until_us is not None)


@pytest.mark.slow
def test_a_payment_behind_an_unanswered_step_of_its_party_has_the_cause_of_that_step():
    # With this seed, birch first goes on without alder's step. Alder's next payment is then held
    # for its client, and not for that step.
    setbacks = chainsim.run(ISOLATED_GATEWAY).summary.money.setbacks
    assert sum(setback.count for setback in setbacks) == 2
    [cause] = {setback.cause for setback in setbacks}
    assert cause is not None
