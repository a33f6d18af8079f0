"""Finds what was removed, added and changed between the scenarios of ``chainsim compare``.

A *document* is a scenario as parsed TOML, and an *entry* is one table of an array, such as
``faults[0]``. ``align_documents`` matches the entries of the documents, ``edits_of`` classifies the
differences, and ``describe`` writes them as sentences such as "Removed: ..." or "Changed: ...".

Removing a fault shifts the later ones, so positions don't identify faults. Two faults are the same
if they have the same kind and targets; workloads and validators go by their kind and id. Faults
keep their numbers from the first run.
"""

import re
from collections.abc import Sequence
from contextlib import suppress
from copy import deepcopy
from itertools import product
from typing import Final, NamedTuple

from chainsim.report.wording.variants.settings import Settings, targets_of
from chainsim.support.text.prose import first_few, join_with_and
from scenarios.loading.reading.shipped_expectations import DROPPED_KEYS
from scenarios.syntax.raw import Raw, tables_with_paths
from scenarios.values.units import UnitError, parse_duration

ABSENT: Final = "(none)"
"""Placeholder for a value that a run lacks."""

MAX_SETTINGS: Final = 2
"""Number of differing settings that are named; the rest are counted."""

BY_HAND: Final = "expect.changed_by_hand"
"""The setting that an option such as ``--fault`` writes."""

CAPTIONS: Final = ("name", "title", "description", BY_HAND)
"""The settings that only label a scenario."""

MATCHED: Final = ("faults", "workload", "validators", "observers")
"""The arrays whose entries are matched between runs."""

_FIELD_OF_ENTRY: Final = re.compile(rf"((?:{'|'.join(MATCHED)})\[\d+\])\.(.*)")

Setting = tuple[str, ...]
"""A setting's path, followed by its value in each run: ``("faults[0].at", "3s", "5s")``."""


def without_origins(document: Raw) -> Raw:
    """Returns a copy without the files and lines that the loader notes in workloads and their
    steps. They serve messages, and are no settings."""
    document = deepcopy(document)
    for _, workload in tables_with_paths(document, "workload"):
        workload.pop("origin", None)
        for _, step in tables_with_paths(workload, "steps"):
            step.pop("origin", None)
    return document


def align_documents(documents: Sequence[Raw]) -> list[Raw]:
    """Returns copies of the documents in which matching entries have the same position.

    The entries of the first document keep their positions, and added ones follow. None stands for
    an entry that a document lacks.
    """
    copies = [dict(document) for document in documents]
    for array in MATCHED:
        lists = [document.get(array, []) for document in documents]
        if not all(map(_is_array_of_tables, lists)):
            continue
        known: list[Raw] = []
        orders = [_match_positions(entries, known, is_fault=array == "faults") for entries in lists]
        shared = set(orders[0]).intersection(*orders)
        # The order of entries matters: it decides which validator leads first and which random
        # numbers are drawn. Aligning would hide a change of order, so a pseudo-setting such as
        # `order_of_faults` records it.
        is_reordered = len({tuple(filter(shared.__contains__, order)) for order in orders}) > 1
        for copy, entries, order in zip(copies, lists, orders, strict=True):
            by_place = dict(zip(order, entries, strict=True))
            copy[array] = [by_place.get(place) for place in range(len(known))]
            if is_reordered:
                copy[f"order_of_{array}"] = ", ".join(str(place + 1) for place in order)
    return [*copies]


def _is_array_of_tables(value: object) -> bool:
    return isinstance(value, list) and all(isinstance(entry, dict) for entry in value)


def _match_positions(entries: Sequence[Raw], known: list[Raw], *, is_fault: bool) -> list[int]:
    """Returns the position in ``known`` of each entry's match. ``known`` has the entries of the
    documents seen so far; an entry without a match is appended to it."""
    candidates = []
    identities = [
        enumerate([_identity(entry, is_fault) for entry in side]) for side in (entries, known)
    ]
    for (index, identity), (place, other) in product(*identities):
        if identity == other:
            candidates.append((_distance(entries[index], known[place]), index, place))
    # Several faults can have the same identity, such as two crashes of one node. Match the closest
    # pairs first, so that an unchanged crash is paired with itself and not with the other one.
    places: dict[int, int] = {}
    for _, index, place in sorted(candidates):
        if index not in places and place not in places.values():
            places[index] = place
    for index, entry in enumerate(entries):
        if index not in places:
            places[index] = len(known)
            known.append(entry)
    return [places[index] for index in range(len(entries))]


def _identity(entry: Raw, is_fault: bool) -> object:
    return entry.get("kind"), entry.get("id"), targets_of(entry) if is_fault else None


