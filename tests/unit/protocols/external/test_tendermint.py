"""The Tendermint example raises no false alarm; ``test_counterexamples.py`` has its bugs."""

import shlex
import sys
from collections.abc import Iterator

import pytest

from chainsim.examples import tendermint
from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep.outcome import Outcome, run_scenario
from chainsim.explore.sweep.strategies import drawn
from chainsim.results.history.receipts import receipts_of
from chainsim.results.history.request_log import count_refusals
from chainsim.runs.build import build
from chainsim.users_protocols.external import commands, setting
from scenarios.loader import load, load_text
from tests.cases import sized


@pytest.fixture(autouse=True)
def _no_permission() -> Iterator[None]:
    yield
    commands.revoke()


def command() -> str:
    return shlex.join([sys.executable, "-S", tendermint.__file__])


def sweep(strategy: str, seeds: int) -> Iterator[Outcome]:
    base = load("explore-twins", overrides=[setting(command())])
    return (run_scenario(drawn(base, strategy, model_of(base), seed)) for seed in range(seeds))


@pytest.mark.slow
@pytest.mark.parametrize("strategy", sized(["twins"], ["twins", "swarm"]))
def test_sweep_of_correct_tendermint_finds_nothing(strategy: str) -> None:
    outcomes = list(sweep(strategy, sized(2, 4)))
    assert [(it.seed, it.found) for it in outcomes if it.found] == []
    assert any(it.height for it in outcomes)


@pytest.mark.slow
def test_restarted_first_leader_that_announces_its_term_again_causes_no_view_change() -> None:
    restart = 'faults=[{ kind = "restart", node = "v0", at = "1s", downtime = "10ms" }]'
    result = build(load("explore-twins", overrides=[setting(command()), restart])).run()
    assert result.metrics["view_changes"] == 0


DECIDED_TWICE = """
schema = 6
name = "decided-twice"
duration = "30s"
validators = 4
faults = [{{ kind = "crash", node = "primary", at = "1900ms", for = "4s" }}]
expect.refusals = "named"
expect.receipts = [{{ tx = "TRANSFER", code = "E_NONCE", count = 0 }}]

[[workload]]
kind = "script"
steps = [
  {{ at = "2s", {transfer}, amount = "70.00 PKR" }}{expected} }},
  {{ at = "9s", {transfer}, amount = "9000000000.00 PKR" }}, expect_code = "E_FREE_BAL" }},
]
"""
TRANSFER = (
    'from = "dealer-a", tx = "TRANSFER", '
    'body = { source = "dealer-a/cash", target = "dealer-b/cash"'
)


@pytest.mark.slow
@pytest.mark.parametrize("expected", ["", ', expect_code = "OK"'])
def test_request_that_is_decided_twice_has_one_result(expected: str) -> None:
    text = DECIDED_TWICE.format(transfer=TRANSFER, expected=expected)
    result = build(load_text(text, overrides=[setting(command())])).run()
    assert [it.code for it in receipts_of(result.chain)][:2] == ["OK", "E_NONCE"]
    assert [it for it in result.expectations if not it.ok] == []
    copies = result.measures.tables.requests.copies
    assert sum(count_refusals(block, copies) for block in result.chain) == 1


@pytest.mark.parametrize(("value", "vote"), [("0:x", "0:x"), ("x", ""), ("-1:x", ""), ("1:x", "")])
def test_proposal_of_a_value_that_is_invalid_at_its_height_gets_a_nil_prevote(
    value: str, vote: str
) -> None:
    node = tendermint.Node({"id": "b", "peers": [*"abcd"], "timeout_us": 1000}, "")
    data = {"signed": [[1, 0, "propose", "a", value, -1]], "wanted": 0}
    node.handle({"type": "receive", "from": "a", "data": data})
    assert [(it.step, it.value) for it in node.unsynced] == [("prevote", vote)]


@pytest.mark.slow
def test_stalled_leader_resubmits_one_token_at_growing_intervals() -> None:
    overrides = [
        setting(command()),
        "consensus.block_max_txs=1",
        'faults=[{ kind = "isolate", nodes = ["n3", "n4"], at = "0s", for = "5s" }]',
        'workload=[{ kind = "requests", rate = "100/s", start = "1ms", stop = "160ms" }]',
    ]
    simulation = build(load("explore-protocol", overrides=overrides))
    simulation.world.run(3_000_000)
    assert simulation.session is not None
    simulation.release_child()
    tokens = [it for it in simulation.session.batches.values() if it.proposer == "n1"]
    assert len(tokens) == 8 + 4  # one window, and one more after 1, 2, 4 and 8 time-outs of 300 ms
