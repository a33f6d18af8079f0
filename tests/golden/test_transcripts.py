"""Golden transcripts of scripted runs; review the diff when one changes.

After etcd-io/raft's interaction tests: a transcript shows every milestone, delivery and loss of
the messages that matter, in order of execution.
"""

from collections.abc import Callable

import pytest

from chainsim.testing import cluster

pytestmark = pytest.mark.slow

BASE = """
schema = 6
name = "transcript"
calendar.day = "20s"
title = "A transcript"
description = "One transfer after the other, on a network without chance."
duration = "20s"
validators = 4

[consensus]
protocol = "{protocol}"
signatures = "fast"
block_interval = "100ms"
checkpoint_interval = 2
window = 4

[network]
latency = {{ kind = "constant", value = "10ms" }}
jitter = 0.0

[disk]
fsync = "0ms"

[genesis]
include = "cash"

[[workload]]
kind = "transfers"
arrivals = "even"
rate = "2/s"
start = "1s"
stop = "{stop}"
{faults}
"""

CRASH = """
[[faults]]
kind = "crash"
node = "primary"
at = "1200ms"
for = "6s"
"""


def _transcript(stop: str, faults: str = "", protocol: str = "pbft") -> str:
    text = BASE.format(stop=stop, faults=faults, protocol=protocol)
    c = cluster(scenario=text, messages=True)
    c.run()
    c.check()
    return f"{c.transcript()}digest {c.digest}\n"


def test_pbft_normal_case_matches_golden_transcript(golden: Callable[[str, str], None]) -> None:
    """Two transfers, two blocks, one checkpoint."""
    golden("happy-path.txt", _transcript("2s"))


def test_pbft_view_change_matches_golden_transcript(golden: Callable[[str, str], None]) -> None:
    """The primary crashes after its first block, which view 1 carries over."""
    golden("view-change.txt", _transcript("2s", CRASH))


def test_qbft_normal_case_matches_golden_transcript(golden: Callable[[str, str], None]) -> None:
    """Two transfers, two blocks of two proposers, one checkpoint."""
    golden("qbft-happy-path.txt", _transcript("2s", protocol="qbft"))


def test_qbft_round_change_matches_golden_transcript(golden: Callable[[str, str], None]) -> None:
    """The proposer of the second block dies: the next one proposes in round 1."""
    golden("qbft-round-change.txt", _transcript("2s", CRASH, protocol="qbft"))


def test_raft_leader_change_matches_golden_transcript(golden: Callable[[str, str], None]) -> None:
    """The first leader crashes after its first transfer, and catches up as a follower."""
    crash = CRASH.replace('"6s"', '"2s"')
    golden("raft-leader-change.txt", _transcript("2s", crash, protocol="raft"))
