"""A pytest plugin: ``--total-times FILE`` lists what each test function costs over all its cases.

pytest's ``--durations`` lists single cases, so it misses a function with hundreds of short ones.
"""

from collections import defaultdict
from collections.abc import Generator
from dataclasses import astuple, dataclass
from pathlib import Path

import pytest

from chainsim.support.wall_clock import now_ns, seconds_since

PRINTED_FUNCTIONS = 30


def cpu_seconds() -> float:
    """The CPU time of this process, and of its child processes that have ended."""
    import resource  # Windows lacks it, and doesn't measure tests

    usages = map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return sum(usage.ru_utime + usage.ru_stime for usage in usages)


@dataclass
class Total:
    """The cost of some cases, with their fixtures, imports and ended child processes."""

    wall_s: float = 0.0
    cpu_s: float = 0.0
    cases: int = 0

    def add(self, wall_s: float, cpu_s: float, cases: int) -> None:
        self.wall_s += wall_s
        self.cpu_s += cpu_s
        self.cases += cases

    def line(self, name: str) -> str:
        return f"{self.wall_s:8.2f} {self.cpu_s:8.2f} {self.cases:6}  {name}"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--total-times",
        type=Path,
        metavar="FILE",
        help="save the total time of each test function, and print the largest",
    )


def pytest_configure(config: pytest.Config) -> None:
    if path := config.getoption("--total-times"):
        config.pluginmanager.register(Totals(path.absolute()))


class Totals:
    """Sums the times in each process. Workers of xdist send their sums once, when they end."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._totals: defaultdict[str, Total] = defaultdict(Total)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        start_ns, start_cpu_s = now_ns(), cpu_seconds()
        result = yield
        total = self._totals[item.nodeid.partition("[")[0]]
        total.add(seconds_since(start_ns), cpu_seconds() - start_cpu_s, cases=1)
        return result

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if hasattr(session.config, "workeroutput"):
            sums = {function: astuple(total) for function, total in self._totals.items()}
            session.config.workeroutput["totals"] = sums

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: object) -> None:
        output = getattr(node, "workeroutput", {})  # a crashed worker has none
        for function, sums in output.pop("totals", {}).items():
            self._totals[function].add(*sums)

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if hasattr(terminalreporter.config, "workeroutput"):
            return
        overall = Total()
        rows = []
        for function, total in sorted(self._totals.items(), key=lambda pair: -pair[1].wall_s):
            overall.add(*astuple(total))
            rows.append(total.line(function))
        heading = ["  wall s    CPU s  cases  function", overall.line("all")]
        self._path.parent.mkdir(parents=True, exist_ok=True)
        self._path.write_text("\n".join([*heading, *rows, ""]), encoding="utf-8")
        terminalreporter.section("slowest test functions")
        for line in (*heading, *rows[:PRINTED_FUNCTIONS], f"The whole list is in {self._path}"):
            terminalreporter.write_line(line)
