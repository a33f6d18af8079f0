"""``Chain``, the public class for looking things up in a stored chain.

The terminal, the Python API and the HTML report all use it. Each method resolves a name, and
returns a typed value that can print itself as tables (a ``Screen``). A transaction's *life* is its
timeline, from when it was sent until it was final. ``GivesHints`` suggests the nearest name for a
mistyped attribute.
"""

from collections.abc import Iterable
from functools import cached_property
from itertools import filterfalse
from typing import Final

from msgspec.structs import replace

from chainsim.chain.browse import values
from chainsim.chain.browse.as_of import When, source_as_of
from chainsim.chain.browse.blocks import BlockReader
from chainsim.chain.browse.entries import Entries
from chainsim.chain.browse.layout import Screen
from chainsim.chain.browse.life import Lives
from chainsim.chain.browse.programme import Programme, stored_programme
from chainsim.chain.browse.programme_history import history_in
from chainsim.chain.browse.screens import screen_of
from chainsim.chain.browse.search import Found, NotFound, Search
from chainsim.chain.browse.source import Source
from chainsim.support.text.hints import GivesHints

_OF_ANY_BLOCK: Final = (
    values.Account,
    values.Asset,
    values.Contract,
    Programme,
    values.Balances,
    values.Matches,
)
"""The values that follow from the blocks and the state. The others also draw on the trace, the
summary or the requests that are in no block, which describe the whole run."""


class Chain(GivesHints):
    """A stored chain. Its methods raise ``Refused`` for an unknown name or an unreadable file."""

    def __init__(self, source: Source, owner: object = None, *, for_screens: bool = False) -> None:
        """``owner`` is kept alive, because an unsaved run deletes its folder when it is freed.
        ``for_screens`` leaves out the ``lines`` of statements, which no screen shows."""
        self._owner: Final = owner
        self._source: Final = source
        self._entries: Final = Entries(source)
        self._blocks: Final = BlockReader(self._entries)
        self._lives: Final = Lives(self._entries, self._blocks)
        self._search: Final = Search(self._entries, self._blocks, for_screens=for_screens)

    def at(self, when: When) -> Chain:
        """The chain as of a block, a time or the end of a date, as with ``show --at``."""
        with self._source.reading():
            return Chain(source_as_of(self._source, when), self._owner)

    @cached_property
    def blocks(self) -> values.Blocks:
        """All blocks, with the changes of leader between them."""
        return self._printable(self._one("", "block", values.Blocks))

    def block(self, name: int | str) -> values.Block:
        """The block with this height, or whose hash begins like this."""
        return self._printable(self._one(str(name), "block", values.Block))

    def transaction(self, name: str) -> values.Transaction:
        """A transaction with its life, by ``SENDER#NUMBER``, hash prefix or reference."""
        return self.transactions([name])[0]

    def transactions(self, names: Iterable[str]) -> list[values.Transaction]:
        """Like ``transaction`` for many names, but reads the trace only once."""
        return self._with_lives(
            [self._one(name, "transaction", values.ShownEntry) for name in names]
        )

    def account(self, name: str) -> values.Account:
        """The statements of an account, or of a party given by its id or its full name."""
        return self._printable(self._one(name, "account", values.Account))

    def holders(self, asset: str) -> values.Asset:
        """The terms, the supply and the holders of a currency or a series."""
        return self._printable(self._one(asset, "asset", values.Asset))

    def contract(self, name: str) -> values.Contract:
        """The tables, holds and debts of one of your contracts. It runs none of its code."""
        return self._printable(self._one(name, "contract", values.Contract))

    def programme(self) -> Programme:
        """The cap's use, each token's value, holders and turnover, licences and custody."""
        source = self._source
        with source.reading():
            if source.state is None:
                raise NotFound(
                    " ".join((f"{source.name} shows no programme.", *source.state_notes))
                )
            by_day = history_in(source)
            return self._printable(
                stored_programme(source.database, source.state, source.notes, by_day, source.trades)
            )

    def find(self, name: int | str = "") -> values.Shown:
        """Whatever ``chainsim show FOLDER NAME`` shows for a name.

        - ``3``, ``last``, or the first four or more digits of a hash: a block. ``0`` has the
          opening balances, ``10-20`` is a range, and an empty name lists all blocks.
        - ``bank-a#3``, ``bank-a:3``, or the start of a hash: a transaction, by its sender's request
          number or its hash.
        - ``9.1``: the receipt at position 1 of block 9, such as an action of the ledger itself.
        - A reference, or the id of a payment, trade, auction or offer: its transactions.
        - An account, or a party's id or full name: its statements, the market value of its tokens,
          and a firm's custody.
        - An asset's id, name or ISIN: its terms in force, its rules and limits for holders, its
          supply, price and holders.
        - A contract's name: its tables, holds and debts.
        - ``programme``: the cap, all tokens with their values and gains, the licences and custody.
        - ``transactions``, ``payments``, ``trades``, ``bids``, a type, an outcome or an error code:
          these transactions. ``unsettled`` has those that are not settled, accepted or repeated.
        - ``slowest`` or ``delayed``: up to 1,000 transactions, by their wait for a result plus
          their time in the ledger's queue. Unlike finality, this includes clients' downtime.
        - ``accounts``, ``parties`` or ``assets``: all of them.
        """
        with self._source.reading():
            found, other_meanings = self._search.find(str(name))
        if isinstance(found, values.ShownEntry):
            [found] = self._with_lives([found])
        if other_meanings:
            names = " or ".join(f'"{other}"' for other in other_meanings)
            found = replace(
                found, notes=(*found.notes, f"This name is ambiguous; also see {names}.")
            )
        return self._printable(found)

    def _one[F: Found](self, name: str, kind: str, expected: type[F]) -> F:
        """Resolves a name to exactly one value of the ``expected`` type, or raises ``NotFound``."""
        with self._source.reading():
            found, _ = self._search.find(name, kind)
        if not isinstance(found, expected):
            raise NotFound(f"{name!r} is not a single {kind}; find({name!r}) shows what it is")
        return found

    def _with_lives(self, entries: list[values.ShownEntry]) -> list[values.Transaction]:
        transactions = []
        with self._source.reading():
            for transaction in self._lives.transactions(entries):
                # Only a part of the trace is read for a life. If a view began before that part, a
                # validator's late entry would look like a new view, so such events are dropped.
                life = tuple(filterfalse(self._blocks.is_late_entry, transaction.life))
                transactions.append(self._printable(replace(transaction, life=life)))
        return transactions

    def _printable[S: values.Shown](self, value: S) -> S:
        """Attaches the function with which a value prints itself, and returns the value."""
        if self._source.as_of and not isinstance(value, _OF_ANY_BLOCK):
            raise NotFound(
                "only a party, an account, an asset or the programme can be shown as of a block or "
                "a time; name one, or look blocks and transactions up in the whole chain"
            )
        value.draw_with(self._screen)
        return value

    def _screen(self, value: values.Shown, limit: int | None) -> Screen:
        with self._source.reading():
            return screen_of(value, self._entries, self._blocks, limit)

    def _overview(self) -> values.Shown:
        return self.programme() if self._source.as_of else self.blocks

    def __repr__(self) -> str:
        return repr(self._overview())

    def _repr_html_(self) -> str:
        return self._overview()._repr_html_()
