"""Describes the value of a scenario's setting in words, even if it is a TOML table or array.

Reports that compare runs use it to label each value of the setting that they vary. For example,
``{city = "west", after = "5m"}`` becomes "a standby site in West after 5 min". A setting is named
by its ``path``, such as ``validators[0].standby``.
"""

from collections.abc import Sequence
from datetime import date
from typing import Any, Final

from chainsim.report.wording.variants.settings import Settings, entry_noun, field_of, noun
from chainsim.support.text.prose import abridge_list, first_few, join_with_and
from chainsim.support.text.quantities import plural
from scenarios.syntax.raw import Raw

MAX_ITEMS: Final = 8
"""The number of plain values of an array that are named; the rest are counted."""
_KEYWORDS: Final = {
    ("standby", "none"): "no standby site",
    ("via", "nearest"): "the nearest node",
}
"""Phrases for the words that some fields take in place of a table or an array."""


def standby_site_phrase(city: str, after: str) -> str:
    """The phrase for a standby site, given the words for its city and its delay."""
    return f"a standby site in {city} after {after}"


class ValueWords:
    """Describes parsed values. ``is_exact`` keeps times and amounts as they were written."""

    def __init__(self, settings: Settings, *, is_exact: bool = False) -> None:
        self._settings: Final = settings
        self._is_exact: Final = is_exact

    def of(self, path: str, value: object, rivals: Sequence[object] = ()) -> str:
        """Describes the value of the setting at ``path``.

        ``rivals`` are the values that the setting has in the other runs. They matter only for an
        array of tables, which could fill a page, and so is described by how it differs from them.
        """
        if isinstance(value, dict):
            return self._table(path, value)
        if isinstance(value, list):
            return self._describe_array(path, value, rivals)
        if isinstance(value, bool):
            return "on" if value else "off"
        text = value.isoformat() if isinstance(value, date) else str(value)
        if phrase := _KEYWORDS.get((field_of(path), text)):
            return phrase
        if self._is_exact and any(map(str.isdecimal, text)):
            return text
        return self._settings.value(path, text)

    def _table(self, path: str, table: Raw) -> str:
        field = field_of(path)
        if field == "standby" and table.keys() == {"city", "after"}:
            city, after = (self.of(f"{path}.{name}", table[name]) for name in ("city", "after"))
            return standby_site_phrase(city, after)
        if "file" in table:  # its other fields have the file's content
            return str(table["file"])
        head = " ".join(str(table[name]) for name in ("kind", "id") if name in table)
        if "id" in table and "kind" not in table:
            head = self._settings.node(str(table["id"]))
        if "city" in table:
            head = f"{head} in {self.of('city', table['city'])}".lstrip()
        details = [
            self._describe_field(f"{path}.{name}", value)
            for name, value in table.items()
            if name not in ("kind", "id", "city")
        ]
        return " with ".join(filter(None, (head, join_with_and(details)))) or "the defaults"

    def _describe_field(self, path: str, value: object) -> str:
        words = self.of(path, value)
        if field_of(path) == "standby":  # its phrase names the field
            return words
        if field_of(path) == "text":
            return plural(len(str(value).strip().splitlines()), "line") + " of text"
        return f"{noun(path)} ({words})" if isinstance(value, dict) else f"{noun(path)} {words}"

    def _describe_array(self, path: str, items: list[Any], rivals: Sequence[object]) -> str:
        if items and all(isinstance(item, dict) for item in items):
            return self._entries(
                path, items, [rival for rival in rivals if isinstance(rival, list)]
            )
        words = [self.of(f"{path}[{index}]", item) for index, item in enumerate(items)]
        words = abridge_list(words, MAX_ITEMS)
        if field_of(path) == "via":  # a client tries them in this order
            return " then ".join(words) or "direct access to all validators"
        return join_with_and(words) or "none"

    def _entries(self, path: str, entries: list[Raw], rivals: Sequence[list[Any]]) -> str:
        """Describes an array of tables by its length, and by the entries that are not the same in
        all the other runs' arrays (``rivals``)."""
        singular, several = "entry", "entries"
        if name := entry_noun(field_of(path)):
            singular, several = name, field_of(path)
        count = f"{len(entries):,} {several if len(entries) > 1 else singular}"
        differing = []
        for entry in entries:
            if not rivals or any(entry not in rival for rival in rivals):
                differing.append(self._table(f"{path}[0]", _differing_fields(entry, rivals)))
        return f"{count} ({'; '.join(first_few(differing))})" if differing else count


def _differing_fields(entry: Raw, rivals: Sequence[list[Any]]) -> Raw:
    """Returns an entry's kind and id, and the fields in which it differs from the other runs.

    Its counterpart in a rival array is the entry with the same kind and id. If the counterparts
    can't be matched one to one with the arrays, the whole entry is returned.
    """
    counterparts = []
    for rival in rivals:
        for other in rival:
            if isinstance(other, dict) and _identity(other) == _identity(entry):
                counterparts.append(other)
    if len(counterparts) != len(rivals) or not counterparts:
        return entry
    return {
        name: value
        for name, value in entry.items()
        if name in ("kind", "id") or any(other.get(name) != value for other in counterparts)
    }


def _identity(entry: Raw) -> tuple[object, object]:
    return entry.get("kind"), entry.get("id")


def distinct_value_phrases(settings: Settings, path: str, values: Sequence[object]) -> list[str]:
    """Returns a phrase for each of the ``values`` of one setting, such that no two are equal. Times
    and amounts are rounded, unless that would make two phrases alike."""
    phrases: list[str] = []
    for is_exact in (False, True):
        wording = ValueWords(settings, is_exact=is_exact)
        phrases = [
            wording.of(path, value, [*values[:place], *values[place + 1 :]])
            for place, value in enumerate(values)
        ]
        if len(set(phrases)) == len(phrases):
            return phrases
    # The values differ only in what the phrases leave out, such as the order of entries.
    return [f"{phrase} (variant {number})" for number, phrase in enumerate(phrases, 1)]
