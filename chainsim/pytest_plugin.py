"""The pytest plugin of the test kit, with which users test against simulated clusters.

- The fixture ``cluster`` is ``chainsim.testing.cluster`` with the test's seed, if it has one.
- The fixture ``network`` is its counterpart for async tests under pytest-trio.
- ``@pytest.mark.seeds(50)`` runs a test for each of 50 seeds; ``--chainsim-seeds N`` (or ``N:M``)
  overrides the range.
- A test fails at its end if one of its faults had no effect, or if it overlooked a violation
  or a refusal. With ``seeds``, a fault must have an effect under one of them.
- A failed test's clusters are saved in ``runs/``, and the report shows how to replay them. If the
  test process is killed, even by SIGKILL, that hint goes to standard error.

pytest loads this module at start-up, also for projects that don't use chainsim. So it imports
chainsim lazily.
"""

from __future__ import annotations

import re
import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Generator, Sequence
from contextlib import AbstractContextManager, nullcontext
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import pytest

from chainsim._packages import PACKAGES

if TYPE_CHECKING:
    from chainsim.testing import Cluster
    from chainsim.testing.false_passes.oversights import Oversight
    from chainsim.testing.trio_tests.clock import NetworkClock


MOST_SAVED: Final = 2
"""Number of a failed test's most recent clusters that are saved."""
_RANGE: Final = re.compile(r"([0-9]+)(?::([0-9]+))?")
_CLUSTERS: Final = pytest.StashKey[list["Cluster"]]()
"""The clusters that the fixture has made for a test."""


class _PlainImporter:
    """Imports chainsim's modules in the regular way, with their cached bytecode.

    pytest rewrites the assertions of every package that ships a plugin. For the hundreds of modules
    that a simulation needs, that takes several times as long as a short test.
    """

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: object = None
    ) -> ModuleSpec | None:
        package = name.partition(".")[0]
        if package not in PACKAGES:
            return None
        spec = PathFinder.find_spec(name, path)
        if spec is None or spec.origin is None:
            return None
        # A project may have a package of the same name, with tests in it.
        is_own = Path(spec.origin).is_relative_to(Path(__file__).parent.with_name(package))
        return spec if is_own else None


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    """Exempts chainsim from assertion rewriting, before a ``conftest.py`` can import it."""
    rewriter: Any = getattr(early_config.pluginmanager, "rewrite_hook", None)
    if rewriter in sys.meta_path:
        importer = _PlainImporter()
        sys.meta_path.insert(sys.meta_path.index(rewriter), importer)
        early_config.add_cleanup(lambda: sys.meta_path.remove(importer))


def pytest_addoption(parser: pytest.Parser) -> None:
    """Adds the option ``--chainsim-seeds``."""
    parser.getgroup("chainsim").addoption(
        "--chainsim-seeds",
        metavar="N[:M]",
        help="run tests marked with seeds for seeds 0 to N-1, or N to M-1",
    )


def pytest_configure(config: pytest.Config) -> None:
    """Registers the marker, and refuses a wrong option before anything runs."""
    config.addinivalue_line("markers", "seeds(count): run once for each of the seeds 0 to count-1")
    config.pluginmanager.register(_FaultsOfSeeds(), _FaultsOfSeeds.NAME)
    _seeds_option(config)


