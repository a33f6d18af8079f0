"""``chainsim seats``: coalitions by role, city and owner, before and after a change."""

from __future__ import annotations

import pytest

from tests.unit.cli.conftest import Chainsim


def test_adding_a_validator_changes_the_halting_coalitions(chainsim: Chainsim) -> None:
    done = chainsim("seats", "sovereign-day", "--add", "exchange:dubai", COLUMNS="200")
    assert done.returncode == 0, done.stderr
    today, then = done.stdout.split("changed: ")
    assert "7 validators, quorum 5, 2 may be Byzantine" in today
    assert "by role  bank + exchange; " in today
    assert "by city  islamabad; dubai + karachi; karachi + london" in today
    assert "8 validators, quorum 6, 2 may be Byzantine" in then
    assert "by role  exchange; " in then  # three exchanges are enough now


def test_seats_lists_coalitions_by_owner_if_owners_are_given(chainsim: Chainsim) -> None:
    owned = ("--set", 'validators[4].owner="Group"', "--set", 'validators[6].owner="Group"')
    done = chainsim("seats", "sovereign-day", *owned, COLUMNS="200")
    assert "by owner  Group + any 1 other" in done.stdout


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (["--add", "exchange"], "requires ROLE:CITY"),
        (["--add", "exchanges:dubai"], 'did you mean "exchange"'),
        (["--remove", "spb"], 'did you mean "sbp"'),
        (["--move", "sbp"], "requires ID:CITY"),
        (["--move", "spb:lahore"], 'did you mean "sbp"'),
        (["--remove", "sbp", "--remove", "sbp"], 'no validator is called "sbp"'),
    ],
)
def test_seats_rejects_an_invalid_membership_change(
    chainsim: Chainsim, arguments: list[str], words: str
) -> None:
    done = chainsim("seats", "sovereign-day", *arguments)
    assert done.returncode == 2
    assert words in done.stderr
