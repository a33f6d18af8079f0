"""The suite's own guards: time limits, and no skipped tests in CI."""

import pytest

from tests.sources import ROOT

pytestmark = pytest.mark.slow

SKIPPING = """
import pytest

@pytest.mark.skipif(True, reason="needs Go")
def test_marked(): pass

def test_called(): pytest.skip("needs a library")

@pytest.mark.optional
def test_optional(): pytest.skip("needs a licensed file")

@pytest.mark.xfail
def test_known(): assert False
"""
HANGING = """
import hypothesis, hypothesis.strategies, trio

@hypothesis.given(hypothesis.strategies.integers())
def test_property(number):
    while True: pass

async def test_waiting(): await trio.sleep_forever()

async def test_busy():
    while True: await trio.sleep(0)

async def test_afterwards(): await trio.sleep(0)
"""


@pytest.fixture
def suite(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> pytest.Pytester:
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    pytester.makeini(
        "[pytest]\naddopts = -p tests.strictness\ntrio_mode = true\nmarkers = optional"
    )
    return pytester


def test_every_test_of_this_suite_has_a_time_limit(pytestconfig: pytest.Config) -> None:
    assert float(pytestconfig.getini("timeout")) > 0


@pytest.mark.parametrize(
    ("ci", "outcomes"), [("", {"skipped": 4}), ("true", {"skipped": 1, "failed": 1, "errors": 2})]
)
def test_skipped_tests_fail_only_in_ci(
    suite: pytest.Pytester, monkeypatch: pytest.MonkeyPatch, ci: str, outcomes: dict[str, int]
) -> None:
    monkeypatch.setenv("CI", ci)
    suite.makepyfile(test_a=SKIPPING, test_b="import pytest; pytest.importorskip('absent')")
    result = suite.runpytest_subprocess("--continue-on-collection-errors")
    result.assert_outcomes(xfailed=1, **outcomes)


@pytest.mark.acceptance
def test_time_limit_ends_hanging_hypothesis_and_trio_tests_in_a_worker(
    suite: pytest.Pytester,
) -> None:
    suite.makepyfile(HANGING)
    result = suite.runpytest_subprocess("--timeout=2", "-n1", timeout=60)
    result.assert_outcomes(failed=3, passed=1)
