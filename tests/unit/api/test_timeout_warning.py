"""The warning about a time-out that links or disks outlast."""

import pytest

from chainsim.api import loading
from consensus.declaring.leader_timeout import LeaderTimeout

SCENARIO = """
name = "case"
duration = "1s"
validators = 3
cities = ["karachi", "london", "singapore"]
consensus.protocol = "raft"
consensus.block_interval = "10ms"
"""
NEAR = 'cities=["karachi", "karachi", "dubai"]'


def warnings(*overrides: str) -> list[object]:
    found: list[object] = []
    loading.load(SCENARIO, overrides, report=found.append)
    return found


def test_a_timeout_below_the_round_trip_gets_a_warning_with_both_times_and_the_setting() -> None:
    constant = 'network={latency={kind="constant", value="60ms"}, jitter=0}'
    [warning] = warnings(constant, "consensus.view_change_timeout=200ms")
    assert warning == (
        "validators give up on a leader after 100 ms, but a vote takes a round trip of up to "
        "120 ms and two fsyncs of 2 ms; raise consensus.view_change_timeout"
    )


@pytest.mark.parametrize(
    ("overrides", "setting"),
    [
        ((), ""),
        (("consensus.view_change_timeout=200ms",), "view_change_timeout"),
        (("consensus.view_change_timeout=200ms", NEAR), ""),
        (("consensus.view_change_timeout=200ms", "validators=1"), ""),
        (("consensus.request_timeout=50ms",), ""),
        (("disk.fsync=600ms",), "view_change_timeout"),
        (("consensus.protocol=pbft", "consensus.request_timeout=50ms"), "request_timeout"),
        (("consensus.protocol=pbft", "consensus.view_change_timeout=50ms"), "view_change_timeout"),
        (("consensus.protocol=qbft", "consensus.view_change_timeout=50ms"), ""),
    ],
)
def test_the_warning_names_the_timeout_that_the_protocol_uses(
    overrides: tuple[str, ...], setting: str
) -> None:
    named = [str(it).rpartition("raise consensus.")[2] for it in warnings(*overrides)]
    assert named == ([setting] if setting else [])


@pytest.mark.parametrize(
    ("round_trip_us", "fsync_us", "slow"),
    [(59, 20, ""), (60, 20, "round-trip"), (20, 40, "disk"), (100, 500, "round-trip")],
)
def test_timeout_warning_blames_the_round_trip_or_the_fsync_whichever_dominates(
    round_trip_us: int, fsync_us: int, slow: str
) -> None:
    assert LeaderTimeout(100, "").outlasted_by(round_trip_us, fsync_us) == slow
