"""Clients that are idle during a ``configure`` follow it with their next request."""

import pytest

from chainsim.runs.build import build
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Final
from scenarios.loader import load_text

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("protocol", ["pbft", "qbft"])]
SECOND_US = 1_000_000

MARKET = """
schema = 6
name = "announced"
duration = "400s"
validators = [{ id = "a" }, { id = "b" }, { id = "c" }, { id = "d" }]
consensus = { signatures = "fast", request_timeout = "30s", view_change_timeout = "30s" }
genesis.include = "none"
genesis.currencies = ["USD"]
genesis.parties = [
  { id = "ministry", role = "ministry" },
  { id = "central-bank", role = "central-bank" },
  { id = "regulator", role = "licensor" },
  { id = "b", role = "bank", balance = ["100 USD"] },
  { id = "north", role = "bank", balance = ["100 USD"] },
]
"""
QUICKER = '{ at = "10s", configure = { request_timeout = "1s", view_change_timeout = "1s" } }'


def last_wait_us(protocol, steps, payer, crashed, *settings):
    """The time that a payment takes, long after the ``steps`` and the crash of a validator."""
    text = f"""{MARKET}
    faults = ["crash node={crashed} at=200s"]
    steps = [{steps}, {{ at = "300s", pay = "1 USD", from = "{payer}", to = "ministry" }}]
    """
    recorder, finals = Recorder(), []
    recorder.subscribe(Final, finals.append)
    scenario = load_text(text, overrides=[f"consensus.protocol={protocol}", *settings])
    assert build(scenario, recorder).run().ok
    assert finals[-1].at_us > 300 * SECOND_US
    return finals[-1].latency_us


@pytest.mark.diagonal
@pytest.mark.parametrize("payer", ["north", "b"])
@pytest.mark.parametrize("earlier", ["", '{ at = "1s", admit = "e" }, '])
def test_an_idle_client_uses_the_new_timeout(protocol, payer, earlier):
    assert last_wait_us(protocol, earlier + QUICKER, payer, "a") < 4 * SECOND_US


def test_an_idle_client_sends_to_the_new_leader(protocol):
    steps = '{ at = "10s", configure = { leaders = ["c", "d"] } }'
    assert last_wait_us(protocol, steps, "north", "a") < SECOND_US


def test_an_idle_client_leaves_a_dead_entry_node_after_the_new_timeout(protocol):
    assert last_wait_us(protocol, QUICKER, "north", "c", 'clients.via=["c", "d"]') < 4 * SECOND_US


def test_a_client_that_joins_after_the_change_is_told_too(protocol):
    steps = f"""{QUICKER},
    {{ at = "100s", onboard = "late", as = "bank" }},
    {{ at = "150s", pay = "5 USD", from = "north", to = "late" }}"""
    assert last_wait_us(protocol, steps, "late", "a") < 4 * SECOND_US
