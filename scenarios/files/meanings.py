"""Asks what the columns with unknown headers mean, without proposing an answer."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice, product
from typing import Final

from scenarios.errors import quoted
from scenarios.files.headerless import counts_rows, kind_of
from scenarios.files.options import IGNORE, OPEN, OptionNeeded
from scenarios.files.records import Column
from scenarios.short_lists import listed

Samples = Mapping[str, Sequence[str]]
"""Maps the headers of columns to their cells."""

_MAX_EXAMPLES: Final = 6
"""The maximum number of assignments of columns to fields that are tried."""
_FEW: Final = 12
"""A column with at most this many different values is shown with all of them."""


def meanings_needed(
    text: str,
    samples: Samples,
    fields: Iterable[Column],
    lacking: Sequence[Column] = (),
    line: int = 0,
) -> OptionNeeded:
    """The question which of the ``fields`` each column holds; some must hold those ``lacking``."""
    units = {it.key: OPEN for it in lacking if it.key in ("amount", "latency")}
    question = OptionNeeded(text, line)
    question.options = {"meanings": dict.fromkeys(samples, OPEN)} if samples else {}
    question.options |= {"units": units} if units else {}
    choices = [f'"{it.key}"' + (f" ({it.meaning})" if it.meaning else "") for it in fields]
    choices += [f'"{IGNORE}"', '"only VALUE" (reads only the rows with this value)']
    question.details = [*(commonest(*it) for it in samples.items())]
    question.details += [f"each meaning is one of {', '.join(choices)}"] if samples else []
    question.examples = [
        {"meanings": dict.fromkeys(samples, IGNORE) | it}
        for it in islice(_assignments(samples, lacking), _MAX_EXAMPLES)
    ]
    return question


def _assignments(samples: Samples, fields: Sequence[Column]) -> Iterator[dict[str, str]]:
    """Yield ways in which trials can read columns as ``fields``, judged by the cells' form alone.

    Each column of numbers or times gets its turn. The texts with most values stand for names.
    """
    values = {header: {*it} - {""} for header, it in samples.items() if not counts_rows(it)}

    def of_kind(kind: str) -> list[str]:
        return [h for h, own in values.items() if 2 * [*map(kind_of, own)].count(kind) > len(own)]

    with_digits = [h for h, own in values.items() if any(map(str.isdigit, "".join(own)))]
    figures = {
        it.key: of_kind("number" if it.numeric else "time") or with_digits
        for it in fields
        if it.numeric or it.key in ("time", "date")
    }
    keys = [*figures, *(it.key for it in fields if it.key not in figures)]
    texts = {*of_kind("text")}
    names = sorted(values, key=lambda it: (it not in texts, -len(values[it])))
    turns = product(*(enumerate(it[:_MAX_EXAMPLES]) for it in figures.values()))
    for turn in sorted(turns, key=lambda it: sum(rank for rank, _ in it)):
        chosen = [header for _, header in turn]
        if len({*chosen}) == len(chosen):
            yield dict(zip(dict.fromkeys((*chosen, *names)), keys, strict=False))


def commonest(header: str, cells: Iterable[str]) -> str:
    """Describe a column by its header and its commonest values, with their counts."""
    counts = Counter(cells).most_common()
    values = (f"{quoted(it) if it else 'empty'} ({count:,})" for it, count in counts)
    return f"{quoted(header)}: {listed(values, _FEW if len(counts) <= _FEW else 3)}"
