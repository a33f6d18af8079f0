"""The selection of quick tests, the list of total times, and the two sessions of CI."""

from pathlib import Path

import pytest

from tests.sources import ROOT
from tests.timing.quick import is_slow_file

A, B = "tests/test_a.py", "tests/test_b.py"
MIXED = """
import pytest

def test_quick(): pass

@pytest.mark.slow
@pytest.mark.parametrize("case", range(3))
def test_slow(case): pass
"""
MANY_CASES = """
import pytest
from tests.timing import totals

def take(seconds): totals.seconds_since = lambda start_ns: seconds

def test_one(): take(3)

@pytest.mark.parametrize("case", range(4))
def test_many(case): take(1)
"""


@pytest.fixture
def root(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makeini("[pytest]\naddopts = -p tests.timing.quick\nmarkers = slow")
    pytester.mkdir("tests")
    return pytester.path


@pytest.mark.slow
@pytest.mark.parametrize("workers", ["0", "2"])
def test_the_quick_selection_imports_no_slow_file_and_counts_what_it_left_out(
    pytester: pytest.Pytester, root: Path, workers: str
) -> None:
    (root / A).write_text(MIXED)
    (root / B).write_text("import absent, pytest\npytestmark = pytest.mark.slow\n")
    result = pytester.runpytest_subprocess("-p", "xdist.plugin", "-n", workers, "-m", "not slow")
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["Left out as slow: 1 files and 3 more tests.*"])


@pytest.mark.slow
def test_the_slow_selection_imports_no_file_without_the_mark(pytester, root) -> None:
    (root / A).write_text(MIXED)
    (root / B).write_text("import absent\n")
    pytester.runpytest_subprocess("-m", "slow").assert_outcomes(passed=3)


@pytest.mark.slow
def test_a_slow_mark_that_the_slow_selection_would_miss_is_an_error(pytester, root) -> None:
    (root / A).write_text(MIXED.replace("pytest.mark.slow", "getattr(pytest.mark, 'slow')"))
    result = pytester.runpytest_subprocess("-m", "not slow")
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines(["*test_a.py has slow tests*"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "passed"), [([], 5), ([B], 1), (["-m", "slow"], 4), (["-m", "slow or not slow"], 5)]
)
def test_other_selections_run_the_slow_files(pytester, root, options, passed) -> None:
    (root / A).write_text(MIXED)
    (root / B).write_text("import pytest\npytestmark = pytest.mark.slow\ndef test_b(): pass\n")
    result = pytester.runpytest_subprocess(*options)
    result.assert_outcomes(passed=passed)
    result.stdout.no_fnmatch_line("Left out*")


@pytest.mark.parametrize(
    ("text", "is_slow"),
    [
        ("pytestmark = pytest.mark.slow", True),
        ("pytestmark = [pytest.mark.slow, other]", True),
        ("pytestmark = [\n    pytest.mark.slow,\n    other,\n]", True),
        ("# pytestmark = pytest.mark.slow", False),
        ("class TestSome:\n    pytestmark = pytest.mark.slow", False),
        (MIXED, False),
    ],
    ids=["alone", "list", "long list", "comment", "class", "function"],
)
def test_only_the_mark_of_the_module_makes_a_file_slow(tmp_path, text, is_slow) -> None:
    path = tmp_path / "test_a.py"
    path.write_text(text)
    assert is_slow_file(path) == is_slow


@pytest.mark.slow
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


@pytest.mark.slow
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
