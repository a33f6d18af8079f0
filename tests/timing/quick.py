"""A pytest plugin: ``-m slow`` and ``-m "not slow"`` import only files with tests that they select.

Importing them would take many seconds, and some slow files need libraries that ``make test``
doesn't install.
"""

import re
from collections.abc import Sequence
from pathlib import Path

import pytest

SLOW_FILE = re.compile(r"^pytestmark = \[?\s*pytest\.mark\.slow\b", re.MULTILINE)
"""The mark of a whole file: alone, or the first of a list."""


def is_slow_file(path: Path) -> bool:
    """Whether ``path`` is a test file that marks all its tests as slow."""
    return path.match("test_*.py") and SLOW_FILE.search(path.read_text("utf-8")) is not None


def is_quick_file(path: Path) -> bool:
    """Whether ``path`` is a test file that marks none of its tests as slow."""
    return path.match("test_*.py") and "mark.slow" not in path.read_text("utf-8")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    if config.getoption("markexpr") == "slow" and is_quick_file(collection_path):
        return True
    return None


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("markexpr") == "not slow":
        config.pluginmanager.register(LeftOut())


class LeftOut:
    """Leaves out the slow files, and reports them together with the slow tests of other files."""

    def __init__(self) -> None:
        self._files: set[Path] = set()
        self._tests = 0
        self._counts_of_worker: tuple[int, int] | None = None

    def pytest_ignore_collect(self, collection_path: Path) -> bool | None:
        if not is_slow_file(collection_path):
            return None
        self._files.add(collection_path)
        return True

    def pytest_deselected(self, items: Sequence[pytest.Item]) -> None:
        slow = [item for item in items if item.get_closest_marker("slow")]
        self._tests += len(slow)
        for path in {item.path for item in slow}:
            if is_quick_file(path):  # No session of CI would run its slow tests.
                raise pytest.UsageError(f"{path} has slow tests, so it must say pytest.mark.slow")

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if hasattr(session.config, "workeroutput"):
            session.config.workeroutput["left_out"] = (len(self._files), self._tests)

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: object) -> None:
        # Under xdist only the workers collect, and all of them count the same.
        output = getattr(node, "workeroutput", {})  # a crashed worker has none
        self._counts_of_worker = output.get("left_out", self._counts_of_worker)

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        files, tests = self._counts_of_worker or (len(self._files), self._tests)
        terminalreporter.write_line(
            f"Left out as slow: {files} files and {tests} more tests. `make test-slow` runs them."
        )
