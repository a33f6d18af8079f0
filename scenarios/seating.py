"""Validators that a file gives as a number, or without their cities."""

from __future__ import annotations

import re
from typing import Any, Final

import msgspec

from scenarios.errors import ScenarioError, quoted

MOST_VALIDATORS: Final = 1000

_CITY: Final = re.compile(r"validators\[([0-9]+)\]\.city")


def number(document: dict[str, Any]) -> None:
    """``validators = 7`` means v0 to v6."""
    count = document.get("validators")
    if isinstance(count, int) and not isinstance(count, bool) and 0 < count <= MOST_VALIDATORS:
        document["validators"] = [{"id": f"v{index}"} for index in range(count)]


def city_key(name: str) -> str:
    """The same for all spellings of a city: "Abu Dhabi", "abu-dhabi"."""
    return re.sub(r"[\s_-]+", " ", name.casefold())


def spell_cities(document: dict[str, Any]) -> None:
    """Spells the cities of a scenario's own matrix as its nodes and parties do."""
    placed = (("validators",), ("observers",), ("genesis", "parties"))
    cities = [one.get("city") for path in placed for one in _items(document, dict, *path)]
    cities += _items(document, str, "cities")
    spelled = {city_key(city): city for city in cities if isinstance(city, str)}
    for pair in _items(document, dict, "network", "latency", "pairs"):
        for end in ("from", "to"):
            if isinstance(pair.get(end), str):
                pair[end] = spelled.get(city_key(pair[end]), pair[end])


def _items(value: Any, kind: type, *path: str) -> list[Any]:
    """Those of the array at ``path`` that are of a kind; the document isn't checked yet."""
    for key in path:
        value = value.get(key) if isinstance(value, dict) else None
    return [item for item in value if isinstance(item, kind)] if isinstance(value, list) else []


class Seating:
    """Gives the validators of ``document`` that name no city those of ``cities``, in turn."""

    def __init__(self, document: dict[str, Any]) -> None:
        self._given = document.get("validators")
        self._cities: list[str] = []
        self._seated: set[int] = set()
        cities = document.get("cities")
        if isinstance(cities, list) and all(isinstance(city, str) for city in cities):
            self._cities = cities
        if not self._cities or not isinstance(self._given, list):
            return
        for index, validator in enumerate(self._given):
            if isinstance(validator, dict) and "city" not in validator:
                validator["city"] = self._cities[index % len(self._cities)]
                self._seated.add(index)

    def located(self, error: ScenarioError) -> ScenarioError:
        """An error about what the file doesn't have, as one about what it has."""
        found = _CITY.fullmatch(error.path)
        if found is not None and int(found[1]) in self._seated:
            place = int(found[1]) % len(self._cities)
            return msgspec.structs.replace(error, path=f"cities[{place}]")
        if error.path != "validators" or isinstance(self._given, list | None):
            return error
        wanted = f"wanted [[validators]], or how many from 1 to {MOST_VALIDATORS}"
        return ScenarioError(error.path, f"{wanted}, got {quoted(self._given)}")
