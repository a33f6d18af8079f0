"""Reads the tables and figures of a user's contract, with the types that its class declares.

That takes the contract's code. ``chainsim.chain.browse.contracts`` reads plain JSON without it.
"""

from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

from chainsim.api.chains import code_doubts
from chainsim.chain.database import open_database
from chainsim.chain.origin import read_origin
from chainsim.chain.state import NoState, last_block_us, read_state
from chainsim.results.storage import run_folder
from chainsim.results.values.summary import RunSummary
from chainsim.support.exit_codes import Refused
from chainsim.support.text.foreign import sanitise_line
from chainsim.support.text.hints import raise_unknown_attribute
from consensus.support.decimals import standard_context
from nodes.ledger.context import TxContext
from nodes.ledger.contracts.program import ContractProgram, marked_methods
from nodes.ledger.contracts.tables import Table
from nodes.ledger.genesis import Genesis
from nodes.ledger.programs import PROGRAMS
from scenarios.errors import quoted, typo_hint


class ContractView:
    """A contract's tables and figures as attributes: ``shop.orders`` is a dict of that table's rows
    in the order of their keys, and ``shop.turnover`` is what that ``@figure`` returns.

    Each access reads the ledger again, so a view follows its cluster. The rows are copies.
    """

    __slots__ = ("_figures", "_program", "_state", "_tables")

    def __init__(self, program: ContractProgram, state: Callable[[], TxContext]) -> None:
        kind = program.kind
        self._program: Final = program
        self._state: Final = state
        self._tables: Final = [n for n in dir(kind) if isinstance(getattr(kind, n), Table)]
        self._figures: Final = list(marked_methods(kind, "figure"))

    def __getattr__(self, name: str) -> Any:
        __tracebackhide__ = True
        if name in self.__slots__:  # ``copy`` asks an object whose slots are still empty.
            raise AttributeError(name)
        with standard_context():
            if name in self._tables:
                return dict(getattr(self._program.instance(self._state()), name).items())
            if name in self._figures:
                return self._program.ask(self._state(), name)
        groups = {"tables": self._tables, "figures": self._figures}
        return raise_unknown_attribute(self, name, groups)

    def __dir__(self) -> list[str]:
        return [*self._tables, *self._figures]

    def __repr__(self) -> str:
        return f"<contract {self._program.id}, with {', '.join(dir(self)) or 'nothing to read'}>"


def program_named(genesis: Genesis, name: str) -> ContractProgram:
    """The code of one of a chain's contracts. Raises ``Refused`` for an unknown name, and if this
    process hasn't loaded that code."""
    contracts = {deployed.id: deployed for deployed in genesis.contracts or ()}
    if name not in contracts:
        hint = typo_hint(str(name), list(contracts)) or f"; known: {', '.join(contracts) or 'none'}"
        raise Refused(sanitise_line(f"there is no contract {quoted(str(name))}{hint}"))
    program = PROGRAMS.get(contracts[name])
    if not isinstance(program, ContractProgram):
        trust = f"if you trust it, pass trusted_code={contracts[name].code!r} to open_run"
        raise Refused(sanitise_line(f"reading {name} needs its code; {trust}. {_untyped(name)}"))
    return program


def final_contract(folder: Path, name: str, stored: RunSummary | None) -> ContractView:
    """A contract after the last block of the run in ``folder``. If the run was ``stored`` earlier,
    the code must still be the one that this summary records. Raises ``Refused``."""
    with open_database(folder / run_folder.CHAIN) as database:
        try:
            state = read_state(database, read_origin(database))
        except (NoState, ValueError) as reason:
            raise Refused(f"the ledger's state is unknown, because {reason}") from None
        time_us = last_block_us(database)
    program = program_named(state.genesis, name)
    if stored and (doubts := code_doubts(stored, state.genesis)):
        raise Refused(sanitise_line(f"{doubts}, so it may misread this run. {_untyped(name)}"))
    reader = state.reader(time_us)
    return ContractView(program, lambda: reader)


def _untyped(name: str) -> str:
    return f"chain.contract({name!r}) shows the tables without any code"
