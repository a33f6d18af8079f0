"""The PySyncObj adapter: its disk, and the bugs of the releases that are installed in build/."""

import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from chainsim.examples.pysyncobj.files import Disk, Mapping
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.users_protocols.external import commands, setting
from scenarios.loader import load_text
from tests.sources import ROOT

ADAPTER = (sys.executable, "-m", "chainsim.examples.pysyncobj")
SEND = {"type": "send", "to": "b", "data": 1}


@pytest.fixture(autouse=True)
def _no_permission() -> Iterator[None]:
    yield
    commands.revoke()


def mapped(power_loss: bool) -> tuple[Disk, Mapping]:
    disk = Disk([["save", "journal", "00000000"]], power_loss)
    return disk, Mapping(disk.open("journal", "r+b").fileno(), 0)


def types(disk: Disk) -> list[str]:
    return [effect["type"] for effect in disk.take_effects()]


def test_message_sent_after_a_write_waits_for_the_sync_of_that_write() -> None:
    disk, journal = mapped(power_loss=False)
    for _ in range(2):
        disk.emit(SEND)
        journal[0:1] = b"a"
    disk.emit(SEND)
    assert types(disk) == ["send", "write", "sync", "write", "sync"]
    for _ in range(2):
        disk.synced()
        assert types(disk) == ["send"]


def test_in_power_loss_mode_only_a_rename_triggers_a_sync() -> None:
    disk, journal = mapped(power_loss=True)
    journal[0:1] = b"a"
    disk.emit(SEND)
    assert types(disk) == ["write", "send"]
    disk.change("rename", "journal", "old")
    disk.emit(SEND)
    assert types(disk) == ["write", "sync"]


def test_files_are_restored_from_the_recorded_disk_writes() -> None:
    disk = Disk([], power_loss=False)
    with disk.open("new", "wb") as file:
        file.write(b"abc")
    disk.change("rename", "new", "journal")
    journal = Mapping(disk.open("journal", "r+b").fileno(), 0)
    journal.resize(6)
    journal[2:5] = b"xyz"
    records = [effect["data"] for effect in disk.take_effects() if effect["type"] == "write"]
    assert Disk(records, power_loss=False).files == {"journal": b"abxyz\0"}


@pytest.mark.slow
def test_folder_without_the_library_is_refused_with_the_remedy(tmp_path: Path) -> None:
    ended = subprocess.run([*ADAPTER, str(tmp_path)], capture_output=True, text=True, check=False)
    assert ended.returncode == 2
    assert f"pip install --target {tmp_path}" in ended.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "release", "options", "violated"),
    [
        ("forgotten-term", "0.3.11", "", "agreement"),
        ("forgotten-term", "0.3.17", "", None),
        ("snapshot-commits-stale-entries", "0.3.17", "--compact-after 8", "agreement"),
        ("snapshot-commits-stale-entries", "0.3.17", "", None),
        ("unsynced-journal", "0.3.17", "--power-loss", "agreement"),
        ("unsynced-journal", "0.3.17", "", None),
        ("stale-rejection", "0.3.17", "", "liveness"),
    ],
)
def test_saved_bug_scenario_fails_only_on_the_pysyncobj_releases_that_have_the_bug(
    name: str, release: str, options: str, violated: str | None
) -> None:
    folder = ROOT / f"build/pysyncobj-{release}"
    if not folder.is_dir():
        pytest.skip(f"needs make build/pysyncobj-{release}")
    text = (ROOT / f"chainsim/examples/pysyncobj/bugs/{name}.toml").read_text("utf-8")
    command = shlex.join([*ADAPTER, str(folder), *options.split()])
    outcome = run_scenario(load_text(text, overrides=[setting(command)]))
    checks = {found.check for found in outcome.found}
    assert violated in checks if violated else not checks
