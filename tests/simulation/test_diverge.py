"""The fault ``diverge``: how each protocol reacts, what the checks require, and what a run says."""

import pytest

import chainsim
from chainsim.api.loading import load
from chainsim.dashboard.app import App
from chainsim.results.story.facts import story_of
from chainsim.results.story.wording import sentences_of
from chainsim.runs.build import build
from nodes.ledger.records import Balance
from tests.mutants.recovery import MUTANTS
from tests.unit.dashboard.support import live, screen, until

pytestmark = pytest.mark.slow


def market(protocol, nodes=("v1",), *faults, **tables):
    return {
        "schema": 4,
        "name": "diverging",
        "duration": "30s",
        "validators": 4,
        "consensus": {"protocol": protocol, "signatures": "fast"},
        "workload": [{"kind": "transfers", "rate": "8/s", "start": "0.5s", "stop": "5.5s"}],
        "faults": [{"kind": "diverge", "nodes": list(nodes), "at": "1s"}, *faults],
        **tables,
    }


def failed(run):
    return [check.name for check in run.checks if not check.ok]


def story(summary):
    return " ".join(sentences_of(story_of(summary)))


@pytest.mark.parametrize(("protocol", "node"), [("pbft", "v0"), ("qbft", "v1")])
def test_one_diverged_validator_notices_at_the_next_checkpoint_and_the_others_go_on(protocol, node):
    summary = chainsim.run(market(protocol, [node])).summary
    (line,) = summary.highlights.divergences
    assert (failed(summary), summary.fork, summary.transactions.final) == ([], None, 40)
    assert line.node == node
    assert line.at_us < line.noticed_us < line.replaced_us
    assert 0 < line.finals <= 10
    assert f"In between, {line.finals} transactions became final" in story(summary)


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize("nodes", [("v1", "v2"), ("v0", "v1", "v2", "v3")])
def test_too_many_diverged_validators_stall_the_chain_at_the_end_of_the_window(protocol, nodes):
    summary = chainsim.run(market(protocol, nodes)).summary
    assert (failed(summary), summary.height) == (["liveness"], 20)
    (outage,) = summary.service.outages()
    assert outage.periods[-1].state == "no-quorum"
    assert outage.periods[-1].reason.nodes == nodes
    assert summary.first_violation.stall.cause == "diverged"
    (balance,) = summary.fork.differences.balances
    assert len(set(balance.amounts)) == summary.fork.ledgers == min(4, len(nodes) + 1)


def test_raft_never_notices_even_after_a_restart_and_the_run_warns_of_different_ledgers():
    restart = {"kind": "restart", "node": "v1", "at": "3s"}
    summary = chainsim.run(market("raft", ["v1"], restart)).summary
    assert (failed(summary), summary.exit_code, summary.outcome.tone) == ([], 0, "warning")
    assert summary.fork.culprits == ()
    (balance,) = summary.fork.differences.balances
    assert max(balance.amounts) - min(balance.amounts) == 2
    assert "It never noticed" in story(summary)
    assert "the same ledger" not in story(summary)


def test_result_that_only_a_diverged_entry_node_gives_is_a_warning():
    def pay(at, source, target, amount):
        body = {"source": f"{source}/cash", "target": f"{target}/cash", "amount": amount}
        return {"at": at, "from": source, "tx": "TRANSFER", "body": body}

    steps = [pay("2s", "dealer-a", "dealer-b", "1.00 PKR")]
    steps.append(pay("3s", "dealer-b", "dealer-a", "100000001.01 PKR"))
    workload = [{"kind": "script", "steps": steps}]
    tables = {"workload": workload, "clients": {"via": ["v1"]}, "expect": {"refusals": "ignore"}}
    summary = chainsim.run(market("pbft", **tables)).summary
    assert failed(summary) == []
    assert [check.doubt for check in summary.checks if check.doubt] == [
        "a diverged validator gave dealer-b 1 false result"
    ]


def test_second_difference_at_a_diverged_validator_is_still_a_violation():
    simulation = build(load(market("raft")))
    simulation.world.run(3_000_000)
    wrong = {("balance", "dealer-d/cash", "USD"): Balance(7)}
    simulation.world.node("v1").ledger._state.apply(wrong)
    assert {"agreement", "equal-state-roots"} <= set(failed(simulation.run()))


@pytest.mark.parametrize("number", [520, 521])
def test_mutant_that_ignores_a_contradicting_checkpoint_fails_a_check(number):
    with MUTANTS[number].apply():
        result = build(load(market("pbft"))).run()
    assert "equal-state-roots" in failed(result)


def test_qbft_validator_that_goes_back_fetches_the_blocks_that_it_had_decided():
    late = {"kind": "mangle", "to": "v1", "type": "checkpoint", "delay": "600ms", "at": "0s"}
    summary = chainsim.run(market("qbft", ["v1"], late | {"until": "3s"})).summary
    assert failed(summary) == []
    assert {node.height for node in summary.nodes} == {summary.height}


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_shipped_scenario_stops_after_the_50_payments_that_the_guide_quotes(protocol):
    changes = {"consensus.protocol": protocol, "faults[0].node": "random:2"}
    assert chainsim.run("diverged-validator", changes).summary.transactions.final == 50


def test_dashboard_does_not_count_validators_whose_window_has_ended_towards_the_quorum():
    app = App(live(load(market("pbft", ["v1", "v2"]))), 1_000)
    until(app.run, 2_000_000)
    assert not app.scene().margin.halted
    until(app.run, 4_500_000)
    assert app.scene().margin.missing == ("v1", "v2")
    assert "diverged" in screen(app, 100, 30)


def test_run_that_branches_from_its_baseline_equals_a_plain_run():
    scenario = load(market("pbft"))
    branched = build(scenario, memoise=True)
    branched.withdraw_faults()
    branched.run_before(1_000_000)
    branched.adopt(scenario)
    assert branched.run().digest == build(scenario).run().digest


@pytest.mark.parametrize(
    ("change", "message"),
    [({"for": "1s"}, "has no end"), ({"nodes": ["dealer-a"]}, "keeps no ledger")],
)
def test_fault_with_an_end_or_on_a_client_is_refused(change, message):
    tables = market("pbft")
    tables["faults"][0] |= change
    with pytest.raises(chainsim.Refused, match=message):
        load(tables)
