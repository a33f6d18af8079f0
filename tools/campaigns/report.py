"""Formats the mutation table for the terminal and the manual."""

from collections.abc import Sequence

from rich.console import Group as Lines
from rich.console import RenderableType
from rich.table import Table
from rich.text import Text

from chainsim.report.terminal.layout import borderless_table
from tools.campaigns.table import BugTable, Cell, Row, Share, best_strategy, shares


def seeds_of(cell: Cell | None) -> str:
    """Format how many seeds it took to detect a mutant: the median, plus the rate if repeated."""
    if cell is None:
        return ""
    if not cell.finds:
        return f"> {cell.runs:,}"
    text = f"{cell.median:,.0f}" if cell.median is not None else f"{cell.finds} of {cell.sweeps}"
    return text + (f" ({rate_of(cell)})" if cell.sweeps > 1 else "")


def rate_of(cell: Cell) -> str:
    """Format the Wilson interval of the detection rate as "1 in N to M" seeds."""
    low, high = cell.rate
    rarest = f"{1 / low:,.0f}" if low > 0 else "∞"
    return f"1 in {1 / high:,.0f} to {rarest}"


def size_of(row: Row) -> str:
    """Format the size of the detecting scenario before and after shrinking."""
    if row.sizes is None:
        return ""
    late = row.small is not None and not row.small.complete
    return f"{row.sizes[0]} → {row.sizes[1]}" + ("…" if late else "")


def found_by(row: Row) -> str:
    """List the checks that caught a mutant (deliberate bug), one per search, or "not found"."""
    if not row.applicable:
        return "not applicable yet"
    return ", ".join(dict.fromkeys(h.check for h in row.hunts if h.check)) or "not found"


def remark(row: Row) -> str:
    """Return a mutant's comment in the table: why it went undetected if known, else its note."""
    return row.unseen if row.unseen and not row.found else row.note


def numbers(found: Sequence[int]) -> str:
    """Format a count of mutants, followed by their numbers if there are at most eight."""
    if len(found) > 8:
        return f"{len(found)}"
    return f"{len(found)}: {', '.join(map(str, found))}" if found else "none"


def verdict(table: BugTable) -> str:
    """Summarise how many mutants were detected and which survived."""
    applicable = table.applicable
    found = sum(row.found for row in applicable)
    text = f"{found} of {len(applicable)} found"
    later = len(table.mutants) - len(applicable)
    if later:
        text += f", {later} not applicable yet"
    missed = [str(row.number) for row in applicable if not row.found]
    return text + (f"; not {', '.join(missed)}" if missed and found else "")


def settings(table: BugTable) -> str:
    """Describe how the mutants were searched for: scenarios, seeds, strategies and commits."""
    sweeps = "1 sweep" if table.sweeps == 1 else f"{table.sweeps} independent sweeps"
    bases = " and ".join(dict.fromkeys(row.base for row in table.mutants))
    text = f"{bases}, {sweeps} of at most {table.seeds:,} seeds each"
    text += f" with {', '.join(table.strategies)}"
    return text + (f"; commit {', '.join(table.commits)}" if table.commits else "")


def render(table: BugTable) -> RenderableType:
    """Render the table of mutants (deliberate bugs), and how many each check detected."""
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
    table = borderless_table(">#", "bug", "breaks", "found by", *seeds, ">size", "")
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
    table = borderless_table("property", f"alone finds, of {of}", "no other finds at that seed")
    for share in found:
        table.add_row(share.check, numbers(share.alone), numbers(share.lost))
    return table
