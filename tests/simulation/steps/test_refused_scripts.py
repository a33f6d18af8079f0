"""A refused transaction of a script fails the run, unless it is expected or nobody wrote it."""

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.explore.generate.environment import with_general_expectations
from chainsim.explore.shrink.shrinker import shrink
from chainsim.testing import Order, cluster
from nodes.ledger.transactions import decode
from scenarios.loader import load_text, resolved_toml
from scenarios.loading.reading.saved_by import with_release_header
from scenarios.loading.user_notation.scenario_toml import brief_toml
from scenarios.plan.submissions import plan_of
from scenarios.tables.expect_spec import Expect
from tests.simulation.settlements.offer_market import market

OVERDRAFT = {
    "at": "1s",
    "from": "west",
    "tx": "TRANSFER",
    "body": {"source": "west/cash", "target": "north/cash", "amount": "5 USD"},
}
ANY = OVERDRAFT | {"expect_code": "any"}
RECEIPTS = {"receipts": [{"tx": "TRANSFER", "code": "E_FREE_BAL", "count": 1}]}


def load(*steps, **tables):
    return chainsim.load(market(**{"steps": list(steps), "duration": "10s"} | tables))


def exit_code(scenario):
    result = chainsim.run(scenario)
    assert result.summary.transactions.failed > 0
    return result.exit_code


def test_refusal_fails_the_run_and_names_the_remedy():
    result = chainsim.run(load(OVERDRAFT))
    [line] = [line for line in result.summary.expectations if not line.ok]
    assert (result.exit_code, line.subject) == (1, "refusals")
    assert line.got.endswith('add expect_code = "E_FREE_BAL"')


@pytest.mark.parametrize(
    ("steps", "tables", "expected"),
    [
        ([OVERDRAFT | {"expect_code": "E_FREE_BAL"}], {}, 0),
        ([OVERDRAFT], {"expect": RECEIPTS}, 0),
        ([OVERDRAFT], {"expect": {"refusals": "report"}}, 0),
        # Old version: up to schema 5, a refusal was only listed.
        ([OVERDRAFT], {"schema": 5}, 0),
        ([ANY], {}, 0),
        ([ANY], {"expect": {"refusals": "named"}}, 0),
        ([ANY, OVERDRAFT | {"at": "2s"}], {}, 1),
    ],
)
def test_only_an_expected_refusal_passes(steps, tables, expected):
    assert exit_code(load(*steps, **tables)) == expected


@pytest.mark.parametrize("expect", [{}, {"metric": ["transactions refused == 0"]}])
def test_refusal_counts_although_its_sender_crashed_before_the_reply(expect):
    assert exit_code(load(OVERDRAFT, faults=["crash node=west at=1010ms"], expect=expect)) == 1


@pytest.mark.parametrize(("step", "expected"), [(OVERDRAFT, 1), (ANY, 0)])
def test_step_that_never_gets_a_receipt_fails_unless_any_result_will_do(step, expected):
    assert chainsim.run(load(step, faults=["crash node=west at=0s"])).exit_code == expected


def test_refusals_of_a_random_load_are_only_listed():
    transfers = {"kind": "transfers", "rate": "2/s", "smallest": "5000 USD", "largest": "5000 USD"}
    assert exit_code(load(workload=[transfers | {"stop": "2s"}])) == 0


@pytest.mark.parametrize(("steps", "expected"), [([], 0), ([OVERDRAFT], 1)])
def test_saved_kit_test_fails_only_for_refusals_of_its_file(steps, expected):
    [planned] = plan_of(load(OVERDRAFT))
    c = cluster(scenario=load(*steps))
    c.submit(Order("west", decode(planned.operation)))
    c.run_for("3s")
    assert exit_code(load_text(resolved_toml(c.scenario))) == expected


def test_sweep_does_not_blame_a_script_for_refusals():
    assert exit_code(with_general_expectations(load(OVERDRAFT))) == 0


def test_shrunk_scenario_does_not_blame_a_script_for_refusals():
    script = {"kind": "script", "steps": [{"at": "10s", "from": "cb", "tx": "NOOP"}]}
    scenario = replace(chainsim.load("fork-bond", {"workload": [script]}), expect=Expect())
    assert shrink(scenario, limit_s=0.01).scenario.expect.refusals == "report"


def test_find_of_schema_6_keeps_its_verdict(tmp_path):
    path = tmp_path / "find.toml"
    path.write_text(with_release_header(brief_toml(load(OVERDRAFT)), "0.18.0"), encoding="utf-8")
    assert exit_code(chainsim.load(path)) == 0
