"""Reads a user's contract from a stored chain's state, and lays it out as tables.

This runs none of the contract's code. A *hold* is an amount that the contract has reserved in its
owner's account, and a *debt* is what it says that one party owes another. In a ``Section``, a
column whose name begins with ">" is right-aligned.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

import msgspec

from chainsim.chain import lookup
from chainsim.chain.browse import values
from chainsim.chain.browse.layout import Screen, Section, TableRow
from chainsim.chain.browse.source import Source
from chainsim.chain.browse.wording import cut, facts, link, money, when
from chainsim.chain.state import LedgerState
from chainsim.support.text.calls import value_text
from nodes.ledger.request_checks.references import REPEAT
from nodes.ledger.store import kinds
from nodes.ledger.transactions import ContractCall
from nodes.ledger.values.codes import OK
from nodes.ledger.values.contract_records import DeployedContract
from nodes.ledger.values.row_keys import key_of, row_json


def read_contract(deployed: DeployedContract, source: Source) -> values.Contract:
    """A contract after the last block. Without the state, it has no tables, holds or debts."""
    state, id_ = source.state, deployed.id
    return values.Contract(
        source.state_notes,
        id=id_,
        code=deployed.code,
        settings=msgspec.json.decode(deployed.settings),
        tables=_tables(state, id_) if state else None,
        holds=tuple(_holds(state, id_, source)) if state else None,
        debts=tuple(_debts(state, id_, source)) if state else None,
        calls=tuple(_calls(id_, source)),
    )


def _calls(id_: str, source: Source) -> Iterator[values.MethodCalls]:
    codes_by_method = defaultdict[str, Counter[str]](Counter)
    for receipt in lookup.receipts(source.database, type="CONTRACT_CALL"):
        call = receipt.body
        # A repeat is the same call sent again, which the ledger doesn't execute.
        if isinstance(call, ContractCall) and call.contract == id_ and receipt.code != REPEAT:
            codes_by_method[call.method][receipt.code] += 1
    for method, codes in sorted(codes_by_method.items()):
        accepted = codes.pop(OK, 0)
        yield values.MethodCalls(method, accepted, dict(codes.most_common()))


def _tables(state: LedgerState, id_: str) -> dict[str, list[values.ContractRow]]:
    tables = defaultdict(list)
    for (_, contract, table, key), entry in sorted(state.entries(kinds.CONTRACT_ROW).items()):
        if contract == id_:
            row = msgspec.json.decode(row_json(entry))
            tables[table].append(values.ContractRow(key_of(key, entry), row))
    return dict(tables)


def _holds(state: LedgerState, id_: str, source: Source) -> Iterator[values.ContractHold]:
    by_number = sorted(state.entries(kinds.HOLD).items(), key=lambda entry: entry[0][-1])
    for (_, account, asset, number), held in by_number:
        if held.contract == id_:
            yield values.ContractHold(int(number), account, source.amount(held.amount, asset))


def _debts(state: LedgerState, id_: str, source: Source) -> Iterator[values.ContractDebt]:
    owners = source.subjects.owners
    for (_, number), owed in sorted(state.entries(kinds.OWED).items()):
        if owed.contract == id_:
            yield values.ContractDebt(
                number=int(number),
                debtor=owners.get(owed.debtor, owed.debtor),
                creditor=owners.get(owed.creditor, owed.creditor),
                amount=source.amount(owed.amount, owed.asset),
                due_us=owed.due_us,
                due_date=owed.due_on,
            )


def contract_screen(contract: values.Contract, source: Source, limit: int | None) -> Screen:
    """A contract's class and settings, then its calls, tables, holds and debts."""
    settings = ((name, str(value)) for name, value in contract.settings.items())
    sections = [facts([("code", contract.code), *settings])]
    sections.append(_calls_section(contract.calls, limit))
    for name, rows in (contract.tables or {}).items():
        sections.append(_table_section(name, rows, source, limit))
    sections.append(_holds_section(contract.holds or (), source, limit))
    sections.append(_debts_section(contract.debts or (), source, limit))
    if contract.tables == {} and not (contract.holds or contract.debts):
        sections.append(Section("", [("It has no rows, holds or debts.",)]))
    return Screen(f"Contract {contract.id} after block {source.height}", sections)


def _calls_section(calls: Sequence[values.MethodCalls], limit: int | None) -> Section:
    shown, omitted = cut(calls, limit)
    rows = []
    for counts in shown:
        refused = sum(counts.refused.values())
        codes = ", ".join(f"{count:,} {code}" for code, count in counts.refused.items())
        rows.append((counts.method, f"{counts.accepted:,}", f"{refused:,}", codes))
    return Section("Calls", rows, ("method", ">accepted", ">refused", "codes"), omitted)


def _table_section(
    name: str, rows: Sequence[values.ContractRow], source: Source, limit: int | None
) -> Section:
    """One table, with a column for each field of its rows, or with one for plain values."""
    shown, omitted = cut(rows, limit)
    units = source.subjects.units
    records = []
    for row in shown:
        # An amount, a hold or a debt is an object too, but reads as one value.
        has_fields = isinstance(row.value, dict) and value_text(row.value, units).startswith("(")
        records.append(row.value if has_fields else {"value": row.value})
    columns = list(dict.fromkeys(field for record in records for field in record))
    lines: list[TableRow] = []
    for row, record in zip(shown, records, strict=True):
        parts = row.key if isinstance(row.key, tuple) else (row.key,)
        cells = (value_text(record.get(field), units) for field in columns)
        lines.append((", ".join(map(str, parts)), *cells))
    return Section(f"Table {name}", lines, ("key", *columns), omitted)


def _holds_section(
    holds: Sequence[values.ContractHold], source: Source, limit: int | None
) -> Section:
    shown, omitted = cut(holds, limit)
    rows = [
        (str(hold.number), link(hold.account, "account"), money(source, hold.amount))
        for hold in shown
    ]
    return Section("Holds", rows, (">hold", "account", ">amount"), omitted)


def _debts_section(
    debts: Sequence[values.ContractDebt], source: Source, limit: int | None
) -> Section:
    shown, omitted = cut(debts, limit)
    rows = []
    for debt in shown:
        due = str(debt.due_date) if debt.due_us is None else when(source, debt.due_us)
        rows.append((str(debt.number), debt.debtor, debt.creditor, money(source, debt.amount), due))
    return Section("Debts", rows, (">debt", "debtor", "creditor", ">amount", "due"), omitted)
