"""Adds to the error about a data file's unknown columns the options that may be needed next.

If a file's columns can't be recognised, the error prints the options to set, with a "?" for each
value that the user must fill in. Such an error is called a *question*. Once it is answered, reading
the rows may raise more, for example on negative amounts, or on whether 03/04 is in March. This
module predicts those from samples of the cells, so that the user can answer all of them at once.
"""

import datetime
import re
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from itertools import chain, combinations
from typing import Final

from scenarios.files.advice import merge_options
from scenarios.files.column_questions import Samples
from scenarios.files.formats import DateOrder, Dates, Unclear, normalise_sign, split_number
from scenarios.files.headerless import classify_cell
from scenarios.files.logs.zones import zone_of
from scenarios.files.options import OPEN, OptionNeeded, Reading
from scenarios.files.quantities.quotes import BASES
from scenarios.files.quantities.weight_units import CHOICES

DEFAULTS: Final = {"from": "from", "to": "to", "account": "owner"}
"""Field -> its key in the option ``defaults``, which names one party for all rows of a file."""
_MAX_COMPARED: Final = 50
"""The maximum number of columns that are searched for payers and payees."""

SIGNS: Final = (
    'negative is "debit" if from is the statement\'s own account and pays the negative amounts, '
    '"credit" if it receives them, or "ignore" if the other columns give the direction'
)
PRICES: Final = f'units.price is "clean", or "dirty" with accrued interest, followed by {BASES}'


def add_follow_ups(
    question: OptionNeeded, samples: Samples, fields: Collection[str], options: Reading
) -> None:
    """Add the likely further options to ``question``. ``fields`` are the required fields for which
    no column was recognised, and ``samples`` has some cells of every column."""
    for path, detail in dict(_likely_options(samples, fields, options)).items():
        name, _, key = path.partition(".")
        # Ask only for options that the scenario hasn't set. ``OPEN`` is printed as "?".
        if not (key in getattr(options, name) if key else getattr(options, name)):
            question.options = merge_options(question.options, {name: {key: OPEN} if key else OPEN})
            question.details += [detail] if detail else []
    # An example answer needs a default for each party field to which it assigns no column.
    for example in question.examples:
        unmet = {*fields} - {*example["meanings"].values()}
        example["defaults"] = {
            option: f"the default {option}" for key, option in DEFAULTS.items() if key in unmet
        }


def _payers_and_payees(samples: Samples) -> set[str]:
    """Guess the names of the parties. Two columns that share at least three texts are taken to be
    the payers and the payees, and all their texts are returned; the set is empty if no two do."""
    texts = [
        {cell for cell in cells if classify_cell(cell) == "text"} for cells in samples.values()
    ]
    for one, other in combinations(texts[:_MAX_COMPARED], 2):
        if len(one & other) > 2:
            return one | other
    return set()


def _likely_options(
    samples: Samples, fields: Collection[str], options: Reading
) -> Iterator[tuple[str, str]]:
    """Yield (option, explanation) for each option that may be needed. The explanation is empty if
    the option's usual choices say enough."""
    lacks_party = "from" in fields or "to" in fields
    parties = _payers_and_payees(samples) if lacks_party else set()
    for field, key in DEFAULTS.items():
        if field in fields and not parties:  # a field that has a column needs no default
            option = f"defaults.{key}"
            yield option, f"{option} is the party for rows where no column names it"
    if options.directory.series and "asset" in fields:
        yield "defaults.asset", ""
    if options.parent.get("kind") != "log":  # the other options are only for logs of payments
        return
    are_known = parties and all(map(options.directory.ledger_names().alike, parties))
    if lacks_party and options.directory.is_complete and not are_known:
        yield "defaults.role", 'defaults.role adds unknown parties, without funds, like "dealer"'
    if options.directory.series and "quantity" in fields:
        yield "units.quantity", 'units.quantity is "ones", or the face value of each bond counted'
    if options.directory.series and "price" in fields:
        yield "units.price", PRICES
    if options.metals and "quantity" in fields:
        yield "units.quantity", f'units.quantity is {CHOICES}; with securities, like "ones, g"'
    if options.metals and "price" in fields:
        yield "units.price", 'units.price is like "per g"; with securities, "clean per 100, per g"'
    for cells in samples.values():
        yield from _options_for_column([*dict.fromkeys(cells)], fields, options)


def _options_for_column(
    values: list[str], fields: Collection[str], options: Reading
) -> Iterator[tuple[str, str]]:
    """Yield (option, explanation) for each option that a log column's distinct values suggest."""
    if any(_is_negative(value) for value in values):
        yield "negative", SIGNS
    by_day, by_month = (_leading_dates(values, order) for order in ("day-first", "month-first"))
    # Ask for the order of day and month if both orders parse equally well, but disagree.
    if len(by_day) == len(by_month) and by_day != by_month:
        yield "dates", ""
    # Only an order of day and month that parses the most dates can be the right one.
    max_parsed = max(len(by_day), len(by_month))
    plausible = [days for days in (by_day, by_month) if len(days) == max_parsed]
    if any(day.weekday() in options.weekend for day in chain(*plausible)):
        yield "weekends", 'weekends = "monday" moves rows off weekends, when the ledger is shut'
    if len(values) > 1 and all(value[0].isalpha() and zone_of(value) for value in values):
        yield "timezone", 'timezone is that of the market, like "Europe/Berlin"'
    # Times such as 93000 (HHMMSS), or Unix times in seconds, milliseconds or microseconds.
    if "time" in fields and all(
        re.fullmatch(r"\d{5,6}|1\d{9}(\d{3}){,2}", value) for value in values
    ):
        yield "time_format", ""


def _is_negative(text: str) -> bool:
    number = split_number(normalise_sign(text))
    return number is not None and number.sign == "-"


def _leading_dates(values: Sequence[str], order: DateOrder) -> list[datetime.date]:
    """The dates with which the cells begin, if day and month are in this ``order``."""
    dates, days = Dates((), order), []
    for text in (value for value in values if classify_cell(value) == "time"):
        with suppress(Unclear):
            days.append(dates.date(re.split(r"[ T](?=\d\d?:)", text)[0]))
    return days
