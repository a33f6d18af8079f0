"""Real processes execute verbs, also when their leader is killed."""

import pytest

import chainsim
from chainsim.processes.local.feasibility import possible
from chainsim.processes.local.run import started
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.simulation.dispatch import candidates
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed
from nodes.client import KEY_REPLACED
from scenarios.loader import load_text
from tests.simulation.membership.governed_market import MARKET
from tests.simulation.steps import replaced_key
from tests.simulation.steps.verb_market import market

pytestmark = pytest.mark.slow

TWO_SEATS = 'validators=["ministry", "cb"]'
"""Each validator is a process, whose start takes most of a test's time."""
SCENARIO = """
duration = "120s"
consensus = { request_timeout = "500ms", view_change_timeout = "1s" }
faults = [{ kind = "crash", node = "primary", at = "1700ms" }]
steps = [
  { issue = "100 USD BOND", to = "north", reference = "a" },
  { issue = "100 USD BOND", to = "north", reference = "a" },
  { sell = "60 USD BOND", from = "north", to = "west", for = "1001 USD", expect_code = "E_FUNDS" },
  { sell = "60 USD BOND", from = "north", to = "west", for = "1000 USD" },
]
expect.balance = [
  { account = "north/cash", amount = "40 USD BOND" },
  { account = "west/cash", amount = "60 USD BOND" },
]
"""


def test_a_move_takes_what_is_free_and_lists_what_is_frozen():
    steps = """duration = "60s"
    validators = 1
    steps = [
      { onboard = "joe", by = "bourse" },
      { pay = "5 USD", from = "north", to = "joe" },
      { freeze = "joe/cash" },
      { move = "bourse", to = "west", expect_code = "E_FROZEN" },
      { pay = "1000 USD", from = "ida", to = "north" },
    ]"""
    scenario = possible(chainsim.load(market(steps)), skip_faults=False)
    with started(scenario, Recorder()) as run:
        result = run.finish()
    lines = summarise(scenario, result, 0).expectations
    assert [line for line in lines if not line.ok] == []
    assert any("left behind: 5.00 USD frozen in joe/cash" in line.got for line in lines)


def test_verbs_complete_and_clean_up_after_their_leader_is_killed():
    scenario = chainsim.load(market(SCENARIO))
    with started(scenario, Recorder()) as run:
        result = run.finish()
    summary = summarise(scenario, result, 0)
    assert [line for line in summary.expectations if not line.ok] == []
    types = [receipt.type for block in result.chain for receipt in block.receipts]
    assert (types.count("OFFER_OPEN"), types.count("DVP_CANCEL")) == (1, 1)
    assert summary.view_changes


def test_a_stranger_is_onboarded_admitted_and_pays():
    steps = """steps = [
      { onboard = "east", as = "bank" },
      { pay = "2.00 USD", from = "bank", to = "east" },
      { admit = "east" },
      { pay = "1.00 USD", from = "east", to = "bank" },
    ]"""
    recorder, executed = Recorder(), []
    recorder.subscribe(Executed, executed.append)
    with started(
        possible(load_text(steps + MARKET, overrides=[TWO_SEATS]), skip_faults=False), recorder
    ) as run:
        result = run.finish()
        committee = run.world.committee()
    assert result.exit_code == 0
    assert committee is not None
    assert committee.ids[-1] == "east"
    receipts = (receipt for block in result.chain for receipt in block.receipts)
    vote = next(it.height for it in receipts if it.type == "VALIDATOR_UPDATE")
    voted_us = min(it.at_us for it in executed if it.sequence == vote)
    assert any(it.node == "east" and it.at_us < voted_us for it in executed)


def test_a_candidate_that_is_not_current_in_time_gets_no_seat_and_no_later_block(monkeypatch):
    # The node stays connected, so only the loss of its access can keep blocks from it.
    monkeypatch.setattr(candidates.Candidates, "on_followed", lambda *_: False)
    monkeypatch.setattr(candidates, "CATCH_UP_US", 1_500_000)
    # The payments name the candidate, so they wait until its admission has failed.
    steps = """steps = [
      { admit = "bank", expect_code = "E_DEADLINE" },
      { pay = "1.00 USD", from = "north", to = "bank" },
      { at = "5s", pay = "2.00 USD", from = "north", to = "bank", wait = true },
    ]"""
    with started(
        possible(load_text(steps + MARKET, overrides=[TWO_SEATS]), skip_faults=False), Recorder()
    ) as run:
        result = run.finish()
    assert result.exit_code == 0
    receipts = [receipt for block in result.chain for receipt in block.receipts]
    assert "VALIDATOR_UPDATE" not in {it.type for it in receipts}
    paid = [it.height for it in receipts if it.type == "TRANSFER"]
    assert result.end.nodes["bank"].executed < paid[0]
    assert result.end.at_us < 90_000_000, "the run waited for the node"


def test_a_real_client_gives_up_a_request_under_its_replaced_key():
    steps = replaced_key.recovery(), replaced_key.payment("4s")
    text = replaced_key.market(*steps, more="validators = 1")
    with started(possible(load_text(text), skip_faults=False), Recorder()) as run:
        result = run.finish()
    failed = [line.step.code for line in result.expectations if line.step and not line.ok]
    assert (result.ended, failed) == ("settled", [KEY_REPLACED])
