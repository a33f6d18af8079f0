"""Words statements, for the terminal, notebooks and the report."""

from __future__ import annotations

from collections.abc import Sequence

from chainsim.browse.layout import Section, TableRow
from chainsim.browse.source import Source
from chainsim.browse.statement_values import Statement
from chainsim.browse.wording import Dates, link, money, restricted


def statement_sections(
    statements: Sequence[Statement], source: Source, limit: int | None
) -> list[Section]:
    """The tables of an account's or a party's statements."""
    return [_statement(statement, source, limit) for statement in statements]


def _statement(statement: Statement, source: Source, limit: int | None) -> Section:
    """The latest lines of a statement."""
    lines = statement.lines[-limit:] if limit else statement.lines
    omitted = len(statement.lines) - len(lines)
    rows: list[TableRow] = [("", "", "opening", "", f"{statement.opening.major:,f}", "")]
    if omitted:
        forward = statement.lines[omitted - 1].balance.major
        change = f"{forward - statement.opening.major:+,f}"
        rows.append(("", "", f"{omitted:,} earlier", change, f"{forward:,f}", ""))
    dates = Dates(source, rows)
    for line in lines:
        place = link(line.height, "block"), dates.time(line.time_us), link(line.transaction)
        parts = restricted(line.partitions, "+,f")
        text = f"{line.line} ({parts})" if parts else line.line
        rows.append((*place, f"{line.change.major:+,f}", f"{line.balance.major:,f}", text))
    title = f"{statement.account} holds {money(source, statement.closing)}"
    if parts := restricted(statement.partitions):
        title += f", of which {parts}"
    return Section(title, rows, (">block", ">time", "id", ">change", ">balance", ""), omitted)
