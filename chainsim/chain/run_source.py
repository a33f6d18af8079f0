"""Reads the blocks in a run's ``chain.sqlite``, as a ``BlockSource`` for verification.

All tables are read side by side in the order of their heights, so memory doesn't grow with the
chain. The file is untrusted: any cell may hold any value, and a wrong one raises ``Damage``.

The ``Origin`` holds the genesis and the signature scheme. The *extent* records the last height
(``tip``) and how many blocks and checkpoints were stored. Releases before 0.12.0 stored neither of
these in the database, nor the signed batches. For their files, ``_extent`` is None.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cache
from typing import Final

import msgspec

from chainsim.chain.comparison import block_difference, columns_of, row_difference
from chainsim.chain.database import Database, Unreadable
from chainsim.chain.origin import Origin, read_extent
from chainsim.chain.packing import CheckpointPacker, unpack_batch
from chainsim.chain.rows import balance_rows, block_rows, may_lack_results
from chainsim.chain.schema import BLOCK_TABLES, Row
from chainsim.chain.source import Damage, Slot
from chainsim.chain.state import check_state
from consensus.declaring.lookup import declaration_of
from consensus.messages import Batch, Certificate, CertifiedState, Commit, CommitCertificate
from consensus.types import Digest
from nodes.block import Block, Header
from nodes.ledger.request_checks.references import REPEAT
from nodes.ledger.values.codes import E_DUP, OK
from nodes.ledger.values.receipts import SYSTEM_INDEX, Posting, Receipt
from nodes.ledger.values.records import BalanceKey
from nodes.ledger.versions import RULES_V8

_MINTED: Final = msgspec.json.Decoder(tuple[tuple[str, int], ...])
"""Decodes a receipt's column ``minted``: pairs of an asset and the amount created."""
_DATA: Final = msgspec.json.Decoder(dict[str, str])


class RunSource:
    """A ``BlockSource`` for an open database, of this or any earlier release."""

    def __init__(self, database: Database, origin: Origin) -> None:
        """Raises ``Damage``, and ``Unreadable`` for a chain that was stored with a gap."""
        self._database: Final = database
        self.origin = origin
        rules = origin.evidence_rules
        self.evidence_rules = None if rules is None else declaration_of(rules)
        self._extent: Final = read_extent(database) if database.columns("origin") else None
        if self._extent is not None and self._extent.blocks != self._extent.tip:
            raise Unreadable(
                f"the run stored only {self._extent.blocks} of {self._extent.tip} blocks, because "
                "its honest validators skipped the others by fetching a state"
            )
        if self._extent is None:
            _require_early_rules(origin.genesis.rules_version)
        else:
            for table in ("batches", "checkpoints"):
                if not database.columns(table):
                    raise Damage(None, f"the table {table} is missing")
        for table in (*BLOCK_TABLES, "balances"):
            if database.columns(table) != columns_of(table):
                raise Damage(None, f"the table {table} is missing or has other columns")
        [(count,)] = database.select("SELECT count(*) FROM blocks")
        self.height: int = count if self._extent is None else self._extent.tip

    def slots(self) -> Iterator[Slot]:
        """Yields all that is stored for each height, then checks that no rows are left over."""
        # ``later_release`` is a hint for the user, set if a newer chainsim seems to have written
        # the genesis. Block 1 can't be verified against such a genesis.
        if self.height and (hint := self.origin.later_release):
            raise Damage(1, f"it doesn't follow from the stored genesis{hint}")
        orders = dict(BLOCK_TABLES)  # table -> the columns to sort it by
        if self._extent is not None:
            orders.update(batches="height", checkpoints="height")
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
            if rows.get("checkpoints"):
                checkpoints += 1
                with _row_errors_as_damage(height, "checkpoints"):
                    [(_, packed)] = rows["checkpoints"]
                    checkpoint = packer.unpack(packed)
            yield Slot(height, _BlockRows(self.origin, height, rows), checkpoint)
        if height < self.height:
            raise Damage(height + 1, "it is missing")
        for cursor in cursors.values():
            cursor.require_end()
        if self._extent is not None and checkpoints != self._extent.checkpoints:
            stored = self._extent.checkpoints
            raise Damage(None, f"it has {checkpoints} checkpoints, but {stored} were stored")

    def compare_balances(
        self, opening: Mapping[BalanceKey, int], final: Mapping[BalanceKey, int]
    ) -> None:
        stored, expected = list(self._database.rows("balances")), balance_rows(opening, final)
        if self._extent is None:  # early releases omit emptied accounts
            stored = [row for row in stored if row[-1] != 0]
            expected = [row for row in expected if row[-1] != 0]
        if difference := row_difference("balances", columns_of("balances"), stored, expected):
            raise Damage(None, f"after the last block, {difference}")

    def compare_state(self, root: Digest | None) -> None:
        try:
            check_state(self._database, root)
        except (ValueError, RecursionError) as error:
            raise Damage(None, f"the table state is wrong: {error}") from None


