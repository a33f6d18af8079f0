"""The fixture ``shipped_run`` runs a scenario once, however many workers ask for it."""

import pytest

from tests.sources import ROOT

pytestmark = pytest.mark.slow

COUNTING = """
from tests import shipped_runs

def test_run(shipped_run, monkeypatch):
    run = shipped_runs.run_recorded

    def counted(*arguments):
        with open("runs.txt", "a") as file:
            print("ran", file=file)
        return run(*arguments)

    monkeypatch.setattr(shipped_runs, "run_recorded", counted)
    assert shipped_run("gridlock").scenario == "gridlock"
"""


def test_two_workers_share_one_run_of_a_shipped_scenario(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makepyfile(COUNTING)
    plugins = ("-p", "xdist.plugin", "-p", "tests.shipped_runs")
    pytester.runpytest_subprocess(*plugins, "-n", "2", "--dist", "each").assert_outcomes(passed=2)
    assert (pytester.path / "runs.txt").read_text() == "ran\n"
