"""The service at the edges of a run: its first election, its last outage, and added time."""

import json
from pathlib import Path

import pytest

from chainsim import run
from chainsim.report.pages.tables import key_figures
from scenarios.loader import resolved_toml
from tests.options import load_text

pytestmark = pytest.mark.slow

SECOND = 1_000_000
TEXT = """
schema = 6
name = "edges"
validators = 4
duration = "60s"
consensus.signatures = "fast"
workload = [{ kind = "requests", rate = "2/s", arrivals = "even", start = "0s", stop = "2s" }]
"""


def halt(at_s, for_s):
    return f"--fault=crash nodes=v2,v3 at={at_s}s for={for_s}s"


def uptime_ppm(down_us, window_us):
    return 1_000_000 * (window_us - down_us) // window_us


def run_with(*options):
    return run(load_text(TEXT, overrides=options))


@pytest.mark.parametrize(
    ("at_s", "is_outage_last"), [(10, False), (50, True), (200, True)], ids=str
)
def test_window_of_a_lengthened_run_ends_with_the_duration_or_the_last_outage(at_s, is_outage_last):
    summary = run_with(halt(at_s, 20)).summary
    down_us = summary.figures["time_down"]
    assert 20 * SECOND < down_us < 23 * SECOND  # The validators must first agree on a leader.
    window_us = at_s * SECOND + down_us if is_outage_last else 60 * SECOND
    share = summary.figures["uptime_ppm"]
    assert share == summary.figures["availability_ppm"]
    assert share == pytest.approx(uptime_ppm(down_us, window_us), abs=20)
    (shown,) = [figure for figure in key_figures(summary) if "uptime" in figure.label]
    assert shown.value == share


def test_a_saved_run_keeps_its_window_until_a_duration_is_set():
    saved = resolved_toml(load_text(TEXT, overrides=[halt(10, 20)]))
    windows_s = {(): 60, ("--fault=crash v3 at=5m",): 60, ("duration=200s",): 200}
    for options, window_s in windows_s.items():
        figures = run(load_text(saved, overrides=options)).summary.figures
        assert figures["uptime_ppm"] == uptime_ppm(figures["time_down"], window_s * SECOND)


@pytest.mark.parametrize("options", [(), ("--verbose",)])
def test_the_heading_says_that_a_run_was_lengthened(chainsim, options):
    Path("edges.toml").write_text(TEXT)
    assert "lengthened from 60 s" in chainsim("run", "edges.toml", halt(10, 20), *options).stdout
    assert "lengthened" not in chainsim("run", "edges.toml", *options).stdout


@pytest.mark.parametrize(("length", "code"), [("for=20s", 0), ("", 4)])
def test_an_outage_whose_end_stops_the_run_is_over(chainsim, length, code):
    fault = f"--fault=crash nodes=mof,sbp at=10s {length}"
    done = chainsim("run", "quick", fault, "--limit", "longest outage <= 100s", "--verbose")
    assert done.returncode == code
    assert ("time down at least" in done.stdout) == (not length)


def test_the_first_election_is_no_outage(chainsim):
    raft = run_with("consensus.protocol=raft")
    raft.check("longest wait > 300ms", "uptime == 100%", "transactions in outages == 0")
    assert not len(raft.outages)
    Path("edges.toml").write_text(TEXT)
    varied = chainsim("run", "edges.toml", "--protocol", "pbft,raft", "--jobs", "1", "--json")
    runs = json.loads(varied.stdout)["runs"]
    assert [run["figures"]["uptime_ppm"] for run in runs] == [1_000_000] * 2


@pytest.mark.parametrize(
    "cause", [[halt(0, 3)], ["--fault=crash v0 at=0s", "consensus.view_change_timeout=25s"]]
)
def test_a_delayed_or_long_first_election_is_an_outage(cause):
    run_with("consensus.protocol=raft", *cause).check("longest outage >= 3s")


def test_the_verdict_calls_one_of_several_outages_the_longest():
    assert ", the longest of 2 outages (" in run_with(halt(5, 12), halt(30, 15)).verdict
    assert "longest" not in run_with(halt(5, 12)).verdict
