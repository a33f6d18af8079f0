"""A boot must restore or supersede each durable promise."""

from typing import Any

import pytest
from msgspec.structs import replace

from chainsim.checks.safety.promises import broken
from chainsim.simulation.devices.disk import Disk, Survival
from chainsim.simulation.promise_log import PromiseLog
from consensus.effects import Persist
from consensus.replica_state.promises import Promises

BEFORE = Promises(
    epoch=1,
    stable=4,
    executed=8,
    boundary=12,
    halted=False,
    checkpoints={8: b"state"},
    turn=(0, 2, True),
    votes={("signed COMMIT", 9): b"block"},
    locks={9: (2, b"block")},
    settled=4,
    voted=9,
)


@pytest.mark.parametrize(
    ("change", "lost"),
    [
        ({"epoch": 0}, "epoch 1"),
        ({"stable": 0}, "its stable checkpoint 4"),
        ({"executed": 7}, "block 8"),
        ({"voted": 8}, "that it had voted at height 9"),
        ({"boundary": None}, "the change of validators after block 12"),
        ({"checkpoints": {8: None}}, "its signed CHECKPOINT 8"),
        ({"turn": (0, 1, True)}, "that it had reached view 2"),
        ({"votes": {}}, "its signed COMMIT of view 2 at height 9"),
        ({"locks": {9: (1, b"block")}}, "the block that it had prepared at height 9 in view 2"),
        ({"locks": {9: (2, None)}}, "the block that it had prepared at height 9 in view 2"),
    ],
)
def test_each_piece_of_durable_state_lost_in_a_restart_is_named(
    change: dict[str, Any], lost: str
) -> None:
    assert [*map(str, broken(BEFORE, replace(BEFORE, **change), has_blocks=True))] == [lost]


@pytest.mark.parametrize(
    "change",
    [
        {"turn": (0, 3, False), "votes": {}},
        {"turn": (0, 3, True), "votes": {}, "locks": {9: (3, b"other")}},
        {"stable": 12, "settled": 12, "executed": 12, "votes": {}, "locks": {}, "checkpoints": {}},
        {"epoch": 2, "turn": (0, 0, True), "boundary": None, "votes": {}, "locks": {}},
    ],
)
def test_state_that_is_newer_after_a_restart_is_not_reported_as_lost(
    change: dict[str, Any],
) -> None:
    assert not list(broken(BEFORE, replace(BEFORE, **change), has_blocks=True))


def test_damaged_block_file_excuses_lost_blocks_but_not_lost_votes() -> None:
    after = replace(BEFORE, executed=0, boundary=None, checkpoints={}, votes={})
    lost = [*map(str, broken(BEFORE, after, has_blocks=False))]
    assert lost == ["its signed COMMIT of view 2 at height 9"]


def test_validator_that_forgets_its_halt_in_a_restart_is_reported() -> None:
    lost = list(broken(replace(BEFORE, halted=True), BEFORE, has_blocks=True))
    assert lost == ["that it had stopped voting permanently"]


class Counting:
    """A replica whose height is the number of its writes."""

    def __init__(self, disk: Disk) -> None:
        self.disk = disk

    def promises(self) -> Promises:
        return replace(BEFORE, executed=self.disk.appended)


@pytest.mark.parametrize(("survival", "kept"), [("synced", 2), ("written", 3), ("nothing", None)])
def test_only_state_whose_writes_survived_the_crash_is_expected_after_a_restart(
    survival: Survival, kept: int | None
) -> None:
    disk = Disk()
    log = PromiseLog(disk)
    log.follow(Counting(disk))
    for number in range(1, 4):
        disk.append(Persist("log", number))
        log.note()
        if number < 3:
            disk.complete(disk.start())
    log.crashed(survival)
    log.follow(Counting(disk))
    pair = log.booted()
    assert (pair and pair[0].executed) == kept
