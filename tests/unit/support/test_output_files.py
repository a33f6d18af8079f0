"""Output files are written whole or not at all, and otherwise as by a plain write."""

import errno
import os
import re
from pathlib import Path
from unittest.mock import Mock

import pytest

import chainsim
from chainsim.support.output_files import replace_atomically, write_file, write_new, write_private
from tests.unit.folders import contents, size_limit


@pytest.fixture
def file(tmp_path):
    (tmp_path / "old").write_text("earlier")
    return tmp_path / "old"


@pytest.mark.parametrize(
    ("write", "name"),
    [(write_file, "old"), (write_file, "new"), (write_new, "new"), (write_private, "old")],
)
def test_full_disk_changes_nothing_and_names_the_file(file, write, name):
    with pytest.raises(OSError, match=f"/{name}'"), size_limit(3):
        write(file.with_name(name), b"later")
    assert contents(file.parent) == {"old": "earlier"}


def test_interrupt_leaves_no_draft(file):
    with pytest.raises(KeyboardInterrupt), replace_atomically(file):
        raise KeyboardInterrupt
    assert contents(file.parent) == {"old": "earlier"}


@pytest.mark.parametrize("make_link", [Path.symlink_to, Path.hardlink_to])
def test_links_and_permissions_stay(file, make_link):
    file.chmod(0o640)
    os.utime(file, (0, 0))
    make_link(link := file.with_name("link"), file)
    with pytest.raises(OSError, match="/link'"), size_limit(3):
        write_file(link, "later")
    assert file.read_text() == "earlier"
    write_file(link, "later")
    assert contents(file.parent) == {"old": "later", "link": "later"}
    assert file.stat().st_mode & 0o777 == 0o640
    assert file.stat().st_mtime > 0


def test_new_file_with_the_longest_name_gets_the_usual_permissions(file):
    write_file(new := file.with_name("n" * 255), "")
    assert new.stat().st_mode == file.stat().st_mode


def test_file_of_another_owner_is_rewritten_in_place(file, monkeypatch):
    monkeypatch.setattr(os, "chown", Mock(side_effect=OSError(errno.EPERM, "not permitted")))
    inode = file.stat().st_ino
    write_file(file, "later")
    assert (file.stat().st_ino, contents(file.parent)) == (inode, {"old": "later"})


def test_redirected_descriptor_receives_the_content(file):
    with file.open("w+") as stream:
        write_file(Path(f"/dev/fd/{stream.fileno()}"), "later")
        stream.seek(0)
        assert stream.read() == "later"


def test_named_pipe_receives_the_content(tmp_path):
    os.mkfifo(pipe := tmp_path / "pipe")
    with os.fdopen(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)) as reader:
        write_file(pipe, "later")
        assert reader.read() == "later"


@pytest.mark.slow
def test_no_other_module_writes_a_whole_file_in_place():
    direct = re.compile(r"(?<!draft)\.write_(text|bytes)\(|shutil\.copyfile\(")
    sources = Path(chainsim.__file__).parent.rglob("*.py")
    writers = {path.name for path in sources if direct.search(path.read_text("utf-8"))}
    assert writers == {"output_files.py", "deploy.py"}  # deploy renames a finished folder
