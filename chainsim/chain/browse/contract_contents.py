"""The tables, holds and debts of contracts as typed values, and their layout.

``show``, the report, the exports and the dashboard all take them from here. They come from the
entries of a ledger's state, so none of a contract's code runs. A *hold* is an amount that a
contract has reserved in its owner's account, and a *debt* is what it says that one party owes
another. In a ``Section``, a column whose name begins with ">" is right-aligned.
"""

import json
from collections.abc import Callable, Mapping, Sequence
from typing import Final, NamedTuple

import msgspec
from sortedcontainers import SortedDict

from chainsim.chain.browse.layout import Section, TableRow
from chainsim.chain.browse.statement_values import Amount, ContractDebt
from chainsim.chain.browse.values import ContractHold, ContractRow
from chainsim.chain.browse.wording import cut, link
from chainsim.support.text.amounts import Units
from chainsim.support.text.calls import value_text
from chainsim.support.text.deals import to_major_units
from chainsim.support.text.subjects import Subjects
from nodes.ledger.genesis import Genesis
from nodes.ledger.store import kinds
from nodes.ledger.values.contract_records import HeldAmount, Owed
from nodes.ledger.values.row_keys import key_of, row_json

KINDS: Final = (kinds.CONTRACT_ROW, kinds.HOLD, kinds.OWED)
"""The kinds of a state's entries that belong to a contract."""

type TimeText = Callable[[int], str]
"""Formats a block time in microseconds."""


class ContractContents(NamedTuple):
    """The tables of one contract that have rows, its open holds, and its unpaid debts."""

    tables: Mapping[str, Sequence[ContractRow]]
    holds: Sequence[ContractHold]
    debts: Sequence[ContractDebt]


class ContentsIndex:
    """Keeps the contents of a chain's contracts in order. The cost of a change, and of reading the
    first rows of a table, doesn't depend on the table's length."""

    def __init__(self, genesis: Genesis) -> None:
        self.ids: Final = [deployed.id for deployed in genesis.contracts or ()]
        self._tables: Final[dict[str, dict[str, SortedDict[str, ContractRow]]]] = {
            id_: {} for id_ in self.ids
        }
        self._holds: Final[dict[str, SortedDict[int, ContractHold]]] = {
            id_: SortedDict() for id_ in self.ids
        }
        self._debts: Final[dict[str, SortedDict[int, ContractDebt]]] = {
            id_: SortedDict() for id_ in self.ids
        }

    def of(self, id_: str) -> ContractContents:
        """A view of one contract, which is valid until the next ``put``."""
        tables = {name: rows.values() for name, rows in sorted(self._tables[id_].items()) if rows}
        return ContractContents(tables, self._holds[id_].values(), self._debts[id_].values())

    def put(self, key: kinds.Key, value: object, subjects: Subjects) -> None:
        """Enters a state's entry of one of the ``KINDS``, or removes it if ``value`` is None."""
        if key[0] == kinds.CONTRACT_ROW:
            self._put_row(key, value)
            return
        number = int(key[-1])
        if isinstance(value, HeldAmount):
            _, account, asset, _ = key
            amount = _amount(value.amount, asset, subjects)
            self._holds[value.contract][number] = ContractHold(number, account, amount)
        elif isinstance(value, Owed):
            self._debts[value.contract][number] = debt_of(number, value, subjects)
        else:  # The key of a hold or a debt doesn't name its contract.
            for by_number in (self._holds if key[0] == kinds.HOLD else self._debts).values():
                by_number.pop(number, None)

    def _put_row(self, key: kinds.Key, entry: object) -> None:
        _, id_, table, key_text = key
        tables = self._tables[id_]
        if table not in tables:
            tables[table] = SortedDict()
        if isinstance(entry, str):
            row = msgspec.json.decode(row_json(entry))
            tables[table][key_text] = ContractRow(key_of(key_text, entry), row)
        else:
            del tables[table][key_text]


def debt_of(number: int, owed: Owed, subjects: Subjects) -> ContractDebt:
    """A debt between the owners of the two accounts that the ledger has recorded."""
    return ContractDebt(
        number=number,
        debtor=subjects.owners.get(owed.debtor, owed.debtor),
        creditor=subjects.owners.get(owed.creditor, owed.creditor),
        amount=_amount(owed.amount, owed.asset, subjects),
        due_us=owed.due_us,
        due_date=owed.due_on,
    )


def _amount(minor: int, asset: str, subjects: Subjects) -> Amount:
    return Amount(minor, to_major_units(minor, asset, subjects.units), asset)


def content_sections(
    contents: ContractContents, units: Units, time_text: TimeText, limit: int | None
) -> list[Section]:
    """The first ``limit`` rows of each table, of the holds and of the debts, if there are any."""
    sections = [_table_section(name, rows, units, limit) for name, rows in contents.tables.items()]
    if contents.holds:
        sections.append(_holds_section(contents.holds, units, limit))
    if contents.debts:
        sections.append(_debts_section(contents.debts, units, time_text, limit))
    return sections


def _table_section(
    name: str, rows: Sequence[ContractRow], units: Units, limit: int | None
) -> Section:
    """One table, with a column for each field of its rows, or with one for plain values."""
    shown, omitted = cut(rows, limit)
    records = []
    for row in shown:
        # An amount, a hold or a debt is an object too, but reads as one value.
        has_fields = isinstance(row.value, dict) and value_text(row.value, units).startswith("(")
        records.append(row.value if has_fields else {"value": row.value})
    fields = list(dict.fromkeys(field for record in records for field in record))
    lines: list[TableRow] = []
    for row, record in zip(shown, records, strict=True):
        parts = row.key if isinstance(row.key, tuple) else (row.key,)
        cells = (value_text(record.get(field), units) for field in fields)
        lines.append((", ".join(map(str, parts)), *cells))
    return Section(f"Table {name}", lines, ("key", *map(_heading, fields)), omitted)


def _heading(field: str) -> str:
    """Quotes the key of a dict if its first character would be read as a column's alignment."""
    return json.dumps(field, ensure_ascii=False) if field.startswith((">", "#")) else field


def _holds_section(holds: Sequence[ContractHold], units: Units, limit: int | None) -> Section:
    shown, omitted = cut(holds, limit)
    rows = []
    for hold in shown:
        amount = units.text(hold.amount.minor, hold.amount.asset)
        rows.append((str(hold.number), link(hold.account, "account"), amount))
    return Section("Holds", rows, (">hold", "account", ">amount"), omitted)


def _debts_section(
    debts: Sequence[ContractDebt], units: Units, time_text: TimeText, limit: int | None
) -> Section:
    shown, omitted = cut(debts, limit)
    rows = []
    for debt in shown:
        due = str(debt.due_date) if debt.due_us is None else time_text(debt.due_us)
        amount = units.text(debt.amount.minor, debt.amount.asset)
        state = debt.outcome.replace("-", " ")
        rows.append((str(debt.number), debt.debtor, debt.creditor, amount, due, state))
    columns = (">debt", "debtor", "creditor", ">amount", "due", "state")
    return Section("Debts", rows, columns, omitted)