def _seeds_option(config: pytest.Config) -> range | None:
    text: str | None = config.getoption("--chainsim-seeds")
    if text is None:
        return None
    match = _RANGE.fullmatch(text)
    seeds = range(0)
    if match is not None:
        seeds = range(int(match[1]), int(match[2])) if match[2] else range(int(match[1]))
    if not seeds:
        raise pytest.UsageError(f"--chainsim-seeds: expected N or N:M with N below M, got {text!r}")
    return seeds


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Parametrizes each test that is marked ``seeds`` over its seeds."""
    marker = metafunc.definition.get_closest_marker("seeds")
    if marker is None:
        return
    where = metafunc.definition.nodeid
    if "chainsim_seed" not in metafunc.fixturenames:
        raise pytest.UsageError(f"{where} is marked with seeds, but uses no cluster")
    count = marker.args[0] if len(marker.args) == 1 and not marker.kwargs else None
    if not isinstance(count, int) or count < 1:
        raise pytest.UsageError(f"{where}: expected seeds(count) with a count above zero")
    seeds = _seeds_option(metafunc.config) or range(count)
    metafunc.parametrize("chainsim_seed", seeds, ids=[f"seed{seed}" for seed in seeds])


def _test_without_seed(item: Any) -> str:
    """The id that all seeds of a test share; empty unless the test is marked ``seeds``."""
    seed = item.callspec.params.get("chainsim_seed") if hasattr(item, "callspec") else None
    if seed is None or item.get_closest_marker("seeds") is None:
        return ""
    others = [part for part in item.callspec.id.split("-") if part != f"seed{seed}"]
    return f"{item.parent.nodeid}::{item.originalname}{others}"


class _FaultsOfSeeds:
    """Fails the last seed of a test if one of its faults had no effect under any seed.

    pytest-xdist runs the seeds in several processes, so their findings travel in the reports.
    """

    NAME: Final = "chainsim-seeds"

    def __init__(self) -> None:
        self._selected: Final = Counter[str]()
        """For each test, the number of its seeds that this session runs."""
        self._running: dict[str, str] = {}
        """For each fault of the running test: the complaint, or "" if it had an effect."""
        self._reported: Final = defaultdict[str, list[dict[str, str]]](list)
        """For each test, the same for each seed that has ended."""
        self._has_returned = False
        """Whether a test function has ended, and has no report yet. A subtest's report looks the
        same as that one, but comes at another time."""

    def note(self, faults: Sequence[Oversight]) -> None:
        """Keeps the faults of the running test for its report. One line may inject several."""
        counts = Counter[str]()
        for place, text in faults:
            line = f"{place.file}:{place.line}"
            counts[line] += 1
            self._running[f"{line}#{counts[line]}"] = text and f"{line}: under every seed, {text}"

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        self._selected.update(map(_test_without_seed, session.items))

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self) -> Generator[None]:
        try:
            yield
        finally:
            self._has_returned = True

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item) -> Generator[None, Any, Any]:
        report = yield
        has_returned, self._has_returned = self._has_returned, False
        test = _test_without_seed(item)
        if test and (has_returned or (report.when == "setup" and not report.passed)):
            report.chainsim_faults = test, self._selected[test], self._running
            self._running = {}
        return report

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_logreport(self, report: Any) -> None:
        if not hasattr(report, "chainsim_faults"):
            return
        test, count, faults = report.chainsim_faults
        seeds = self._reported[test]
        seeds.append(faults)
        if len(seeds) < count or report.failed:
            return
        acted = {fault for seed in seeds for fault, text in seed.items() if not text}
        idle = {fault: text for seed in seeds for fault, text in seed.items() if fault not in acted}
        if idle:
            report.outcome = "failed"
            report.longrepr = "\n".join(idle.values())


@pytest.fixture
def chainsim_seed() -> int:
    """The seed of this test: 1, unless it is marked with ``seeds``."""
    return 1


@pytest.fixture
def cluster(request: pytest.FixtureRequest, chainsim_seed: int) -> Callable[..., Cluster]:
    """``chainsim.testing.cluster`` under the test's seed; failures can be replayed."""
    from chainsim import testing

    return _seeded_cluster_factory(testing.cluster, request, chainsim_seed)


@pytest.fixture
def network(request: pytest.FixtureRequest, chainsim_seed: int) -> NetworkClock:
    """``async with network(…) as net`` is a cluster that runs trio tasks in simulated time."""
    plugins = request.config.pluginmanager.get_plugins()
    if not any(getattr(plugin, "__name__", "") == "pytest_trio.plugin" for plugin in plugins):
        pytest.fail("the fixture network needs pytest-trio: pip install pytest-trio", pytrace=False)
    if request.node.get_closest_marker("trio") is None:
        remedy = "write `@pytest.mark.trio` and `async def`, or use the fixture cluster"
        pytest.fail(f"the fixture network needs a trio test: {remedy}", pytrace=False)
    from chainsim.testing.trio_tests.clock import NetworkClock
    from chainsim.testing.trio_tests.network import make_network

    def notify(message: str) -> None:
        with _capture_disabled(request.config):
            sys.stderr.write(f"\nchainsim: {request.node.nodeid}: {message}\n")
            sys.stderr.flush()

    return NetworkClock(_seeded_cluster_factory(make_network, request, chainsim_seed), notify)


