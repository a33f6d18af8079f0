"""Kinds of messages and digests of decisions: outputs use the protocol's own terms."""

import re
from collections.abc import Iterator

import pytest

from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from chainsim.users_protocols.external import commands, setting
from scenarios.loader import load_text
from tests.unit.protocols.external.support import RESTART, SCENARIO, command, scenario

pytestmark = pytest.mark.slow

SHORT = 'workload=[{kind="transfers",rate="10/s",start="100ms",stop="400ms"}]'


@pytest.fixture(autouse=True)
def _no_permission() -> Iterator[None]:
    yield
    commands.revoke()


def run(*arguments: str, more: str = "", workload: tuple[str, ...] = (SHORT,)) -> RunResult:
    overrides = [setting(command(*arguments)), *workload]
    return build(load_text(SCENARIO + more, overrides=overrides)).run()


def forks(result: RunResult) -> list[str]:
    return [
        it.what for check in result.checks if check.name == "agreement" for it in check.findings
    ]


def test_naming_packet_kinds_splits_the_message_counts_and_keeps_the_digest() -> None:
    plain, named = run(""), run("", "kinds")
    sent = named.messages.sent
    assert sent["order"] + sent["packet:request"] == plain.messages.sent["packet"]
    assert sent["request"] == plain.messages.sent["request"]
    assert named.digest == plain.digest


@pytest.mark.parametrize(("kind", "shown"), [("order", "order"), ("request", "packet:request")])
def test_fault_with_a_packet_kind_drops_only_packets_of_that_kind(kind: str, shown: str) -> None:
    fault = f'kind = "mangle", type = "packet:{kind}", drop = true, at = "0s", for = "1s"'
    drop = f"faults = [{{ {fault} }}]"
    assert set(run("", "kinds", more=drop).messages.dropped) == {shown}


def test_no_op_decisions_with_different_digests_are_reported_as_a_fork() -> None:
    simulation = build(scenario("digests"))
    simulation.world.run(500_000)
    simulation.release_child()
    found = [it.detail for it in simulation.suite.violations()]
    assert found
    assert all(r"a no-op with digest odd\x1b" in it and "with digest even" in it for it in found)


def test_fork_finding_names_the_index_the_tokens_and_the_nodes() -> None:
    token = "token [0-9a-f]{16}"
    pattern = (
        rf"decided {token} at index \d+ in term 1, but [a-d] had decided {token} in term 1: .*"
    )
    found = forks(run("no-sync", more=RESTART, workload=()))
    assert found
    assert all(re.fullmatch(pattern, it) for it in found)
