"""Refuses a file of opening balances that has holdings of a metal, such as gold.

A vault must attest metal before tokens are minted for it, so no account can start with any. This
refusal takes precedence over other errors in the file: the user would fix those in vain.
``options.metals`` are the ids of the scenario's metals, and ``where`` is the user's row filter.
"""

from collections.abc import Iterator
from contextlib import contextmanager

from scenarios.files.decoding.sheets import FileError, Remedy, Sheet
from scenarios.files.formats import split_number
from scenarios.files.names import series_in
from scenarios.files.options import Reading, SkippedLines
from scenarios.files.quantities.weight_units import header_unit, is_weight


@contextmanager
def refuse_metal_holdings(sheets: list[Sheet], options: Reading) -> Iterator[None]:
    """Wraps the reading of a balances file, and raises ``FileError`` if the file holds metal.

    If the reading itself fails, it is unknown which column holds the asset. A metal or a weight
    anywhere in the file is then enough, and the refusal replaces the original error.
    """
    try:
        yield
    except FileError as error:
        # Keep the original error if a filter may exclude the metal, or if an option is wrong.
        is_filtered = options.where and not options.metals.intersection(options.where.values())
        may_have_metal = options.metals and not is_filtered and error.remedy is not Remedy.OPTION
        if may_have_metal and (mention := next(_metal_mentions(sheets, options), None)):
            raise _metal_error(*mention) from None
        raise
    if held_metals := options.metals.intersection(options.summary.totals):
        series = min(held_metals)
        lines = (line for named, line in _metal_mentions(sheets, options) if named == series)
        raise _metal_error(series, next(lines, 0))


def _metal_mentions(sheets: list[Sheet], options: Reading) -> Iterator[tuple[str, int]]:
    """Yield (metal's id, line) for each cell that names a metal or a weight. Line 0 stands for the
    file's default asset."""
    directory = options.directory
    if (default := directory.security(options.defaults.get("asset", ""))) in options.metals:
        yield str(default), 0
    skipped = SkippedLines(options)
    # A text file was parsed once for each possible separator. The right one gives the most cells.
    if sheets and sheets[0].separator:
        sheets = [max(sheets, key=lambda sheet: sum(len(row.cells) for row in sheet.rows))]
    for sheet in sheets:
        ignored: set[int] = set()
        for row in (row for row in sheet.rows if row.line not in skipped):
            for index, text in enumerate(map(str, row.cells)):
                if options.ignores(text):
                    ignored.add(index)
                # Skip ignored columns, empty cells and the names of known parties.
                if index in ignored or not text or directory.knows(text):
                    continue
                name = options.names.get(text, text)
                named = [directory.security(name) or ""]
                # Search inside the text only in titles and amounts: a holder may be "GOLD FUND
                # LTD".
                if text == row.text or text[0].isdigit():
                    named = series_in(name, directory)
                yield from ((series, row.line) for series in named if series in options.metals)
                if _mentions_weight(text):
                    yield min(options.metals), row.line


def _mentions_weight(text: str) -> bool:
    """Whether a cell is like "Grams", "5 kg" or "Holding (oz)", and not like "Meier KG"."""
    if number := split_number(text):
        return text[0].isdigit() and is_weight(number.unit)
    if "(" in text:
        return header_unit(text[text.index("(") :]).ounces is not None
    return len(text) > 2 and is_weight(text)


def _metal_error(series: str, line: int) -> FileError:
    text = (
        "a commodity can't be an opening balance, as a vault must attest it first; mint it with a "
        f'workload of kind = "commodity" and series = "{series}", and leave it out of this file '
        "with the option skip, where or ignore"
    )
    return FileError(text, line, remedy=Remedy.STATED)
