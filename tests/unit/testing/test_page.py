"""Runs the released examples of the lower interface, and compares their output."""

import re
import shlex
import tomllib
from collections.abc import Iterator
from contextlib import redirect_stdout
from io import StringIO
from pathlib import Path

import msgspec
import pytest
from hypothesis import Phase, settings

from chainsim.explore.sweep.outcome import run_scenario
from scenarios.loader import load
from tests.docs.pages import patterns
from tests.sources import ROOT
from tests.unit.cli.conftest import Chainsim, chainsim

pytestmark = pytest.mark.slow

__all__ = ["chainsim"]

RELEASED = tomllib.loads(Path(__file__).with_name("released_examples.toml").read_text("utf-8"))


@pytest.fixture
def no_shrinking() -> Iterator[None]:
    """Disable shrinking, so that Hypothesis stops at the first failure."""
    settings.register_profile("page", settings(), phases=[Phase.generate])
    settings.load_profile("page")
    yield
    settings.load_profile("chainsim")


def test_guide_script_example_prints_the_documented_output() -> None:
    printed = StringIO()
    with redirect_stdout(printed):
        exec(RELEASED["script"], {})
    pytest.LineMatcher(printed.getvalue().splitlines()).fnmatch_lines(
        patterns(RELEASED["script_output"])
    )


def test_guide_pytest_example_fails_with_the_documented_output(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(test_page=RELEASED["pytest"])
    result = pytester.runpytest_inprocess("-p", "chainsim.pytest_plugin")
    assert result.parseoutcomes()["failed"] >= 1
    result.stdout.fnmatch_lines(patterns(RELEASED["pytest_output"]))


def test_guide_hypothesis_example_finds_the_fork(
    pytester: pytest.Pytester, no_shrinking: None
) -> None:
    pytester.makepyfile(RELEASED["hypothesis"])
    result = pytester.runpytest_inprocess("-p", "chainsim.pytest_plugin")
    result.assert_outcomes(failed=1)
    # The first failing example may end just before the fork, which its replay then shows.
    result.stdout.fnmatch_lines(["*python -m chainsim replay *", "Seed *: breaks agreement*"])


@pytest.mark.acceptance
def test_guide_explore_command_shrinks_the_fork_to_a_scenario_that_pbft_passes(
    chainsim: Chainsim,
) -> None:
    line = RELEASED["sweep"]
    done = chainsim(*shlex.split(line)[1:], COLUMNS="100")
    assert done.returncode == 3, done.stderr
    pytest.LineMatcher(done.stdout.splitlines()).fnmatch_lines(
        patterns(RELEASED["sweep_output"].replace("runs fail", "seeds fail"))
    )
    (path,) = Path("runs").glob("*/smallest.toml")
    small = load(f"./{path.as_posix()}")
    assert [found.check for found in run_scenario(small).found][:1] == ["agreement"]
    assert len(small.validators) == 4
    assert 1 <= len(small.faults) <= 3
    consensus = msgspec.structs.replace(small.consensus, protocol="pbft")
    assert run_scenario(msgspec.structs.replace(small, consensus=consensus)).found == ()


def test_custom_protocol_that_raises_exits_70_with_the_documented_message(
    chainsim: Chainsim, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine/bad.py").write_text(
        "from chainsim.examples.two_phase import TwoPhase\n\n\nclass Bad(TwoPhase):\n"
        "    def handle(self, event):\n        raise ValueError('not today')\n"
    )
    monkeypatch.syspath_prepend(tmp_path)
    done = chainsim("run", "quick", "--set", "consensus.protocol=mine.bad:Bad")
    assert done.returncode == 70
    reference = (ROOT / "docs/reference/harness.md").read_text("utf-8")
    (message,) = re.findall(r"^```text\n(.*?)^```$", reference, re.MULTILINE | re.DOTALL)
    pytest.LineMatcher(done.stderr.splitlines()).fnmatch_lines(patterns(message))
