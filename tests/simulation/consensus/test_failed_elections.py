"""Elections that fail are counted, and the outage is attributed to them and to slow disks."""

import pytest

from chainsim.dashboard.app import App
from chainsim.runs.build import build
from scenarios.loader import load_text
from tests.unit.dashboard.support import live, note, screen, until

pytestmark = pytest.mark.slow

TEXT = """
schema = 6
name = "slow-disks"
calendar.day = "20s"
duration = "40s"
ends_with_work = true
validators = 3
consensus = { protocol = "raft", signatures = "fast" }
workload = [{ kind = "requests", arrivals = "even", rate = "1/s", start = "1s", stop = "10s" }]
faults = [
  { kind = "slow-fsync", nodes = ["v0", "v1", "v2"], factor = 1000, at = "5s", for = "20s" },
]
"""
BECAUSE = "elections failed because fsyncs outlast the time-out of 1 s"


def test_an_outage_under_slow_disks_names_the_failed_elections_and_the_disks() -> None:
    result = build(load_text(TEXT)).run()
    figures = result.metrics
    failed = figures["view"] - 2  # the first term and the last one have a leader
    assert failed >= 3
    assert (figures["view_changes"], figures["view_changes_attempted"]) == (1, failed + 1)
    (outage,) = result.service.outages()
    assert outage.explanation == f"changing leader: v0 lost its term, and {failed} {BECAUSE}"
    for use in (it for it in result.resources if it.resource == "disk"):
        busy_us = use.busy_ppm * result.virtual_time_us // 1_000_000
        assert 0.9 * busy_us < use.saturated_us <= busy_us


def test_elections_are_counted_and_no_leader_is_shown_while_they_fail() -> None:
    app = App(live(load_text(TEXT)), 1_000)
    until(app.run, 24_000_000)
    now, term = app.run.service().periods[-1], app.scene().view
    assert (now.state, now.cause) == ("changing-leader", f"{term - 2} {BECAUSE}")
    shown = screen(app, 80, 24)
    assert f"electing a leader for term {term}; {term - 2} elections failed" in note(app, "NOW")
    assert "★" not in shown


def test_a_crashed_leader_is_not_blamed_on_one_slow_disk() -> None:
    crash = '"20s" }, { kind = "crash", node = "primary", at = "6s" }'
    text = TEXT.replace('["v0", "v1", "v2"]', '["v4"]').replace('"20s" }', crash)
    (outage,) = build(load_text(text.replace("= 3", "= 5"))).run().service.outages()
    assert outage.explanation.endswith(" is down")
