"""The tables of the sampled mutants, from the file that ``python -m tools.mutation`` saved."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from tools.mutation.sites import AREAS, area_of

SAVED = Path(__file__).parents[1] / "measured/sampled.json"
LEDGER_AGAIN = SAVED.with_name("sampled-ledger.json")
HARMS = ("harmful", "harmless", "equivalent")


def _mutants(package: str = "", saved: Path = SAVED) -> list[dict[str, Any]]:
    mutants = json.loads(saved.read_text(encoding="utf-8"))["mutants"]
    return [mutant for mutant in mutants if package in ("", area_of(mutant["file"]))]


def _fate(mutant: dict[str, Any]) -> str:
    return "found" if "found_by" in mutant else mutant.get("harm", "harmful")


def score(package: str = "", saved: Path = SAVED) -> str:
    """The found mutants, of those that are found or harmful."""
    fates = list(map(_fate, _mutants(package, saved)))
    found, harmful = fates.count("found"), fates.count("found") + fates.count("harmful")
    return f"{found} of {harmful} ({100 * found // harmful} %)" if harmful else "none harmful"


def totals() -> list[tuple[str, ...]]:
    """For each package and in all: the mutants, the survivors of each class, and the score."""
    rows = []
    for package in (*AREAS, ""):
        fates = list(map(_fate, _mutants(package)))
        counts = (str(fates.count(harm)) for harm in HARMS)
        name = f"`{package}`" if package else "**total**"
        rows.append((name, str(len(fates)), *counts, score(package)))
    return rows


def ledger_scores() -> list[tuple[str, ...]]:
    """The commit and the score of each measurement of the ledger's mutants."""
    return [
        (f"`{json.loads(it.read_bytes())['commit']}`", score("nodes/ledger/", it), f"`{it.name}`")
        for it in (SAVED, LEDGER_AGAIN)
    ]


def survivors() -> list[tuple[str, ...]]:
    """Place, operator, changed seeds, class and reason of each survivor, harmful ones first."""
    left = [mutant for mutant in _mutants() if _fate(mutant) != "found"]
    left.sort(key=lambda it: (HARMS.index(_fate(it)), it["file"], it["line"]))
    return [
        (
            f"{Path(area_of(it['file'])).name}: `{Path(it['file']).stem}.{it['function']}`",
            it["operator"],
            str(it["seeds_changed"]),
            _fate(it),
            it.get("reason", ""),
        )
        for it in left
    ]
