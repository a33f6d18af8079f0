"""The fault ``diverge``: how each protocol reacts, what the checks require, and what a run says."""

import re
import tomllib
from pathlib import Path

import pytest

import chainsim
from chainsim.api.loading import load
from chainsim.dashboard.app import App
from chainsim.report.wording.outcome.verdict import headline
from chainsim.runs.build import build
from nodes.ledger.values.records import Balance
from tests.cases import sized
from tests.mutants.recovery import MUTANTS
from tests.unit.cli.printed import told
from tests.unit.dashboard.support import box, live, screen, until, validator_rows
from tests.unit.protocols.external.support import cli

pytestmark = pytest.mark.slow


def market(protocol, nodes=("v1",), *faults, **tables):
    return {
        "schema": 6,
        "name": "diverging",
        "duration": "30s",
        "calendar": {"day": "20s"},
        "validators": 4,
        "consensus": {"protocol": protocol, "signatures": "fast"},
        "workload": [
            {
                "kind": "transfers",
                "arrivals": "even",
                "rate": "8/s",
                "start": "0.5s",
                "stop": "5.5s",
            }
        ],
        "faults": [{"kind": "diverge", "nodes": list(nodes), "at": "1s"}, *faults],
        **tables,
    }


def failed(run):
    return [check.name for check in run.checks if not check.ok]


@pytest.mark.parametrize(("protocol", "node"), [("pbft", "v0"), ("qbft", "v1")])
def test_one_diverged_validator_notices_at_the_next_checkpoint_and_the_others_go_on(protocol, node):
    summary = chainsim.run(market(protocol, [node])).summary
    (line,) = summary.highlights.divergences
    assert (failed(summary), summary.fork, summary.transactions.final) == ([], None, 40)
    assert line.node == node
    assert line.at_us < line.noticed_us < line.replaced_us
    assert 0 < line.finals <= 10
    erred, noticed = summary.clock.time(line.at_us), summary.clock.time(line.noticed_us)
    assert (
        f"diverged {node}: wrong balance of {line.account} in block {line.height}, at {erred}; "
        f"noticed at {noticed}, and stopped voting for good; "
        f"{line.finals} transactions became final meanwhile |"
    ) in told(summary)
    assert f"repair {node} fetched the ledger's state from the others to catch up |" in told(
        summary
    )
    assert [it.id for it in summary.nodes if summary.is_muted(it)] == [node]


@pytest.mark.diagonal
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize("nodes", [("v1", "v2"), ("v0", "v1", "v2", "v3")])
def test_too_many_diverged_validators_stall_the_chain_at_the_end_of_the_window(protocol, nodes):
    summary = chainsim.run(market(protocol, nodes)).summary
    assert (failed(summary), summary.height) == (["liveness"], 20)
    (outage,) = summary.service.outages()
    assert outage.periods[-1].state == "no-quorum"
    assert outage.periods[-1].reason.nodes == nodes
    assert set(outage.periods[-1].reason.states) == {"at odds with the others' checkpoints"}
    assert re.search(r"\| no quorum [^|]*checkpoint", told(summary))
    assert "will stop" not in told(summary)
    assert summary.first_violation.stall.cause == "diverged"
    work = summary.transactions
    assert work.total.startswith(f"{work.final + work.open} ")
    (balance,) = summary.fork.differences.balances
    assert len(set(balance.amounts)) == summary.fork.ledgers == min(4, len(nodes) + 1)


FIVE_PAYMENTS = [
    {"kind": "transfers", "arrivals": "even", "rate": "2/s", "start": "0.5s", "stop": "3s"}
]
DOWN = {"kind": "crash", "node": "v3", "at": "0s"}


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.parametrize(
    ("protocol", "nodes", "faults", "able"),
    [
        ("qbft", ["v0", "v1", "v2"], [], 1),
        ("pbft", ["v1"], [DOWN], 2),
        ("pbft", ["v1"], [], None),
        ("raft", ["v1", "v2", "v3"], [], None),
    ],
)
def test_run_that_ends_before_the_window_is_full_warns_if_too_few_can_sign_a_checkpoint(
    protocol, nodes, faults, able
):
    tables = market(protocol, nodes, *faults, workload=FIVE_PAYMENTS, duration="5s")
    summary = chainsim.run(tables | {"expect": {"beside": "undisturbed"}}).summary
    text, signers = told(summary), summary.fork.too_few_signers
    assert failed(summary) == []
    assert (signers.able if signers else None) == able
    assert ("the chain will stop" in text) == (able is not None)
    assert ("the chain will stop" in " ".join(headline(summary))) == (able is not None)
    assert "settled 5 of 5" in text
    assert "The branches disagree on 1 balance" in text
    assert text.count("; never noticed; ") == len(nodes)


def test_validator_that_crashed_after_the_split_holds_its_branch_only_in_part():
    crash = {"kind": "crash", "node": "v3", "at": "2s"}
    summary = chainsim.run(market("raft", ["v1"], crash)).summary
    assert sorted(branch.behind for branch in summary.fork.branches) == [(), ("v3",)]
    assert "held by v0 and v2; held in part by v3" in told(summary)


