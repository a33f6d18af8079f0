"""A folder either holds a command's results, or is refused before the work begins."""

import json
import os
import sys
from pathlib import Path

import pytest

from chainsim.cli.common import options
from tests.unit.cli.conftest import Chainsim

pytestmark = pytest.mark.slow

TOO_DEEP = "/".join(["d" * 60] * 9)
"""A path that the file system accepts, but SQLite doesn't."""
LATIN_1 = pytest.param(
    os.fsdecode(b"M\xfcnchen"),
    marks=pytest.mark.skipif(sys.platform == "darwin", reason="macOS has only UTF-8 names"),
    id="latin-1",
)


@pytest.mark.parametrize("out", [LATIN_1, "file:runs", "a?b#c%41"])
def test_run_in_a_folder_with_an_unusual_name_can_be_exported(
    chainsim: Chainsim, small: str, out: str
) -> None:
    done = chainsim("run", small, "--out", out, "--json")
    assert (done.returncode, json.loads(done.stdout)["ok"]) == (0, True)
    assert ("printed paths may differ" in done.stderr) == (not out.isascii())
    [folder] = Path(out).iterdir()
    assert [file.name for file in folder.glob("chain*")] == ["chain.sqlite"]
    assert chainsim("export", str(folder), "--format", "csv", "-o", "tables").returncode == 0


@pytest.mark.parametrize(
    ("arguments", "out", "work"),
    [
        (("run", "quick"), TOO_DEEP, "chainsim.runs.folder_writing.recorded.build"),
        (("explore", "explore-base"), TOO_DEEP, "chainsim.api.exploring.workers"),
        (("exhaust", "quick"), "small.toml/runs", "chainsim.explore.exhaust.search.Search"),
        (("stress", "sovereign-week"), "small.toml/runs", "chainsim.api.stress.StressJob"),
    ],
    ids=["run", "explore", "exhaust", "stress"],
)
@pytest.mark.usefixtures("small")
def test_unusable_folder_is_refused_before_the_work(
    chainsim: Chainsim, monkeypatch, arguments: tuple[str, ...], out: str, work: str
) -> None:
    monkeypatch.setattr(work, lambda *_, **__: pytest.fail("the work has begun"))
    done = chainsim(*arguments, "--out", out)
    assert done.returncode == 2
    assert f" to {out}: " in done.stderr
    assert not list(Path(out).glob("*"))


def test_checking_a_new_folder_leaves_nothing_behind(tmp_path: Path) -> None:
    options.refuse_unwritable_folder(tmp_path / "new" / "runs")
    assert list(tmp_path.iterdir()) == []
