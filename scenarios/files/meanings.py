"""Asks what the columns with unknown headers mean, without proposing an answer."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from itertools import islice, product
from typing import Final

from scenarios.errors import quoted
from scenarios.files.headerless import counts_rows, kind_of
from scenarios.files.options import IGNORE, OPEN, OptionNeeded
from scenarios.files.records import Column
from scenarios.files.summary import listed

Samples = Mapping[str, Sequence[str]]
"""Maps the headers of columns to their cells."""

_MAX_EXAMPLES: Final = 5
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
    question = OptionNeeded(text, line, meanings=dict.fromkeys(samples, OPEN))
    question.options |= {"units": units} if units else {}
    choices = [f'"{it.key}"' + (f" ({it.meaning})" if it.meaning else "") for it in fields]
    choices += [f'"{IGNORE}"', '"only VALUE" (reads only the rows with this value)']
    question.details = [*(commonest(*it) for it in samples.items())]
    question.details.append(f"each meaning is one of {', '.join(choices)}")
    ranked = (_candidates(it, samples) for it in lacking)
    distinct = (it for it in islice(product(*ranked), 1000) if len({*it}) == len(it))
    question.examples = [
        {
            "meanings": dict.fromkeys(samples, IGNORE)
            | {h: it.key for h, it in zip(headers, lacking, strict=True)}
        }
        for headers in islice(distinct, _MAX_EXAMPLES)
    ]
    return question


def _candidates(field: Column, samples: Samples) -> list[str]:
    """The columns that a trial may read as ``field``: those with its kind of value first."""
    kind = "number" if field.numeric else "time" if field.key in ("time", "date") else "text"
    values = {
        header: {*cells} - {""} for header, cells in samples.items() if not counts_rows(cells)
    }
    fit = [h for h, own in values.items() if 2 * sum(kind_of(it) == kind for it in own) > len(own)]
    if kind == "text":
        return sorted(values, key=lambda it: (it not in fit, -len(values[it])))[:4]
    return fit or [h for h, own in values.items() if any(map(str.isdigit, "".join(own)))]


def commonest(header: str, cells: Iterable[str]) -> str:
    """Describe a column by its header and its commonest values, with their counts."""
    counts = Counter(cells).most_common()
    values = (f"{quoted(it) if it else 'empty'} ({count:,})" for it, count in counts)
    return f"{quoted(header)}: {listed(values, _FEW if len(counts) <= _FEW else 3)}"
