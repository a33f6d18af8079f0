"""Finding and timing other programs. ``make windows`` runs these tests too."""

import os
import sys

import psutil
import pytest

from chainsim.support.system.children import process_tree_cpu_ns, start_tied_child


@pytest.mark.parametrize("name", ["python", "npx"])
def test_a_program_is_the_first_of_its_name_on_the_path(name, tmp_path, monkeypatch):
    # Windows alone would take the python.exe beside this one, and would not find npx.cmd.
    script = tmp_path / (f"{name}.cmd" if sys.platform == "win32" else name)
    script.write_text("@echo mine\n" if sys.platform == "win32" else "#!/bin/sh\necho mine\n")
    script.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    process, end = start_tied_child([name, "-V"])
    answer = process.stdout.readline()
    end()
    assert answer.strip() == b"mine"
    assert script.samefile(process.args[0])


@pytest.mark.slow
def test_the_cpu_time_of_a_running_program_includes_that_of_its_child():
    busy = "import time\nwhile time.process_time() < 0.5: pass\nprint(flush=True); input()"
    parent = f"import subprocess, sys; subprocess.run([sys.executable, '-S', '-c', {busy!r}])"
    process, end = start_tied_child([sys.executable, "-S", "-c", parent])
    process.stdout.readline()
    own_s = sum(psutil.Process(process.pid).cpu_times()[:2])
    total_s = process_tree_cpu_ns(process.pid) / 1e9
    end()
    assert total_s - own_s > 0.4
