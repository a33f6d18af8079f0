"""Under PBFT's rules, a primary that serves only a client's later requests must go in time."""

import pytest

from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep.outcome import run_scenario
from consensus.pbft.replica import Replica
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

RESTARTED_DEADLINE = Planted("tests.mutants.further", 322)
SCENARIO = """
schema = 6
name = "overtaken"
duration = "20s"
validators = 4
[consensus]
block_interval = "50ms"
request_timeout = "300ms"
view_change_timeout = "300ms"
status_interval = "300ms"
signatures = "fast"
{consensus}
[network]
latency = "10ms"
[genesis]
include = "clients"
[[workload]]
kind = "requests"
senders = ["c1"]
rate = "7/s"
arrivals = "even"
start = "10ms"
stop = "2500ms"
[[faults]]
kind = "mangle"
type = "request"
sequence = 1
drop = true
at = "1ms"
for = "3s"
{links}
"""
TO_PRIMARY = 'to = "v0"'


class Undeclared(Replica):
    """A subclass, which doesn't inherit the declaration of PBFT's rules."""


def violations(links=TO_PRIMARY, consensus="", faults=""):
    scenario = load_text(SCENARIO.format(links=links, consensus=consensus) + faults)
    return [(found.check, found.category) for found in run_scenario(scenario).found]


def test_backups_that_keep_the_primary_violate_liveness_within_the_progress_bound():
    with planted(RESTARTED_DEADLINE):
        assert violations() == [("liveness", "starvation")]
    assert violations() == []


def test_a_protocol_that_does_not_declare_the_rules_has_only_the_progress_bound():
    with planted(RESTARTED_DEADLINE):
        assert violations(consensus=f'protocol = "{__name__}:Undeclared"') == []


def test_a_request_that_reaches_no_backup_is_not_overdue():
    assert violations(links='from = "c1"') == []


def test_a_request_that_a_slow_clock_keeps_from_the_backups_is_not_overdue():
    drift = '[[faults]]\nkind = "drift"\nnode = "c1"\nrate = 0.1\n'
    assert violations(faults=drift + 'at = "1ms"\nfor = "3s"\n') == []
