"""Real processes execute verbs, also when their leader is killed."""

import chainsim
from chainsim.processes.local.feasibility import possible
from chainsim.processes.local.run import started
from chainsim.runs.recorded import summarise
from chainsim.trace.recorder import Recorder
from scenarios.loader import load_text
from tests.simulation.membership.governed_market import MARKET
from tests.simulation.steps.verb_market import market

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


def test_verbs_complete_and_clean_up_after_their_leader_is_killed():
    scenario = chainsim.load(market(SCENARIO))
    with started(scenario, Recorder()) as run:
        result = run.finish()
    summary = summarise(scenario, result, 0)
    assert [line for line in summary.expectations if not line.ok] == []
    types = [receipt.type for block in result.chain for receipt in block.receipts]
    assert (types.count("AUCTION_OPEN"), types.count("DVP_CANCEL")) == (1, 1)
    assert summary.view_changes


def test_a_stranger_is_onboarded_admitted_and_pays():
    steps = """steps = [
      { onboard = "east", as = "bank" },
      { pay = "2.00 USD", from = "bank", to = "east" },
      { admit = "east" },
      { pay = "1.00 USD", from = "east", to = "bank" },
    ]"""
    with started(possible(load_text(steps + MARKET), skip_faults=False), Recorder()) as run:
        result = run.finish()
        committee = run.world.committee()
    assert result.exit_code == 0
    assert committee is not None
    assert committee.ids[-1] == "east"
