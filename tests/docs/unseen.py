"""The score on the bugs that were planted after the default search was frozen."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

SAVED = Path(__file__).parents[1] / "measured/unseen.json"
PROTOCOLS = ("Basic HotStuff", "Simplex")


def _bugs(*places: str) -> list[dict[str, Any]]:
    return [
        it for it in json.loads(SAVED.read_text(encoding="utf-8"))["bugs"] if it["in"] in places
    ]


def score(*places: str) -> str:
    bugs = _bugs(*places)
    return f"{sum('found_by' in bug for bug in bugs)} of {len(bugs)}"


def totals() -> list[tuple[str, str]]:
    return [(place, score(place)) for place in PROTOCOLS]


def source() -> str:
    return f"These are the results of commit `{json.loads(SAVED.read_bytes())['commit']}`."
