"""Standard streams, signals and child processes."""

import os
import subprocess
import sys

import psutil
import pytest

from chainsim.support.system.children import start_tied_child
from chainsim.support.system.terminal import is_terminal
from tests.unit.cli.conftest import SMALL, environment

WITH_A_CHILD = """
import subprocess, sys
child = subprocess.Popen([sys.executable, "-c", "import time; time.sleep(100)"])
print(child.pid, flush=True)
child.wait()
"""
OWNER = f"""
import sys
from chainsim.support.system.children import start_tied_child
process, end = start_tied_child([sys.executable, "-c", {WITH_A_CHILD!r}])
print(int(process.stdout.readline()), flush=True)
process.wait()
"""


def python(*arguments, **options):
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    return subprocess.Popen([sys.executable, *arguments], env=environment(), **pipes, **options)


def test_redirected_output_is_utf_8_without_translated_line_ends(tmp_path):
    (tmp_path / "a.toml").write_text(f'title = "₦ Łódź"{SMALL}', "utf-8")
    output, _ = python("-m", "chainsim", "show", "a.toml", cwd=tmp_path).communicate()
    assert "₦ Łódź".encode() in output
    assert b"\r" not in output


def test_a_closed_pipe_is_no_error():
    with python("-m", "chainsim", "schema") as command:
        command.stdout.close()
        assert (command.stderr.read(), command.wait()) == (b"", 0)


def test_the_null_device_is_no_terminal():
    with open(os.devnull, "wb") as null:  # noqa: PTH123
        assert not is_terminal(null.fileno())


def test_ending_a_program_also_ends_its_child():
    process, end = start_tied_child([sys.executable, "-c", WITH_A_CHILD])
    grandchild = psutil.Process(int(process.stdout.readline()))
    end()
    assert psutil.wait_procs([grandchild], timeout=30)[1] == []


def test_a_programs_child_ends_when_chainsim_is_killed():
    with python("-c", OWNER) as owner:
        grandchild = psutil.Process(int(owner.stdout.readline()))
        owner.kill()
    assert psutil.wait_procs([grandchild], timeout=30)[1] == []


def test_a_restart_passes_on_the_variables_and_the_exit_code():
    program = (
        "import os, sys; from chainsim.support.system.children import restart; "
        "sys.exit(int(os.environ.get('CODE') or restart(os.environ | {'CODE': '7'})))"
    )
    with python("-c", program) as command:
        assert command.wait() == 7


@pytest.mark.parametrize(("name", "code", "kept"), [("SIGINT", 130, 1), ("SIGBREAK", 149, 0)])
def test_ctrl_c_keeps_a_run_and_ctrl_break_removes_it(process, tmp_path, name, code, kept):
    (tmp_path / "keys.py").write_text(
        "import chainsim, signal\n"
        "class Press(chainsim.Check):\n"
        "    def on_block(self, *_):\n"
        "        self.blocks = getattr(self, 'blocks', 0) + 1\n"
        f"        if self.blocks == 400: signal.raise_signal(signal.{name})\n"
    )
    done = process("run", "national-day", "--set", "expect.checks=['keys:Press']")
    assert (done.returncode, len(list(tmp_path.glob("runs/*")))) == (code, kept), done.stderr
