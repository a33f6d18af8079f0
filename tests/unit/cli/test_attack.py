"""The arguments, outputs and exit codes of ``chainsim attack``."""

import json
from pathlib import Path

import pytest

from chainsim.api import attack
from chainsim.support import stopping

pytestmark = pytest.mark.slow


def test_without_members_the_groups_are_listed(chainsim):
    done = chainsim("attack", "sovereign-day")
    assert done.returncode == 0
    assert "role:exchange" in done.stdout
    assert chainsim("attack", "sovereign-day", "--strict").returncode == 2


def test_a_misspelt_group_is_refused_although_another_is_valid(chainsim):
    done = chainsim("attack", "sovereign-day", "role:ministry", "role:exchang")
    assert done.returncode == 2
    assert '"role:exchang" selects no validator' in done.stderr


def test_strict_fails_only_beyond_the_tolerated_seats(chainsim):
    within = chainsim("attack", "explore-twins", "v1", "--strict", "--jobs", "1", LINES="10")
    beyond = chainsim("attack", "explore-twins", "v0,v1,v2,v3", "--strict")
    assert (within.returncode, beyond.returncode) == (0, 1)
    assert "all but 1 of their seats, or add 9 independent validators" in beyond.stdout
    assert "…" not in within.stdout, "a pipe gets whole findings, however small the screen is"


def test_ctrl_c_keeps_the_finished_answer_and_rules_out_no_other_goal(chainsim, monkeypatch):
    demonstrate = attack.demonstrate

    def then_interrupt(*arguments):
        result = demonstrate(*arguments)
        stopping.interrupt()
        return result

    monkeypatch.setattr(attack, "demonstrate", then_interrupt)
    done = chainsim("attack", "explore-twins", "v1", "--json", "--jobs", "1")
    first, *others = (goal["answer"] for goal in json.loads(done.stdout)["findings"]["goals"])
    assert (done.returncode, first, set(others)) == (130, "no", {"not shown", "n/a"})
    sheet = Path(json.loads(done.stdout)["page"])
    sheet.write_text("a complete sheet")
    again = chainsim("attack", "explore-twins", "v1", "--json", "--jobs", "1")
    assert sheet.read_text() == "a complete sheet"
    assert "<html" in Path(json.loads(again.stdout)["page"]).read_text()
