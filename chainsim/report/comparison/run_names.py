"""Names compared runs by what differs between them, such as "with crash" and "without crash"."""

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.report.comparison.compared_settings import ABSENT, Edits
from chainsim.report.wording.variants.settings import Settings, entry_noun, field_of, noun
from chainsim.results.values.summary import RunSummary
from scenarios.syntax.overrides import parse_path
from scenarios.syntax.raw import Raw

MAX_NAME_LENGTH: Final = 40
"""A longer name fits neither a column's heading nor a chart's legend."""


def names_by_difference(
    summaries: Sequence[RunSummary],
    documents: Sequence[Raw],
    wordings: Sequence[Settings],
    edits: Edits,
) -> tuple[str, ...]:
    """Returns a different name for each run, or () if no short names tell all runs apart.

    ``documents`` are the runs' aligned scenarios, and ``wordings`` put their settings into words.
    """
    names = [""] * len(summaries)
    for phrases in _differences(summaries, documents, wordings, edits):
        longer = [", ".join(filter(None, parts)) for parts in zip(names, phrases, strict=True)]
        if len(set(longer)) > len(set(names)) and max(map(len, longer)) <= MAX_NAME_LENGTH:
            names = longer
    return tuple(names) if len(set(names)) == len(names) else ()


def _differences(
    summaries: Sequence[RunSummary],
    documents: Sequence[Raw],
    wordings: Sequence[Settings],
    edits: Edits,
) -> Iterator[list[str]]:
    """Yields each aspect in which the runs may differ, as a phrase for each run. The aspects that
    say most come first."""
    yield [run.scenario for run in summaries]
    for path, is_in_run in edits.entries.items():
        entry = _entry_name(documents, path)
        yield [f"{'with' if has_entry else 'without'} {entry}" for has_entry in is_in_run]
    for path, *texts in edits.settings:
        label = noun(path)
        if path.startswith("faults["):  # A fault's fields read well as they are: "crash at 3 s".
            label = f"{_entry_name(documents, path)} {field_of(path)}"
        yield [
            f"{label} {'unset' if text == ABSENT else wording.value(path, text)}"
            for wording, text in zip(wordings, texts, strict=True)
        ]
    yield [f"seed {run.seed}" for run in summaries]
    yield [f"version {run.version}" for run in summaries]
    yield [run.world for run in summaries]


def _entry_name(documents: Sequence[Raw], path: str) -> str:
    """The id or kind of the entry, such as a fault, with which ``path`` begins."""
    match parse_path(path):
        case str(array), int(index), *_:
            for document in documents:
                for entry in document.get(array, [])[index : index + 1]:
                    if isinstance(entry, dict):
                        return str(entry.get("id") or entry.get("kind") or entry_noun(array))
    return noun(path)
