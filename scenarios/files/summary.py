"""The summary of what was read from a data file, such as a spreadsheet of payments.

The commands ``validate`` and ``show`` print it. Besides rows and totals, it collects remarks of
three weights. A *note* appears only in the summary. A *caution* is also printed before a run, if it
concerns the run's dates. A *warning* says that the result may be wrong, and is repeated in the
run's closing line. A *setting* is a set of options for reading the file, which a remark may
suggest.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from datetime import date
from decimal import Decimal
from typing import Any

import msgspec

from nodes.ledger.conventions.currencies import amount
from scenarios.errors import printable
from scenarios.files.advice import Advice
from scenarios.support.short_lists import listed


class Proposal(msgspec.Struct, frozen=True):
    """A warning that suggests reading the file with another ``setting``. The loader first tries
    that setting, and shows the suggestion only if the file can be read with it."""

    cause: str
    """The first part of the message, which says what looks wrong."""
    condition: str
    """The words that lead up to the setting: "if the column means something else"."""
    setting: dict[str, Any]
    is_hint: bool = False
    """If true, it is shown as a mere note, and not at all if the file can't be read that way."""
    alternative: tuple[str, dict[str, Any]] | None = None
    """A second (condition, setting), with which the user can confirm the present reading. It is
    shown without being tried."""


class Shift(msgspec.Struct, frozen=True):
    """A suspicion that a log's times were wrongly converted between time zones.

    The log states the market's own zone, but that of the wrong season, such as winter time in July.
    Its author may have simply meant local time.
    """

    lines: set[int]
    text: str
    """The message, up to the point where it quotes ``setting``."""
    setting: dict[str, Any]
    """The options that leave the times unconverted; empty if ``text`` suggests something else."""


class FileSummary(msgspec.Struct, kw_only=True):
    """The rows, totals, ignored columns and assumptions of one file; its reader fills them in."""

    file: str
    field: str = ""
    """The scenario field that names the file, such as ``genesis.balances``."""
    rows: int = 0
    totals: dict[str, int] = {}
    """Asset -> the sum of its amounts, in minor units."""
    currencies: dict[str, str] = {}
    """Series -> the currency of its face value, for the series in ``totals``."""
    ignored: list[str] = []
    """The headers of the columns that were not used."""
    notes: list[str] = []
    """Defaults that applied, rows that were skipped and parties that were created."""
    rounded: dict[str, tuple[int, Decimal]] = {}
    """Asset -> the number of rounded amounts, and the change of their sum in major units."""
    decimals: dict[str, int] = {}
    """Token -> its decimal places."""
    warnings: list[str] = []
    """Assumptions that may make the result wrong; the closing line of a run repeats them."""
    recommendations: list[str] = []
    """Advice on the file, which the loader reports separately from this summary."""
    cautions: dict[str, tuple[date, ...]] = {}
    """Each caution -> the dates that it concerns; none if it concerns every run."""
    run_warnings: list[str] = []
    """The result of ``warnings_between`` for the run's dates; set once the scenario has loaded."""
    amount_doubt: str = ""
    """A message about the first cell whose text would be read as a different amount if it stood in
    a scenario file. The loader reports it."""
    date_doubt: str = ""
    """The warning, if any, that the dates may have been misread. Errors about rows quote it."""
    encoding_doubt: str = ""
    """The entry of ``warnings`` that says that the encoding is a guess, if there is one."""
    sheet: str = ""
    """The name of the worksheet that has the table; empty for a text file."""
    hidden_lines: set[int] = set()
    """The lines of the rows that were read although the workbook hides them."""
    hidden_totals: dict[str, int] = {}
    """The part of ``totals`` that comes from hidden rows."""
    proposals: list[Proposal] = []
    """Warnings and hints whose settings have yet to be tried; empty once the file is loaded."""
    shifts: list[Shift] = []
    """The doubtful conversions of a log's times, which may explain later errors in its rows."""
    advice: Advice = msgspec.field(default_factory=Advice)
    """Words the settings that messages suggest."""

    def advise(self, text: str, setting: dict[str, Any]) -> None:
        """Add a warning whose ``text`` leads up to a ``setting`` of the file's options."""
        self.warn(text + self.advice.ending(text, setting))

    def warn(self, text: str) -> None:
        """Add a warning, unless it is there already.

        Users' programs test ``Run.warnings``, which includes these. To avoid breaking them, use
        ``recommend`` for any new remark about files that an earlier release accepted.
        """
        if text not in self.warnings:
            self.warnings.append(text)

    def recommend(self, text: str) -> None:
        """Add advice on the file, unless it is there already."""
        if text not in self.recommendations:
            self.recommendations.append(text)

    def propose(self, proposal: Proposal) -> None:
        """Add a proposal, unless it is there already."""
        if proposal not in self.proposals:
            self.proposals.append(proposal)

    def note(self, text: str) -> None:
        """Add a note, unless it is there already."""
        if text not in self.notes:
            self.notes.append(text)

    def caution(self, text: str, days: Iterable[date] = ()) -> None:
        """Add a note that is also printed before a run, unless its ``days`` are outside the run."""
        self.note(f"warning: {text}")
        self.cautions[text] = tuple(days)

    def warnings_between(self, first: date, last: date) -> list[str]:
        """The warnings and cautions for a run between two dates, each with the file's name."""
        cautions = (
            text
            for text, days in self.cautions.items()
            if not days or any(first <= day <= last for day in days)
        )
        return [printable(f"{self.file}: {text}") for text in (*cautions, *self.warnings)]

    @property
    def extent(self) -> str:
        """The number of rows, and the totals."""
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
            total = f"{change.normalize():+,f} {self.currencies.get(asset, asset)}"
            lines.append(f"  rounded amounts of {asset}: {count:,}; the total changes by {total}")
        lines += [f"  warning: {warning}" for warning in self.warnings]
        return "\n".join(map(printable, lines))

    def amounts(self, totals: dict[str, int]) -> str:
        """Format sums of the file's assets, which are given in minor units."""
        return listed(
            amount(total, asset, self.currencies.get(asset, ""), self.decimals)
            for asset, total in totals.items()
        )

    def count_as_hidden(self, before: dict[str, int]) -> None:
        """Add to ``hidden_totals`` the amounts by which ``totals`` differs from ``before``."""
        for asset, total in self.totals.items():
            if change := total - before.get(asset, 0):
                self.hidden_totals[asset] = self.hidden_totals.get(asset, 0) + change


Report = Callable[[FileSummary | str], None]
"""Receives the summary of each data file of a scenario, and each warning as a string."""