def _seeded_cluster_factory[C: Cluster](
    create: Callable[..., C], request: pytest.FixtureRequest, chainsim_seed: int
) -> Callable[..., C]:
    """Gives a factory of clusters the test's seed, and keeps its clusters for the report."""
    _set_current_test(request.config, request.node.nodeid)
    made = request.node.stash.setdefault(_CLUSTERS, [])

    # A scenario keeps its own seed, unless the test is marked or overrides ``chainsim_seed``.
    has_seed = request.node.get_closest_marker("seeds") is not None or chainsim_seed != 1

    def make(n: int = 4, **options: Any) -> C:
        options.setdefault("seed", chainsim_seed if has_seed else None)
        created = create(n, **options)
        made.append(created)
        return created

    return make


@pytest.hookimpl(wrapper=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Item) -> Generator[None, object, object]:
    """Takes the failure of a test of the kit out of the exception group of pytest-trio."""
    if _CLUSTERS not in pyfuncitem.stash or not pyfuncitem.get_closest_marker("trio"):
        return (yield)
    from chainsim.testing.errors import unwrap_exception_group

    __tracebackhide__ = True
    try:
        return (yield)
    except BaseExceptionGroup as group:
        failure = unwrap_exception_group(group)
    raise failure  # outside the handler, so that the group doesn't become its context


@pytest.hookimpl(trylast=True)
def pytest_runtest_call(item: pytest.Item) -> None:
    """Fails a test for what it has overlooked. pytest comes here only after the test has passed."""
    if "chainsim.testing" in sys.modules:
        from chainsim.testing.false_passes import used_clusters

        review = used_clusters.review()
        oversights = list(review.flaws)
        if _test_without_seed(item):
            seeds: Any = item.config.pluginmanager.getplugin(_FaultsOfSeeds.NAME)
            seeds.note(review.faults)
        else:
            oversights += review.idle
        if oversights:
            pytest.fail("\n".join(dict.fromkeys(map(str, oversights))), pytrace=False)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Saves a failed test's clusters in ``runs/``, once even if several phases fail."""
    report = yield
    if report.failed and call.excinfo is not None:
        made = item.stash.get(_CLUSTERS, [])
        clusters = made[-MOST_SAVED:]
        made.clear()
        culprit: Cluster | None = getattr(call.excinfo.value, "cluster", None)
        if culprit is not None and not any(other is culprit for other in clusters):
            clusters.append(culprit)
        if "chainsim.testing" in sys.modules:
            from chainsim.testing.failure_reports import kept_runs
            from chainsim.testing.false_passes import used_clusters

            saved = clusters or used_clusters.last()  # by a test that takes no fixture
            report.sections.extend(
                ("chainsim", kept_runs.kept(saved_cluster, call.excinfo.value))
                for saved_cluster in saved
            )
    return report


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Registers the running test with the crash recorder. It stays registered if pytest aborts."""
    _set_current_test(item.config, item.nodeid)
    result = yield
    _set_current_test(item.config, "")
    return result


def _set_current_test(config: pytest.Config, test: str) -> None:
    """Tells the test kit which test is running ("" for none), if the kit has been imported."""
    if "chainsim.testing" not in sys.modules:
        return
    from chainsim.testing.failure_reports import black_box
    from chainsim.testing.false_passes import used_clusters

    used_clusters.begin(test)
    # The black box is the crash recorder, which prints the replay hint if the process is killed.
    if black_box.begin(test, lambda: _capture_disabled(config)):
        config.add_cleanup(black_box.close)


def _capture_disabled(config: pytest.Config) -> AbstractContextManager[None]:
    capture = config.pluginmanager.getplugin("capturemanager")
    return nullcontext() if capture is None else capture.global_and_fixture_disabled()
