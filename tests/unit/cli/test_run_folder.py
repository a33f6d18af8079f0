"""Creation, naming and lookup of run folders."""

import errno
import os
from pathlib import Path

import pytest

from chainsim.results.storage import run_folder
from chainsim.results.storage.run_folder import RunNotFound
from chainsim.runs.folder_writing import new_folder
from chainsim.runs.folder_writing.new_folder import Unwritable
from tests.unit.cli.conftest import Chainsim


def make_run(runs: Path, name: str, written: int = 1) -> Path:
    folder = runs / name
    folder.mkdir(parents=True)
    (folder / run_folder.SCENARIO).write_text("")
    (folder / run_folder.SUMMARY).write_text("{}")
    os.utime(folder / run_folder.SUMMARY, (written, written))
    return folder


def test_run_name_contains_scenario_seed_and_digest_prefix() -> None:
    assert run_folder.run_name("quick", 7, "0123456789abcdef") == "quick-7-01234567"


def test_duplicate_run_name_gets_a_suffix_instead_of_overwriting(tmp_path: Path) -> None:
    for content in ("first", "second", "third"):
        with new_folder.unfinished(tmp_path, "quick", 1) as folder:
            (folder / "x").write_text(content)
            new_folder.finish(folder, "quick-1-abc")
    found = {path.name: (path / "x").read_text() for path in tmp_path.iterdir()}
    assert found == {"quick-1-abc": "first", "quick-1-abc.2": "second", "quick-1-abc.3": "third"}


def test_folder_of_a_crashed_run_is_kept_unless_empty(tmp_path: Path) -> None:
    with pytest.raises(ValueError), new_folder.unfinished(tmp_path, "a", 1) as folder:
        (folder / "traceback.txt").write_text("…")
        raise ValueError
    with pytest.raises(ValueError), new_folder.unfinished(tmp_path, "b", 1):
        raise ValueError
    left = list(tmp_path.iterdir())
    assert left == [folder]
    assert folder.name.startswith(".a-1-")


def test_unwritable_runs_folder_is_named_in_the_error(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    place = new_folder.unfinished(tmp_path / "file", "a", 1)
    with pytest.raises(Unwritable, match=r"can't write runs to .*file"), place:
        pass


def test_a_run_is_found_by_path_name_prefix_and_last(tmp_path: Path) -> None:
    first = make_run(tmp_path, "quick-1-aaaa", written=50)
    again = make_run(tmp_path, "quick-1-aaaa.2", written=20)
    other = make_run(tmp_path, "quick-2-bbbb", written=30)
    make_run(tmp_path, ".quick-3-unfinished", written=99)
    assert run_folder.find(str(other), Path("nowhere")) == other
    assert run_folder.find("quick-2", tmp_path) == other
    assert run_folder.find("quick-1-aaaa", tmp_path) == first  # the whole name, not a prefix
    assert run_folder.find("quick-1-aaaa.", tmp_path) == again
    assert run_folder.find("@last", tmp_path) == first


@pytest.mark.parametrize(
    ("argument", "message"),
    [
        ("quick-1", "matches 2 runs: quick-1-aaaa, quick-1-aaaa.2"),
        ("quik-2-bbbb", 'run "quik-2-bbbb" was not found; did you mean "quick-2-bbbb"'),
        ("zzz", 'run "zzz" was not found; .* holds 3 runs'),
        ("", 'run "" was not found'),
        ("./nowhere", "./nowhere does not exist"),
        ("/tmp/", "is not a run folder: it has no scenario.toml"),
    ],
)
def test_failed_run_lookup_explains_the_reason(tmp_path: Path, argument: str, message: str) -> None:
    make_run(tmp_path, "quick-1-aaaa")
    make_run(tmp_path, "quick-1-aaaa.2")
    make_run(tmp_path, "quick-2-bbbb")
    with pytest.raises(RunNotFound, match=message):
        run_folder.find(argument, tmp_path)


def test_lookup_of_the_last_run_fails_if_there_are_no_runs(tmp_path: Path) -> None:
    with pytest.raises(RunNotFound, match="no runs yet"):
        run_folder.find("@last", tmp_path / "runs")


@pytest.mark.parametrize("argument", ["@last", "quick"])
def test_unreadable_runs_folder_is_named_in_the_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, argument: str
) -> None:
    def denied(folder: Path) -> None:  # chmod has no effect when tests run as root
        raise PermissionError(errno.EACCES, "Permission denied", str(folder))

    monkeypatch.setattr(Path, "iterdir", denied)
    with pytest.raises(RunNotFound, match=f"can't read {tmp_path}: Permission denied"):
        run_folder.find(argument, tmp_path)


def test_overlong_run_name_raises_run_not_found(tmp_path: Path) -> None:
    with pytest.raises(RunNotFound, match='run "qqq'):
        run_folder.find("q" * 5000, tmp_path)


@pytest.mark.slow
def test_run_copies_its_input_files_and_replays_without_the_originals(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    (tmp_path / "lines.csv").write_text(
        "from,to,rtt\nkarachi,dubai,35\nkarachi,islamabad,24\ndubai,islamabad,55\n", "utf-8"
    )
    fast = ("--set", "consensus.signatures=fast")
    done = chainsim("run", "quick", *fast, "--set", "network.latency=lines.csv", "--json")
    assert done.returncode == 0, done.stderr
    (tmp_path / "lines.csv").unlink()
    [run] = (tmp_path / "runs").iterdir()
    assert (run / "inputs" / "lines.csv").read_text(encoding="utf-8").startswith("from,to")
    assert chainsim("replay", run.name, "--verify").returncode == 0


def test_ambiguous_run_prefix_skips_runs_already_selected(tmp_path) -> None:
    simulated, real = (make_run(tmp_path, f"quick-1-{digest}") for digest in ("aaaa", "bbbb"))
    assert run_folder.find("quick", tmp_path, taken=[real]) == simulated
    assert run_folder.find("quick-1-b", tmp_path, taken=[real]) == real
    with pytest.raises(run_folder.RunNotFound, match="matches 2 runs"):
        run_folder.find("quick", tmp_path)


def test_prefix_of_repeated_runs_selects_the_newest_unless_another_scenario_matches(tmp_path):
    first = make_run(tmp_path, "day-1-0a1b2c3d", written=1)
    make_run(tmp_path, "day-1-0a1b2c3d.9", written=2)
    newest = make_run(tmp_path, "day-1-0a1b2c3d.10", written=3)
    assert run_folder.find("day", tmp_path) == newest
    assert run_folder.find(first.name, tmp_path) == first
    make_run(tmp_path, "day-extended-1-0a1b2c3d", written=4)
    with pytest.raises(run_folder.RunNotFound, match="matches 4 runs"):
        run_folder.find("day", tmp_path)


def test_run_or_file_called_last_keeps_its_name(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    newest = make_run(run_folder.RUNS, "quick-1-aaaa", written=9)
    assert run_folder.find("last") == newest
    Path("last").touch()
    assert not run_folder.means_last_run("last")
    Path("last").unlink()
    named = make_run(run_folder.RUNS, "last-day-1-aaaa")
    assert run_folder.find("last") == named
