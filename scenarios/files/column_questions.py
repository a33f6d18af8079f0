"""Builds the error that asks a user what a data file's unknown columns mean.

For example, a payment log has a column "Benef.", and the reader can't tell that it holds the payee.
The error lists each such column's commonest values, and the *fields* that it may hold, such as
``amount``. The user answers with the option ``meanings``; ``OPEN`` marks the blanks to fill in.

The error also carries guessed answers (``examples``), which the user doesn't see. The loader reads
the file again with these guesses, so that it can report any further problems in the same message.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import islice, pairwise, product
from typing import Final

from scenarios.errors import quoted
from scenarios.files.formats import split_number
from scenarios.files.headerless import are_row_numbers, classify_cell
from scenarios.files.locales.cldr import Codes
from scenarios.files.options import IGNORE, OPEN, REST, URGENT_IF, OptionNeeded, Reading
from scenarios.files.quantities.money_words import is_unit
from scenarios.files.records import Column
from scenarios.support.short_lists import join_capped

Samples = Mapping[str, Sequence[str]]
"""Maps the headers of columns to their cells."""

_MAX_EXAMPLES: Final = 6
"""The maximum number of assignments of columns to fields that are tried."""
_FEW: Final = 12
"""A column with at most this many different values is shown with all of them."""
_MAX_SAMPLED: Final = 1_000
"""The number of a column's cells that decide which fields it may hold."""
_OF_TRADES: Final = frozenset(("seller", "buyer", "quantity", "price", "isin", "asset"))
_CLOCK: Final = re.compile(r"\d ?[:.h] ?\d\d")
_WITH_DIGITS: Final = ("time", "date", "settlement_date", "amount", "paid", "received")


def possible_fields(
    fields: list[Column], samples: Samples, read: Collection[str], options: Reading
) -> list[Column]:
    """Narrow down the ``fields`` to offer for the unknown columns of a log of payments or trades.
    ``read`` are the fields whose columns are known. For other files, all fields are offered."""
    if options.parent.get("kind") != "log":
        return fields
    columns = [list(islice(filter(None, cells), _MAX_SAMPLED)) for cells in samples.values()]
    values = {cell for cells in columns for cell in cells}
    impossible = {"role"}  # a log has no such column; only the option ``defaults`` gives a role

    # A trade needs a security's name, or a second column of figures beside the amount.
    figures = sum(map(_may_be_amounts, columns))
    if "amount" in read:
        figures += 1
    may_trade = options.directory.series and (
        figures > 1 or any(map(options.directory.security, values))
    )
    if not may_trade and _OF_TRADES.isdisjoint((*read, *options.defaults)):
        impossible |= _OF_TRADES
    if not any(map(str.isdigit, "".join(values))):
        impossible.update(_WITH_DIGITS)
    if not options.parent.get("queue") or not any(map(_CLOCK.search, values)):
        impossible.add("deadline")
    return [field for field in fields if field.key not in impossible]


def _may_be_amounts(cells: Sequence[str]) -> bool:
    """Whether a column has numbers that are neither serial numbers nor a few repeated codes."""
    if len(cells) > 2 and all(cell.isdecimal() and len(cell) < 20 for cell in cells):
        steps = {int(later) - int(earlier) for earlier, later in pairwise(cells)}
        if steps == {1} or (len(cells) > _FEW and len(set(cells)) <= 3):
            return False
    return any(classify_cell(cell) == "number" for cell in cells)


def _describe_choice(field: Column) -> str:
    if field.key == "priority":
        return f'"{URGENT_IF}VALUE" ({field.meaning}; "A|B" for several values)'
    return f'"{field.key}"' + (f" ({field.meaning})" if field.meaning else "")


