"""The ledger: the replicated state machine that executes the blocks which consensus has ordered.

Every validator has its own ``Ledger``, and all must reach the same bytes. So a block's outcome
depends only on the block and the state before it, never on a local clock or on chance.

A block first expires overdue trades, then executes its requests in order, then settles queued
payments, and finally applies changes of the validator set. Each request leaves a *receipt* with its
result code and its *postings* (changes of balances). The ledger's own actions leave *system
receipts*. ``request_execution`` executes a single request.

Besides the state, the ledger keeps the *reply table*: each party's recently used request numbers
(its *window*) with their results, so that a retransmitted payment is not paid twice. Both are hash
trees, and validators compare their *roots*. "Rule N" refers to the numbered rules of PBFT.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from consensus.crypto import Verifier
from consensus.declaration import Declaration
from consensus.declaring.lookup import DEFAULT, declaration_of
from consensus.messages import Batch
from consensus.types import Digest
from nodes import merkle
from nodes.ledger.audit import audit_state
from nodes.ledger.context import BlockScope, TxContext
from nodes.ledger.conventions.closed_days import ClosedDays
from nodes.ledger.genesis import Genesis
from nodes.ledger.governance import validators
from nodes.ledger.memo import Execution, Memo
from nodes.ledger.plain_payments import PlainPayment, PlainPayments
from nodes.ledger.request_checks.unknown_rules import UnknownRules, check_rules_known
from nodes.ledger.request_execution import execute
from nodes.ledger.settlement import dvp, queue_cycle
from nodes.ledger.store import kinds
from nodes.ledger.store.kinds import Key, Kind, Parts, ReadKey, Value, decode_entry
from nodes.ledger.store.state import State, closed_days, of_kind
from nodes.ledger.succession import first_state
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import (
    DVP_EXPIRE,
    EPOCH_END,
    SYSTEM_INDEX,
    VALIDATOR_REMOVAL,
    BlockOutcome,
    Receipt,
)
from nodes.ledger.values.records import NO_BALANCE, PARTITIONS, Balance, Configuration
from nodes.ledger.values.replies import ReplyTable
from nodes.ledger.versions import RULES_V1
from nodes.state_tree import Proof, StateTree


class Ledger:
    """One validator's copy of the bond ledger: executes blocks and holds the resulting state."""

    def __init__(
        self,
        genesis: Genesis,
        memo: Memo | None = None,
        verifier: Verifier | None = None,
        protocol: Declaration | None = None,
        *,
        is_deployed: bool = False,
        has_roots: bool = True,
    ) -> None:
        """Start at height 0. Raises ``ValueError`` if ``genesis.problems()`` isn't empty.

        ``memo`` shares block results among ledgers of one genesis. ``verifier`` checks the
        signatures in EVIDENCE, which is refused without one. ``protocol`` defines valid evidence
        and defaults to PBFT. If the ledger ``is_deployed``, other nodes may run a later release, so
        a valid upgrade to unknown rules raises ``UnknownRules``; otherwise it is malformed. Unless
        it ``has_roots``, it hashes nothing: that is faster, but allows no memo, proof or snapshot.
        """
        self.genesis: Final = genesis
        self.height = 0
        self.last_changes: Mapping[Key, object] = {}
        """The entries that the last executed block wrote, with None for those that it deleted."""
        self._is_deployed: Final = is_deployed
        self._has_roots: Final = has_roots
        self._memo = memo
        self._verifier: Final = verifier
        self._protocol: Final = protocol or declaration_of(DEFAULT)
        # The first state is cached and shared by all ledgers of the process, so each needs a copy.
        self._state: Final[State] = first_state(genesis).copy()
        self._replies: Final = ReplyTable(genesis.policies.request_window)

    def execute_block(self, height: int, parent_time_us: int, batch: Batch) -> BlockOutcome:
        """Execute ``batch`` as block ``height`` (the next one) and adopt the new state."""
        # Skipping or repeating a block would silently part this ledger from all others.
        assert height == self.height + 1, f"block {height} after {self.height}"
        memo = self._memo
        if memo is None:
            execution = self._execution(height, parent_time_us, batch)
        else:
            # Simulated validators execute the same blocks, so one computes the result for all. The
            # key has both roots, so a ledger that has diverged never gets a healthy ledger's
            # result.
            place = (height, parent_time_us, self._state.root, self._replies.root)
            cached = memo.recall(place, batch)
            execution = cached or self._execution(height, parent_time_us, batch)
            if cached is None:
                memo.keep(place, batch, execution)
        # The ledger changes only here, so an exception above can't leave half a block applied.
        self._state.adopt(execution.changes, execution.tree)
        self._replies.adopt(execution.windows, execution.reply_tree)
        self.height = height
        self.last_changes = execution.changes
        return execution.outcome

    def try_block(self, batch: Batch) -> Execution:
        """Compute the result of ``batch`` as the next block, and leave the ledger as it is."""
        return self._execution(self.height + 1, 0, batch)

    def write(self, changes: Mapping[Key, object]) -> dict[Key, object]:
        """Adopt the ``changes`` of a tried block, and return the changes that would undo them. The
        height and the used request numbers stay. Only a ledger without roots may do this."""
        assert not self._has_roots, "the roots would not cover these changes"
        values: Mapping[Key, object] = self._state.values
        before = {key: values.get(key) for key in changes}
        self._state.adopt(changes, self._state.tree)
        return before

    def _execution(self, height: int, parent_time_us: int, batch: Batch) -> Execution:
        """Compute the result of ``batch`` without changing the ledger."""
        # The time is the leader's proposal, since local clocks differ. It never goes back, or a
        # leader could revive a deadline that has passed. A null (empty) block keeps its parent's
        # time: its digest covers no time, so validators have not agreed on one (rule 8).
        time_us = max(parent_time_us, batch.time_us) if batch.requests else parent_time_us
        block = BlockScope(
            self.genesis,
            self._state,
            height,
            time_us,
            self._verifier,
            self._protocol,
            batch.proposer,
        )
        replies = self._replies.scope()
        # Trades (DvP: delivery versus payment) expire first. So no request can settle a trade after
        # its deadline, and what the trade had reserved is free for this block's requests.
        system_receipts = _expire_dvps(block, self._state.due(time_us))
        receipts: list[Receipt] = []
        results: list[bytes | None] = []
        # Each request sees the changes of those before it, so money can't be spent twice in a
        # block.
        for index, request in enumerate(batch.requests):
            receipt, result = execute(block, replies, index, request)
            receipts.append(receipt)
            results.append(result)
        # Validators on a later release have accepted this upgrade. Going on under the old rules
        # would give other results than theirs, so a deployed node stops instead.
        if block.unknown_rules and self._is_deployed:
            raise UnknownRules(height, block.unknown_rules)
        # Queues come after the requests, so that cash received in this block can fund what waits.
        system_receipts += _settle_queues(block, len(system_receipts))
        system_receipts += _change_committee(block, len(system_receipts))
        windows = replies.changes()
        if not self._has_roots:
            no_roots = [b""] * 4
            outcome = BlockOutcome(
                time_us, tuple(receipts), system_receipts, tuple(results), *no_roots
            )
            return Execution(outcome, block.changes, self._state.tree, windows, self._replies.tree)
        # The roots let validators notice a divergence, and let an observer verify one receipt or
        # balance without the rest of the ledger.
        tree = self._state.rehashed(block.changes)
        reply_tree = self._replies.rehashed(windows)
        outcome = BlockOutcome(
            time_us=time_us,
            receipts=tuple(receipts),
            system_receipts=system_receipts,
            results=tuple(results),
            transactions_root=merkle.root([request.digest for request in batch.requests]),
            receipts_root=merkle.root(
                [receipt.digest for receipt in (*receipts, *system_receipts)]
            ),
            state_root=tree.root,
            reply_root=reply_tree.root,
        )
        return Execution(outcome, block.changes, tree, windows, reply_tree)

    @property
    def configuration(self) -> Configuration:
        """The validator set for the next block, and any scheduled change."""
        return self._state.values[kinds.CONFIGURATION]

    @property
    def rules_version(self) -> int:
        """The version of the rules in force."""
        return self._state.values.get(kinds.RULES_VERSION) or RULES_V1

    @property
    def closed(self) -> ClosedDays:
        """The days without business: the genesis' weekends and holidays, and later additions."""
        return closed_days(self.genesis, self._state.values.get(kinds.HOLIDAYS))

    def install(self, height: int, time_us: int, entries: StateTree, replies: StateTree) -> None:
        """Replace the state with a snapshot taken after block ``height`` (rule 22).

        ``time_us`` is that block's time. The cost is proportional to the entries that differ.
        Raises ``UnknownRules``.
        """
        # Refuse a state under rules that this release doesn't know, before anything is changed.
        check_rules_known(height, entries)
        changes = dict(decode_entry(*change) for change in self._state.tree.changes_to(entries))
        self._state.adopt(changes, entries)
        assert not self._state.due(time_us), "a block leaves no live trade past its deadline"
        # Without the reply table, this ledger would execute again a request that its peers refuse
        # as a repeat.
        self._replies.install(replies)
        self.height = height
        self.stop_sharing()

    def stop_sharing(self) -> None:
        """Stop using other ledgers' cached block results, which could hide a faulty recovery."""
        self._memo = None

    @property
    def trees(self) -> tuple[StateTree, StateTree]:
        """The current hash trees of the state and the reply table."""
        return self._state.tree, self._replies.tree

    def cached_reply(self, party: str, number: int) -> bytes | None:
        """The result of an executed request still inside the window, else None."""
        return self._replies.cached(self._request_numbers_key(party), number)

    def has_passed(self, party: str, number: int) -> bool:
        """Whether ``number`` is below the party's request window, so its result is forgotten."""
        return self._replies.has_passed(self._request_numbers_key(party), number)

    def is_stale(self, party: str, number: int) -> bool:
        """Whether ``number`` can't execute any more: executed, or below the window (rule 30)."""
        return self._replies.is_stale(self._request_numbers_key(party), number)

    def _request_numbers_key(self, party: str) -> str:
        """The party's key in the reply table: its id, unless KEY_RECOVER restarted its numbers."""
        return self._state.values.get((kinds.NUMBERS, party)) or party

    def get(self, *key: *ReadKey[Value, *Parts]) -> Value | None:
        """A value of the state, as ``get(kinds.PARTY, "sbp")``; None if absent."""
        return self._state.values.get(key)

    def values(self, kind: Kind[Value, *Parts]) -> list[Value]:
        """All state values of one kind, in key order. Scans the whole state."""
        return [value for _, value in of_kind(self._state.values, kind)]

    @property
    def size(self) -> int:
        return len(self._state.values)

    def entries(self) -> dict[Key, object]:
        """A copy of the whole state, by key."""
        return self._state.values.copy()

    def balance(self, account: str, asset: str, partition: str = "free") -> int:
        """An account's balance in minor units, in one of the ``PARTITIONS`` (free, reserved,
        frozen, pledged); 0 if there is no such holding."""
        holding = self._state.values.get((kinds.BALANCE, account, asset)) or NO_BALANCE
        return holding.parts[PARTITIONS.index(partition)]

    def reader(self, time_us: int = 0) -> TxContext:
        """Return a context in which the handlers' functions can read the state. Nothing commits the
        context, so its writes are discarded. ``time_us`` is the block time that it reports."""
        block = BlockScope(self.genesis, self._state, self.height, time_us, None, self._protocol)
        return TxContext(block, None)

    def plain_payments[Order: PlainPayment](self) -> PlainPayments[Order]:
        """Return a fast path that settles simple payments directly on the state, between blocks.
        Only a new ledger without roots may use it."""
        assert not self._has_roots, "such payments are in no block"
        return PlainPayments(self._state)

    def holdings(self) -> Iterator[tuple[str, str, Balance]]:
        """Yield (account, asset, balance) for every holding. Scans the whole state."""
        for key, value in self._state.values.items():
            if isinstance(value, Balance):
                yield key[1], key[2], value

    def prove(self, *key: str) -> tuple[bytes | None, Proof]:
        """Encoded value and proof of one key, for ``state_tree.verify`` under ``state_root``."""
        return self._state.prove(key)

    @property
    def state_root(self) -> Digest:
        return self._state.root

    @property
    def reply_root(self) -> Digest:
        """Root hash of the table of used request numbers and their cached results (rule 9)."""
        return self._replies.root

    def audit(self) -> list[str]:
        """Describe each ledger invariant that is violated. Scans the whole state."""
        return audit_state(self.genesis, self._state)


