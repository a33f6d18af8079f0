"""Outputs assume neither Raft's elections nor its time-outs of a user's protocol."""

import pytest

import chainsim
from chainsim.runs.assembly.vote_times import timeout_warning
from scenarios.loader import load_text
from tests.unit.cli.printed import told
from tests.unit.protocols.external.leaderless_nodes import Leaderless, LedOnce

pytestmark = pytest.mark.slow

TEXT = """
schema = 6
name = "rounds"
duration = "60s"
validators = 3
disk.fsync = "100ms"
workload = [{ kind = "requests", rate = "1/s", arrivals = "even", start = "0s", stop = "1s" }]
[consensus]
protocol = "%s"
signatures = "fast"
request_timeout = "300ms"
view_change_timeout = "300ms"
"""


def scenario(protocol):
    return load_text(TEXT % f"{protocol.__module__}:{protocol.__name__}")


def test_the_rounds_of_a_protocol_without_leaders_are_no_elections():
    run = chainsim.run(scenario(Leaderless))
    last, stall = run.summary.service.periods[-1], run.summary.first_violation.stall
    assert (last.state, last.reason.kind) == ("stalled", "unexplained")
    assert run.summary.view_changes_attempted == 0
    assert "the network stood still" in told(run.summary, run.scenario).lower()
    assert stall.cause == "unknown"
    assert "(index 1)" in str(stall.observations)


def test_failed_elections_of_a_node_are_counted_but_not_blamed_on_a_guessed_timeout():
    reason = chainsim.run(scenario(LedOnce)).summary.service.periods[-1].reason
    assert (reason.elections > 10, reason.outlasted_us) == (True, 0)


def test_only_a_protocol_with_known_timeouts_gets_a_warning_about_them():
    assert timeout_warning(scenario(Leaderless)) == ""
    assert "give up on a leader after 150 ms" in timeout_warning(load_text(TEXT % "raft"))
