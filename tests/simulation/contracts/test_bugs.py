"""A contract's bugs are found, and blamed on the contract and its line."""

import linecache
import pickle
import re

import pytest

import chainsim
from chainsim.cli.common import own_protocol
from chainsim.explore.shrink.passes import spelt_out
from chainsim.explore.sweep.ledger_run import run_on_ledger
from chainsim.report.wording.outcome.alarms import holdings
from chainsim.runs.build import build
from chainsim.runs.users_code.users_errors import attach_error_origin
from chainsim.testing import cluster
from consensus.errors import Nondeterminism
from scenarios.plan.submissions import plan_of
from scenarios.user_code.users_code import users_code
from tests.simulation.contracts import faulty
from tests.simulation.contracts.faulty import tally
from tests.simulation.settlements.loans import called, market

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def fresh_variables(monkeypatch):
    for name, value in {"LAST": 0, "SEEN": set(), "SQUARES": {}, "SUMS": []}.items():
        monkeypatch.setattr(faulty, name, value)


def blame(source):
    """The command's message for a run that fails in a worker, and the line that it names."""
    scenario = chainsim.load(source)
    with pytest.raises(Exception) as raised, attach_error_origin(scenario):
        build(scenario, memoise=True).run()
    token = own_protocol.LOADED.set(users_code(scenario))
    message = own_protocol.user_code_error_message(pickle.loads(pickle.dumps(raised.value)))
    own_protocol.LOADED.reset(token)
    file, line = re.search(r"\((.+), line (\d+)\)$", message).groups()
    return message, linecache.getline(file, int(line)).strip()


def test_a_false_invariant_violates_safety_once_and_names_the_calls():
    run = chainsim.run(tally("large"))
    [check] = [check for check in run.summary.checks if check.findings]
    assert (run.exit_code, check.name, len(check.findings)) == (3, "contracts", 1)
    assert "tally.is_small is false after tally.add(n=3) by ash, tally.add(n=4)" in check.detail


def test_a_false_invariant_does_not_come_with_the_claim_that_no_money_was_misplaced():
    pay = {"at": "1s", "pay": "1 USD", "from": "elm", "to": "fir"}
    calls = (called(2, "ash", f"tally.add(n={n})") for n in (3, 4))
    run = chainsim.run(tally("large", pay, *calls))
    assert holdings(run.summary).endswith("only the contract knows who should have been paid")


def test_a_false_invariant_fails_the_kit_and_a_run_of_the_ledger_alone():
    [found] = run_on_ledger(chainsim.load(tally("large"))).found
    assert (found.kind, found.category) == ("safety", "tally.is_small")
    net = cluster(scenario=tally("large"))
    net.run_for("3s")
    with pytest.raises(AssertionError, match="is_small"):
        net.check("safety")


@pytest.mark.parametrize(
    ("bug", "lines"),
    [
        ("exception", ["return n // 0"]),
        ("loop", ["while True:", "pass"]),
        ("in-invariant", ['return self.rows["none"]']),
        ("in-figure", ["return len(SUMS)"]),
        ("result", ["@call"]),
        ("generator", ["@invariant"]),
        ("figure-of-global", ["@figure"]),
    ],
)
def test_a_bug_is_blamed_on_the_contracts_line(bug, lines, monkeypatch):
    if bug == "loop":
        monkeypatch.setenv("CHAINSIM_EXEC_TIMEOUT", "0.1")
    message, line = blame(tally(bug))
    assert message.startswith(f"The contract {faulty.__name__}:Tally ")
    assert line.startswith(tuple(lines))


def test_an_exception_in_a_hook_is_blamed_on_its_line():
    lock = called(1, "ash", "tally.lock(amount='10,000 USD')")
    freeze = {"at": "2s", "freeze": "ash", "amount": "10 USD"}
    assert blame(tally("", lock, freeze))[1] == "raise KeyError(hold.number)"


def test_an_exception_in_an_inherited_line_of_an_example_is_blamed_on_the_contract():
    fee = {"code": f"{faulty.__name__}:BrokenFee", "collector": "fir", "minimum": "1 USD"}
    send = called(1, "ash", "fee.send(amount='5 USD', to='elm')")
    message, line = blame(tally("", send, contracts={"fee": fee}))
    assert message.startswith(f"The contract {fee['code']} ")
    assert "self.fees" in line


def test_a_hook_with_wrong_parameters_is_an_error_of_the_file():
    with pytest.raises(chainsim.Refused, match=r"on_hold_ended\(self, hold, amount\)"):
        chainsim.load(tally(contracts={"tally": {"code": f"{faulty.__name__}:WrongHook"}}))


@pytest.mark.parametrize("memoise", [True, False])
@pytest.mark.parametrize("bug", ["random", "class", "global", "stale-global"])
def test_nondeterminism_names_the_one_call_of_a_block_whose_result_differs(bug, memoise):
    with pytest.raises(Nondeterminism) as raised:
        build(chainsim.load(tally(bug)), memoise=memoise).run()
    assert re.findall(r"CONTRACT_CALL \d", str(raised.value)) == ["CONTRACT_CALL 3"]


def test_a_global_cache_that_changes_no_result_is_allowed():
    assert chainsim.run(tally("cache")).exit_code == 0
    assert faulty.SQUARES == {3: 9}


def test_a_sweep_names_the_calls_that_it_never_saw_accepted():
    promise = called(1, "ash", "loans.promise(name='a', to='elm', amount='5 USD', by='20s')")
    too_much = called(2, "ash", "loans.repay(name='a', amount='6 USD')", expect_code="any")
    unseen = chainsim.sweep(market(promise, too_much), seeds=1, calls=0).report.never_seen
    assert ("call:loans.promise" in unseen, "call:loans.repay" in unseen) == (False, True)


def test_shrinking_turns_a_flow_into_steps_with_the_same_transactions():
    flow = {"kind": "calls", "flow": f"{faulty.__name__}:numbers", "rate": "3/s", "stop": "3s"}
    scenario = chainsim.load(tally(workload=[flow]))
    single = spelt_out(scenario)
    assert all(workload.steps for workload in single.workload)
    before, after = (
        [(s.at_us, s.party, s.operation) for s in plan_of(each)] for each in (scenario, single)
    )
    assert before == after
