"""Formatting helpers for the *screens* (titled tables) on which ``chainsim show`` prints a chain.

They format times, names, amounts and lists of transactions. ``Source`` is the stored chain. A
``Link`` is a cell with a text, and the name of the screen that it opens. In a ``Section``, a column
whose name begins with ">" is right-aligned.
"""

from collections.abc import Iterable, Sequence

from chainsim.chain.browse.layout import Cell, Link, Section, TableRow
from chainsim.chain.browse.source import Source
from chainsim.chain.browse.values import Amount, ShownEntry
from nodes.ledger.outcomes.deals import step_of


def link(name: object, kind: str = "") -> Link:
    """A link that opens the screen for ``name``. If the name is ambiguous, ``kind`` picks the
    screen, as in "block 12"."""
    return Link(str(name), f"{kind} {name}".lstrip())


def entry_link(entry: ShownEntry) -> Link:
    """A link to a transaction. Ids can repeat, so it points to "height.position", or to the hash of
    a transaction that is in no block."""
    if entry.height is None:
        return Link(entry.id, entry.hash or entry.id)
    return Link(entry.id, f"{entry.height}.{entry.position}")


def when(source: Source, at_us: int) -> str:
    """A block time with its date, if it has one."""
    date, time = source.moment(at_us)
    return f"{time} on {date}" if date else time


class Dates:
    """Formats the times of a table, and adds a row to it whenever the date changes."""

    def __init__(self, source: Source, rows: list[TableRow]) -> None:
        self._source, self._rows, self._date = source, rows, ""

    def time(self, at_us: int | None, *, is_traced: bool = False) -> str:
        """Formats a time. Call it before appending the row, so that a new date comes first.
        ``is_traced`` means that the time is from the run's trace, and not from a block."""
        if at_us is None:
            return ""
        date, time = self._source.moment(at_us, is_traced=is_traced)
        if date != self._date:
            self._date = date
            self._rows.append((date,))
        return time


def party(source: Source, id_: str | None) -> str:
    """A party's id, after its full name if it has one."""
    name = source.parties.get(id_ or "")
    return f"{name} ({id_})" if name and name != id_ else id_ or "unknown"


def money(source: Source, amount: Amount) -> str:
    """An amount with its unit."""
    return source.subjects.units.text(amount.minor, amount.asset)


def unit(source: Source, asset: str) -> str:
    """The unit of a column of amounts, such as ``PKR of TB-91``."""
    return source.subjects.units.name(asset)


def restricted_parts_text(partitions: dict[str, Amount]) -> str:
    """The parts of a balance that are not free, as in ``100.00 reserved``."""
    parts = {name: amount for name, amount in partitions.items() if name != "free"}
    return ", ".join(f"{amount.major:,f} {name}" for name, amount in parts.items())


def facts(rows: Iterable[tuple[str, Cell]]) -> Section:
    """A table of labels and values, without the empty values."""
    return Section("", [row for row in rows if row[1]])


def cut[T](items: Sequence[T], limit: int | None) -> tuple[Sequence[T], int]:
    """The first ``limit`` items, and the number of the others."""
    shown = items[:limit]
    return shown, len(items) - len(shown)


def describe_entry(entry: ShownEntry) -> str:
    """Describes a transaction. Adds the reason if it was refused or lapsed, and the allotment if it
    is a bid or an order."""
    has_reason = entry.outcome in ("refused", "lapsed")
    if entry.reason and step_of(entry.type).kind in ("bid", "order"):
        has_reason |= entry.outcome in ("settled", "waiting")
    return f"{entry.line}: {entry.reason}" if has_reason else entry.line


def entry_table(title: str, entries: Sequence[ShownEntry], limit: int | None) -> Section:
    """A list of transactions with their outcomes."""
    shown, omitted = cut(entries, limit)
    rows = []
    for entry in shown:
        block = link(entry.height, "block") if entry.height else "-"
        rows.append((entry_link(entry), block, entry.outcome, describe_entry(entry)))
    return Section(title, rows, ("id", ">block", "outcome", "what"), omitted)
