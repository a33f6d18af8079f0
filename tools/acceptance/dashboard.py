"""Draws the dashboard for each small shipped scenario, and compares its frames with the trace.

It covers only the scenarios with fewer than ten validators.
"""

from collections import Counter
from functools import partial
from typing import Any

from scenarios.loader import load
from tests.unit.dashboard.frame_audit import Audit
from tools.acceptance.command import ROOT, Scale, Verdict
from tools.journal import Journal, Step

MAX_VALIDATORS = 9


def steps(scale: Scale) -> list[Step]:
    """One step per shipped scenario."""
    names = sorted(path.stem for path in (ROOT / "scenarios/library").glob("*.toml"))
    return [Step(f"frames/{it}", partial(_audit, it)) for it in names[: scale.of(len(names))]]


def _audit(name: str) -> dict[str, Any]:
    scenario = load(name)
    if len(scenario.validators) > MAX_VALIDATORS:
        return {"name": name, "problems": [], "counts": {"scenarios left out": 1}}
    audit = Audit(scenario)
    return {"name": name, "problems": audit.problems, "counts": {"scenarios": 1, **audit.counts}}


def verdicts(journal: Journal, _scale: Scale) -> list[Verdict]:
    """No frame may have a problem. The counts show how much was compared."""
    runs = journal.matching("frames/").values()
    broken = [run["name"] for run in runs if run["problems"]]
    counts = Counter[str]()
    for run in runs:
        counts.update(run["counts"])
    rows = [Verdict("scenarios with a wrong frame", "none", str(broken), not broken)]
    return rows + [Verdict(name, "any", f"{count:,}", True) for name, count in counts.items()]
