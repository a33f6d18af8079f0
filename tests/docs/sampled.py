"""The score on the sampled mutants, from the file that ``python -m tools.mutation`` saved."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from chainsim.explore.statistics import wilson
from tests.docs import saved_figures
from tools.mutation.sites import AREAS, area_of

SAVED = Path(__file__).parents[1] / "measured/sampled.json"
HARMS = ("harmful", "harmless", "equivalent")
ERRORS = ("internal-error", "error before a run")
"""The values of ``found_by`` that name no check."""
HEADING = ("code", "mutants", "harmful survivors", "harmless", "equivalent", "score")


def _saved() -> dict[str, Any]:
    return json.loads(SAVED.read_text(encoding="utf-8"))


def _fates(package: str = "") -> list[str]:
    """For each mutant of a package, or of all: "found", or one of ``HARMS``."""
    return [
        "found" if "found_by" in mutant else mutant.get("harm", "harmful")
        for mutant in _saved()["mutants"]
        if package in ("", area_of(mutant["file"]))
    ]


def _found_and_harmful(package: str = "") -> tuple[int, int]:
    fates = _fates(package)
    return fates.count("found"), fates.count("found") + fates.count("harmful")


def score(package: str = "") -> str:
    """The found mutants, of those that are found or harmful."""
    found, harmful = _found_and_harmful(package)
    return f"{found} of {harmful} ({100 * found / harmful:.0f} %)" if harmful else "none harmful"


def totals() -> list[tuple[str, ...]]:
    """For each package and in all: the mutants, the survivors of each class, and the score."""
    rows = []
    for package in (*AREAS, ""):
        fates = _fates(package)
        if not fates:
            continue
        counts = (str(fates.count(harm)) for harm in HARMS)
        name = f"`{package}`" if package else "**total**"
        rows.append((name, str(len(fates)), *counts, score(package)))
    return rows


def source() -> str:
    """The measured code, the population, the confidence interval and the alarms."""
    saved, (low, high) = _saved(), wilson(*_found_and_harmful())
    errors = sum(mutant.get("found_by") in ERRORS for mutant in saved["mutants"])
    return (
        f"{saved_figures.origin('sampled')} It had {saved['population']:,} possible mutants.\n"
        f"The total's 95 % interval is {100 * low:.0f} to {100 * high:.0f} %. "
        f"Errors or exceptions account for {errors} of the detections. "
        f"Alarms on unmodified code: {len(saved['alarms']) or 'none'}."
    )
