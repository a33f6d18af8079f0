"""A run's database stays readable while another program, such as a browser, has it open."""

import shutil
import sqlite3
from contextlib import closing
from functools import partial

import pytest

from chainsim.chain import database

pytestmark = pytest.mark.slow


@pytest.fixture
def chain(chainsim, small, tmp_path, monkeypatch):
    """The database of a finished run. Its readers don't wait for a lock."""
    assert chainsim("run", small).returncode == 0
    monkeypatch.setattr(sqlite3, "connect", partial(sqlite3.connect, timeout=0))
    [file] = tmp_path.glob("runs/*/chain.sqlite")
    return file


def browser(file):
    return closing(sqlite3.connect(file, isolation_level=None))


def test_a_finished_run_is_read_despite_a_lock(chainsim, chain):
    commands = ("verify last", "show last", "export last --format csv", "replay last --verify")
    unlocked = chainsim("show", "last").stdout
    with browser(chain) as connection:
        connection.execute("BEGIN EXCLUSIVE")
        for command in commands:
            done = chainsim(*command.split())
            assert done.returncode == 0, (command, done.stderr)
        assert chainsim("show", "last").stdout == unlocked


def test_a_locked_database_of_an_unfinished_run_is_called_locked(chain):
    chain.with_name("summary.json").unlink()
    with browser(chain) as connection:
        connection.execute("BEGIN EXCLUSIVE")
        with (
            pytest.raises(database.Unreadable, match="is locked; close"),
            database.open_database(chain),
        ):
            pass


def test_a_database_that_is_being_edited_is_called_locked(chainsim, chain):
    with browser(chain) as connection:
        connection.executescript("BEGIN EXCLUSIVE; DELETE FROM blocks;")
        done = chainsim("verify", "last")
    assert done.returncode == 2
    assert "is locked; close the program" in " ".join(done.stderr.split())


def test_a_copy_from_the_middle_of_an_edit_gets_a_remedy_that_works(chainsim, chain, tmp_path):
    with browser(chain) as connection:
        connection.executescript(
            "PRAGMA cache_size = 1; BEGIN; CREATE TABLE notes AS SELECT zeroblob(500000);"
        )
        # Wine lacks the system call behind the default function.
        copy = shutil.copytree(chain.parent, tmp_path / "copy", copy_function=shutil.copyfile)
    assert "has an unfinished edit" in " ".join(chainsim("verify", "copy").stderr.split())
    with browser(copy / chain.name) as connection:
        connection.execute("SELECT count(*) FROM blocks").fetchall()
    assert chainsim("verify", "copy").returncode == 0


def test_an_edit_that_is_only_in_the_write_ahead_log_is_not_overlooked(chainsim, chain):
    with browser(chain) as connection:
        connection.executescript("PRAGMA journal_mode = WAL; DELETE FROM blocks WHERE height = 2;")
        assert chainsim("verify", "last").returncode == 1


GROWTH = "PRAGMA journal_mode = WAL; CREATE INDEX mine ON transactions (sender);"
FREED_PAGES = "BEGIN; CREATE TABLE notes AS SELECT zeroblob(500000); DROP TABLE notes; COMMIT;"


@pytest.mark.parametrize(
    "edit",
    ["", FREED_PAGES, f"PRAGMA wal_checkpoint; {FREED_PAGES}", "VACUUM;"],
    ids=["index", "freed pages", "reused log", "vacuum"],
)
def test_a_database_whose_new_pages_are_in_the_write_ahead_log_is_read(chainsim, chain, edit):
    with browser(chain) as connection:
        connection.executescript(GROWTH + edit)
        for command in ("verify last", "show last", "export last --format csv"):
            done = chainsim(*command.split())
            assert done.returncode == 0, (command, done.stderr)


@pytest.mark.parametrize("lost_bytes", [1, 4096])
def test_a_write_ahead_log_does_not_hide_that_a_copy_is_cut_short(chain, tmp_path, lost_bytes):
    copy = tmp_path / "copy.sqlite"
    with browser(chain) as connection:
        connection.executescript(GROWTH)
        shutil.copyfile(f"{chain}-wal", f"{copy}-wal")
        copy.write_bytes(chain.read_bytes()[:-lost_bytes])
    with (
        pytest.raises(database.Unreadable, match="cut short"),
        database.open_database(copy, check=None),
    ):
        pass
