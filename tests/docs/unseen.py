"""The score on planted bugs that the default search was developed without."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

SAVED = Path(__file__).parents[1] / "measured/unseen.json"
PROPERTIES = ("safety", "liveness")


def _bugs(*places: str) -> list[dict[str, Any]]:
    return [
        it for it in json.loads(SAVED.read_text(encoding="utf-8"))["bugs"] if it["in"] in places
    ]


def score(*places: str) -> str:
    bugs = _bugs(*places)
    return f"{sum('found_by' in bug for bug in bugs)} of {len(bugs)}"


def totals() -> list[tuple[str, str]]:
    return [(place, score(place)) for place in PROPERTIES]


def source() -> str:
    return f"These are the results of commit `{json.loads(SAVED.read_bytes())['commit']}`."