def test_export_of_different_ledgers_names_the_branch_that_it_shows(tmp_path, capsys):
    tables = market("raft", workload=FIVE_PAYMENTS, duration="5s")
    summary = chainsim.run(tables, out=tmp_path).summary
    assert cli("export", summary.run_dir, "--format", "csv") == 0
    (branch,) = summary.fork.measured
    assert f"The export shows it on branch {branch}," in " ".join(capsys.readouterr().err.split())


def test_raft_never_notices_even_after_a_restart_and_the_run_warns_of_different_ledgers():
    restart = {"kind": "restart", "node": "v1", "at": "3s"}
    summary = chainsim.run(market("raft", ["v1"], restart)).summary
    assert (failed(summary), summary.exit_code, summary.outcome.tone) == ([], 0, "warning")
    assert summary.fork.culprits == ()
    (balance,) = summary.fork.differences.balances
    assert max(balance.amounts) - min(balance.amounts) == 2
    assert "; never noticed; " in told(summary)
    details = {check.name: check.detail for check in summary.checks}
    for name in ("agreement", "equal-state-roots"):
        assert details[name].endswith("apart from the diverged blocks of v1")


@pytest.mark.runs_shipped("diverged-validator")
def test_validator_that_stopped_voting_is_not_listed_as_caught_up(tmp_path, capsys):
    assert cli("run", "diverged-validator", "--out", str(tmp_path), "--verbose") == 0
    table = capsys.readouterr().out.partition("\nValidators")[2]
    row = next(line for line in table.splitlines() if line.startswith("  v1 "))
    assert "only follows the chain; stopped voting" in row


def test_summary_tells_a_divergence_and_its_outage_apart_from_a_later_crash():
    crash = {"kind": "crash", "node": "v0", "at": "12s", "for": "1s"}
    summary = chainsim.run(market("pbft", ["v0"], crash)).summary
    text, (outage,) = told(summary), summary.service.outages()
    assert "at 1 s; then stopped voting for the rest of the run, leaving no spare vote |" in text
    assert "| v0 validator down, 12 s to 13 s |" in text
    assert f"At {summary.clock.time(outage.from_us)}, service stopped" in text


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.parametrize(("kind", "state"), [("crash", "down"), ("isolate", "cut off")])
def test_absence_of_a_diverged_validator_explains_outages_until_it_fetches_the_state(kind, state):
    absence = {"kind": kind, "node": "v1", "at": "1.2s", "until": "40s"}
    workload = [
        {"kind": "transfers", "arrivals": "even", "rate": "2/s", "start": "0.5s", "stop": "45s"}
    ]
    tables = market("qbft", ["v1"], absence, workload=workload, duration="60s")
    summary = chainsim.run(tables).summary
    assert {it for period in summary.service.periods for it in period.reason.states} == {state}
    assert "had the correct ledger again" in told(summary)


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


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.parametrize("protocol", ["pbft", *sized([], ["qbft"])])
def test_shipped_scenario_stops_after_the_50_payments_that_the_guide_quotes(protocol):
    changes = {"consensus.protocol": protocol, "faults[0].node": "random:2"}
    assert chainsim.run("diverged-validator", changes).summary.transactions.final == 50


def test_dashboard_does_not_count_validators_whose_window_has_ended_towards_the_quorum():
    app = App(live(load(market("pbft", ["v1", "v2"]))), 1_000)
    until(app.run, 2_000_000)
    assert app.scene().margin.needs_byzantine  # they still vote, but can't be relied on
    until(app.run, 4_500_000)
    assert not app.scene().margin.needs_byzantine
    assert app.scene().margin.missing == ("v1", "v2")
    text = screen(app, 80, 24)
    assert [validator_rows(text)[node][0] for node in ("v1", "v2")] == ["diverged"] * 2
    # The balances differ by less than their rounding shows.
    assert re.search(r" 100.00m \+0.0\d \+0.0\d$", box(text, "forked ledger")[1])


def test_dashboard_says_that_a_validator_which_noticed_no_longer_votes():
    app = App(live(load(market("pbft"))), 1_000)
    until(app.run, 4_500_000)
    assert "v1 is no longer voting after a miscalculation." in screen(app, 100, 30)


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


def test_fault_on_an_unknown_node_gives_one_error():
    with pytest.raises(chainsim.Refused, match='unknown validator "v9"') as refused:
        load(market("pbft", ["v9"]))
    assert "keeps no ledger" not in str(refused.value)


def test_standby_site_of_the_manual_works_with_the_default_latencies():
    manual = Path(chainsim.__file__).parents[1] / "docs/reference/models.md"
    example = re.search(r"`(standby = \{.*?\})`", manual.read_text(encoding="utf-8"))
    standby = tomllib.loads(example[1])
    validators = [{"id": f"v{n}", "city": "karachi", **standby} for n in range(4)]
    assert load(market("pbft", validators=validators)).validators[0].standby
