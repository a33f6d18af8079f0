"""The status of validators that the checks receive."""

import msgspec
import pytest

from chainsim.checks.context import NodeStatus
from chainsim.results.history.final_state import node_statuses
from consensus.pbft.replica import Replica
from tests.simulation.runs import Run

pytestmark = pytest.mark.slow

HALF_DOWN = '[[faults]]\nkind = "crash"\nnodes = ["v1", "v2"]\nat = "1s"'


def status_of_v0(faults: str, protocol: str = "pbft") -> NodeStatus:
    """The final status, encoded and decoded as between processes."""
    run = Run(faults, settings=("duration=3s", f"consensus.protocol={protocol}"))
    encoded = msgspec.msgpack.encode(node_statuses(run.simulation.world)["v0"])
    return msgspec.msgpack.decode(encoded, type=NodeStatus)


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_validator_is_reported_as_idle_only_if_it_waits_for_nothing(protocol: str) -> None:
    assert status_of_v0("", protocol).idle
    assert not status_of_v0(HALF_DOWN, protocol).idle


def test_plain_text_from_waits_for_is_quoted_and_does_not_mark_the_validator_idle(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(Replica, "waits_for", lambda _: "nothing but a vote")
    status = status_of_v0("")
    assert (status.waits_for, status.idle) == ("nothing but a vote", False)
