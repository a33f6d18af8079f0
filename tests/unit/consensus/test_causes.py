"""The recorded text of view-change causes, which is hashed and must not change."""

import pytest

from consensus.causes import Cause, parse_cause

RECORDED = {
    Cause.REQUEST_TIMEOUT: ("request 17 of bank-a not executed in time", True),
    Cause.EPOCH_FILL_TIMEOUT: ("slot 17 of the epoch not executed in time", True),
    Cause.NEW_VIEW_TIMEOUT: ("no valid NEW-VIEW in time", True),
    Cause.FIRST_EXECUTION_TIMEOUT: ("no request executed in the new view in time", True),
    Cause.ROUND_TIMEOUT: ("nothing decided in time", True),
    Cause.ABSENT_PROPOSER: ("its proposer missed its last turn, and the epoch is ending", False),
    Cause.INVALID_NEW_VIEW: ("invalid NEW-VIEW", False),
    Cause.JOINED_VIEW_CHANGE: ("2 others changed view", False),
    Cause.JOINED_ROUND_CHANGE: ("2 others changed round", False),
    Cause.REQUESTED: ("its operator called for another leader", False),
    Cause.AMNESIA: ("no log: amnesia, so its key may never vote again (rule 25)", False),
    Cause.DIVERGED: ("own state at 17 differs from a quorum's", False),
}


@pytest.mark.parametrize("cause", Cause)
def test_each_event_cause_round_trips_through_the_text_that_released_versions_recorded(cause):
    text, is_timeout = RECORDED[cause]
    assert cause.text(number=17, client="bank-a", count=2, damage="no log") == text
    assert parse_cause(text) is cause
    assert cause.is_timeout == is_timeout


@pytest.mark.parametrize("text", ["", "in time", "no others changed view", "invalid NEW-VIEW!"])
def test_unknown_text_parses_to_no_cause(text):
    assert parse_cause(text) is None
