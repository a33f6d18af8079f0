"""The value that describes a fork: its branches, their differences and the culprits."""

import pytest
from msgspec.structs import replace

from chainsim.results.figures.run_result import RunResult
from chainsim.results.history.final_state import balances_of
from chainsim.results.values.fork import DisputedTransaction, Fork
from chainsim.runs.build import build
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Installed
from scenarios.loader import load
from scenarios.schema import Scenario
from tests.cases import sized
from tests.properties.fork_relations import Ledgers, judge_fork
from tests.simulation.attacks.forks import conspiracy, forgetting, forked

pytestmark = pytest.mark.slow

BOTH = pytest.mark.parametrize("protocol", ["pbft", "qbft"])
FAST = "consensus.signatures=fast"
HELPERS = ["v1", "v2", "v3"]


def judged(scenario: Scenario) -> tuple[RunResult, Fork]:
    """Runs a scenario, and compares its fork with the trace and with the validators' ledgers."""
    ledgers, recorder = Ledgers(), Recorder()
    ledgers.listen(recorder)
    simulation = build(scenario, recorder, memoise=True)
    balances = {}

    def read_ledger(record: Executed) -> None:
        node = simulation.world.node(record.node)
        if node is not None and node.ledger.height == record.sequence:
            balances[record.header_hash] = balances_of(node.ledger)

    recorder.subscribe(Executed, read_ledger)
    result = simulation.run()
    cases = judge_fork(result, ledgers, simulation.context.honest)
    assert [relation for relation, problems in cases.items() if any(problems)] == []
    fork = result.fork
    assert fork is not None
    if fork.differences and all(branch.validators for branch in fork.branches):
        height = fork.differences.height
        real = [balances[ledgers.now[it.validators[0]][height]] for it in fork.branches]
        amounts = {key: tuple(it.get(key, 0) for it in real) for one in real for key in one}
        assert {
            (it.account, it.asset, it.partition): it.amounts for it in fork.differences.balances
        } == {key: values for key, values in amounts.items() if len(set(values)) > 1}
    return result, fork


def sides(fork: Fork) -> set[tuple[str, ...]]:
    return {branch.validators for branch in fork.branches}


@BOTH
def test_the_bill_of_fork_bond_belongs_to_elm_at_the_ministry_and_to_oak_at_the_bank(
    protocol: str,
) -> None:
    result, fork = judged(load("fork-bond", [FAST, f"consensus.protocol={protocol}"]))
    assert result.ok
    assert (fork.height, fork.culprits) == (5, ("exchange-a", "exchange-b"))
    assert fork.at_us == next(c for c in result.checks if c.name == "agreement").findings[0].at_us
    owners = {
        branch.validators: balance.owner
        for index, branch in enumerate(fork.branches)
        for balance in fork.differences.balances[:2]  # the bill is worth more than its price
        if balance.asset == "BILL" and balance.amounts[index]
    }
    assert owners == {("ministry",): "elm", ("central-bank",): "oak"}


@pytest.mark.parametrize("protocol", sized(["pbft"], ["pbft", "qbft"]))
def test_three_branches_are_compared_at_the_height_of_the_shortest(protocol: str) -> None:
    faults = forgetting(["v0", *HELPERS], [["v4"], ["v5"], ["v6"]])
    _, fork = judged(forked(faults, f"consensus.protocol={protocol}", n=7, stop_s=7))
    assert [branch.validators for branch in fork.branches] == [("v4",), ("v5",), ("v6",)]
    heights, differences = [branch.height for branch in fork.branches], fork.differences
    assert differences.height == min(heights) < max(heights)
    assert [bool(it) for it in differences.later_transactions] == [
        height > min(heights) for height in heights
    ]
    sizes = [max(it.amounts) - min(it.amounts) for it in differences.balances]
    assert sizes == sorted(sizes, reverse=True)
    assert fork.measured == ("B",)  # B overtook A