def _require_early_rules(version: int) -> None:
    """Raises ``Damage`` if the ledger's rules are from release 0.12.0 (``RULES_V8``) or later.

    This is called for files without signed batches, which are verified less strictly. A forger
    could delete tables to make a new file look old, but can't alter the rules' version, which is
    hashed into the chain.
    """
    if version >= RULES_V8:
        raise Damage(
            None,
            f"the table origin is missing, but a chain with rules of version {version} must have "
            "the tables origin, batches and checkpoints",
        )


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
    except (ValueError, TypeError, LookupError, OverflowError, RecursionError):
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
            [(_, hash_, parent, time_us, epoch, view, count, *roots, reply_root)] = rows["blocks"]
            self.header = Header(height, unhex(parent), int(time_us), epoch, *map(unhex, roots))
            self._reply_root: Final = unhex(reply_root)
            if self.header.hash.hex() != hash_:
                raise Damage(height, "its stored hash is not the hash of its header")
        if count != len(rows["transactions"]):
            listed = len(rows["transactions"])
            raise Damage(height, f"it states {count!r:.24} transactions, but lists {listed}")
        self.batch: Batch | None = None
        if "batches" in rows:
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

    def request_digests(self) -> Sequence[Digest]:
        with _row_errors_as_damage(self.header.height, "transactions"):
            return [bytes.fromhex(row[2]) for row in self._rows["transactions"]]

    def receipts(self) -> Sequence[Receipt]:
        height, rows = self.header.height, self._rows["receipts"]
        postings: dict[int, list[Posting]] = {position: [] for position in range(len(rows))}
        with _row_errors_as_damage(height, "postings"):
            for _, position, *cells in self._rows["postings"]:
                postings[position].append(
                    Posting(*msgspec.convert(cells, tuple[str, str, str, int]))
                )
        with _row_errors_as_damage(height, "receipts"):
            return [self._receipt_from_row(row, tuple(postings[row[1]])) for row in rows]

    def _receipt_from_row(self, row: Row, postings: tuple[Posting, ...]) -> Receipt:
        height, position, sender, number, type_name, code, detail, minted, data = row
        index, transactions = SYSTEM_INDEX, self._rows["transactions"]
        # The receipts after those of the transactions are the ledger's own (system receipts).
        if position < len(transactions):
            index = position
            _, tx_position, _, *named, _, _ = transactions[position]  # sender, number and type
            if (tx_position, *named) != (position, sender, number, type_name):
                raise Damage(height, f"the transaction at position {position} has another receipt")
        receipt = Receipt(
            height=height,
            index=index,
            client=sender,
            number=int(number),
            type=type_name,
            code=E_DUP if code == REPEAT else code,  # the table shows some duplicates as REPEAT
            detail=detail,
            minted=_MINTED.decode(minted),
            postings=postings,
            data=tuple(_DATA.decode(data).items()),
        )
        _ = receipt.digest  # raises here for a number that is too large to be hashed
        # A file without batches must not upgrade to newer rules in mid-chain either.
        if self.batch is None and (type_name, code) == ("RULES_UPGRADE", OK):
            _require_early_rules(int(dict(receipt.data).get("version", 0)))
        return receipt

    def has_exact_receipts(self) -> bool:
        return not any(map(may_lack_results, self.receipts()))

    def as_block(self) -> Block | None:
        if self.batch is None:
            return None
        receipts, count = tuple(self.receipts()), len(self.batch.requests)
        of_requests, system = receipts[:count], receipts[count:]
        return Block(
            self.header, self.batch, of_requests, self._reply_root, self.certificate, system
        )

    def compare(self, block: Block) -> None:
        if difference := block_difference(self._rows, block_rows(block)):
            raise Damage(self.header.height, difference)