def _distance(entry: Raw, other: Raw) -> tuple[int, int]:
    """The time between the starts of two entries, and the number of fields that differ."""
    apart_us = 0
    with suppress(UnitError):
        apart_us = parse_duration(entry.get("at", "0s")) - parse_duration(other.get("at", "0s"))
    return abs(apart_us), sum(entry.get(name) != other.get(name) for name in {*entry, *other})


class Edits(NamedTuple):
    """The differences between aligned scenarios."""

    entries: dict[str, tuple[bool, ...]]
    """Path of an entry that some run lacks -> for each run, whether it has the entry."""
    settings: list[Setting]
    """The differing settings outside those entries, except ``CAPTIONS``."""

    @property
    def parts(self) -> set[str]:
        """The paths of the differing entries and settings. An entry's fields count as one part."""
        return {*self.entries, *(_split(path)[0] for path, *_ in self.settings)}

    @property
    def keep_baseline(self) -> bool:
        """Whether the scenarios give the same run once their faults are removed."""
        return all(
            part.startswith(("faults[", "order_of_faults", "expect.")) for part in self.parts
        )


def edits_of(settings: Sequence[Setting]) -> Edits:
    """Separates the entries that some run lacks from the settings whose values differ."""
    entries = {}
    for path, *texts in settings:
        entry, field = _split(path)
        # Matched entries have the same kind and id, so a difference means that a run lacks one.
        if field in ("kind", "id"):
            entries[entry] = tuple(text != ABSENT for text in texts)
    rest = [setting for setting in settings if _split(setting[0])[0] not in (*entries, *CAPTIONS)]
    if any(path == BY_HAND for path, *_ in settings):
        # The option dropped the shipped expectations, which is no edit that the user made.
        dropped = tuple(f"expect.{key}" for key in DROPPED_KEYS)
        rest = [setting for setting in rest if not setting[0].startswith(dropped)]
    return Edits(entries, rest)


def _split(path: str) -> tuple[str, str]:
    """Splits ``faults[0].at`` into ``faults[0]`` and ``at``. Other paths get an empty field."""
    match = _FIELD_OF_ENTRY.fullmatch(path)
    return (match[1], match[2]) if match else (path, "")


def describe(
    edits: Edits, names: Sequence[str], formatters: Sequence[Settings], *, is_change: bool
) -> list[str]:
    """Describes the edits in sentences without full stops.

    ``names`` has each run's name, and ``formatters`` the object that formats its settings.
    ``is_change`` says that the second of two runs repeats the first with other settings.
    """
    groups: dict[str, list[str]] = {}
    for path, is_in_run in edits.entries.items():
        if is_change:
            heading = "Removed:" if is_in_run[0] else "Added:"
        else:
            owners = [name for name, has_entry in zip(names, is_in_run, strict=True) if has_entry]
            heading = f"Only in {join_with_and(owners)}:"
        groups.setdefault(heading, []).append(formatters[is_in_run.index(True)].entry(path))
    lines = [f"{heading} {'; '.join(first_few(texts))}" for heading, texts in groups.items()]

    settings = [setting for setting in edits.settings if not _is_same_moment(setting, formatters)]
    if not (lines or settings):
        settings = edits.settings
    named = settings[: MAX_SETTINGS + 1]  # one extra setting is named instead of counted
    words = [_describe_setting(setting, formatters, is_change=is_change) for setting in named]
    if len(settings) > len(words):
        words[MAX_SETTINGS:] = [f"{len(settings) - MAX_SETTINGS:,} more settings"]
    if words:
        lines.append(f"{'Changed:' if is_change else 'The runs differ in'} {join_with_and(words)}")
    return lines


def _is_same_moment(setting: Setting, formatters: Sequence[Settings]) -> bool:
    """Whether a setting is shown as the same time of day in all runs, although its texts differ.

    For example, the offset ``15h`` and the clock time 15:00 are half a second apart if the first
    day starts at 0.5 s. The user did not mean that as a change.
    """
    path, *texts = setting
    if not all(run.is_clock_time(path) for run in formatters):
        return False
    return len({run.moment(text) for run, text in zip(formatters, texts, strict=True)}) == 1


def _describe_setting(setting: Setting, formatters: Sequence[Settings], *, is_change: bool) -> str:
    path, *texts = setting
    runs = list(zip(formatters, texts, strict=True))
    name, *others = {run.name(path) for run, text in runs if text != ABSENT}
    if others:  # the runs have different entries in this place
        name = Settings().name(path)
    values = ["none" if text == ABSENT else run.value(path, text) for run, text in runs]
    if len(set(values)) < len(set(texts)):  # formatting has made different values look equal
        values = texts
    return f"the {name} " + (
        f"from {' to '.join(values)}" if is_change else f"({' / '.join(values)})"
    )
