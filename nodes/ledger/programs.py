"""The code of the users' contracts, as the ledger sees it.

The package ``nodes.ledger.contracts`` runs the users' code, and only a chain with contracts imports
it. The ledger itself never imports that code: a stored chain may come from anybody, and its genesis
names modules. So it runs only a program that its host has put into ``PROGRAMS``.
"""

from typing import Any, Final, Protocol

from nodes.ledger.context import TxContext
from nodes.ledger.values.codes import E_STATE, Refused
from nodes.ledger.values.contract_records import DeployedContract, EndedHold


class Program(Protocol):
    """The code of a contract, with its settings."""

    def execute(self, ctx: TxContext, body: Any) -> None:
        """Run a ``ContractCall``, which a higher layer defines."""

    def judge_transfer(
        self, ctx: TxContext, giver: str | None, taker: str, series: str, amount: int
    ) -> None: ...
    def begin_day(self, ctx: TxContext) -> None: ...
    def tell_of(self, ctx: TxContext, ended: EndedHold) -> None: ...


PROGRAMS: Final[dict[DeployedContract, Program]] = {}
"""The contracts that ledgers in this process may run."""


class MissingContract(Exception):
    """A block needs a contract whose code was not loaded. The argument is its ``module:Class``."""


def program_of(ctx: TxContext, id_: str) -> Program:
    """The code of a contract. Refuses with E_STATE if the genesis has none of that name."""
    for deployed in ctx.genesis.contracts or ():
        if deployed.id == id_:
            if deployed not in PROGRAMS:
                raise MissingContract(deployed.code)
            return PROGRAMS[deployed]
    raise Refused(E_STATE, f"no contract {id_}")
