"""Runs the tests on the mutants that sweeps miss. Each function needs a process of its own."""

import os
from collections.abc import Generator, Sequence
from contextlib import redirect_stdout
from io import StringIO
from typing import Final

import pytest

from tools.mutation import patching
from tools.mutation.measure import SEED_LIMIT_S, Result
from tools.mutation.sites import ROOT, Site

TESTS_OF: Final = {
    "consensus": (
        "tests/unit/pbft",
        "tests/unit/qbft",
        "tests/unit/raft",
        "tests/unit/consensus",
        "tests/situations",
    ),
    "nodes": ("tests/unit/nodes", "tests/unit/ledger"),
}
"""The tests of each package. Whole scenarios are left out for their cost, and golden files because
they fail on any change, which shows no harm."""


class _Recorder:
    """A pytest plugin that notes the failed tests, and the mutants that would change each file."""

    def __init__(self, probes: patching.Probes) -> None:
        self._probes = probes
        self.failed: list[str] = []
        self.reached: dict[str, set[int]] = {}
        self._collecting: set[int] = set()

    def pytest_collection_finish(self) -> None:
        # Any test may use a value that was computed during an import.
        self._collecting = set(self._probes.reached)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        self._probes.reached.clear()
        result = yield
        file = item.nodeid.partition("::")[0]
        self.reached.setdefault(file, set()).update(self._probes.reached, self._collecting)
        return result

    def pytest_runtest_logreport(self, report: pytest.TestReport | pytest.CollectReport) -> None:
        if report.failed:
            self.failed.append(report.nodeid)

    pytest_collectreport = pytest_runtest_logreport


def _run(arguments: Sequence[str], probes: patching.Probes) -> _Recorder:
    recorder = _Recorder(probes)
    os.chdir(ROOT)
    with redirect_stdout(StringIO()):
        status = pytest.main([f"--timeout={SEED_LIMIT_S}", *arguments], plugins=[recorder])
    if status != pytest.ExitCode.OK and not recorder.failed:
        raise RuntimeError(f"pytest ended with status {status}")
    return recorder


def probe_tests(sites: Sequence[Site], paths: Sequence[str]) -> Result:
    """Run the tests in ``paths`` on unmodified code. Return the tests that fail, and for each
    mutant the test files that it would change."""
    recorder = _run(paths, patching.instrument(sites))
    files: dict[str, list[str]] = {site.name: [] for site in sites}
    for file, indices in recorder.reached.items():
        for index in indices:
            files[sites[index].name].append(file)
    return {"files": files, "failed": recorder.failed}


def first_failure(site: Site, files: Sequence[str]) -> Result:
    """Apply a mutant and run the tests in ``files`` up to the first that fails."""
    if not files:
        return {}
    patching.apply(site)
    failed = _run(["--exitfirst", *files], patching.Probes()).failed
    return {"failed_test": failed[0]} if failed else {}
