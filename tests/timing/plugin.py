"""A pytest plugin: marks the listed tests ``slow``, and with ``--record-times`` measures tests."""

from __future__ import annotations

import importlib._bootstrap
import os
from collections.abc import Generator
from pathlib import Path

import msgspec
import pytest

from chainsim.support.wall_clock import cpu_ns
from tests.timing import slow_list
from tests.timing.clocks import cpu_seconds, unqueued_seconds


class Measurement(msgspec.Struct, frozen=True):
    """The cost of one test, with its fixtures but without imports, which a process pays once."""

    test: str
    cpu_s: float
    """CPU time of the test's process and of the child processes that ended."""
    elapsed_s: float
    """Real time, less the time for which a busy machine kept the test from running."""
    passed: bool
    is_exempt: bool
    """Whether a mark decides where the test runs, whatever its time."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--record-times", type=Path, metavar="FOLDER", help="save each test's time in this folder"
    )


def pytest_configure(config: pytest.Config) -> None:
    if folder := config.getoption("--record-times"):
        config.pluginmanager.register(Recorder(config, folder))


@pytest.hookimpl(tryfirst=True)  # before -m selects by marks
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    slow = slow_list.read(config.rootpath)
    for item in items:
        if item.get_closest_marker("always_quick"):
            continue
        is_listed = slow_list.listed_seconds(slow, item.nodeid) is not None
        if is_listed or item.get_closest_marker("needs_installed"):
            item.add_marker("slow")


class Recorder:
    """Writes a ``Measurement`` for each test, as a line of JSON, into a file for each process."""

    def __init__(self, config: pytest.Config, folder: Path) -> None:
        self._path = folder / f"{os.getpid()}.jsonl"
        self._measurements: list[Measurement] = []
        self._passed = True
        self._import_s = 0.0
        self._is_importing = False
        # Python has no public hook around an import. It calls this function for each new module.
        self._find_and_load = importlib._bootstrap._find_and_load
        patch = pytest.MonkeyPatch()
        patch.setattr(importlib._bootstrap, "_find_and_load", self._timed_import)
        config.add_cleanup(patch.undo)

    def _timed_import(self, *arguments: object) -> object:
        if self._is_importing:  # the outermost import includes the time of this one
            return self._find_and_load(*arguments)
        self._is_importing = True
        start_ns = cpu_ns()
        try:
            return self._find_and_load(*arguments)
        finally:
            self._import_s += (cpu_ns() - start_ns) / 1e9
            self._is_importing = False

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        self._passed = True
        self._import_s = 0.0
        start_cpu_s, start_s = cpu_seconds(), unqueued_seconds()
        result = yield
        marks = {mark.name for mark in item.iter_markers()}
        measurement = Measurement(
            test=item.nodeid,
            cpu_s=cpu_seconds() - start_cpu_s - self._import_s,
            elapsed_s=unqueued_seconds() - start_s - self._import_s,
            passed=self._passed,
            is_exempt=bool(marks & {"always_quick", "needs_installed"}),
        )
        self._measurements.append(measurement)
        return result

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if not report.passed:
            self._passed = False

    def pytest_sessionfinish(self) -> None:
        self._path.write_bytes(msgspec.json.Encoder().encode_lines(self._measurements))
