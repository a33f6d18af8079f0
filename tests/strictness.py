"""A pytest plugin: no test outlasts its time limit, and none is skipped in CI."""

import os
import signal
from collections.abc import Generator
from types import FrameType

import pytest
import trio


class TimeLimit(BaseException):
    """Replaces pytest-timeout's failure, which Hypothesis would catch, and then repeat the hanging
    example without a limit."""


@pytest.hookimpl(wrapper=True)
def pytest_timeout_set_timer() -> Generator[None, object, object]:
    if not hasattr(signal, "SIGALRM"):  # on Windows, a thread keeps the time
        return (yield)
    before = signal.getsignal(signal.SIGALRM)
    result = yield
    handler = signal.getsignal(signal.SIGALRM)

    def expired(number: int, frame: FrameType | None) -> None:
        if trio.lowlevel.in_trio_run() and trio.lowlevel.currently_ki_protected():
            # An exception in trio's own code would abandon the tasks, and fail a later test.
            trio.lowlevel.current_trio_token().run_sync_soon(fail, number, frame)
        else:
            fail(number, frame)

    def fail(number: int, frame: FrameType | None) -> None:
        try:
            handler(number, frame)
        except pytest.fail.Exception as failure:
            raise TimeLimit(failure.msg) from None

    if handler is not before:  # otherwise a thread keeps the time
        signal.signal(signal.SIGALRM, expired)
    return result


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, object]:
    report = yield
    if not hasattr(report, "wasxfail") and item.get_closest_marker("optional") is None:
        _fail_if_skipped_in_ci(report)
    return report


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report() -> Generator[None, pytest.CollectReport, object]:
    report = yield
    _fail_if_skipped_in_ci(report)
    return report


def _fail_if_skipped_in_ci(report: pytest.TestReport | pytest.CollectReport) -> None:
    if report.skipped and os.environ.get("CI") == "true":
        report.outcome = "failed"
        report.longrepr = f"{report.longrepr[2]}; with CI=true, every test must run"
