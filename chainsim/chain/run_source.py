"""Reads the blocks in a run's ``chain.sqlite``, as a ``BlockSource`` for verification.

All tables are read side by side in the order of their heights, so memory doesn't grow with the
chain. The file is untrusted: any cell may hold any value, and a wrong one raises ``Damage``.

The ``Origin`` holds the genesis and the signature scheme. The *extent* records the last height
(``tip``) and how many blocks and checkpoints were stored.
"""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import cache
from typing import Final

from chainsim.chain.comparison import block_difference, columns_of, row_difference
from chainsim.chain.database import Database, Unreadable
from chainsim.chain.origin import Origin, read_extent
from chainsim.chain.packing import CheckpointPacker, unpack_batch
from chainsim.chain.rows import balance_rows, block_rows
from chainsim.chain.schema import BLOCK_TABLES, Row
from chainsim.chain.source import Damage, Slot
from chainsim.chain.state import check_state
from consensus.declaring.lookup import declaration_of
from consensus.messages import Certificate, CertifiedState, Commit, CommitCertificate
from consensus.types import Digest
from nodes.block import Block, Header
from nodes.ledger.values.records import BalanceKey


class RunSource:
    """A ``BlockSource`` for an open database that has an origin."""

    def __init__(self, database: Database, origin: Origin) -> None:
        """Raises ``Damage``, and ``Unreadable`` for a chain that was stored with a gap."""
        self._database: Final = database
        self.origin = origin
        rules = origin.evidence_rules
        self.evidence_rules = None if rules is None else declaration_of(rules)
        self._extent: Final = read_extent(database)
        if self._extent.blocks != self._extent.tip:
            raise Unreadable(
                f"the run stored only {self._extent.blocks} of {self._extent.tip} blocks, because "
                "its honest validators skipped the others by fetching a state"
            )
        for table in ("batches", "checkpoints"):
            if not database.columns(table):
                raise Damage(None, f"the table {table} is missing")
        for table in (*BLOCK_TABLES, "balances"):
            if database.columns(table) != columns_of(table):
                raise Damage(None, f"the table {table} is missing or has other columns")
        self.height = self._extent.tip

    def slots(self) -> Iterator[Slot]:
        """Yields all that is stored for each height, then checks that no rows are left over."""
        # ``later_release`` is a hint for the user, set if a newer chainsim seems to have written
        # the genesis. Block 1 can't be verified against such a genesis.
        if self.height and (hint := self.origin.later_release):
            raise Damage(1, f"it doesn't follow from the stored genesis{hint}")
        # Table -> the columns to sort it by.
        orders = dict(BLOCK_TABLES, batches="height", checkpoints="height")
        cursors = {name: _Cursor(self._database, name, order) for name, order in orders.items()}
        genesis = self.origin.genesis
        packer = CheckpointPacker(genesis.hash, genesis.committee.members)
        height = checkpoints = 0
        while True:
            rows = {table: cursor.take(height + 1) for table, cursor in cursors.items()}
            if not any(rows.values()):
                break
            height += 1
            checkpoint: CertifiedState | None = None
            if rows["checkpoints"]:
                checkpoints += 1
                with _row_errors_as_damage(height, "checkpoints"):
                    [(_, packed)] = rows["checkpoints"]
                    checkpoint = packer.unpack(packed)
            yield Slot(height, _BlockRows(self.origin, height, rows), checkpoint)
        if height < self.height:
            raise Damage(height + 1, "it is missing")
        for cursor in cursors.values():
            cursor.require_end()
        if checkpoints != self._extent.checkpoints:
            stored = self._extent.checkpoints
            raise Damage(None, f"it has {checkpoints} checkpoints, but {stored} were stored")

    def compare_balances(
        self, opening: Mapping[BalanceKey, int], final: Mapping[BalanceKey, int]
    ) -> None:
        stored, expected = list(self._database.rows("balances")), balance_rows(opening, final)
        if difference := row_difference("balances", columns_of("balances"), stored, expected):
            raise Damage(None, f"after the last block, {difference}")

    def compare_state(self, root: Digest | None) -> None:
        try:
            check_state(self._database, root)
        except (ValueError, RecursionError) as error:
            raise Damage(None, f"the table state is wrong: {error}") from None


class _Cursor:
    """Hands out the rows of one table, height by height."""

    def __init__(self, database: Database, table: str, order: str) -> None:
        self._table: Final = table
        self._rows: Final = database.select(f"SELECT * FROM {table} ORDER BY {order}")
        self._next: Row | None = next(self._rows, None)
        self._stray: Row | None = None
        """A row whose height is invalid. It is reported only at the end, because an error about the
        block from which this row is missing is more helpful."""

    def take(self, height: int) -> list[Row]:
        """Returns the rows at ``height``. Heights must be asked for in ascending order."""
        taken = []
        while self._next is not None:
            row_height = self._next[0]
            if not isinstance(row_height, int) or row_height < height:
                self._stray = self._next
            elif row_height == height:
                taken.append(self._next)
            else:
                break
            self._next = next(self._rows, None)
        return taken

    def require_end(self) -> None:
        """Raises ``Damage`` if any row was skipped or is left over."""
        if row := self._stray or self._next:
            place = f"at height {row[0]!r:.24}, where the chain has no block"
            raise Damage(None, f"the table {self._table} has a row {place}")


@contextmanager
def _row_errors_as_damage(height: int, table: str) -> Iterator[None]:
    """Reports a wrong number of rows, or a cell that can't be converted, as damage."""
    try:
        yield
    except ValueError, TypeError, LookupError, OverflowError, RecursionError:
        raise Damage(height, f"its data in the table {table} is missing or malformed") from None


@cache
def _vote_class(type_name: str | None) -> type[Commit]:
    """Returns a subclass of ``Commit`` with the message type ``type_name``. The type is part of the
    signed bytes, so stored votes verify only under the name that their protocol used."""
    return type("StoredVote", (Commit,), {"TYPE": type_name})


class _BlockRows:
    """A ``StoredBlock`` that consists of the rows at one height."""

    def __init__(self, origin: Origin, height: int, rows: Mapping[str, list[Row]]) -> None:
        self._rows: Final = rows
        chain, unhex = origin.genesis.hash, bytes.fromhex
        with _row_errors_as_damage(height, "blocks"):
            [(_, hash_, parent, time_us, epoch, _, count, *roots, _)] = rows["blocks"]
            self.header = Header(height, unhex(parent), int(time_us), epoch, *map(unhex, roots))
            if self.header.hash.hex() != hash_:
                raise Damage(height, "its stored hash is not the hash of its header")
        if count != len(rows["transactions"]):
            listed = len(rows["transactions"])
            raise Damage(height, f"it states {count!r:.24} transactions, but lists {listed}")
        self.whole: Block | None = None
        with _row_errors_as_damage(height, "batches"):
            [(_, packed)] = rows["batches"]
            view, self.batch = unpack_batch(chain, packed)
        with _row_errors_as_damage(height, "votes"):
            vote = _vote_class(origin.vote_type)
            votes = tuple(
                vote(chain, epoch, str(sender), vote_view, height, unhex(digest), unhex(signature))
                for _, vote_view, sender, digest, signature in rows["votes"]
            )
        self.certificate: Certificate = CommitCertificate(
            epoch, view, height, self.header.batch_digest, votes
        )

    def compare(self, block: Block) -> None:
        if difference := block_difference(self._rows, block_rows(block)):
            raise Damage(self.header.height, difference)
