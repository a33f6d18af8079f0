"""The rules of Windows for files and arguments, asserted directly because Wine is more lenient."""

import errno
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path, PureWindowsPath
from unittest.mock import Mock

import psutil
import pytest

from chainsim.chain import database
from chainsim.runs.folder_writing import new_folder
from chainsim.support import system
from chainsim.support.exit_codes import Interrupted
from chainsim.support.system import files

LOCKED = PermissionError(errno.EACCES, "Access is denied")


@pytest.fixture
def windows(monkeypatch):
    """Applies the rules of Windows to files alone, without waiting."""
    for module in (files, new_folder):
        monkeypatch.setattr(module, "system", Mock(system, IS_WINDOWS=True))
    monkeypatch.setattr(files, "sleep", Mock())


def open_files(folder):
    paths = (Path(file.path) for file in psutil.Process().open_files())
    return [path for path in paths if path.is_relative_to(folder.resolve())]


@pytest.mark.parametrize("name", ["day:1.xlsx", "a?/b", "NUL", "x/com1.tar.gz", "aux/x", "end."])
def test_name_that_windows_misreads_is_refused_only_there(name, request):
    files.require_valid_name(Path(name))
    request.getfixturevalue("windows")
    with pytest.raises(OSError, match="choose another name"):
        files.require_valid_name(Path(name))


def test_drives_shares_and_names_that_only_resemble_devices_are_valid(windows):
    for name in (r"C:\a b\ë.csv", r"\\?\C:\x", r"\\host\share\x", "../null", "con-1", "com10", "."):
        assert files.require_valid_name(Path(name)) is None


@pytest.mark.parametrize(
    "command",
    [
        "new nul",
        "run quick --out day:1",
        "run quick --junit day:1.xml",
        "export last --format xlsx -o day:1.xlsx",
    ],
)
def test_command_refuses_such_a_name_and_writes_nothing(command, chainsim, windows, tmp_path):
    done = chainsim(*command.split())
    assert done.returncode == 2
    assert "choose another name" in done.stderr
    assert not list(tmp_path.iterdir())


def test_finish_outwaits_a_scanner_and_skips_a_taken_name(windows, monkeypatch):
    rename = Mock(side_effect=[LOCKED, LOCKED, FileExistsError, Path("run.2")])
    monkeypatch.setattr(Path, "rename", rename)
    new_folder.finish(Path(".run"), "run")
    assert [call.args[0].name for call in rename.mock_calls] == ["run", "run", "run", "run.2"]


@pytest.mark.slow
def test_folder_that_stays_locked_gets_a_remedy(chainsim, small, windows, monkeypatch):
    monkeypatch.setattr(Path, "rename", Mock(side_effect=LOCKED))
    done = chainsim("run", small)
    assert done.returncode == 2
    assert "Close any program that has its files open" in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("place", "error", "exit_code"),
    [
        (None, None, 0),
        ("runs.build.Simulation.run", Interrupted, 130),
        ("runs.build.Simulation.run", KeyboardInterrupt, 130),
        ("runs.build.Simulation.run", ValueError, 70),
        ("chain.writer.pack_batch", KeyboardInterrupt, 130),
        ("chain.writer.pack_batch", ValueError, 70),
    ],
)
def test_no_file_is_open_when_its_folder_is_renamed_or_removed(
    place, error, exit_code, chainsim, small, monkeypatch
):
    still_open = []

    def observed(function):
        def call(folder, *arguments, **options):
            still_open.append(open_files(Path(folder)))
            return function(folder, *arguments, **options)

        return call

    monkeypatch.setattr(Path, "rename", observed(Path.rename))
    monkeypatch.setattr(shutil, "rmtree", observed(shutil.rmtree))
    if place:
        monkeypatch.setattr(f"chainsim.{place}", Mock(side_effect=error))
    assert chainsim("run", small).returncode == exit_code
    if not place:  # these commands use temporary folders
        assert chainsim("replay", "last", "--verify").returncode == 0
        assert chainsim("export", "last", "--format", "xlsx").returncode == 0
    assert still_open
    assert not any(still_open)


def test_unread_rows_do_not_keep_a_database_open(tmp_path):
    with closing(sqlite3.connect(tmp_path / "db")) as connection:
        connection.executescript("CREATE TABLE t (x); INSERT INTO t VALUES (1), (2), (3);")
    with database.open_database(tmp_path / "db") as opened:
        rows = opened.rows("t")
        assert next(rows) == (1,)
    assert not open_files(tmp_path)


@pytest.mark.filterwarnings("ignore:pathlib.PurePath.as_uri")  # only Windows has a WindowsPath
def test_uri_of_a_database_on_a_share_has_no_host():
    uri = database._read_only_uri(PureWindowsPath(r"\\host\share\a#b"))
    assert uri == "file:////host/share/a%23b?mode=ro"


@pytest.mark.slow
@pytest.mark.parametrize("command", ["show {}", "verify {}", "compare small {}", "forensics {}"])
def test_last_means_the_newest_run(command, chainsim, small):
    for seed in "12":
        chainsim("run", small, "--seed", seed)
    expected = chainsim(*command.format("@last").split())
    done = chainsim(*command.format("last").split())
    assert done.returncode == expected.returncode != 2
    assert done.stdout == expected.stdout.replace("@last", "last")
