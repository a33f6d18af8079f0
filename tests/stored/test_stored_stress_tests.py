"""The folders that ``chainsim stress`` of each release wrote: one finished, one interrupted.

A row's figures may be corrected in any release, so only the release that began a test continues
it. A later one starts again beside it.
"""

import json
import re
import shutil
from pathlib import Path

import msgspec
import pytest

from chainsim.studies.stress.journal import Searched, StoredRow
from tests.cases import sized
from tests.stored.outputs import json_keys
from tests.stored.releases import STORED, releases_with
from tests.stored.runs import flat
from tests.unit.cli.conftest import Chainsim

pytestmark = pytest.mark.usefixtures("shared_runs")

FINISHED, INTERRUPTED = "stress-test", "interrupted-stress-test"
ARGUMENTS = {
    "dfea528": "credit-day.toml --targets bank-a,bank-b",
    "e9ebb4c": "standby-day.toml --targets city:islamabad,bank-a",
    "d26e56b": "standby-day.toml --targets city:islamabad,bank-a",
    "c971011": "standby-day.toml --targets city:islamabad,bank-a",
    "54e9525": "standby-day.toml --targets city:islamabad,bank-a",
    "696ca9d": "standby-day.toml --targets city:islamabad,bank-a",
    "a97a702": "standby-day.toml --targets city:islamabad,bank-a",
    "0bd4a0e": "standby-day.toml --targets city:islamabad,bank-a",
    "26b127c": "standby-day.toml --targets city:islamabad,bank-a",
    "0b9e5db": "standby-day.toml --targets city:islamabad,bank-a",
    "4671fc2": "standby-day.toml --targets city:islamabad,bank-a",
    "225bf6b": "standby-day.toml --targets city:islamabad,bank-a",
}
"""The scenario and the targets of each release's test."""
UNREAD = re.compile(r"\b(story|backlogs|may_hide_stop)\b")
RELEASES = releases_with(INTERRUPTED)
SEARCHING_RELEASES = releases_with(f"{INTERRUPTED}/*/starts.jsonl")
"""The releases that search for each target's worst start."""


def stored_folder(commit: str, sample: str) -> Path:
    (journal,) = (STORED / commit / sample).glob("*/journal.jsonl")
    return journal.parent


def restored(commit: str, sample: str) -> Path:
    """Copies a sample into the current folder; returns the folder of its test."""
    shutil.copytree(STORED / commit / sample, ".", dirs_exist_ok=True)
    return Path(stored_folder(commit, sample).name)


def resume(chainsim: Chainsim, commit: str, *options: str):
    arguments = f"{ARGUMENTS[commit]} --every 4h --jobs 1 --out . --resume".split()
    done = chainsim("stress", *arguments, *options)
    assert done.returncode == 0, done.stderr
    return done


def files_in(folder: Path) -> dict[str, bytes]:
    return {file.name: file.read_bytes() for file in folder.iterdir()}


def columns_of(folder: Path) -> list[str]:
    return (folder / "rows.csv").read_text("utf-8").splitlines()[0].split(",")


def assert_decodes_without_loss(file: Path, kind: type[msgspec.Struct]) -> None:
    lines = [line for line in file.read_bytes().splitlines()[1:] if line]
    assert lines
    for line in lines:
        entry = msgspec.json.decode(line, type=kind)
        decoded = dict(flat(json.loads(msgspec.json.encode(entry))))
        # No release reads the story of another's row or its bound on uptime, nor the backlogs of
        # 0.8.0.
        stored = {key: value for key, value in flat(json.loads(line)) if not UNREAD.search(key)}
        assert stored.items() <= decoded.items()


@pytest.mark.parametrize("sample", [FINISHED, INTERRUPTED])
@pytest.mark.parametrize("commit", RELEASES)
def test_the_journal_of_a_released_stress_test_decodes_without_loss(
    commit: str, sample: str
) -> None:
    assert_decodes_without_loss(stored_folder(commit, sample) / "journal.jsonl", StoredRow)


@pytest.mark.parametrize("commit", SEARCHING_RELEASES)
def test_the_worst_starts_of_a_released_stress_test_decode_without_loss(commit: str) -> None:
    assert_decodes_without_loss(stored_folder(commit, FINISHED) / "starts.jsonl", Searched)


@pytest.mark.slow
@pytest.mark.parametrize("commit", sized(RELEASES[-1:], RELEASES))
def test_resuming_an_older_stress_test_keeps_its_folder_and_gives_its_fields_in_a_new_one(
    chainsim: Chainsim, commit: str
) -> None:
    folder = restored(commit, INTERRUPTED)
    done = resume(chainsim, commit, "--json")
    assert f"The earlier one stays in {folder}." in " ".join(done.stderr.split())
    assert files_in(folder) == files_in(stored_folder(commit, INTERRUPTED))

    new, finished = Path(f"{folder}-2"), stored_folder(commit, FINISHED)
    assert files_in(new).keys() >= files_in(finished).keys()
    columns = columns_of(finished)
    assert [column for column in columns_of(new) if column in columns] == columns
    fields = set(json_keys(json.loads(finished.with_name("runs.json").read_bytes())))
    assert fields - set(json_keys(json.loads(done.stdout))) <= {"runs[].may_hide_stop"}
