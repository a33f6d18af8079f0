"""Figures and verdicts of runs in which the network is idle or slow, or a step waits for cash."""

import pytest

from chainsim.runs.build import build
from scenarios.loader import resolved_toml
from tests.options import load, load_text

pytestmark = pytest.mark.slow

SECOND_US = 1_000_000
NETWORK = 'schema = 6\nname = "idle"\nduration = "30s"\nconsensus.signatures = "fast"\n'
DISPLACED_SALE = """
schema = 6
extends = "sandbox"
workload = []
steps = [
  { at = "5s", sell = "1000 USD BOND", from = "bank-b", to = "bank-a", for = "900,000 USD" },
  { at = "6s", pay = "1m USD", from = "bank-a", to = "exchange-a" },
]
faults = ["crash node=bank-b at=4s for=35s"]
"""


def test_settlement_that_is_held_for_a_refused_step_counts_as_a_wait_but_not_in_finality():
    figures = build(load_text(DISPLACED_SALE)).run().measures.figures
    assert figures["transactions_held"].value == 1
    assert (figures["finality_max"].at_least, figures["longest_wait"].at_least) == (False, True)
    assert figures["finality_max"].value < SECOND_US


def test_outage_without_a_quorum_lasts_until_an_idle_raft_network_has_elected_its_leader():
    text = f"""{NETWORK}validators = 3
consensus.protocol = "raft"
workload = [{{ kind = "requests", rate = "1/s", start = "1s", stop = "4s" }}]
faults = ["crash nodes=v0,v1,v2 at=10s for=5s"]
"""
    result = build(load_text(text)).run()
    (outage,) = result.service.outages()
    assert [period.state for period in outage.periods] == ["no-quorum", "changing-leader"]
    assert outage.until_us == result.measures.history.leads[-1].at_us > 15 * SECOND_US


def test_added_fault_leaves_a_network_with_slow_blocks_the_time_to_finish_its_steps():
    slow = ("consensus.block_interval=10s", "consensus.signatures=fast", "workload[0].stop=5s")
    result = build(load("programme", (*slow, "--fault=crash node=primary at=20s"))).run()
    assert (result.exit_code, result.transactions.open) == (0, 0)


@pytest.mark.parametrize(("stated", "code"), [("", 0), ('expect.liveness = "recovers"', 1)])
def test_liveness_without_a_verdict_fails_only_if_the_file_states_it(stated, code):
    scenario = load_text(f"{NETWORK}validators = 4\n{stated}")
    saved = load_text(resolved_toml(scenario))
    assert [build(each).run().exit_code for each in (scenario, saved)] == [code, code]


def test_limits_on_the_delays_of_obligations_fail_while_a_planned_trade_still_waits():
    sale = 'sell = "1000 USD BOND", from = "bank-b", to = "bank-a", for = "900 USD"'
    text = f"""schema = 6
extends = "sandbox"
workload = []
steps = [{{ at = "2s", {sale} }}, {{ at = "20s", {sale} }}]
faults = ["crash node=bank-a at=19s"]
expect.metric = ["obligation_delay_max < 2s", "obligations delayed == 0"]
"""
    lines = build(load_text(text)).run().expectations
    assert [line.ok for line in lines if line.subject == "metric"] == [False, False]
