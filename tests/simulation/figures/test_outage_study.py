"""A sample of the acceptance area ``outages``, and proof that its calculation can object."""

import pytest

from scenarios.workload import WORKLOADS
from tools.acceptance.outages import Draw, measure

pytestmark = pytest.mark.slow


def test_independent_calculation_confirms_the_reported_changes_and_races() -> None:
    result = measure(Draw("tight-cash", "quorum", "raft", 1))
    assert result["confirmed"]["race"]
    assert not any(result["objections"].values()), result


def test_independent_calculation_detects_steps_that_execute_out_of_order(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for workload in WORKLOADS.values():
        monkeypatch.setattr(workload, "ordering", lambda *_: "none")
    assert measure(Draw("trades", "quorum", "pbft", 3))["objections"]["steps out of order"]
