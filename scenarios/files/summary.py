"""The summary of what was read from a data file, such as a spreadsheet of payments.

A scenario can name such files, each with options that say how to read it. The file's reader fills
in a ``FileSummary``, which the commands ``validate`` and ``show`` print: the rows, the totals, and
remarks on what the reader assumed. There are three main kinds of remark:

- A *note* is harmless, such as "a default was used". It appears only in the summary.
- A *caution* may matter, such as "these holidays are estimated". It is also printed before a run.
- A *warning* says that the file is unusual or, under an old schema, that it may have been misread.
  The run's closing line repeats it too.
"""

from collections.abc import Callable, Iterable
from datetime import date
from decimal import Decimal
from typing import Any

import msgspec

from consensus.support.decimals import standard_context
from nodes.ledger.conventions.currencies import amount
from scenarios.errors import escape_unprintable
from scenarios.files.advice import Advice
from scenarios.support.short_lists import join_capped


class Shift(msgspec.Struct, frozen=True):
    """A suspicion that the times in a log were shifted by a needless conversion of time zones.

    Suppose that a log for a market in Berlin says "10:00 CET" in July. CET is winter time, so the
    reader converts this to 11:00 summer time. But the author probably meant 10:00 local time.
    """

    lines: set[int]
    """The numbers of the file's lines whose times were converted."""
    cause: str
    question: str
    """The words that say when to use ``setting``."""
    setting: dict[str, Any]
    """The options that would leave the times as written. Empty if no option does that; ``question``
    then tells the user to edit the file."""


class FileSummary(msgspec.Struct, kw_only=True):
    """The rows, totals, ignored columns and assumptions of one file; its reader fills them in."""

    file: str
    field: str = ""
    """The scenario field that names the file, such as ``genesis.balances``."""
    rows: int = 0
    totals: dict[str, int] = {}
    """Asset -> the sum of its amounts, in minor units such as cents."""
    currencies: dict[str, str] = {}
    """Bond series -> the currency of its face value, for each series in ``totals``."""
    ignored: list[str] = []
    """The headers of the columns that were not used."""
    notes: list[str] = []
    """Defaults that applied, rows that were skipped and parties that were created."""
    rounded: dict[str, tuple[int, Decimal]] = {}
    """Asset -> (how many amounts were rounded, by how much that changed their sum). The change is
    in major units, such as dollars."""
    decimals: dict[str, int] = {}
    """Token -> its number of decimal places, which is needed to print its amounts."""
    warnings: list[str] = []
    doubted: set[str] = set()
    """The causes of the doubts that are among the warnings."""
    cautions: dict[str, tuple[date, ...]] = {}
    """The text of each caution -> the dates on which it matters. No dates means always."""
    run_warnings: list[str] = []
    """The warnings and cautions to print before the run. The loader sets them from
    ``warnings_between``, once it knows the run's dates."""
    amount_doubt: str = ""
    """A message about the first amount that may not mean what its author thinks. For example,
    "500.000 EUR" is read as five hundred. The loader makes it an error or a warning."""
    date_doubt: str = ""
    """The warning that dates may have been misread, as by swapping day and month; else empty. It is
    repeated beside errors in the file's rows, which it may explain."""
    sheet: str = ""
    """The name of the worksheet that has the table; empty for a text file."""
    hidden_lines: set[int] = set()
    """The line numbers of the rows that are hidden in the spreadsheet, but were read anyway."""
    hidden_totals: dict[str, int] = {}
    """The part of ``totals`` that comes from hidden rows."""
    shifts: list[Shift] = []
    """The suspicious conversions of time zones. An error about a converted time mentions them."""
    advice: Advice = msgspec.field(default_factory=Advice)
    """Writes the ends of messages that suggest options, as in ", add … beside the file". It
    remembers its suggestions, so that they don't contradict each other."""

    def advise(self, text: str, setting: dict[str, Any]) -> None:
        """Add a warning that ends by suggesting the options ``setting``, if there are any.

        ``text`` ends with a condition, such as "…; if that is the right sheet". The words that tell
        the user to add the options are appended to it.
        """
        self.warn(text + self.advice.ending(text, setting) if setting else text)

    def warn(self, text: str) -> None:
        """Add a warning, unless it is there already. If the file may have been misread, use
        ``Reading.doubt`` instead."""
        if text not in self.warnings:
            self.warnings.append(text)

    def note(self, text: str) -> None:
        if text not in self.notes:
            self.notes.append(text)

    def caution(self, text: str, days: Iterable[date] = ()) -> None:
        """Add a caution for the runs that include one of ``days``, or else for every run."""
        self.note(f"warning: {text}")
        self.cautions[text] = tuple(days)

    def warnings_between(self, first: date, last: date) -> list[str]:
        """Return all warnings, and the cautions that concern a run from ``first`` to ``last``."""
        cautions = (
            text
            for text, days in self.cautions.items()
            if not days or any(first <= day <= last for day in days)
        )
        return [escape_unprintable(f"{self.file}: {text}") for text in (*cautions, *self.warnings)]

    @property
    def extent(self) -> str:
        """The size of the file in words: its number of rows, and its total of each asset."""
        total = f"; total {self.amounts(self.totals)}" if self.totals else ""
        return f"{self.rows:,} row{'' if self.rows == 1 else 's'}{total}"

    def __str__(self) -> str:
        lines = [f"read {self.file} ({self.field}): {self.extent}"]
        if self.ignored:
            lines.append(
                "  ignored columns: " + ", ".join(f'"{header}"' for header in self.ignored)
            )
        lines += [f"  {note}" for note in self.notes]
        for asset, (count, change) in self.rounded.items():
            with standard_context():  # A user's program may print the summary.
                total = f"{change.normalize():+,f} {self.currencies.get(asset, asset)}"
            lines.append(f"  rounded amounts of {asset}: {count:,}; the total changes by {total}")
        lines += [f"  warning: {warning}" for warning in self.warnings]
        # The lines quote the file, so ``escape_unprintable`` makes control characters harmless.
        return "\n".join(map(escape_unprintable, lines))

    def amounts(self, totals: dict[str, int]) -> str:
        """Format sums of the file's assets, which are given in minor units."""
        return join_capped(
            amount(total, asset, self.currencies.get(asset, ""), self.decimals)
            for asset, total in totals.items()
        )

    def count_as_hidden(self, totals_before_row: dict[str, int]) -> None:
        """Add the row that was just read to ``hidden_totals``."""
        for asset, total in self.totals.items():
            if change := total - totals_before_row.get(asset, 0):
                self.hidden_totals[asset] = self.hidden_totals.get(asset, 0) + change


Report = Callable[[FileSummary | str], None]
"""A callback through which the scenario loader reports to the user. It is called with the summary
of each data file, and with the text of each other warning."""
