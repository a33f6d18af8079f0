"""Scenario files, sweep journals and saved benchmarks of earlier releases stay readable."""

import json
import re
import shlex
import shutil
from pathlib import Path

import msgspec
import pytest

import chainsim as api
from chainsim.benchmark import runner
from chainsim.explore.sweep.chunks import Chunk, run_chunk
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
    release
    for release in RELEASES[: RELEASES.index("225bf6b")]
    if release not in (*NODE_SWEEPS, "c971011", "54e9525")
]
"""Those before 0.19.0 whose sweep needs neither a user's code nor a hash seed.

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


_CHUNKS: list[tuple[tuple, Chunk]] = []
"""The arguments of each call of ``run_chunk``, which can't be hashed, with its result."""


@pytest.fixture
def equal_seeds_run_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """Most releases stored a sweep of the same base, so resuming them runs the same seed."""

    def run_once(*arguments) -> Chunk:
        for known, chunk in _CHUNKS:
            if known == arguments:
                return chunk
        chunk = run_chunk(*arguments)
        _CHUNKS.append((arguments, chunk))
        return chunk

    monkeypatch.setattr("chainsim.explore.sweep.runner.run_chunk", run_once)


@pytest.mark.slow
@pytest.mark.usefixtures("equal_seeds_run_once")
@pytest.mark.parametrize("release", PLAIN_SWEEPS, indirect=True)
def test_resuming_a_released_sweep_starts_again_and_says_why(chainsim, release: Path) -> None:
    (journal,) = Path(shutil.copytree(release / "sweep", "runs")).glob("*/journal.jsonl")
    stored = journal.read_bytes()
    base, strategy, _ = journal.parent.name.removeprefix(".explore-").rsplit("-", 2)
    chosen = () if strategy == "swarm" else ("--strategy", strategy)
    done = chainsim("explore", base, *chosen, "--seeds", "1", "--jobs", "1", "--resume", "--json")
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["sweeps"][0]["resumed"] == 0
    assert journal.read_bytes() == stored
    version = json.loads(stored.splitlines()[0])["version"]
    assert (
        f"Version {version} began a sweep of {base}, but it read scenarios differently, so all "
        "seeds run again. Each failure that it found counts unless its recorded faults pass now."
    ) in " ".join(done.stderr.split())


@pytest.mark.slow
def test_resuming_the_last_releases_sweep_keeps_its_journal_and_names_the_release(chainsim) -> None:
    """Its passed seed counts only as long as the shipped base stays the same."""
    (journal,) = Path(shutil.copytree(STORED / RELEASES[-1] / "sweep", "runs")).glob("*/*.jsonl")
    stored = journal.read_bytes()
    done = chainsim("explore", "explore-base", "--seeds", "1", "--jobs", "1", "--resume")
    assert done.returncode == 0, done.stderr
    assert journal.read_bytes().startswith(stored)
    assert f"Version {json.loads(stored.splitlines()[0])['version']} began" in done.stderr


@pytest.mark.slow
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
    assert json.loads(done.stdout)["sweeps"][0]["failures"] == 1
    find = sorted(stored.glob("explore-protocol-*/*"))
    assert {file.name for file in find} >= {"scenario.toml", "smallest.toml", "summary.json"}
    for file in find:
        assert (folder / file.relative_to(stored)).read_bytes() == file.read_bytes()


@pytest.mark.slow
def test_a_released_sweep_with_a_hash_seed_starts_again(chainsim) -> None:
    folder = Path(shutil.copytree(STORED / "54e9525/sweep", "runs"))
    variable, _program, *arguments = shlex.split((folder / "command.txt").read_text("utf-8"))
    assert variable == "PYTHONHASHSEED=7"
    done = chainsim(*arguments, "--out", "runs", "--resume", "--json", PYTHONHASHSEED="7")
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["sweeps"][0]["resumed"] == 0


def test_a_released_benchmark_file_loads_without_loss(release: Path) -> None:
    (stored,) = json.loads((release / "bench.json").read_bytes())["rows"]
    (row,) = runner.read(release / "bench.json").rows
    assert preserved_fields(stored, row) == stored
