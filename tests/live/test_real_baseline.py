"""A real run is followed by its run without faults."""

import pytest

from chainsim.processes.local.run import started
from chainsim.trace.recorder import Recorder
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

SCENARIO = """
schema = 6
name = "real-baseline"
calendar.day = "20s"
duration = "60s"
ends_with_work = true
validators = 1
workload = [{ kind = "transfers", arrivals = "even", rate = "5/s", start = "0s", stop = "1s" }]
faults = [{ kind = "isolate", node = "primary", at = "100ms", for = "10ms" }]
expect.beside = "undisturbed"
"""


def test_progress_follows_the_run_without_faults():
    reports = []
    with started(load_text(SCENARIO), Recorder()) as run:
        run.finish(reports.append)
    assert reports[0].baseline is None
    times_us = [report.now_us for report in reports if report.baseline]
    assert times_us[0] < times_us[-1]
