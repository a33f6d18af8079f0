"""The table of planted bugs as text, for the terminal and the pages."""

from __future__ import annotations

from collections.abc import Sequence

from rich.console import Group as Lines
from rich.console import RenderableType
from rich.table import Table
from rich.text import Text

from chainsim.explore.mutation.table import BugTable, Cell, Row, Share, best_strategy, shares
from chainsim.terminal.layout import grid


def seeds_of(cell: Cell | None) -> str:
    """How many seeds it takes to find the bug: the median, and for several sweeps the interval of
    the rate."""
    if cell is None:
        return ""
    if not cell.finds:
        return f"> {cell.runs:,}"
    words = f"{cell.median:,.0f}" if cell.median is not None else f"{cell.finds} of {cell.sweeps}"
    return words + (f" ({rate_of(cell)})" if cell.sweeps > 1 else "")


def rate_of(cell: Cell) -> str:
    """The Wilson interval in the form "1 in so many seeds"."""
    low, high = cell.rate
    rarest = f"{1 / low:,.0f}" if low > 0 else "∞"
    return f"1 in {1 / high:,.0f} to {rarest}"


def size_of(row: Row) -> str:
    """Of the scenario that found it, before and after shrinking."""
    if row.sizes is None:
        return ""
    late = row.small is not None and not row.small.complete
    return f"{row.sizes[0]} → {row.sizes[1]}" + ("…" if late else "")


def found_by(row: Row) -> str:
    """The first property that each find violates, or that there is no find."""
    if not row.applicable:
        return "not applicable yet"
    return ", ".join(dict.fromkeys(h.check for h in row.hunts if h.check)) or "not found"


def remark(row: Row) -> str:
    """Further remarks on a row."""
    return row.unseen if row.unseen and not row.found else row.note


def numbers(found: Sequence[int]) -> str:
    """The numbers of bugs; if there are many, also their count."""
    if len(found) > 8:
        return f"{len(found)}"
    return f"{len(found)}: {', '.join(map(str, found))}" if found else "none"


def verdict(table: BugTable) -> str:
    """How many bugs were found, in a sentence."""
    applicable = table.applicable
    found = sum(row.found for row in applicable)
    words = f"{found} of {len(applicable)} found"
    later = len(table.mutants) - len(applicable)
    if later:
        words += f", {later} not applicable yet"
    missed = [str(row.number) for row in applicable if not row.found]
    return words + (f"; not {', '.join(missed)}" if missed and found else "")


def settings(table: BugTable) -> str:
    """The settings of the sweeps."""
    sweeps = "1 sweep" if table.sweeps == 1 else f"{table.sweeps} independent sweeps"
    bases = " and ".join(dict.fromkeys(row.base for row in table.mutants))
    words = f"{bases}, {sweeps} of at most {table.seeds:,} seeds each"
    words += f" with {', '.join(table.strategies)}"
    return words + (f"; commit {', '.join(table.commits)}" if table.commits else "")


def render(table: BugTable) -> RenderableType:
    """The table and the value of each property, for the terminal."""
    lines: list[RenderableType] = [_bugs(table), Text(verdict(table))]
    if len(table.strategies) > 1:
        lines.append(Text(f"best strategy: {best_strategy(table.mutants)}"))
    lines.append(Text(settings(table), style="dim"))
    found = shares(table.mutants)
    if found:
        lines += [Text(""), _shares(found, sum(row.found for row in table.mutants))]
    return Lines(*lines)


def _bugs(found: BugTable) -> Table:
    strategies = [name for name in found.strategies if _tried(found, name)]
    seeds = (f">{name}" for name in strategies)
    table = grid(">#", "bug", "breaks", "found by", *seeds, ">size", "")
    for row in found.mutants:
        cells = {cell.strategy: seeds_of(cell) for cell in row.cells}
        style = "green" if row.found else "bold red" if row.applicable else "dim"
        table.add_row(
            str(row.number),
            row.name,
            row.breaks,
            Text(found_by(row), style=style),
            *(cells.get(strategy, "") for strategy in strategies),
            size_of(row),
            Text(remark(row), style="dim"),
        )
    return table


def _tried(found: BugTable, strategy: str) -> bool:
    return any(cell.strategy == strategy for row in found.mutants for cell in row.cells)


def _shares(found: Sequence[Share], of: int) -> Table:
    table = grid("property", f"alone finds, of {of}", "without it survive")
    for share in found:
        table.add_row(share.check, numbers(share.alone), numbers(share.lost))
    return table
