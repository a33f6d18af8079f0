"""Scenario files, sweep journals and saved benchmarks of earlier releases stay readable."""

from __future__ import annotations

import json
import re
import shlex
import shutil
from pathlib import Path

import msgspec
import pytest

import chainsim as api
from chainsim import __version__
from chainsim.benchmark import runner
from chainsim.explore.sweep.journal import Header, Line
from scenarios.loader import load
from tests.cases import sized
from tests.stored.archives import unpack
from tests.stored.releases import RELEASES, STORED
from tests.stored.runs import LED, RUNS, SET_ASIDE, WITHOUT_SCHEMA

OTHER_FILE = re.compile(rb"\b(extends|file)\s*=|\.(csv|xlsx|ics)\b")
"""Matches a scenario's reference to another file, which may differ between releases."""
NODE_SWEEPS = ("dfea528", "e9ebb4c", "d26e56b")
"""The releases whose stored sweep is of a ``chainsim.Node``."""
PLAIN_SWEEPS = [
    release for release in RELEASES if release not in (*NODE_SWEEPS, "c971011", "54e9525")
]
"""Those whose sweep needs neither a user's code nor a hash seed.

``test_stored_attacks.py`` resumes that of c971011.
"""
UPGRADE_STEPS = {
    LED: {},
    SET_ASIDE: {'"banks.csv"': '{ file = "banks.csv", encoding = "cp1252" }'},
    WITHOUT_SCHEMA: {'name = "plain"': 'schema = 1\nname = "plain"'},
}
"""For each run, the edits that the changelog asks for in its hand-written file."""


def preserved_fields(stored: dict, loaded: msgspec.Struct) -> dict:
    """The values that ``loaded`` has for the keys of ``stored``."""
    return without_new_fields(json.loads(msgspec.json.encode(loaded)), stored)


def without_new_fields(value, stored):
    if isinstance(stored, dict):
        return {key: without_new_fields(value[key], stored[key]) for key in stored}
    if isinstance(stored, list):
        return [without_new_fields(*pair) for pair in zip(value, stored, strict=True)]
    return value


@pytest.fixture(scope="module")
def loaded_texts() -> set[bytes]:
    """The self-contained scenarios that have loaded; most files are equal in several releases."""
    return set()


@pytest.mark.slow
def test_every_released_scenario_file_loads(
    release: Path, tmp_path: Path, loaded_texts: set[bytes]
) -> None:
    unpack(release / "scenarios.tar.xz", tmp_path)
    files = sorted(tmp_path.rglob("*.toml"))
    assert len(files) >= 65
    for file in files:
        text = file.read_bytes()
        if text not in loaded_texts:
            load(str(file))
        if not OTHER_FILE.search(text):
            loaded_texts.add(text)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::chainsim.ScenarioWarning")
@pytest.mark.parametrize("run", UPGRADE_STEPS)
def test_a_hand_written_file_gives_the_balances_of_its_stored_run(tmp_path: Path, run: str) -> None:
    stored, samples = api.open_run(RUNS[run]), RUNS[run].parent
    shutil.copy(samples / "banks.csv", tmp_path)
    file = tmp_path / f"{stored.summary.scenario}.toml"
    text = (samples / file.name).read_text("utf-8")
    for old, new in UPGRADE_STEPS[run].items():
        text = text.replace(old, new)
    file.write_text(text, "utf-8")
    assert api.run(file).balances.rows() == stored.balances.rows()


def test_a_released_sweep_journal_decodes_without_loss(release: Path) -> None:
    (journal,) = release.glob("sweep/*/journal.jsonl")
    header, *lines = journal.read_bytes().splitlines()
    assert msgspec.json.decode(header, type=Header).chunk == 16
    assert lines
    for line in lines:
        stored = json.loads(line)["chunk"]
        assert preserved_fields(stored, msgspec.json.decode(line, type=Line).chunk) == stored


def test_the_failures_in_a_released_sweep_journal_keep_their_numbers_of_events() -> None:
    (journal,) = STORED.glob("a97a702/failed-sweep/*/journal.jsonl")
    events = []
    for line in journal.read_bytes().splitlines()[1:]:
        stored = json.loads(line)["chunk"]
        chunk = msgspec.json.decode(line, type=Line).chunk
        assert preserved_fields(stored, chunk) == stored
        events += [outcome.events for outcome in chunk.outcomes]
    assert events == [1164, 1883]


