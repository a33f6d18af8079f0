"""Reads the issued tokens and their holders from a running ledger, for the dashboard's tables.

The *programme* is the list of all *series*: the bonds and commodity tokens on the ledger. Each has
a class, such as "commodity". A vault's *statements* report the stock that backs a commodity token.
The values are the same as in ``chainsim show``.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from chainsim.chain.browse.deal_prices import DealPrices
from chainsim.chain.browse.programme import Token, asset_class_of, programme_of
from chainsim.chain.browse.reserves import LastStatements, last_statements
from chainsim.chain.browse.trades import TradeLog
from chainsim.chain.state import LedgerState
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.dashboard.model.market.prices import PriceBoard
from chainsim.results.figures.money.shortfalls import StockStatement, stock_statements_in
from chainsim.results.values.fork import Fork
from nodes.block import Block
from nodes.ledger.execution import Ledger
from nodes.ledger.store import kinds
from scenarios.plan.context import stated_prices

if TYPE_CHECKING:
    from chainsim.chain.browse.contract_contents import ContentsIndex
    from chainsim.dashboard.model.state_mirror import StateMirror

MAX_SERIES: Final = 5
"""The table has a row for each series up to this many series, and a row for each class beyond."""


class Register:
    """The programme after one block, and the holdings of each party."""

    def __init__(
        self,
        state: LedgerState,
        statements: LastStatements,
        trades: TradeLog,
        contents: ContentsIndex | None,
    ) -> None:
        self.contents: Final = contents
        """The tables, holds and debts of the chain's contracts, if it has any."""
        self.programme: Final = programme_of(state, statements=statements, trades=trades)
        self.trades: Final = trades
        self.series: Final = {series.id: series for series in state.entries(kinds.SERIES).values()}
        self.parties: Final = {party.id: party for party in state.entries(kinds.PARTY).values()}
        self.holdings: Final[dict[str, Counter[str]]] = {id_: Counter() for id_ in self.parties}
        """The minor units in all of a party's accounts, by party and asset."""
        accounts = state.entries(kinds.ACCOUNT)
        for (_, account, asset), balance in state.entries(kinds.BALANCE).items():
            self.holdings[accounts[kinds.ACCOUNT, account].owner][asset] += balance.total
        self.cash_accounts: Final = {
            account.id: account.cash_account
            for account in state.genesis.accounts
            if account.cash_account
        }
        self.groups: Final[dict[str, list[Token]]] = {}
        """The tokens of each row of the table, by their id or class. A class has the place of its
        first token in the programme."""
        is_by_class = len(self.series) > MAX_SERIES
        for token in self.programme.tokens_in_order:
            name = asset_class_of(self.series[token.id]) if is_by_class else token.id
            self.groups.setdefault(name, []).append(token)

    def can_add(self, tokens: list[Token]) -> bool:
        """Whether the tokens' quantities can be added up: they have the same unit and commodity."""
        return len({(token.unit, self.series[token.id].metal) for token in tokens}) == 1

    def held(self, party: str, tokens: list[Token]) -> list[int]:
        """A party's balance of each of ``tokens``, leaving out those that it has no entry for."""
        holdings = self.holdings[party]
        return [holdings[token.id] for token in tokens if token.id in holdings]


class RegisterReader:
    """Keeps a ``Register`` up to date with the ledger of the most advanced honest validator. After
    a fork, it follows the branch on which the run's figures are measured."""

    def __init__(self) -> None:
        self._register: Register | None = None
        self._source: object = None
        """Identifies the chain behind the register: (count of the run's restarts, its branch)."""
        self._trades: TradeLog
        """The trades up to the register's block."""
        self._statements: dict[str, StockStatement] = {}
        """The last statement about each series, up to the register's block."""
        self._board: PriceBoard | None = None
        self._mirror: StateMirror | None = None

    def prices(self, run: LiveRun, fork: Fork | None) -> PriceBoard:
        """The prices after the register's block. They are followed only while they are shown."""
        height = self.for_frame(run, fork).programme.height
        if self._board is None:
            held = (asset for _, asset, _ in run.model.info.opening)
            self._board = PriceBoard(run.simulation.genesis, stated_prices(run.scenario), held)
        self._board.read(_blocks(run, self._board.height + 1, height))
        return self._board

    def for_frame(self, run: LiveRun, fork: Fork | None) -> Register:
        """The register after the newest block."""
        ledger = run.ledger(without=fork.left_out if fork else ())
        source = run.executions, fork.measured if fork else ()
        if self._register and self._source == source:
            # The best ledger can be lower than before, if the leading validators have crashed.
            # Their blocks are still final, so keep the register.
            is_newer = ledger is not None and ledger.height > self._register.programme.height
            if not is_newer:
                return self._register
        ledger = ledger or Ledger(run.simulation.genesis)
        first = 1
        is_first_read = self._source != source
        if self._register and not is_first_read:
            first = self._register.programme.height + 1
        else:  # The run was rewound, or follows another branch.
            self._statements.clear()
            self._trades = TradeLog(DealPrices(ledger.genesis))
            self._board = None
        new_blocks = _blocks(run, first, ledger.height)
        self._statements |= last_statements(stock_statements_in(new_blocks))
        state, contents = self._read_state(run, ledger)
        self._trades.add_blocks(new_blocks, state)
        if is_first_read and state.genesis.predecessor:
            self._trades.count_unlisted(state)
        self._register = Register(state, self._statements, self._trades, contents)
        self._source = source
        return self._register

    def _read_state(self, run: LiveRun, ledger: Ledger) -> tuple[LedgerState, ContentsIndex | None]:
        # The state keeps every trade, so copying it would get ever slower.
        if not (ledger.genesis.contracts or self._trades.trades):
            return LedgerState.of(ledger), None
        # A run without contracts or trades must not pay for this import.
        from chainsim.dashboard.model.state_mirror import StateMirror

        self._mirror = self._mirror or StateMirror(ledger.genesis)
        state = self._mirror.follow(ledger, run.model.subjects)
        return state, self._mirror.contents if ledger.genesis.contracts else None


def _blocks(run: LiveRun, first: int, last: int) -> list[Block]:
    """The blocks of these heights, on the branch on which the run is measured."""
    chain = run.simulation.measurement.forks.tree.chain
    return list(filter(None, map(chain.at, range(first, last + 1))))
