"""A sweep lists exactly the author's lines that none of its runs executed."""

import sys
from contextlib import nullcontext
from importlib import import_module
from pathlib import Path

import pytest

from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep import protocol_runs
from chainsim.explore.sweep.chunks import run_chunk
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.node_lines import NodeLines
from chainsim.simulation.scheduler import gc_disabled
from scenarios.loader import load

pytestmark = pytest.mark.slow

MODULES = ("tests.unit.explore.dead_lines", "tests.unit.explore.dead_lines_base")
AUDITED = f"{MODULES[0]}:Audited"
FILES = [Path(__file__).with_name(name) for name in ("dead_lines.py", "dead_lines_base.py")]
OWN = """\
from traceback import extract_stack
from chainsim.examples.paxos import Paxos
class Own(Paxos):
    def on_boot(self, records):
        super().on_boot(records)
        if any("/simulation/world" in frame.filename for frame in extract_stack()):
            self.note("a full run")

    def lazy(self):
        import own_helper
        own_helper.assist()
"""


@pytest.fixture(autouse=True)
def short_seeds(monkeypatch):
    monkeypatch.setattr(protocol_runs, "EVENTS", 300)


@pytest.fixture
def own(tmp_path, monkeypatch):
    (tmp_path / "own_lines.py").write_text(OWN)
    (tmp_path / "own_helper.py").write_text("def assist():\n    return 1\n")
    monkeypatch.syspath_prepend(tmp_path)
    yield import_module("own_lines")
    for module in ("own_lines", "own_helper"):
        sys.modules.pop(module, None)


def swept(protocol=AUDITED, sizes=(3, 4), strategy="protocol"):
    base = load(
        "explore-protocol", [f"consensus.protocol={protocol}", f"explore.sizes={list(sizes)}"]
    )
    return run_chunk(Job(base=base, strategy=strategy, model=model_of(base)), 1, 1)


def listed(reach):
    return {(name.split(":")[0], line) for name, left in reach.unexecuted.items() for line in left}


def marked(mark):
    return {
        (file.name, number)
        for file in FILES
        for number, line in enumerate(file.read_text().splitlines(), 1)
        if line.endswith(f"# {mark}")
    }


def swept_under_coverage():
    """Import the protocol again and sweep it; return the chunk, missing lines and branch counts."""
    coverage = pytest.importorskip("coverage", reason="coverage.py is in the extra `dev`")
    for module in MODULES:
        sys.modules.pop(module, None)
    oracle = coverage.Coverage(None, config_file=False, branch=True, include=list(map(str, FILES)))
    with oracle.collect():
        import_module(MODULES[0])
        chunk = swept()
    missing = {(file.name, line) for file in FILES for line in oracle.analysis(str(file))[2]}
    return chunk, missing, [oracle.branch_stats(str(file)) for file in FILES]


def test_the_list_agrees_with_coverage_and_changes_neither_its_report_nor_the_digest(monkeypatch):
    chunk, missing, branches = swept_under_coverage()
    assert listed(chunk.reach) == missing - marked("unused") == marked("dead")
    assert not chunk.reach.unwatched
    monkeypatch.setattr(NodeLines, "watch", lambda *_: nullcontext())
    unwatched, *report = swept_under_coverage()
    assert report == [missing, branches]
    assert unwatched.digest == chunk.digest


def test_each_chunk_has_its_own_lines_and_their_sum_has_the_common_ones():
    large, small = swept(sizes=[4]).reach, swept(sizes=[3]).reach
    assert len(listed(small) - marked("dead")) == 1
    assert listed(small + large) == listed(large + small) == marked("dead")


@pytest.mark.usefixtures("own")
@pytest.mark.parametrize(("strategy", "lines"), [("protocol", (7, 10, 11)), ("swarm", (10, 11))])
def test_full_runs_count_and_a_shipped_base_class_is_left_out(strategy, lines):
    reach = swept("own_lines:Own", [3], strategy).reach
    assert listed(reach) == {("own_lines.py", line) for line in lines}


def test_a_module_that_a_run_imports_is_reported_as_unwatched(own):
    lines = NodeLines()
    with gc_disabled(), lines.watch("own_lines:Own"):
        own.Own.lazy(None)
    assert lines.unwatched == {"own_helper.py:assist"}
    assert lines.unexecuted["own_lines.py:Own.lazy"] == ()


def test_a_function_that_was_edited_after_its_import_keeps_its_code_and_is_not_listed(own):
    Path(own.__file__).write_text(OWN.replace("own_helper.assist()", "return 2"))
    lines = NodeLines()
    with gc_disabled(), lines.watch("own_lines:Own"):
        assert own.Own.lazy(None) is None
    assert "own_lines.py:Own.lazy" in lines.unwatched - lines.unexecuted.keys()


def test_an_error_has_its_own_line_and_the_code_is_restored_after_it(own):
    code = own.Own.on_boot.__code__
    with (
        pytest.raises((TypeError, AttributeError)) as raised,
        gc_disabled(),
        NodeLines().watch("own_lines:Own"),
    ):
        own.Own.on_boot(None, [])
    assert str(raised.traceback[-1].statement).strip() == "super().on_boot(records)"
    assert own.Own.on_boot.__code__ is code


@pytest.mark.parametrize("statement", ["import own_helper", "from own_helper import assist"])
def test_an_imported_helper_module_is_listed_even_if_no_run_enters_it(own, statement):
    Path(own.__file__).write_text(f"{statement}\n{OWN}")
    del sys.modules["own_lines"]
    import_module("own_lines")
    lines = NodeLines()
    with gc_disabled(), lines.watch("own_lines:Own"):
        pass
    assert lines.unexecuted["own_helper.py:assist"] == (2,)
