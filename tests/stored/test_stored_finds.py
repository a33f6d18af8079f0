"""The finds that releases saved: runs of a protocol alone, by the steps of a ``[schedule]``.

The folders of 0.9.0 have a scenario and a summary, but neither a trace nor a chain.
"""

import json
import re
import shutil
from pathlib import Path

import msgspec
import pytest

import chainsim as api
from chainsim.examples.paxos import Paxos
from chainsim.support.exit_codes import ExitCode
from tests.stored.releases import STORED
from tests.stored.runs import flat
from tests.unit.cli.conftest import Chainsim

pytestmark = pytest.mark.filterwarnings("ignore:.*may not repeat")

RELEASE = STORED / "e9ebb4c"
HOTSTUFF_FORK = RELEASE / "explore-protocol-372562239-63addb35"
PAXOS_FORK = RELEASE / "sweep/explore-protocol-3539611746-ca38bef8"
LIE_AND_TWIN = RELEASE / "lie-and-twin-1-bb1d4ec1"
"""A passing run with a forged message, a twin, a slow disk and a torn write."""
TRACED_FORK = STORED / "d26e56b/sweep/explore-protocol-2951584979-1d419be0"
LIE_WITH_CONTENT = STORED / "d26e56b/lie-with-content-1-a09a5ef6"
"""A passing run in which a step gives the JSON text of a forged proposal."""

each_folder = pytest.mark.parametrize(
    "folder",
    [HOTSTUFF_FORK, PAXOS_FORK, LIE_AND_TWIN, TRACED_FORK, LIE_WITH_CONTENT],
    ids=lambda folder: folder.name,
)


class RepairedPaxos(Paxos):
    """Adopts the token of the latest vote, as the guide to one's own protocol does."""

    def earlier_token(self) -> str:
        return max(self.promises.values(), key=lambda promise: promise.voted).token


REPAIRS = {
    HOTSTUFF_FORK / "scenario.toml": "chainsim.examples.hotstuff:Repaired",
    PAXOS_FORK / "scenario.toml": f"{__name__}:RepairedPaxos",
    PAXOS_FORK / "smallest.toml": f"{__name__}:RepairedPaxos",
    TRACED_FORK / "scenario.toml": f"{__name__}:RepairedPaxos",
    TRACED_FORK / "smallest.toml": f"{__name__}:RepairedPaxos",
}
"""The repaired protocol for each scenario that forks."""

each_fork = pytest.mark.parametrize(
    "file", REPAIRS, ids=lambda file: f"{file.parent.name}/{file.name}"
)


def recorded_summary(folder: Path) -> dict:
    return json.loads((folder / "summary.json").read_bytes())


@pytest.mark.slow
@each_fork
def test_a_stored_find_takes_all_its_steps_and_forks_with_its_flawed_protocol(file: Path) -> None:
    summary = api.run(str(file)).summary
    assert summary.exit_code == ExitCode.SAFETY
    assert [check.name for check in summary.checks if not check.ok] == ["agreement"]
    assert (summary.schedule.skipped, summary.warnings) == (0, ())


@pytest.mark.slow
@each_fork
def test_a_stored_find_passes_and_decides_with_the_repaired_protocol(file: Path) -> None:
    """A warning would mean that the steps name messages or timers that no longer exist."""
    summary = api.run(str(file), {"consensus.protocol": REPAIRS[file]}).summary
    assert summary.exit_code == ExitCode.OK
    assert summary.schedule.has_decided
    assert summary.warnings == ()


@pytest.mark.slow
def test_stored_steps_of_a_byzantine_node_and_a_slow_disk_have_their_recorded_effects() -> None:
    recorded = dict(flat(recorded_summary(LIE_AND_TWIN)["schedule"]))
    summary = api.run(str(LIE_AND_TWIN / "scenario.toml")).summary
    # That release wrote a block without its name.
    text = re.sub(rb"Block h\d+\(", b"Block(", msgspec.json.encode(summary.schedule))
    repeated = dict(flat(json.loads(text)))
    assert summary.exit_code == ExitCode.OK
    assert {path: repeated.get(path) for path in recorded} == recorded


@pytest.mark.slow
def test_the_content_of_a_stored_lie_has_its_recorded_effect() -> None:
    schedule = api.run(str(LIE_WITH_CONTENT / "scenario.toml")).summary.schedule
    assert schedule.skipped == 0
    assert schedule.account == api.open_run(LIE_WITH_CONTENT).summary.schedule.account


@each_folder
def test_open_run_has_the_recorded_summary_of_a_stored_find(folder: Path) -> None:
    summary = api.open_run(folder).summary
    recorded = dict(flat(recorded_summary(folder) | {"run_dir": summary.run_dir}))
    opened = dict(flat(json.loads(msgspec.json.encode(summary))))
    assert {path: opened.get(path) for path in recorded} == recorded


@pytest.mark.slow
@each_folder
def test_replay_verifies_a_stored_find_or_names_the_other_version(
    chainsim: Chainsim, folder: Path
) -> None:
    shutil.copytree(folder, "find")
    done = chainsim("replay", "find", "--verify")
    if done.returncode == 0:
        milestones = r"\d+ milestones, " if (folder / "trace.jsonl.gz").exists() else ""
        digest = recorded_summary(folder)["digest"]
        assert re.search(f"equal: {milestones}digest {digest}", done.stdout)
    else:
        assert (done.returncode, "another version recorded the run" in done.stdout) == (5, True)


@pytest.mark.slow
def test_the_timeline_and_the_report_of_a_stored_find_show_its_fork(chainsim: Chainsim) -> None:
    shutil.copytree(HOTSTUFF_FORK, "find")
    fork = "n3 decided token 52300c648d7bf3be with digest b52eab19 at index 1"
    timeline = chainsim("replay", "find", "--timeline")
    assert timeline.returncode == 0, timeline.stderr
    assert "n3 decides C as block h2 at index 1." in timeline.stdout
    assert fork in timeline.stdout

    report = chainsim("report", "find")
    assert report.returncode == 0, report.stderr
    assert fork.removeprefix("n3 ") in Path("find/report.html").read_text("utf-8")
