"""The list of slow tests: its renewal from measurements, and the marks that it gives."""

from __future__ import annotations

from pathlib import Path
from unittest.mock import Mock

import msgspec
import pytest

from tests.sources import ROOT
from tests.timing import slow_list
from tests.timing.plugin import Measurement
from tests.timing.renewal import renew

A, B = "tests/test_a.py", "tests/test_b.py"
MARKED = """
import pytest

def test_listed(): pass

def test_unknown(): pass

@pytest.mark.parametrize("case", ["a b", "c"])
def test_one_case(case): pass

@pytest.mark.parametrize("case", [1, 2])
def test_all_cases(case): pass

@pytest.mark.always_quick
def test_whole_run(): pass

@pytest.mark.needs_installed("Go")
def test_adapter(): pass
"""
COSTLY = """
import subprocess, sys, time

BURN = "import time\\nwhile time.process_time() < 0.15: pass"

def test_child(): subprocess.run([sys.executable, "-S", "-c", BURN], check=True)

def test_waiting(): time.sleep(0.15)

def test_import(): import costly_module

def test_failing(): assert False
"""
MANY_CASES = """
import pytest
from tests.timing import totals

def take(seconds): totals.seconds_since = lambda start_ns: seconds

def test_one(): take(3)

@pytest.mark.parametrize("case", range(4))
def test_many(case): take(1)
"""
COSTLY_MODULE = """
import time
end = time.thread_time() + 0.15
while time.thread_time() < end: pass
"""


