"""The plan of a whole scenario: its order, request numbers and revoked licences."""

from functools import partial

import pytest
from msgspec.structs import replace

from nodes.ledger.transactions import LicenceSet, decode
from scenarios.loader import ScenarioErrors, load, load_text, shipped
from scenarios.market.genesis import make_genesis
from scenarios.plan.submissions import submissions
from scenarios.support.keys import Keys
from tests.unit.scenarios.bare_market import number, plan


@pytest.mark.parametrize("name", shipped())
def test_workload_plans_are_deterministic_sorted_by_time_and_end_within_the_duration(
    name: str,
) -> None:
    scenario = load(name)
    first = plan(scenario)
    comparable = partial(replace, revised=None)  # functions are equal only to themselves
    assert [*map(comparable, first)] == [*map(comparable, plan(scenario))]
    times = [submission.at_us for submission in first]
    assert times == sorted(times)
    assert times[-1] < scenario.duration


def test_request_numbers_count_from_1_for_each_client() -> None:
    numbers: dict[str, list[int]] = {}
    for submission, count in number(iter(plan(load("sovereign-day")))):
        numbers.setdefault(submission.party, []).append(count)
    assert all(counts == list(range(1, len(counts) + 1)) for counts in numbers.values())


TEXT = """
schema = 6
name = "revocations"
duration = "20s"
validators = 4
[genesis]
include = "market"
"""


def planned(*faults: str) -> list[tuple[int, str, str, str]]:
    """The planned licence changes as (time in ms, sender, firm, new state)."""
    tables = "".join(f'[[faults]]\nkind = "revoke-licence"\n{fault}\n' for fault in faults)
    scenario = load_text(TEXT + tables)
    keys = Keys(1, "fast")
    found = []
    for submission in submissions(scenario, make_genesis(scenario, keys), keys):
        transaction = decode(submission.operation)
        assert transaction is not None
        assert isinstance(transaction.body, LicenceSet)
        body = transaction.body
        found.append((submission.at_us // 1000, submission.party, body.party, body.state))
    return found


@pytest.mark.parametrize(
    ("fault", "steps"),
    [
        ('node = "exchange-a"\nat = "5s"', [(4000, "SUSPENDED"), (5000, "REVOKED")]),
        (
            'node = "exchange-a"\nat = "5s"\nnotice = "3s"\nby = "pvara"',
            [(2000, "SUSPENDED"), (5000, "REVOKED")],
        ),
        ('node = "exchange-a"\nat = "0s"\nnotice = "0s"', [(0, "REVOKED")]),
    ],
)
def test_revoke_licence_fault_suspends_the_licence_before_revoking_it(
    fault: str, steps: list[tuple[int, str]]
) -> None:
    assert planned(fault) == [(at, "pvara", "exchange-a", state) for at, state in steps]


def test_multiple_revocations_are_planned_in_time_order() -> None:
    found = planned('node = "exchange-a"\nat = "5s"', 'node = "exchange-b"\nat = "4500ms"')
    assert [(at, firm) for at, _, firm, _ in found] == [
        (3500, "exchange-b"),
        (4000, "exchange-a"),
        (4500, "exchange-b"),
        (5000, "exchange-a"),
    ]


@pytest.mark.parametrize("kind", ["revoke-licence", "remove-validator"])
def test_malformed_node_id_is_reported_when_the_scenario_has_an_evidence_workload(
    kind: str,
) -> None:
    desk = '[[workload]]\nkind = "evidence"\nfrom = "secp"\n'
    fault = f'[[faults]]\nkind = "{kind}"\nnode = "exchange-"\nat = "5s"\n'
    with pytest.raises(ScenarioErrors) as refusal:
        load_text(TEXT + desk + fault)
    [error] = refusal.value.errors
    assert error.path == "faults[0].node"
    assert '"exchange-"' in error.message
