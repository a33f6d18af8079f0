"""The parties, assets and rows on a bench, from which the search draws its moves.

Each move has a *focus*: one row of a table, from which it is likely to take its key, its sender and
its amounts together. Values that are drawn apart would rarely fit each other.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Final, NamedTuple

from chainsim.explore.calls.bench import Bench
from chainsim.explore.calls.clues import Clues, constants_of
from chainsim.explore.calls.moves import Call
from nodes.ledger.contracts.money import Money, money_of
from nodes.ledger.contracts.reading import PartyId
from nodes.ledger.store import kinds
from nodes.ledger.values.records import MINISTRY
from nodes.ledger.values.row_keys import key_of, row_json

MAX_HOLDERS: Final = 6
"""The number of parties that take part only because they have assets. With many more, two calls
would rarely concern the same party."""
BYSTANDERS: Final = 2
"""The number of further parties, which try what only others should be allowed to do."""
MAX_CACHED_ROWS: Final = 20_000


class RowClues(NamedTuple):
    """The values in a row's key, and those in its key and its fields together."""

    key: Clues
    all: Clues


NO_ROW: Final = RowClues(Clues(), Clues())


class Scene:
    """The facts about one start. They don't change during a search."""

    def __init__(self, bench: Bench, examples: Sequence[Call]) -> None:
        ledger, state = bench.ledger, bench.state()
        self.bench: Final = bench
        self.examples: Final = examples
        self.parties: Final = {party.id: party for party in ledger.values(kinds.PARTY)}
        self.series: Final = {series.id: series for series in ledger.values(kinds.SERIES)}
        self.accounts: Final = {id_: list(state.accounts_of(id_)) for id_ in self.parties}
        self.governed: Final = [id_ for id_, series in self.series.items() if series.contract]
        self._rows: Final[dict[tuple[kinds.Key, str], RowClues]] = {}

        self.constants: Final = Clues()
        """The values of settings and code, and the arguments of the scenario's own calls."""
        for program in bench.programs.values():
            for value in constants_of(program):
                self.constants.add(value, self.parties)
        issuers = [state.owner_of(self.series[id_].issuer_account).id for id_ in self.governed]
        named = [*self.constants[PartyId], *issuers]
        in_rows = [id_ for row in bench.rows.items() for id_ in self.row(*row).all[PartyId]]
        for call in examples:
            self.constants.add([call.by, *call.arguments.values()], self.parties)
        self.constants.drop_repetitions()

        holdings = sorted((account, asset) for account, asset, _ in ledger.holdings())
        holders = [state.owner_of(account).id for account, _ in holdings]
        self.actors: Final = self._actors([*named, *self.constants[PartyId]], [*in_rows, *holders])
        """The parties that usually call, and that arguments usually name."""
        self.bystanders: Final = self._bystanders()
        self.senders: Final = [
            id_ for id_ in (*self.actors, *self.bystanders) if self.can_sign(id_)
        ]
        involved = {*named, *in_rows}
        self.strangers: Final = [
            id_ for id_ in self.senders if id_ not in involved and self.accounts[id_]
        ]
        """The senders that no setting or row names."""

        self.minor_units: Final = {
            asset: money_of(state, 1, asset) for asset in (*ledger.genesis.currencies, *self.series)
        }
        held = [asset for account, asset in holdings if state.owner_of(account).id in self.actors]
        stated = [*self.constants[str], *(money.asset for money in self.constants[Money])]
        assets = {*held, *self.governed, *stated} & self.minor_units.keys()
        self.assets: Final = sorted(assets) or [ledger.genesis.currency]
        """The assets that actors have, or that the contracts name."""

    def _actors(self, named: Sequence[str], holders: Sequence[str]) -> list[str]:
        # The ministry has cash in most scenarios, but can do little with it alone.
        counts = Counter(id_ for id_ in holders if self.parties[id_].role != MINISTRY)
        frequent = [id_ for id_, _ in counts.most_common() if id_ not in named]
        return list(dict.fromkeys([*named, *frequent[:MAX_HOLDERS]]))

    def _bystanders(self) -> list[str]:
        others = [id_ for id_ in self.parties if id_ not in self.actors and self.can_sign(id_)]
        others.sort(key=lambda id_: (not self.accounts[id_], self.parties[id_].role != "investor"))
        return others[:BYSTANDERS]

    def can_sign(self, party: str) -> bool:
        return not self.parties[party].contract

    def row(self, key: kinds.Key, entry: str) -> RowClues:
        """The clues in the state's entry for a row."""
        if (clues := self._rows.get((key, entry))) is None:
            if len(self._rows) >= MAX_CACHED_ROWS:
                self._rows.clear()
            _, contract, table, key_text = key
            row_format = getattr(self.bench.programs[contract].kind, table).format
            clues = self._rows[key, entry] = RowClues(Clues(), Clues())
            row_key = key_of(key_text, entry)
            clues.key.add(row_key, self.parties)
            clues.all.add(row_key, self.parties)
            clues.all.add(row_format.decode(row_json(entry)), self.parties)
        return clues

    def step_of(self, asset: str) -> int:
        """The least amount of an asset that the ledger moves, in minor units."""
        return self.series[asset].denomination if asset in self.series else 1

    def money(self, minor: int, asset: str) -> Money:
        return self.minor_units[asset] * minor

    def free(self, party: str, asset: str) -> int:
        """The largest free balance among a party's accounts, in minor units."""
        balances = (self.bench.ledger.balance(id_, asset) for id_ in self.accounts[party])
        return max(balances, default=0)
