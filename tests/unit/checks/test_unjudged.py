"""A check that had nothing to judge says so, and is never counted as one that holds."""

import pytest

from chainsim.checks.base import CheckResult
from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

EMPTY = """
schema = 6
name = "empty"
duration = "3s"
validators = 4
"""
TRAFFIC = """
[[workload]]
kind = "transfers"
rate = "4/s"
stop = "2s"
"""
ALL_LIE = (
    EMPTY
    + TRAFFIC
    + """
[[faults]]
kind = "byzantine"
nodes = ["v0", "v1", "v2", "v3"]
behaviour = "silent"
[expect]
safety = "violated"
liveness = "ignore"
"""
)


def run(text: str) -> tuple[RunResult, dict[str, CheckResult]]:
    result = build(load_text(text)).run()
    return result, {check.name: check for check in result.checks}


def test_checks_of_an_empty_run_are_not_judged() -> None:
    result, checks = run(EMPTY)
    for name, check in checks.items():
        assert not check.judged, name
        assert check.detail
    assert result.expectations == ()
    assert result.exit_code == 0


def test_safety_is_not_judged_if_all_validators_are_byzantine() -> None:
    result, checks = run(ALL_LIE)
    assert not [name for name, check in checks.items() if check.kind == "safety" and check.judged]
    (row,) = [row for row in result.expectations if row.name == "safety"]
    assert (row.ok, row.got) == (False, "not judged")
    assert result.exit_code == 1


@pytest.mark.parametrize("name", ["agreement", "exactly-once", "true-votes", "client-history"])
def test_checks_of_a_run_with_traffic_are_judged(name: str) -> None:
    _, checks = run(EMPTY + TRAFFIC)
    assert checks[name].judged
