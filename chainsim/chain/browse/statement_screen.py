"""Words statements, for the terminal, notebooks and the report."""

from __future__ import annotations

import json
from collections.abc import Sequence

from chainsim.chain.browse.layout import Section, TableRow
from chainsim.chain.browse.source import Source
from chainsim.chain.browse.statement_values import Statement
from chainsim.chain.browse.wording import Dates, cut, link, money, party, restricted


def statement_sections(
    statements: Sequence[Statement], source: Source, limit: int | None
) -> list[Section]:
    """The tables of an account's or a party's statements."""
    kept = {each.account: each.custodian for each in statements if each.custodian}
    rows = [(f"The custodian of {id_} is {party(source, firm)}.",) for id_, firm in kept.items()]
    sections = [Section("", rows)] if rows else []
    for statement in statements:
        sections += _statement(statement, source, limit), _reservations(statement, source, limit)
    if any(line.price is not None for statement in statements for line in statement.deals):
        sections.append(Section("", [("The prices of bonds include accrued interest.",)]))
    return sections


def _reservations(statement: Statement, source: Source, limit: int | None) -> Section:
    shown, omitted = cut(statement.reservations or (), limit)
    rows = []
    for each in shown:
        purpose = f"{each.kind} {each.reference} with {party(source, each.counterparty)}"
        rows.append((money(source, each.amount), purpose))
    return Section(f"Reserved in {statement.account}", rows, (">amount", "for"), omitted)


def _statement(statement: Statement, source: Source, limit: int | None) -> Section:
    """The latest lines of a statement."""
    lines = statement.deals[-limit:] if limit else statement.deals
    omitted = len(statement.deals) - len(lines)
    rows: list[TableRow] = [("", "", "opening", "", f"{statement.opening.major:,f}", "")]
    if omitted:
        forward = statement.deals[omitted - 1].balance.major
        change = f"{forward - statement.opening.major:+,f}"
        rows.append(("", "", f"{omitted:,} earlier", change, f"{forward:,f}", ""))
    dates = Dates(source, rows)
    for line in lines:
        place = link(line.height, "block"), dates.time(line.time_us), link(line.transaction)
        text = line.line
        if line.reference:  # The sender chose it, so it must not read as a part of the deal.
            text += f" (reference {json.dumps(line.reference, ensure_ascii=False)})"
        rows.append((*place, f"{line.change.major:+,f}", f"{line.balance.major:,f}", text))
    title = f"{statement.account} holds {money(source, statement.closing)}"
    if parts := restricted(statement.partitions):
        title += f", of which {parts}"
    return Section(title, rows, (">block", ">time", "id", ">change", ">balance", ""), omitted)
