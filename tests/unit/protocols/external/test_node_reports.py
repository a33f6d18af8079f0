"""Reports about a ``Node`` state no unknown view, and compare votes within one phase."""

import pytest

from chainsim import Node
from chainsim.testing import cluster
from tests.unit.protocols.external.stalling_nodes import Forks, Led, Stalls

pytestmark = pytest.mark.slow


def failure(protocol: type[Node]) -> str:
    c = cluster(n=4, protocol=protocol)
    c.submit("a")
    with pytest.raises(AssertionError) as raised:
        c.settle()
    return " ".join(str(raised.value).split())


def test_stall_states_a_view_only_if_the_protocol_reported_it() -> None:
    text = failure(Stalls)
    assert "at height 0" in text
    assert "view 0" not in text
    assert "at height 0 in view 12" in failure(Led)


def test_fork_states_no_unreported_term() -> None:
    c = cluster(n=4, protocol=Forks)
    c.submit("a")
    c.run_for("100ms")
    with pytest.raises(AssertionError, match="a fork") as raised:
        c.check("agreement")
    assert "term 0" not in str(raised.value)


def test_votes_differ_only_within_a_phase() -> None:
    text = failure(Stalls)
    assert "Vote/commit/1/12/value" in text
    assert '"y" by r3' in text
    assert "/phase" not in text
    assert "Vote/prepare" not in text
