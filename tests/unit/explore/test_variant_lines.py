"""A sweep of a user's replica says which of its changes no run has tested."""

import json
import sys
from pathlib import Path

import pytest

from tests.unit.explore.support import QUICK

pytestmark = pytest.mark.slow

VARIANT = """\
from consensus.{family}.replica import Replica

class Late(Replica):
    DECLARATION = Replica.DECLARATION
    def handle(self, event):
        if self.view >= 500:
            return []
        return super().handle(event)

class Unused(Replica):
    def handle(self, event):
        return []

def make(environment):
    return Late(environment)
"""
SWEEP = ("explore", "./base.toml", "--kinds", "slow", "--sizes", "4", "--seeds", "1")


@pytest.fixture
def write_variant(tmp_path, monkeypatch):
    (tmp_path / "base.toml").write_text(QUICK)
    monkeypatch.syspath_prepend(tmp_path)
    yield lambda family: Path(tmp_path, "late.py").write_text(VARIANT.format(family=family))
    sys.modules.pop("late", None)


def words(done):
    assert done.returncode == 0, done.stdout + done.stderr
    return " ".join(done.stdout.split())


@pytest.mark.parametrize("family", ["pbft", "qbft", "raft"])
def test_a_subclass_gets_its_unexecuted_lines_also_after_resuming(chainsim, write_variant, family):
    write_variant(family)
    command = (*SWEEP, "--set", "consensus.protocol=late:Late")
    shown = words(chainsim(*command))
    assert "lines never executed: late.py:7 (Late.handle), late.py:15 (make)" in shown
    assert "no message had a round" not in shown
    (resumed,) = json.loads(chainsim(*command, "--resume", "--json").stdout)["sweeps"]
    assert resumed["resumed"] == 1
    assert resumed["reach"]["unexecuted"]["late.py:Late.handle"] == [7]


def test_a_function_that_makes_replicas_gets_the_lines_of_all_classes(chainsim, write_variant):
    write_variant("pbft")
    done = chainsim(*SWEEP, "--strategy", "random", "--set", "consensus.protocol=late:make")
    assert "never executed: late.py:7 (Late.handle), late.py:12 (Unused.handle)" in words(done)


def test_only_a_row_with_the_same_runs_is_said_to_run_like_the_first(chainsim, write_variant):
    write_variant("pbft")
    shown = words(chainsim(*SWEEP, "--vary", "consensus.protocol=pbft,late:Late,qbft"))
    assert "consensus.protocol=late:Late ran exactly like the first row" in shown
    assert shown.count("ran exactly like") == 1
    assert shown.count("lines never executed") == 1
