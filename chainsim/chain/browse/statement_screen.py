"""Lays out account statements as tables, for the terminal, notebooks and the report.

A statement is the history of one asset in one account. Its table has a row for each deal that
changed the balance. Further tables list the amounts that trades, orders and contracts reserve, and
the unpaid debts of contracts. A column whose name begins with ">" is right-aligned.
"""

import json
from collections.abc import Sequence

from chainsim.chain.browse.layout import Cell, Link, Section, TableRow
from chainsim.chain.browse.source import Source
from chainsim.chain.browse.statement_values import Statement
from chainsim.chain.browse.wording import Dates, cut, link, money, party, restricted_parts_text


def statement_sections(
    statements: Sequence[Statement], source: Source, limit: int | None
) -> list[Section]:
    """The tables of an account's or a party's statements."""
    firms = {
        statement.account: statement.custodian for statement in statements if statement.custodian
    }
    rows = [(f"The custodian of {id_} is {party(source, firm)}.",) for id_, firm in firms.items()]
    sections = [Section("", rows)] if rows else []
    for statement in statements:
        sections += _statement(statement, source, limit), _reservations(statement, source, limit)
        if statement.debts:
            sections.append(_debts(statement, source, limit))
    return sections


def _reservations(statement: Statement, source: Source, limit: int | None) -> Section:
    shown, omitted = cut(statement.reservations or (), limit)
    rows = []
    for reservation in shown:
        purpose = f"{reservation.kind} {reservation.reference}"
        if reservation.kind != "contract":
            purpose += f" with {party(source, reservation.counterparty)}"
        rows.append((money(source, reservation.amount), purpose))
    return Section(f"Reserved in {statement.account}", rows, (">amount", "for"), omitted)


def _debts(statement: Statement, source: Source, limit: int | None) -> Section:
    shown, omitted = cut(statement.debts, limit)
    rows = []
    for debt in shown:
        due = debt.due_date if debt.due_us is None else source.moment_text(debt.due_us)
        verb = "owes" if debt.ended_us is None else "owed"
        text = f"{debt.debtor} {verb} it to {debt.creditor} by {due}, as debt {debt.number}"
        outcome: Cell = debt.outcome
        if debt.transaction and debt.ended_us is not None:
            outcome = Link(debt.outcome.replace("-", " "), debt.transaction)
            text += f"; {debt.transaction} ended it at {source.moment_text(debt.ended_us)}"
        rows.append((link(debt.contract, "contract"), money(source, debt.amount), outcome, text))
    title = f"Unpaid debts of or to {statement.account}"
    return Section(title, rows, ("contract", ">amount", "state", ""), omitted)


def _statement(statement: Statement, source: Source, limit: int | None) -> Section:
    """Tabulates the last ``limit`` deals of a statement; one row sums up the earlier ones."""
    lines = statement.deals[-limit:] if limit else statement.deals
    omitted = len(statement.deals) - len(lines)
    rows: list[TableRow] = [("", "", "opening", "", f"{statement.opening.major:,f}", "")]
    if omitted:
        brought_forward = statement.deals[omitted - 1].balance.major
        change = f"{brought_forward - statement.opening.major:+,f}"
        rows.append(("", "", f"{omitted:,} earlier", change, f"{brought_forward:,f}", ""))
    dates = Dates(source, rows)
    for line in lines:
        place = link(line.height, "block"), dates.time(line.time_us), link(line.transaction)
        text = line.line
        if line.reference:
            # The sender wrote the reference, so quotes keep it apart from our own description.
            text += f" (reference {json.dumps(line.reference, ensure_ascii=False)})"
        rows.append((*place, f"{line.change.major:+,f}", f"{line.balance.major:,f}", text))
    title = f"{statement.account} holds {money(source, statement.closing)}"
    if restricted_parts := restricted_parts_text(statement.partitions):
        title += f", of which {restricted_parts}"
    return Section(title, rows, (">block", ">time", "id", ">change", ">balance", ""), omitted)