def _expire_dvps(block: BlockScope, due: list[str]) -> tuple[Receipt, ...]:
    """Expire the trades with the ids ``due``, and return a system receipt for each."""
    receipts: list[Receipt] = []
    for id_ in due:
        ctx = TxContext(block, None)
        if dvp.expire(ctx, id_):
            receipts.append(_system_receipt(ctx, len(receipts), DVP_EXPIRE))
    return tuple(receipts)


def _settle_queues(block: BlockScope, first: int) -> tuple[Receipt, ...]:
    """Settle or expire what waits in the queues; the receipts are numbered from ``first``."""
    receipts = []
    for number, (type_name, ctx) in enumerate(queue_cycle.run(block), first):
        receipts.append(_system_receipt(ctx, number, type_name))
    return tuple(receipts)


def _change_committee(block: BlockScope, number: int) -> tuple[Receipt, ...]:
    """At the end of a block, activate a scheduled committee or schedule a validator's removal."""
    if not validators.has_pending_change(block):
        return ()
    ctx = TxContext(block, None)  # an action that returns False writes nothing
    for action, type_name in (
        (validators.end_epoch, EPOCH_END),
        (validators.schedule_queued_removal, VALIDATOR_REMOVAL),
    ):
        if action(ctx):
            return (_system_receipt(ctx, number, type_name),)
    return ()


def _system_receipt(ctx: TxContext, number: int, type_name: str) -> Receipt:
    """Commit a system action and return its receipt; ``number`` is its index in the block."""
    ctx.commit()
    return Receipt(
        height=ctx.block.height,
        index=SYSTEM_INDEX,
        client="",
        number=number,
        type=type_name,
        code=OK,
        postings=tuple(ctx.postings),
        data=tuple(ctx.data),
    )
