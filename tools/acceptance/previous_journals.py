"""Lets each release sweep a flawed protocol, and resumes its journal with today's code.

While the protocol is flawed, the find must be repeated, or stand as recorded. Once it is repaired,
the seed must pass, or the sweep must say that it only reports the recording.
"""

from __future__ import annotations

import shutil
import tempfile
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from tests.stored.releases import RELEASES
from tools.acceptance.command import Verdict
from tools.acceptance.previous_code import code_of, compared_code, first_seed, run_python
from tools.journal import Journal, Result, Step

FLAWED: Final = """\
from consensus.pbft.replica import Replica

class Own(Replica):
    def handle(self, event):
        effects = super().handle(event)
        return [it for it in effects if type(getattr(it, "record", 0)).__name__ != "PreparedRecord"]
"""
"""PBFT that forgets in a restart what it has prepared. It uses only what release 0.1.0 has."""
REPAIRED: Final = FLAWED.replace("PreparedRecord", "NoRecord")
SEEDS: Final = 200
BASE: Final = "scenarios/library/explore-base.toml"
OPTIONS: Final = (
    "--set", "consensus.protocol=own:Own", "--strategy", "random",
    "--stop-on-failure", "--no-shrink", "--jobs", "1", "--out", "runs", "--json",
)  # fmt: skip
"""Up to 0.16.0, a journal lacks the scenarios of this strategy, whose draws have often changed."""
COMMITS: Final = RELEASES[1:]
"""Release 0.1.0 identified a sweep by another text of its scenario, so no later one resumes it."""

REPEATED: Final = "repeated"
STANDS: Final = "stands"
PASSES: Final = "passes"
LOST: Final = "LOST"
OTHER_FAULTS: Final = "OTHER FAULTS"
FALSE_ALARM: Final = "FALSE ALARM"
OTHER_SWEEP: Final = "JOURNAL IGNORED"


class Situation(NamedTuple):
    """What the user has when resuming."""

    protocol: str
    has_run_folder: bool


SITUATIONS: Final = {
    "unchanged": Situation(FLAWED, has_run_folder=True),
    "journal alone": Situation(FLAWED, has_run_folder=False),
    "edited": Situation(f"# An edit that leaves the flaw.\n{FLAWED}", has_run_folder=True),
    "repaired": Situation(REPAIRED, has_run_folder=True),
}


def judge(find: Result, groups: list[Result], situation: Situation) -> str:
    """What has become of a release's group of failures, given those of the resumed sweep."""
    is_repaired = situation.protocol == REPAIRED
    for group in groups:
        if find["check"] in (group["check"], *group["also"]):
            if group.get("recorded_by"):
                return STANDS
            if is_repaired:
                return FALSE_ALARM
            if situation.has_run_folder and group["faults"] != find["faults"]:
                return OTHER_FAULTS
            return REPEATED
    return PASSES if is_repaired else LOST


def _groups(code: Path, folder: Path, *options: str) -> list[Result]:
    command = "-m", "chainsim", "explore", "base.toml", *OPTIONS, *options
    return list(run_python(code, folder, *command)["sweeps"][0]["groups"])


def resume_journal(commit: str) -> Result:
    """The judgement of each situation; empty if the release finds nothing."""
    judged = {}
    with tempfile.TemporaryDirectory() as name:
        begun = Path(name, "begun")
        begun.mkdir()
        shutil.copy(code_of(commit) / BASE, begun / "base.toml")
        (begun / "own.py").write_text(FLAWED, encoding="utf-8")
        # A seed may happen to fail under both draws, so each release gets its own seeds.
        first = first_seed() + COMMITS.index(commit) * SEEDS
        groups = _groups(code_of(commit), begun, "--seeds", f"{first}:{first + SEEDS}")
        if not groups:
            return {}
        # Only the failing seed is resumed, so that no other seed can find the flaw in its place.
        find, seed = groups[0], groups[0]["seed"]
        for label, situation in SITUATIONS.items():
            folder = Path(name, label)
            left_out = ["__pycache__"]
            if not situation.has_run_folder:
                left_out.append("explore-base-*")
            shutil.copytree(begun, folder, ignore=shutil.ignore_patterns(*left_out))
            (folder / "own.py").write_text(situation.protocol, encoding="utf-8")
            groups = _groups(compared_code(), folder, "--seeds", f"{seed}:{seed + 1}", "--resume")
            judged[label] = judge(find, groups, situation)
            if len(list(folder.glob("runs/*/journal.jsonl"))) != 1:
                judged[label] = OTHER_SWEEP
    return judged


def steps() -> list[Step]:
    """One step for each release."""
    return [Step(_name(commit), partial(resume_journal, commit)) for commit in COMMITS]


def _name(commit: str) -> str:
    return f"journals/{commit}/{first_seed()}"


def verdicts(journal: Journal) -> list[Verdict]:
    """One row for each release. A release without a find fails."""
    rows = []
    for commit in COMMITS:
        judged = journal[_name(commit)]
        got = ", ".join(f"{label}: {judgement}" for label, judgement in judged.items())
        is_met = bool(judged) and set(judged.values()) <= {REPEATED, STANDS, PASSES}
        rows.append(Verdict(f"{commit}: resumed find", "kept until repaired", got, is_met))
    return rows
