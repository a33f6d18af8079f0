"""A user's files hide no modules in child processes, and a sweep says if none repeated a run."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from chainsim.explore.sweep.pools import InProcessExecutor, WithoutMain, Workers
from chainsim.explore.sweep.report import report
from chainsim.explore.sweep.runner import sweep
from chainsim.explore.sweep.terminal import caveats
from chainsim.support.system import own_python
from chainsim.support.user_warnings import ScenarioWarning
from chainsim.users_protocols.external import session
from tests.unit.explore.support import a_job, job

NODE = "chainsim.examples.paxos:Paxos"
NAME_OF_MINE = "__import__('mine').__name__"


@pytest.fixture(params=["first", "last"])
def users_folder(request, monkeypatch, tmp_path):
    """The current folder, on the path as pytest puts it there, or as the command line does."""
    (tmp_path / "chainsim").mkdir()
    for name in ("token.py", "types.py", "random.py", "msgspec.py", "chainsim/__init__.py"):
        (tmp_path / name).write_text("raise SystemExit(9)")
    (tmp_path / "mine.py").touch()
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("PYTHONSAFEPATH", raising=False)
    others = [entry for entry in sys.path if entry]
    here = str(tmp_path)
    monkeypatch.setattr(
        sys, "path", [here, *others] if request.param == "first" else [*others, here]
    )


def test_a_child_finds_the_users_module_and_none_that_hides_another(users_folder):
    code = "import token, types, random, msgspec, chainsim, mine"
    subprocess.run([*own_python.PYTHON, "-c", code], env=own_python.environment(), check=True)


@pytest.mark.slow
def test_a_worker_finds_the_users_module_and_passes_on_no_safe_path(users_folder):
    with Workers(1) as pool:
        assert WithoutMain(pool).submit(eval, NAME_OF_MINE).result() == "mine"
        assert pool.submit(os.getenv, "PYTHONSAFEPATH").result() is None
    assert "PYTHONSAFEPATH" not in os.environ


LAUNCHER = """
import subprocess, sys
sys.path.insert(0, {root!r})
sys.pycache_prefix = {cache!r}
from chainsim.explore.sweep.pools import Workers
from chainsim.support.system import own_python
if __name__ == "__main__":
    with Workers(1) as pool:
        pool.submit(exec, "import socket").result()
    child = [*own_python.PYTHON, "-c", "import socket"]
    subprocess.run(child, env=own_python.environment(), check=True)
"""


@pytest.mark.slow
@pytest.mark.parametrize("flag", ["-E", "-I"])
def test_children_of_a_python_that_ignores_its_environment_import_no_file_of_the_user(
    flag, tmp_path
):
    root = str(Path(own_python.__file__).parents[3])
    launcher = tmp_path / "bin" / "launcher.py"
    launcher.parent.mkdir()
    launcher.write_text(LAUNCHER.format(root=root, cache=sys.pycache_prefix))
    (tmp_path / "socket.py").write_text("open('imported', 'w').close()")
    variables = os.environ | {"PYTHONPATH": str(tmp_path), "PYTHONHOME": str(tmp_path)}
    subprocess.run([sys.executable, "-B", flag, launcher], cwd=tmp_path, env=variables, check=True)
    assert not (tmp_path / "imported").exists()


def test_a_folder_that_hides_no_loaded_module_keeps_its_place(monkeypatch, tmp_path):
    (tmp_path / "this.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    assert own_python.import_path()[0] == str(tmp_path)


def reported(own):
    return report(own, 0, {}, sweep(own, 0, 1, InProcessExecutor()))


def test_a_sweep_that_repeated_no_run_says_so_and_names_the_option():
    assert any("--twice" in line for line in caveats(reported(a_job())))
    assert reported(a_job(digests=True)).determinism_not_tested == ""


@pytest.fixture
def unchecked_node(monkeypatch):
    """The job of a sweep of a ``Node`` that this process has not checked yet."""
    monkeypatch.setattr(session, "_runs", type(session._runs)())
    monkeypatch.setattr(session, "_repeated_elsewhere", set())
    session.DETERMINISM_GAPS.pop(NODE, None)
    yield job(NODE, strategy="swarm", kinds=("crash",))
    session.DETERMINISM_GAPS.pop(NODE, None)


def test_a_sweep_gives_the_reason_why_no_new_process_repeated_its_node(monkeypatch, unchecked_node):
    monkeypatch.setattr(own_python, "PYTHON", ("no-such-python",))
    with pytest.warns(ScenarioWarning):
        result = reported(unchecked_node)
    assert result.determinism_not_tested.startswith("Python did not start")
    assert any(line.endswith(result.determinism_not_tested) for line in caveats(result))


@pytest.mark.slow
@pytest.mark.parametrize("users_folder", ["first"], indirect=True)
def test_a_node_is_tested_for_determinism_in_the_users_folder(unchecked_node, users_folder):
    assert reported(unchecked_node).determinism_not_tested == ""
