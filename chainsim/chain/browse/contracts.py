"""Reads a user's contract from a stored chain, and lays it out as a screen.

This runs none of the contract's code. In a ``Section``, a column whose name begins with ">" is
right-aligned.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

import msgspec
from msgspec.structs import replace

from chainsim.chain import lookup
from chainsim.chain.browse import values
from chainsim.chain.browse.contract_contents import (
    ContentsIndex,
    ContractContents,
    content_sections,
)
from chainsim.chain.browse.layout import Screen, Section
from chainsim.chain.browse.source import Source
from chainsim.chain.browse.statement_debts import debts_by_contract
from chainsim.chain.browse.wording import cut, facts
from chainsim.chain.state import LedgerState
from chainsim.support.text.subjects import Subjects
from nodes.ledger.request_checks.references import REPEAT
from nodes.ledger.store import kinds
from nodes.ledger.transactions import ContractCall
from nodes.ledger.values.codes import OK
from nodes.ledger.values.contract_records import DeployedContract


def read_contract(deployed: DeployedContract, source: Source) -> values.Contract:
    """A contract after the last block. Without the state, it has no tables, holds or debts."""
    contract = values.Contract(
        source.state_notes,
        id=deployed.id,
        code=deployed.code,
        settings=msgspec.json.decode(deployed.settings),
        tables=None,
        holds=None,
        debts=None,
        calls=tuple(_calls(deployed.id, source)),
    )
    if source.state is None:
        return contract
    contents = stored_contents(source.state, source.subjects).of(deployed.id)
    tables = {name: list(rows) for name, rows in contents.tables.items()}
    debts = tuple(debts_by_contract(source)[deployed.id])
    return replace(contract, tables=tables, holds=tuple(contents.holds), debts=debts)


def stored_contents(state: LedgerState, subjects: Subjects) -> ContentsIndex:
    """The tables, holds and debts of all contracts in a state."""
    index = ContentsIndex(state.genesis)
    for key, value in (
        *state.entries(kinds.CONTRACT_ROW).items(),
        *state.entries(kinds.HOLD).items(),
        *state.entries(kinds.OWED).items(),
    ):
        index.put(key, value, subjects)
    return index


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


def contract_screen(contract: values.Contract, source: Source, limit: int | None) -> Screen:
    """A contract's class and settings, then its calls, tables, holds and debts."""
    settings = ((name, str(value)) for name, value in contract.settings.items())
    sections = [facts([("code", contract.code), *settings])]
    sections.append(_calls_section(contract.calls, limit))
    contents = ContractContents(contract.tables or {}, contract.holds or (), contract.debts or ())
    sections += content_sections(contents, source.subjects.units, source.moment_text, limit)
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