def column_meanings_error(
    text: str,
    samples: Samples,
    fields: Iterable[Column],
    lacking: Sequence[Column] = (),
    line: int = 0,
    codes: Codes = frozenset(),
) -> OptionNeeded:
    """Build the error that asks which of the ``fields`` each column in ``samples`` holds.

    ``text`` is its message, ``lacking`` are the required fields that have no column yet, and
    ``codes`` are the scenario's currencies.
    """
    units = {field.key: OPEN for field in lacking if field.key in ("amount", "latency")}
    question = OptionNeeded(text, line)
    question.options = {"meanings": dict.fromkeys(samples, OPEN)} if samples else {}
    question.options |= {"units": units} if units else {}
    choices = list(map(_describe_choice, fields))
    choices += [f'"{IGNORE}"', '"only VALUE" (reads only the rows with this value)']
    question.details = [*(commonest(*sample) for sample in samples.items())]
    question.details += [f"each meaning is one of {', '.join(choices)}"] if samples else []
    if len(samples) > len(lacking) + 1:
        question.details.append(f'"{REST}" = "{IGNORE}" ignores all those that you leave out')
    question.examples = [
        {"meanings": dict.fromkeys(samples, IGNORE) | assignment}
        for assignment in islice(_guess_assignments(samples, lacking, codes), _MAX_EXAMPLES)
    ]
    return question


def _guess_assignments(
    samples: Samples, fields: Sequence[Column], codes: Codes
) -> Iterator[dict[str, str]]:
    """Yield guesses of the form {header: field}, from the look of the cells alone.

    Each column of numbers or times is tried for each field of that type. The other fields are
    names, and get the text columns: first those that share values with another column, as payers
    and payees do, and then those with the most distinct values.
    """
    values = {
        header: {*cells} - {""} for header, cells in samples.items() if not are_row_numbers(cells)
    }

    kinds = {header: [_kind(cell, codes) for cell in cells] for header, cells in values.items()}

    def of_kind(kind: str) -> list[str]:
        headers = [
            header
            for header, cell_kinds in kinds.items()
            if 2 * cell_kinds.count(kind) > len(cell_kinds)
        ]
        if kind != "time":
            return headers
        # Each row needs its time, so a column with gaps, such as one of deadlines, can't hold it.
        fullest = max((len(samples[header]) for header in headers), default=0)
        return [header for header in headers if len(samples[header]) == fullest]

    with_digits = [h for h, cells in values.items() if any(map(str.isdigit, "".join(cells)))]
    figures = {
        field.key: of_kind("number" if field.numeric else "time") or with_digits
        for field in fields
        if field.numeric or field.key in ("time", "date")
    }
    keys = [*figures, *(field.key for field in fields if field.key not in figures)]
    texts = {*of_kind("text")}
    uses = Counter(cell for header in texts for cell in values[header])
    shared = {header for header in texts if any(uses[cell] > 1 for cell in values[header])}
    names = sorted(
        values, key=lambda header: (header not in texts, header not in shared, -len(values[header]))
    )
    # Try each combination of columns for the numbers and times, the leftmost columns first.
    combos = product(*(enumerate(headers[:_MAX_EXAMPLES]) for headers in figures.values()))
    for combo in sorted(combos, key=lambda combo: sum(rank for rank, _ in combo)):
        chosen = [header for _, header in combo]
        if len({*chosen}) == len(chosen):
            yield dict(zip(dict.fromkeys((*chosen, *names)), keys, strict=False))


def _kind(cell: str, codes: Codes) -> str:
    """Like ``classify_cell``, but a number with a currency, such as "1 500,00 kr", is a number
    too."""
    kind = classify_cell(cell)
    number = split_number(cell) if kind == "text" else None
    return "number" if number and is_unit(number.unit, codes) else kind


def commonest(header: str, cells: Iterable[str]) -> str:
    """Describe a column by its header and its commonest values, with their counts."""
    counts = Counter(cells).most_common()
    values = (f"{quoted(value) if value else 'empty'} ({count:,})" for value, count in counts)
    return f"{quoted(header)}: {join_capped(values, _FEW if len(counts) <= _FEW else 3)}"
