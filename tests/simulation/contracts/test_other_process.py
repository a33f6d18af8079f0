"""A process with another hash seed and clock executes the calls again, and must agree."""

import importlib
import re
import sys
from pathlib import Path
from types import ModuleType

import psutil
import pytest

import chainsim
from chainsim.runs.repeated_calls import comparison, processes
from chainsim.support.repetition import ACTS_DIFFERENTLY, NotRepeated
from chainsim.support.system import own_python
from chainsim.testing import cluster
from consensus.errors import Nondeterminism
from tests.simulation.contracts import unsteady as module
from tests.simulation.contracts.unsteady import Unsteady, unsteady

pytestmark = pytest.mark.slow

THIRD_CALL = ["CONTRACT_CALL 3"]


def calls_in(message):
    return re.findall(r"CONTRACT_CALL \d", str(message))


def blamed(scenario):
    """The error of a run. Kept processes would only make it take longer."""
    processes.end_processes()
    with pytest.raises(Nondeterminism) as raised:
        chainsim.run(scenario)
    return raised.value


@pytest.mark.parametrize("way", ["constant", "weekend"])
def test_a_run_names_the_first_call_that_depends_on_the_clock(way):
    assert calls_in(blamed(unsteady(way))) == THIRD_CALL


def test_the_other_process_has_another_hash_seed_even_if_one_is_fixed(monkeypatch):
    monkeypatch.setenv("PYTHONHASHSEED", "1")
    assert calls_in(blamed(unsteady("set"))) == THIRD_CALL


def test_the_kit_names_a_figure_that_depends_on_the_clock():
    net = cluster(scenario=unsteady("figure"))
    net.run_for("3s")
    with pytest.raises(Nondeterminism, match=r"the figure c\.year"):
        net.check()


def test_a_contract_may_log_the_time_and_its_runs_share_one_process():
    first = chainsim.run(unsteady("log"))
    children = psutil.Process().children()
    second = chainsim.run(unsteady("log"), seed=2)
    assert [(run.ok, run.warnings) for run in (first, second)] == [(True, ())] * 2
    assert psutil.Process().children() == children != []


def test_a_kept_process_with_an_older_environment_blames_no_contract(monkeypatch):
    chainsim.run(unsteady())
    monkeypatch.setenv("UNSTEADY", "new")
    run = chainsim.run(unsteady("variable"))
    assert (run.ok, run.warnings) == (True, ())


def test_a_patched_contract_passes_with_a_warning(monkeypatch):
    monkeypatch.setattr(comparison, "CONTROL_SEEDS", (2,))
    monkeypatch.setattr(Unsteady, "text", lambda _: "patched")
    run = chainsim.run(unsteady())
    assert (run.ok, run.warnings) == (True, (NotRepeated(ACTS_DIFFERENTLY).warning("a contract"),))


def test_a_contract_without_a_file_is_copied_to_the_other_process(monkeypatch):
    notebook = ModuleType("notebook")
    monkeypatch.setitem(sys.modules, "notebook", notebook)
    source = Path(module.__file__).read_text("utf-8")
    exec(f"from __future__ import annotations\n{source}", vars(notebook))
    assert chainsim.run(unsteady("log", "notebook:Unsteady")).warnings == ()
    assert calls_in(blamed(unsteady("default", "notebook:Unsteady"))) == THIRD_CALL


def test_a_reloaded_module_is_tested_in_its_new_version(tmp_path, monkeypatch):
    source = f"from {module.__name__} import Unsteady\nclass Mine(Unsteady):\n    def text(self):\n"
    file = tmp_path / "edited.py"
    file.write_text(f"{source}        return 'first version'\n")
    monkeypatch.syspath_prepend(tmp_path)
    assert chainsim.run(unsteady(code="edited:Mine")).warnings == ()
    file.write_text(f"{source}        return 'second'\n")
    importlib.reload(sys.modules["edited"])
    assert chainsim.run(unsteady(code="edited:Mine")).warnings == ()
    del sys.modules["edited"]


def test_a_sweep_reports_the_first_differing_call_once():
    processes.end_processes()
    sweep = chainsim.sweep(unsteady("set"), seeds=2, calls=0, shrink=False)
    [group] = sweep.report.groups
    assert (sweep.exit_code, group.count, calls_in(group.detail)) == (70, 1, THIRD_CALL)


def test_a_sweep_says_why_no_other_process_executed_the_calls(monkeypatch):
    processes.end_processes()
    monkeypatch.setattr(own_python, "PYTHON", ("no-such-python",))
    sweep = chainsim.sweep(unsteady(), seeds=1, calls=0)
    assert sweep.ok
    assert sweep.report.determinism_not_tested.startswith("Python did not start")