@pytest.fixture
def root(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    markers = "\n slow\n always_quick\n needs_installed"
    pytester.makeini(f"[pytest]\naddopts = -p tests.timing.plugin\nmarkers ={markers}")
    (pytester.path / slow_list.SAVED).parent.mkdir(parents=True)
    for file in (A, B):
        (pytester.path / file).touch()
    return pytester.path


def took(test: str, cpu_s: float, waited_s: float = 0, passed: bool = True) -> Measurement:
    return Measurement(test, cpu_s, cpu_s + waited_s, passed, is_exempt=False)


def renewed(root: Path, tests: list[Measurement], set_up_s: float = 0, path: str = "tests"):
    """Renews the list for a suite in which the first test that runs pays for a shared set-up."""

    def measure(paths: list[str], selection: str) -> list[Measurement]:
        slow = slow_list.read(root) if selection == "not slow" else {}
        measurements = []
        for test in tests:
            is_quick = slow_list.listed_seconds(slow, test.test) is None
            if is_quick and test.test.startswith(tuple(paths)):
                measurements.append(test if measurements else paying(test))
        return measurements

    def paying(test: Measurement) -> Measurement:
        return msgspec.structs.replace(test, cpu_s=test.cpu_s + set_up_s)

    renew(root, [path], measure)
    return slow_list.read(root)


def test_tests_that_compute_or_wait_for_long_are_listed(root: Path) -> None:
    tests = [took(f"{A}::quick", 0.01), took(f"{A}::busy", 2.04), took(f"{A}::waits", 0, 3)]
    assert renewed(root, tests) == {f"{A}::busy": 2, f"{A}::waits": 3}


def test_cases_share_an_entry_only_if_all_are_slow(root: Path) -> None:
    times = {"all[1]": 1, "all[2]": 2, "some[1]": 1, "some[2]": 0}
    tests = [took(f"{A}::{name}", seconds) for name, seconds in times.items()]
    assert renewed(root, tests) == {f"{A}::all": 2, f"{A}::some[1]": 1}


def test_all_users_of_a_costly_set_up_become_slow_in_every_file(root: Path) -> None:
    names = [f"{A}::first", f"{A}::second", f"{A}::third", f"{B}::fourth"]
    assert list(renewed(root, [took(name, 0) for name in names], set_up_s=5)) == names


def test_cases_that_share_a_costly_set_up_become_slow_in_a_few_rounds(
    root: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write = Mock(wraps=slow_list.write)  # each round saves the list once
    monkeypatch.setattr(slow_list, "write", write)
    tests = [took(f"{A}::test[{case}]", 0) for case in range(20)]
    assert renewed(root, tests, set_up_s=5) == {f"{A}::test": 5}
    assert write.call_count <= 5


def test_many_users_of_a_cheap_set_up_stay_quick(root: Path) -> None:
    tests = [took(f"{A}::test[{case}]", 0) for case in range(50)]
    assert list(renewed(root, tests, set_up_s=0.2)) == [f"{A}::test[0]"]


def test_renewing_one_file_keeps_the_entries_of_other_existing_files(root: Path) -> None:
    slow_list.write(root, {f"{A}::renamed": 1, f"{B}::other": 2, "tests/deleted.py::old": 3})
    assert renewed(root, [took(f"{A}::new", 4)], path=A) == {f"{A}::new": 4, f"{B}::other": 2}


def test_failed_or_skipped_test_keeps_its_entry_or_lack_of_one(root: Path) -> None:
    slow_list.write(root, {f"{A}::skipped": 7})
    tests = [took(f"{A}::skipped", 0, passed=False), took(f"{A}::failed", 9, passed=False)]
    assert renewed(root, tests) == {f"{A}::skipped": 7}


def test_list_and_marks_select_the_quick_tests(pytester: pytest.Pytester, root: Path) -> None:
    (root / A).write_text(MARKED)
    listed = ("listed", "one_case[a b]", "all_cases", "whole_run", "stale")
    slow_list.write(root, {f"{A}::test_{name}": 1 for name in listed})
    result = pytester.runpytest_subprocess("--collect-only", "-q", "-m", "not slow")
    quick = [line.removeprefix(f"{A}::") for line in result.outlines if line.startswith(A)]
    assert quick == ["test_unknown", "test_one_case[c]", "test_whole_run"]


def test_recorded_times_include_children_and_waiting_but_no_imports(
    pytester: pytest.Pytester, root: Path
) -> None:
    (root / A).write_text(COSTLY)
    (root / "tests/costly_module.py").write_text(COSTLY_MODULE)
    pytester.runpytest_subprocess(f"--record-times={root}")
    (file,) = root.glob("*.jsonl")
    measurements = msgspec.json.Decoder(Measurement).decode_lines(file.read_bytes())
    child, waiting, importing, failing = measurements
    assert child.cpu_s > 0.14
    assert waiting.cpu_s < 0.1 < waiting.elapsed_s
    assert importing.cpu_s < 0.1
    assert (importing.passed, failing.passed) == (True, False)


@pytest.mark.parametrize("workers", ["0", "2"])
def test_total_times_rank_many_short_cases_above_one_longer_test(
    pytester: pytest.Pytester, root: Path, workers: str
) -> None:
    (root / A).write_text(MANY_CASES)
    plugins = ("-p", "xdist.plugin", "-p", "tests.timing.totals")
    result = pytester.runpytest_subprocess(*plugins, "-n", workers, "--total-times=build/times.txt")
    _heading, *lines = (root / "build/times.txt").read_text().splitlines()
    rows = [line.split() for line in lines]
    assert [(float(wall_s), cases, name) for wall_s, _, cases, name in rows] == [
        (7, "5", "all"),
        (4, "4", f"{A}::test_many"),
        (3, "1", f"{A}::test_one"),
    ]
    result.stdout.fnmatch_lines(lines)
    assert "5 passed" in result.outlines[-1]


@pytest.mark.parametrize(
    ("options", "collected"),
    [
        ([], {"test_forks", "test_other"}),
        (["--forking=only"], {"test_forks"}),
        (["--forking=none"], {"test_other"}),
    ],
)
def test_each_file_is_in_exactly_one_session_of_ci(pytester, options, collected) -> None:
    pytester.makeini("[pytest]")
    files = {
        "tests/unit/cli/test_stress_x": "def test_forks(): pass",
        "tests/unit/cli/test_x": "def test_other(): pass",
    }
    pytester.makepyfile(**files)
    items, _ = pytester.inline_genitems("-p", "tests.timing.forking", *options)
    assert {item.name for item in items} == collected
