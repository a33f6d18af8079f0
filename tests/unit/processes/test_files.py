"""A node's real files keep synced records, in the format of the simulated disk."""

from pathlib import Path

import pytest

from chainsim.processes.files import Files
from chainsim.processes.local.disk import RealDisk
from chainsim.simulation.devices.disk import Disk
from consensus.effects import Compact, Persist
from nodes.client_log import Used
from nodes.durable import CLIENT_FORMATS
from nodes.touched import Touched
from scenarios.support.rng import Stream


def opened(folder: Path) -> Files:
    files = Files(folder, "c", CLIENT_FORMATS)
    files.open()
    return files


def fresh(folder: Path) -> Files:
    Files(folder, "c", CLIENT_FORMATS).format()
    return opened(folder)


def sync(files: Files) -> None:
    mark = files.start()
    flush = files.flush()
    flush.sync()
    files.complete(mark)
    flush.mark()


def record(number: int) -> Used:
    return Used(number, number)


def found(folder: Path) -> tuple[Used, ...]:
    return Files(folder, "c", CLIENT_FORMATS).open().files["log"].records


WRITES = (
    Persist("log", record(1)),
    Persist("log", record(2)),
    Compact((record(2),)),
    Persist("log", record(3)),
)


def test_reopening_files_recovers_only_synced_records(tmp_path) -> None:
    files = fresh(tmp_path)
    for write in WRITES:
        files.append(write)
        sync(files)
    files.append(Persist("log", record(4)))
    assert found(tmp_path) == (record(2), record(3))


def test_several_writes_may_share_an_fsync(tmp_path) -> None:
    files = fresh(tmp_path)
    for write in WRITES:
        files.append(write)
    sync(files)
    assert found(tmp_path) == (record(2), record(3))


def test_real_files_have_the_same_bytes_as_the_simulated_disk(tmp_path) -> None:
    files, simulated = fresh(tmp_path), Disk("c", CLIENT_FORMATS)
    simulated.open()
    for write in WRITES:
        for disk in (files, simulated):
            disk.append(write)
        sync(files)
        simulated.complete(simulated.start())
    assert {path.name: path.read_bytes() for path in tmp_path.iterdir()} == simulated.image()


def test_a_torn_tail_is_truncated_and_later_writes_survive(tmp_path) -> None:
    files = fresh(tmp_path)
    files.append(WRITES[0])
    sync(files)
    with (tmp_path / "log").open("ab") as file:
        file.write(b"\0\0\0\x20half a frame")
    files = opened(tmp_path)
    files.append(WRITES[1])
    sync(files)
    assert found(tmp_path) == (record(1), record(2))


def test_a_log_that_lost_a_synced_record_is_reported_as_damaged(tmp_path) -> None:
    files = fresh(tmp_path)
    for write in WRITES[:2]:
        files.append(write)
    sync(files)
    log = tmp_path / "log"
    log.write_bytes(log.read_bytes()[:-1])
    assert "log is damaged" in Files(tmp_path, "c", CLIENT_FORMATS).open().forgotten


def half_synced(folder: Path) -> RealDisk:
    """One record is durable, and a second one only written."""
    disk = RealDisk(folder, "c", CLIENT_FORMATS)
    files = opened(folder)
    files.append(WRITES[0])
    sync(files)
    disk.marks = files.flush().superblock.marks
    files.append(WRITES[1])
    files.flush().write()
    return disk


@pytest.mark.parametrize(("survival", "kept"), [("written", 2), ("synced", 1), ("unnoticed", 0)])
def test_a_crash_keeps_the_records_that_its_survival_mode_allows(
    tmp_path, survival: str, kept: int
) -> None:
    half_synced(tmp_path).crash(survival)
    assert found(tmp_path) == (record(1), record(2))[:kept]


def test_a_power_cut_does_not_truncate_a_freshly_compacted_file(tmp_path) -> None:
    disk, files = half_synced(tmp_path), opened(tmp_path)
    files.append(Compact((record(7), record(8), record(9))))
    files.flush().sync()
    disk.crash("synced")
    assert len(found(tmp_path)) == 3


def test_a_torn_write_leaves_a_partial_record_that_boot_repairs(tmp_path) -> None:
    disk = half_synced(tmp_path)
    disk.tears = Stream(1, "tear")
    disk.crash("synced")
    assert "torn tail" in Files(tmp_path, "c", CLIENT_FORMATS).open().repaired
    assert disk.torn_effects.counts == {"files torn": 1}


def test_bit_rot_counts_as_an_effect_only_once_the_record_is_read(tmp_path) -> None:
    disk, touched = half_synced(tmp_path), Touched()
    disk.rot("log", 2, Stream(1, "rot"), touched)
    assert touched.counts == {}
    assert "damaged" in disk.open().forgotten
    assert touched.counts == {"damaged records read": 2}
