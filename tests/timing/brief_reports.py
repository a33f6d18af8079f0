"""A pytest plugin: a worker reports a test's set-up and teardown only if they don't pass.

Each test would send six messages to xdist's controller, which takes longer than a short test.
Two are enough, unless an option shows each phase.
"""

from __future__ import annotations

import pytest
from _pytest.runner import runtestprotocol


def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> bool | None:
    options = item.config.option
    shows_phases = options.verbose > 0 or options.durations is not None or options.xmlpath
    if shows_phases or not hasattr(item.config, "workerinput"):
        return None  # pytest's own implementation runs the test
    for report in runtestprotocol(item, log=False, nextitem=nextitem):
        if report.when == "call" or not report.passed:
            item.ihook.pytest_runtest_logreport(report=report)
    return True
