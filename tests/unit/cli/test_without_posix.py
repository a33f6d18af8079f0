"""The parts of the support for Windows that any system can test; see also ``make windows``."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

import chainsim as api
from chainsim import _packages
from chainsim.cli.common import output
from chainsim.support import system
from tests.sources import MODULES
from tests.unit.cli.conftest import environment
from tests.unit.cli.stress_market import MARKET, RATE

HIDE_POSIX = """
import importlib, os, sys
sys.modules.update(dict.fromkeys(["fcntl", "grp", "pty", "pwd", "resource", "termios", "tty"]))
import trio  # on POSIX, it needs some of the following
for name in ("fork", "register_at_fork", "pread", "pwrite", "killpg", "chown", "EX_IOERR"):
    vars(os).pop(name, None)
"""


def python(program, text=""):
    words = [sys.executable, "-c", program]
    return subprocess.run(
        words, input=text, env=environment(), capture_output=True, encoding="utf-8", check=False
    )


@pytest.mark.slow
def test_every_module_imports_without_the_modules_of_posix():
    # The adapter for PySyncObj needs that library, and the others are programs.
    names = [name for name in MODULES if "pysyncobj" not in name and "__main__" not in name]
    program = "print(len([importlib.import_module(name) for name in input().split()]))"
    done = python(HIDE_POSIX + program, " ".join(names))
    assert (done.stderr, done.stdout) == ("", f"{len(names)}\n")


@pytest.mark.slow
def test_a_scenario_runs_without_the_modules_of_posix(chainsim, small):
    done = python(f"{HIDE_POSIX}from chainsim.cli import main; main(['run', '{small}', '--json'])")
    usual = chainsim("run", small, "--json")
    assert json.loads(done.stdout)["digest"] == json.loads(usual.stdout)["digest"]


@pytest.mark.slow
def test_a_stress_test_without_forks_has_the_same_rows(chainsim, monkeypatch):
    Path("market.toml").write_text(MARKET)
    test = ("stress", "market.toml", "--set", RATE, "--targets", "city:north,birch", "--json")
    forked = json.loads(chainsim(*test, "--jobs", "1", "--out", "forked").stdout)
    monkeypatch.delattr(os, "fork", raising=False)
    for jobs in ("1", "2"):
        unforked = json.loads(chainsim(*test, "--jobs", jobs, "--out", f"jobs-{jobs}").stdout)
        assert {run["screening"] for run in unforked["runs"]} == {"screened", "confirmed"}, jobs
        assert unforked["runs"] == forked["runs"], jobs
        assert unforked["findings"] == forked["findings"], jobs


def test_real_nodes_are_refused_on_windows(chainsim, monkeypatch):
    monkeypatch.setattr(system, "IS_WINDOWS", True)
    for command in ("node v0", "run quick --real"):
        done = chainsim(*command.split())
        assert (done.returncode, "WSL" in done.stderr) == (2, True)
    for party in (api.Party, api.AsyncParty):
        with pytest.raises(api.Refused, match="WSL"):
            party("bank")


@pytest.mark.slow
def test_an_older_python_gets_one_line():
    done = python(
        "import chainsim, runpy, sys; sys.version_info = (3, 13, 9); "
        "runpy.run_module('chainsim', run_name='__main__')"
    )
    message = "chainsim needs Python 3.14 or newer, and this is Python 3.13.\n"
    assert (done.returncode, done.stderr) == (2, message)
    assert _packages.python_problem() == ""


def test_printed_commands_name_a_script_that_is_not_on_the_path(tmp_path, monkeypatch):
    script = Path(".venv", "Scripts", "chainsim")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(sys, "argv", [str(tmp_path / script)])
    assert output.invocation().endswith(str(script))


@pytest.mark.slow
def test_a_stress_tests_folder_has_portable_commands_and_names_its_results(chainsim):
    scenario = Path("data", "market.toml")
    scenario.parent.mkdir()
    scenario.write_text(MARKET)
    test = ("--set", RATE, "--targets", "birch", "--every", "6h", "--jobs", "1", "--json")
    result = json.loads(chainsim("stress", str(scenario), *test).stdout)
    assert " run data/market.toml " in result["runs"][0]["command"]
    refusal = chainsim("export", str(Path(result["page"]).parent), "--format", "csv")
    assert "Open its rows.csv or stress.html" in refusal.stderr