@pytest.mark.slow
@pytest.mark.parametrize("release", PLAIN_SWEEPS, indirect=True)
def test_resuming_a_sweep_keeps_the_results_in_a_released_journal(chainsim, release: Path) -> None:
    (journal,) = Path(shutil.copytree(release / "sweep", "runs")).glob("*/journal.jsonl")
    stored = journal.read_bytes()
    header, *lines = map(json.loads, stored.splitlines())
    base, strategy, _ = journal.parent.name.removeprefix(".explore-").rsplit("-", 2)
    chosen = () if strategy == "swarm" else ("--strategy", strategy)
    # The base scenario of 6f8ddc4 differs, so its journal belongs to another sweep.
    resumed = 0 if release.name == "6f8ddc4" else sum(line["count"] for line in lines)
    seeds = str(resumed or 1)
    done = chainsim("explore", base, *chosen, "--seeds", seeds, "--jobs", "1", "--resume", "--json")
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["sweeps"][0]["resumed"] == resumed
    assert journal.read_bytes().startswith(stored)
    assert ("began this sweep" in done.stderr) == (resumed > 0 and header["version"] != __version__)
    assert ("is of another scenario text or other settings" in done.stderr) == (not resumed)


@pytest.fixture
def released_examples(monkeypatch) -> None:
    """Fingerprints see Paxos and HotStuff as released, before they declared ``skip_idle``."""
    read_bytes = Path.read_bytes

    def as_released(path: Path) -> bytes:
        if path.name not in ("paxos.py", "hotstuff.py"):
            return read_bytes(path)
        return re.sub(rb"    skip_idle = .*\n", b"", read_bytes(path))

    monkeypatch.setattr(Path, "read_bytes", as_released)
    # Otherwise this process would take the two versions for an edit since the import.
    monkeypatch.setattr("chainsim.users_protocols.external.protocol_code._seen", {})


@pytest.mark.slow
@pytest.mark.usefixtures("released_examples")
@pytest.mark.parametrize(
    ("sample", "version"),
    [
        ("dfea528/sweep", "0.8.0"),
        ("e9ebb4c/passed-sweep", "0.9.0"),
        ("d26e56b/passed-sweep", "0.10.0"),
    ],
)
def test_resuming_a_released_sweep_of_a_node_keeps_its_passed_seed_and_warns_of_new_draws(
    chainsim, sample: str, version: str
) -> None:
    """A journal belongs to its protocol's code: an edit of Paxos or HotStuff ends it."""
    folder = Path(shutil.copytree(STORED / sample, "runs"))
    (journal,) = folder.glob("*/journal.jsonl")
    stored = journal.read_bytes()
    _program, *arguments = shlex.split((folder / "command.txt").read_text("utf-8"))
    # Seed 1 failed in 0.8.0, and the failures of a user's protocol always run again.
    done = chainsim(*arguments, "--out", "runs", "--seeds", "1", "--resume", "--json")
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["sweeps"][0]["resumed"] == 1
    assert journal.read_bytes().startswith(stored)
    notice = " ".join(done.stderr.split())
    assert f"Version {version} began this sweep" in notice
    assert "The remaining seeds may be drawn differently" in notice


@pytest.mark.slow
@pytest.mark.usefixtures("released_examples")
@pytest.mark.parametrize("commit", sized(NODE_SWEEPS[-1:], NODE_SWEEPS[1:]))
def test_resuming_a_released_sweep_runs_its_failed_seed_again_and_keeps_the_saved_find(
    chainsim, commit: str
) -> None:
    stored = STORED / commit / "sweep"
    folder = Path(shutil.copytree(stored, "runs"))
    _program, *arguments = shlex.split((folder / "command.txt").read_text("utf-8"))
    options = ("--out", "runs", "--seeds", "1", "--no-shrink", "--resume", "--json")
    done = chainsim(*arguments, *options)
    assert done.stdout, done.stderr
    assert json.loads(done.stdout)["sweeps"][0]["resumed"] == 0
    assert len(list(folder.glob("*/journal.jsonl"))) == 1  # the sweep is recognised as the same
    find = sorted(stored.glob("explore-protocol-*/*"))
    assert {file.name for file in find} >= {"scenario.toml", "smallest.toml", "summary.json"}
    for file in find:
        assert (folder / file.relative_to(stored)).read_bytes() == file.read_bytes()


@pytest.mark.slow
@pytest.mark.parametrize(("hash_seed", "resumed"), [("7", 1), ("8", 0)])
def test_a_released_sweep_with_a_hash_seed_resumes_only_under_that_seed(
    chainsim, hash_seed: str, resumed: int
) -> None:
    folder = Path(shutil.copytree(STORED / "54e9525/sweep", "runs"))
    variable, _program, *arguments = shlex.split((folder / "command.txt").read_text("utf-8"))
    assert variable == "PYTHONHASHSEED=7"
    done = chainsim(*arguments, "--out", "runs", "--resume", "--json", PYTHONHASHSEED=hash_seed)
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["sweeps"][0]["resumed"] == resumed


def test_a_released_benchmark_file_loads_without_loss(release: Path) -> None:
    (stored,) = json.loads((release / "bench.json").read_bytes())["rows"]
    (row,) = runner.read(release / "bench.json").rows
    assert preserved_fields(stored, row) == stored
