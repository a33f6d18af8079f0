"""Quoting, locks and paths, with the shell and the file system of Windows."""

import _winapi
import json
import os
import subprocess
import sys

import pytest

from chainsim.cli.common import output
from scenarios.support import shell
from tests.unit.cli.conftest import ROOT, SMALL


def cmd(line, folder):
    variables = {**os.environ, "PYTHONPATH": str(ROOT), "PROMPT": "$P$G"}
    return subprocess.run(
        line,
        shell=True,
        cwd=folder,
        env=variables,
        capture_output=True,
        encoding="utf-8",
        check=False,
    )


def chainsim(arguments, folder):
    return cmd(f'"{sys.executable}" -m chainsim {arguments}', folder)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """A folder with one run, of a scenario with a data file. Both files have CRLF."""
    folder = tmp_path_factory.mktemp("files") / "Zoë's work"
    (folder / "my market/data").mkdir(parents=True)
    (folder / "my market/data/days.csv").write_text("date,name\n2027-03-23,Pakistan Day\n")
    scenario = SMALL.replace("[genesis]", "[genesis]\ncalendar = 'data\\days.csv'")
    (folder / "my market/own.txt").write_text(scenario)
    done = chainsim(r'run "my market\own.txt"', folder)
    assert done.returncode == 0, done.stderr
    return folder


def test_quoted_words_and_a_variable_pass_through_cmd(tmp_path, monkeypatch):
    monkeypatch.setenv("PROMPT", "$P$G")
    words = ["a b", "R&D", "x<=1|y^2", "my runs\\", "", "@last", 'a "b & c"', "k=['v']", "ë"]
    echo = "import json, os, sys; print(json.dumps([os.environ['A'], *sys.argv[1:]]))"
    line = shell.assignment("A", "b c") + shell.join([sys.executable, "-c", echo, *words])
    assert json.loads(cmd(line + shell.comment("a remark"), tmp_path).stdout) == ["b c", *words]


def test_stored_files_have_forward_slashes_and_plain_line_ends(folder):
    [run] = (folder / "runs").iterdir()
    assert json.loads((run / "summary.json").read_bytes())["run_dir"] == f"runs/{run.name}"
    assert b"\r" not in (run / "scenario.toml").read_bytes()
    assert (run / "inputs/days.csv").is_file()


def test_pattern_is_expanded(folder):
    done = chainsim(r"replay runs\small-* --verify", folder)
    assert done.returncode == 0, done.stderr


def test_locked_workbook_is_kept_until_it_is_closed(folder):
    workbook = folder / "day.xlsx"
    command = "export last --format xlsx -o day.xlsx"
    assert chainsim(command, folder).returncode == 0
    earlier = workbook.read_bytes()
    share_read = 1  # as Excel opens a workbook
    handle = _winapi.CreateFile(
        str(workbook), _winapi.GENERIC_WRITE, share_read, 0, _winapi.OPEN_EXISTING, 0, 0
    )
    try:
        done = chainsim(command, folder)
    finally:
        _winapi.CloseHandle(handle)
    assert done.returncode == 2
    assert "such as Excel, may have it open" in done.stderr
    assert workbook.read_bytes() == earlier
    assert chainsim(command, folder).returncode == 0
    assert workbook.read_bytes().startswith(b"PK")


def test_locked_data_file_gets_a_remedy(folder):
    file = folder / "my market/data/days.csv"
    handle = _winapi.CreateFile(str(file), _winapi.GENERIC_READ, 0, 0, _winapi.OPEN_EXISTING, 0, 0)
    try:
        done = chainsim(r'validate "my market\own.txt"', folder)
    finally:
        _winapi.CloseHandle(handle)
    assert "such as Excel, has it open" in done.stderr


def test_python_on_another_drive_is_called_by_its_name(monkeypatch):
    monkeypatch.setattr(sys, "argv", ["__main__.py"])
    monkeypatch.setattr(sys, "executable", r"B:\Python\python.exe")
    assert output.invocation() == "python -m chainsim"
