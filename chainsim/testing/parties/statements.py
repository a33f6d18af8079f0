"""Gives a simulated party the new lines of its account statement, page by page.

Each page ends with a cursor, ``chain:height:block hash:holder``, where the holder is a party or an
account. The service under test can store a cursor, and use it after its own restart. A cursor is
refused for another holder or on another branch of a fork, where it would skip or repeat lines.
"""

import re
from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple

from chainsim.chain.browse.deal_book import DealBook
from chainsim.chain.browse.statement_values import DealLine
from chainsim.support.text.hints import raise_unknown_attribute
from chainsim.support.text.subjects import Subjects
from chainsim.testing.errors import WrongUse
from chainsim.testing.stepping.stepper import Stepper
from nodes.block import Block
from nodes.ledger.succession import opening_balances

_DIGITS: Final = 16
"""The hexadecimal digits of a hash that a cursor keeps."""


class StatementPage(NamedTuple):
    """The new lines of a statement, and the cursor that the next call takes as ``after``."""

    lines: list[DealLine]
    cursor: str

    if not TYPE_CHECKING:  # type: ignore[misc]  # a type checker would accept every name
        __getattr__ = raise_unknown_attribute  # a named tuple can't inherit from ``GivesHints``


class StatementFeed:
    """Follows the longest honest chain of a cluster, and reads each block once."""

    def __init__(self, stepper: Stepper) -> None:
        self._stepper: Final = stepper
        self._genesis: Final = stepper.simulation.genesis
        self._openings: Final[dict[str, Counter[str]]] = defaultdict(Counter)
        """The balances at genesis, by account and asset, in minor units such as cents."""
        for (account, asset, _), minor in opening_balances(self._genesis).items():
            self._openings[account][asset] += minor
        self._reset()

    def _reset(self) -> None:
        self._book = DealBook(self._genesis, Subjects.of(self._genesis))
        self._hashes = [self._genesis.hash]
        """The hash of each block read so far, by height; the genesis has height 0."""

    def page(self, party: str, account: str | None, after: str | None) -> StatementPage:
        """The lines after the cursor ``after``, for one account or else for all of ``party``."""
        blocks = self._new_blocks()
        if blocks and blocks[0].header.parent != self._hashes[-1]:  # another branch is longer
            self._reset()
            blocks = self._new_blocks()
        for block in blocks:
            self._book.add_block(block)
            self._hashes.append(block.header.hash)
        holder, height = account or party, len(self._hashes) - 1
        cursor_height = 0 if after is None else self._height(after, holder)
        if after and cursor_height >= height:  # restarted validators may even be behind the cursor
            return StatementPage([], after)
        owners = self._book.subjects.owners
        accounts = [account] if account else [id_ for id_ in owners if owners[id_] == party]
        lines = self._book.lines({id_: self._openings[id_] for id_ in accounts}, cursor_height)
        return StatementPage(list(lines), self._cursor(height, holder))

    def _new_blocks(self) -> list[Block]:
        history, honest = self._stepper.history, self._stepper.simulation.context.honest
        chains = (history.ancestry(node, len(self._hashes) - 1) for node in sorted(honest))
        return max(chains, key=len)

    def _cursor(self, height: int, holder: str) -> str:
        chain, block = (self._hashes[index].hex()[:_DIGITS] for index in (0, height))
        return f"{chain}:{height}:{block}:{holder}"

    def _height(self, cursor: object, holder: str) -> int:
        """The height in a cursor. Raises ``WrongUse`` for another chain, holder or branch."""
        chain = self._genesis.hash.hex()[:_DIGITS]
        parts = re.fullmatch(f"{chain}:([0-9]{{1,18}}):[0-9a-f]{{{_DIGITS}}}:(.+)", str(cursor))
        if not parts:
            raise WrongUse(
                f"{cursor!r} is no cursor of this chain: pass the one that statement() returned, "
                "or None for all lines"
            )
        if parts[2] != holder:
            raise WrongUse(f"this is the cursor of {parts[2]}; keep a separate one for {holder}")
        height = int(parts[1])
        if height < len(self._hashes) and cursor != self._cursor(height, holder):
            raise WrongUse(
                f"the cursor follows another block {height} than this ledger has, so it is from "
                "another run or branch of a fork; read all lines again with after=None"
            )
        return height
