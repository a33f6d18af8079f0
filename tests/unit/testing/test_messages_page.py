"""Runs the released examples of protocols with custom messages."""

import re
import shlex
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest

from scenarios.loader import load
from tests.docs.pages import patterns
from tests.sources import ROOT
from tests.unit.cli.conftest import Chainsim, chainsim

pytestmark = pytest.mark.slow

__all__ = ["chainsim"]

RELEASED = tomllib.loads(Path(__file__).with_name("released_examples.toml").read_text("utf-8"))
EXAMPLE = (ROOT / "chainsim/examples/one_leader.py").read_text("utf-8")


@pytest.fixture(autouse=True)
def outside(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Install both example protocols as user modules outside the checkout."""
    (tmp_path / "mine.py").write_text(EXAMPLE, encoding="utf-8")
    text = RELEASED["impatient"].replace("chainsim.examples.one_leader", "mine")
    (tmp_path / "impatient.py").write_text(text, encoding="utf-8")
    monkeypatch.syspath_prepend(tmp_path)
    for module in ("mine", "impatient"):  # those of the test before
        monkeypatch.delitem(sys.modules, module, raising=False)
    yield
    sys.modules.pop("mine", None)  # other tests have a package of that name


@pytest.mark.parametrize("name", ["mine:OneLeader", "impatient:Impatient"])
def test_protocol_with_custom_messages_passes_the_quick_scenario(
    chainsim: Chainsim, name: str
) -> None:
    done = chainsim("run", "quick", f"--set=consensus.protocol={name}", "--verbose", COLUMNS="200")
    assert done.returncode == 0, done.stdout
    assert re.search(r"offer \d+ +assent \d+ +reply", done.stdout)


@pytest.mark.acceptance
def test_explore_finds_the_safety_bug_of_the_impatient_protocol(chainsim: Chainsim) -> None:
    line = RELEASED["impatient_sweep"]
    done = chainsim(*shlex.split(line)[1:], COLUMNS="100")
    assert done.returncode == 3, done.stderr
    pytest.LineMatcher(done.stdout.splitlines()).fnmatch_lines(
        patterns(RELEASED["impatient_output"].replace("runs fail", "seeds fail"))
    )
    (path,) = Path("runs").glob("*/smallest.toml")
    assert load(f"./{path.as_posix()}").consensus.protocol == "impatient:Impatient"


def test_declaration_and_tuning_in_the_guide_match_the_example_protocol() -> None:
    assert all(line.strip() in EXAMPLE for line in RELEASED["declaration"].splitlines())
    line = RELEASED["tuned_run"]
    assert load("quick", [shlex.split(line)[4], shlex.split(line)[6]]).consensus.tuning
