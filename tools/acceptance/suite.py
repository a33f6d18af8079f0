"""The test suite at full size: all that ``tests.cases.sized`` and the mark ``acceptance`` leave out
of ``make test`` and CI. Each test file that is affected is one measurement."""

import os
import re
import subprocess
import sys
from functools import partial

from tests.cases import FULL_SIZE
from tools.acceptance.command import ROOT, Scale, Verdict
from tools.journal import Journal, Step


def files(scale: Scale) -> list[str]:
    """The test files that have a larger size."""
    paths = sorted((ROOT / "tests").rglob("test_*.py"))
    found = [it for it in paths if re.search(r"\bsized\(|mark\.acceptance", it.read_text("utf-8"))]
    return [str(it.relative_to(ROOT)) for it in found[: scale.of(len(found))]]


def run(file: str) -> dict[str, object]:
    """Run one file's tests at full size; returns pytest's exit code and closing line."""
    command = [sys.executable, "-m", "pytest", "-q", file]
    environment = {**os.environ, FULL_SIZE: "1"}
    done = subprocess.run(
        command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False
    )
    return {"code": done.returncode, "result": done.stdout.strip().rpartition("\n")[2]}


def steps(scale: Scale) -> list[Step]:
    return [Step(file, partial(run, file)) for file in files(scale)]


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    return [
        Verdict(file, "passes", journal[file]["result"], journal[file]["code"] == 0)
        for file in files(scale)
    ]