def test_a_validator_that_stopped_before_the_split_is_on_no_branch() -> None:
    faults = conspiracy(HELPERS, ["v4"], ["v5"], ', changes = ["request"]')
    faults += '{ kind = "crash", node = "v6", at = "0s" }'
    _, fork = judged(forked(faults, "consensus.protocol=qbft", n=7))
    assert (sides(fork), fork.on_no_branch) == ({("v4",), ("v5",)}, ("v6",))
    assert fork.differences.transactions == (
        DisputedTransaction("dealer-d", 1, "TRANSFER", ("OK", None)),
    )


def test_a_validator_that_crashed_after_the_split_keeps_its_branch() -> None:
    faults = conspiracy(["v1"], ["v2"], ["v3"]) + '{ kind = "crash", node = "v3", at = "1s" }'
    result, fork = judged(forked(faults))
    assert not result.end.nodes["v3"].up
    assert sides(fork) == {("v2",), ("v3",)}


def test_a_validator_that_installs_a_snapshot_of_another_branch_abandons_its_own() -> None:
    simulation = build(forked(forgetting(["v0", "v1"], [["v2"], ["v3"]]), stop_s=5))
    forks, at_snapshot = simulation.measurement.forks, {}
    simulation.recorder.subscribe(Installed, lambda it: at_snapshot.update({it.node: forks.fork()}))
    simulation.run()
    fork = at_snapshot["v3"]
    branches = [(branch.validators, branch.abandoned_by) for branch in fork.branches]
    assert branches == [(("v2", "v3"), ()), ((), ("v3",))]
    assert fork.culprits == ("v0", "v1")


def test_an_abandoned_branch_does_not_limit_the_comparison_of_those_that_are_held() -> None:
    scenario = forked(forgetting(["v0", *HELPERS], [["v4"], ["v5"], ["v6"]]), n=7, stop_s=7)
    simulation = build(scenario, memoise=True)
    simulation.run()
    tree = simulation.measurement.forks.tree
    tree.former_tips.append(("v6", tree.tips["v6"]))
    tree.tips["v6"] = tree.tips["v5"]
    fork = simulation.measurement.forks.fork()
    assert (fork.differences.branches, fork.branches[2].abandoned_by) == (("A", "B"), ("v6",))
    assert fork.differences.height == fork.branches[0].height > fork.branches[2].height


def test_a_fork_of_raft_has_branches_and_balances_but_no_culprits() -> None:
    faults = forgetting(["v0"], [["v1"], ["v2"]])
    _, fork = judged(forked(faults, "consensus.protocol=raft", n=3, stop_s=5))
    assert (sides(fork), fork.not_compared) == ({("v1",), ("v2",)}, ("v0",))
    assert (fork.inquiry, fork.culprits) == ("no-forensics", ())
    assert fork.differences.balances


def test_a_fork_can_be_read_during_the_run_without_changing_it() -> None:
    scenario = load("fork-bond", [FAST])
    simulation = build(scenario)
    simulation.run_before(5_000_000)
    assert simulation.measurement.forks.fork() is None
    simulation.run_before(5_370_000)
    live = simulation.measurement.forks.fork()
    result = simulation.run()
    assert live == result.fork is not None
    assert result.digest == build(scenario).run().digest


@pytest.mark.parametrize(
    ("culprits", "is_met"),
    [(["exchange-a"], True), (["exchange-a", "exchange-b"], True), (["exchange-b"], False)],
)
def test_expected_culprits_may_leave_out_those_that_only_forensics_convicts(
    culprits: list[str], is_met: bool
) -> None:
    scenario = load("fork-bond", [FAST])
    scenario = replace(scenario, expect=replace(scenario.expect, culprits=tuple(culprits)))
    assert build(scenario).run().ok == is_met


def test_a_run_without_a_byzantine_validator_keeps_no_logs() -> None:
    simulation = build(forked('{ kind = "crash", node = "v3", at = "1s", for = "1s" }'))
    assert not simulation.measurement.forks.logs.are_kept
