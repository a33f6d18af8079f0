"""``export``, ``compare`` and ``open_run`` execute nothing that a run folder names."""

import shutil
import sys
from contextlib import suppress
from functools import cached_property
from pathlib import Path

import pytest

import chainsim as api
from chainsim.cli.study_run.export import FORMATS
from tests.unit.cli.conftest import ROOT

pytestmark = pytest.mark.slow

MARKED = """
from pathlib import Path
from chainsim.examples.paxos import Paxos

Path(__file__).with_name("mark").touch()

class Own(Paxos):
    pass
"""
CRASH_ONLY = {
    "consensus.protocol": "marked:Own",
    "validators": 3,
    "faults": [{"kind": "mangle", "type": "packet", "delay": "1ms", "at": "1ms", "until": "9ms"}],
}
"""Settings that would be invalid under PBFT's declaration."""


@pytest.fixture(autouse=True)
def _no_rendering(monkeypatch):
    """Charts are drawn from the run, but not rendered, which reads nothing more of it."""
    monkeypatch.setattr("chainsim.report.drawing.figure_files.svg", lambda _figure: "")


@pytest.fixture
def mark(tmp_path, monkeypatch):
    """The file that an import of the module ``marked`` creates."""
    (tmp_path / "marked.py").write_text(MARKED)
    monkeypatch.syspath_prepend(tmp_path)
    yield tmp_path / "mark"
    sys.modules.pop("marked", None)


def everything_in(run: api.Run) -> dict[str, object]:
    """All tables and displays of a run that it doesn't refuse."""
    shown: dict[str, object] = {"text": repr(run), "html": run._repr_html_()}
    for name, member in vars(api.Run).items():
        if isinstance(member, cached_property):
            with suppress(api.Refused):
                shown[name] = getattr(run, name)
    return shown | {"chain": (repr(run.chain), run.chain.find("transactions"))}


@pytest.mark.parametrize("is_deleted", [False, True])
def test_a_full_run_is_read_whole_without_its_module(chainsim, small, mark, is_deleted):
    fresh = api.run(small, CRASH_ONLY, out="runs")
    expected, folder = everything_in(fresh), str(fresh.folder)
    del sys.modules["marked"]
    mark.unlink()
    if is_deleted:
        mark.with_name("marked.py").unlink()

    stored = api.open_run(folder)
    assert everything_in(stored) == expected
    assert stored.scenario == fresh.scenario
    for format_ in FORMATS:
        assert chainsim("export", folder, "--format", format_).returncode == 0
    assert chainsim("compare", folder, folder, "-o", "both.html").returncode == 0
    assert not mark.exists()

    if not is_deleted:  # reading leaves nothing behind that would change a run
        assert api.run(stored.scenario).digest == fresh.digest
        assert mark.exists()


@pytest.mark.parametrize("protocol", ["marked:Own", "exec+byzantine+datagram:touch mark"])
@pytest.mark.parametrize(
    ("stored", "named"),
    [
        ("dfea528/explore-protocol-1-8054e5a6", "chainsim.examples.paxos:Paxos"),
        ("e9ebb4c/explore-protocol-372562239-63addb35", "chainsim.examples.hotstuff:HotStuff"),
    ],
)
def test_an_earlier_releases_run_or_find_starts_nothing(chainsim, mark, stored, named, protocol):
    folder = Path(shutil.copytree(ROOT / "tests/stored" / stored, mark.with_name("run")))
    for file in (folder / "scenario.toml", folder / "summary.json"):
        file.write_text(file.read_text().replace(named, protocol))
    run = api.open_run(folder)
    assert run.scenario.consensus.protocol == protocol
    assert everything_in(run)["checks"]
    chainsim("export", str(folder), "--format", "beancount")
    assert chainsim("compare", str(folder), str(folder), "-o", "both.html").returncode == 0
    assert not mark.exists()
