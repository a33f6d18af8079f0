"""Shared test setup: golden files, Hypothesis, test order, temporary files, garbage collection."""

import gc
import sys
import tempfile
from collections.abc import Callable, Generator
from functools import lru_cache
from pathlib import Path

import pytest
from hypothesis import settings

from consensus.crypto import Ed25519Scheme, _Ed25519Verifier
from tests.cases import off_diagonal, sized

pytest_plugins = [
    "pytester",
    "tests.shared_runs",
    "tests.shipped_runs",
    "tests.strictness",
    "tests.timing.forking",
    "tests.timing.quick",
    "tests.timing.totals",
]

collect_ignore = [] if sys.platform == "win32" else ["windows"]

GOLDEN = Path(__file__).parent / "golden"
LONG = (
    "browser/",
    "docs/",
    "live/",
    "properties/",
    "simulation/",
    "stored/",
    "unit/explore/",
    "unit/processes/",
    "unit/studies/",
    "unit/testing/",
)
"""Folders with files that take ten seconds and more."""

# No deadline: a slow machine isn't a bug. Derandomised: a failure repeats on every machine.
settings.register_profile("chainsim", deadline=None, derandomize=True)
settings.load_profile("chainsim")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--golden-update",
        action="store_true",
        help="rewrite golden files instead of comparing with them",
    )
    parser.addoption(
        "--replica",
        metavar="MODULE:CLASS",
        help="run tests/situations with this variant of PBFT or QBFT",
    )


def pytest_configure(config: pytest.Config) -> None:
    # xdist would begin with the files that have most tests, and end with the few slow tests.
    config.option.loadscopereorder = False


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Disables garbage collection while test modules are imported, which frees almost nothing."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselects the tests that are marked ``acceptance``, and the further cases of those marked
    ``diagonal``, except at full size or for an update.

    Long files come first, so that all workers end at about the same time.
    """
    if not sized(config.getoption("--golden-update"), True):
        left_out = {item for item in items if item.get_closest_marker("acceptance")}
        left_out |= off_diagonal(item for item in items if item.get_closest_marker("diagonal"))
        config.hook.pytest_deselected(items=list(left_out))
        items[:] = [item for item in items if item not in left_out]
    items.sort(key=lambda item: not item.nodeid.removeprefix("tests/").startswith(LONG))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol() -> Generator[None, object, object]:
    """Collects garbage once after each test, among the objects that this test made.

    A run moves all objects to the oldest generation (``gc.unfreeze``), where the collector seldom
    looks: left to it, finished runs pile up to gigabytes.
    """
    gc.freeze()
    gc.disable()
    try:
        return (yield)
    finally:
        gc.collect()
        gc.enable()


@pytest.hookimpl(wrapper=True, specname="pytest_runtest_protocol")
def pytest_runtest_protocol_restoring_the_path() -> Generator[None, object, object]:
    """Restores ``sys.path`` after each test. A command appends its current folder, and all later
    tests and their child processes would search thousands of them."""
    before = sys.path.copy()
    try:
        return (yield)
    finally:
        sys.path[:] = before


@pytest.fixture(scope="session", autouse=True)
def _session_settings(tmp_path_factory: pytest.TempPathFactory) -> Generator[None]:
    """Applies the settings of all tests, in one fixture because each fixture slows every test."""
    tmp_path_factory.getbasetemp()  # resolved first, so that failed tests keep their ``tmp_path``
    with (
        tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as root,
        pytest.MonkeyPatch.context() as patch,
    ):
        # Some temporary files outlive a command, such as an internal error's traceback.
        patch.setenv("TMPDIR", root)
        patch.setattr(tempfile, "tempdir", root)
        # Results are saved after a time limit, however slow the machine is.
        patch.setattr("chainsim.support.stopping.GRACE_S", 600.0)
        # Workers wouldn't see what a test has patched, so only --jobs starts them in this process.
        patch.setattr("chainsim.explore.sweep.executors.available_cores", lambda: 1)
        yield


@pytest.fixture(scope="session")
def _signature_verdicts() -> Callable[[bytes, bytes, bytes], bool]:
    """The real verification of a public key, payload and signature, with its latest results."""
    return lru_cache(maxsize=20_000)(Ed25519Scheme().verifier()._check)


@pytest.fixture
def shared_signature_verdicts(monkeypatch: pytest.MonkeyPatch, _signature_verdicts) -> None:
    """Verifies each Ed25519 signature only once in all tests that take this fixture.

    It is for tests whose nodes each have a verifier, or that replay the same stored chain.
    """
    monkeypatch.setattr(_Ed25519Verifier, "_check", staticmethod(_signature_verdicts))


@pytest.fixture
def collector() -> None:
    """Restores normal garbage collection for one test: enabled, with nothing frozen."""
    gc.unfreeze()
    gc.enable()


@pytest.fixture
def golden(request: pytest.FixtureRequest) -> Callable[[str, str], None]:
    """``golden(name, text)``: ``text`` must equal ``tests/golden/<name>``."""
    update = bool(request.config.getoption("--golden-update"))

    def compare(name: str, text: str) -> None:
        path = GOLDEN / name
        if update:
            path.write_text(text, encoding="utf-8")
            return
        assert path.exists(), f"no {path.name}: make golden-update writes it, then review it"
        assert text == path.read_text(encoding="utf-8")

    return compare


@pytest.fixture
def children_without_coverage(monkeypatch):
    """Keeps ``make coverage`` out of child processes, where it imports modules and writes files."""
    monkeypatch.delenv("COVERAGE_PROCESS_CONFIG", raising=False)
