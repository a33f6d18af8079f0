"""The cap on doubled time-outs, and the check that a full window leaves none behind."""

import pytest

from chainsim.support.exit_codes import Refused
from consensus.pbft.timeouts import Timeouts
from tests.properties.repairs import Repair

DIVERGENCE = 1
"""The seed of an outage with a full window, after which the quorum needs a view change."""


@pytest.mark.slow
def test_liveness_fails_if_the_doubling_of_a_full_window_outlasts_it(monkeypatch):
    monkeypatch.setattr(Timeouts, "stable_moved", lambda _self: None)
    assert "liveness" in Repair(DIVERGENCE, "pbft", 7200).alarms


@pytest.mark.parametrize(
    ("protocol", "cap", "error"),
    [("pbft", "1s", "no less than request_timeout"), ("raft", "1m", "does not use the cap")],
)
def test_a_cap_that_cannot_apply_is_refused(protocol, cap, error):
    with pytest.raises(Refused, match=f"max_view_timeout: .*{error}"):
        Repair(DIVERGENCE, protocol, 60, max_view_timeout=cap)
