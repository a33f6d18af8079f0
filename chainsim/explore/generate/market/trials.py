"""Trial executions: what a transaction would do at some point of a ledger's next block.

The ledger's fuzzers, ``probing`` and ``obstruction``, use trials to choose the transactions that
they send. A trial records the *entries* of the ledger's state that it reads and writes; an entry's
key is its kind followed by its names, such as ("account", "bank-a/cash").

Trials only guide the search, so they may be inexact. They skip the checks of the enclosing request,
such as its signature, and the expiry of trades at the start of a block.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable
from functools import lru_cache
from typing import Any, Final, NamedTuple

import msgspec
from msgspec.structs import astuple, replace

from consensus.declaring.lookup import DEFAULT, declaration_of
from nodes.ledger import request_execution
from nodes.ledger.context import BlockScope, TxContext
from nodes.ledger.execution import Ledger
from nodes.ledger.genesis import Genesis
from nodes.ledger.request_checks import access
from nodes.ledger.settlement import queue_cycle
from nodes.ledger.store import kinds
from nodes.ledger.store.kinds import Entries, Key, decode_entry
from nodes.ledger.succession import first_state
from nodes.ledger.transactions import decode_under
from nodes.ledger.values.codes import E_SCHEMA, OK, Refused
from nodes.ledger.values.receipts import Posting
from scenarios.workload.base import Submission

RAISED: Final = "raised"
"""The code of a trial in which the ledger raised an exception."""


class DryRun(TxContext):
    """The uncommitted execution of one transaction, with its code and the entries that it read."""

    __slots__ = ("code", "read", "step", "written")

    def __init__(self, block: BlockScope, step: Submission) -> None:
        transaction = decode_under(block.rules_version, step.operation)
        signers = (*step.cosigners, *(transaction.approvers if transaction else ()))
        cosigners = tuple(filter(None, (block.get((kinds.PARTY, id_)) for id_ in signers)))
        super().__init__(block, block.get((kinds.PARTY, step.party)), cosigners)
        self.step: Final = replace(step, at_us=block.time_us)
        self.read: Final[dict[Key, object]] = {}
        self.code = E_SCHEMA
        try:
            if transaction:
                access.check(self, step.type, transaction.body)
                request_execution.HANDLERS[step.type](self, transaction.body)
                self.code = OK
        except Refused as refusal:
            self.code = refusal.code
        except Exception:
            self.code = RAISED  # the run reports it when it executes the transaction
        self.written: Final[dict[Key, object]] = self._changes if self.code == OK else {}

    def get(self, key: Any) -> Any:
        """Read an entry, and record the first value that this trial saw for it."""
        value = super().get(key)
        self.read.setdefault(key, value)
        return value

    def then(self, step: Submission) -> DryRun:
        """Try another transaction on the state that this trial leaves, without committing it."""
        block = fork(self.block)
        block.changes.update(self._changes)
        return DryRun(block, step)

    def signature(self) -> Hashable:
        """A key that groups trials with similar effects: the transaction's type, its result code,
        and the structure of the entries that it wrote (or else read)."""
        entries = (self.written or self.read).items()
        return (
            self.step.type,
            self.code,
            frozenset((key[0], _shape(value)) for key, value in entries),
        )


class LedgerEffect(NamedTuple):
    """The effect that a transaction, or the settlement of the queues, would have."""

    code: str
    postings: list[Posting]
    entries: dict[Key, object]
    """The entries that it would touch, with their new values unless it deletes them."""

    def equals(self, other: LedgerEffect) -> bool:
        """Whether both have the same code and move the same amounts."""
        return (self.code, self.postings) == (other.code, other.postings)


def fork(old: BlockScope) -> BlockScope:
    """A copy of a block under execution, whose further changes don't reach the original."""
    block = BlockScope(old.genesis, old.state, old.height, old.time_us, None, old.protocol)
    block.changes.update(old.changes)
    return block


def effect_of(block: BlockScope, step: Submission | None) -> LedgerEffect:
    """The effect of ``step`` or, if it is None, of settling the queues at the end of the block."""
    if step:
        trial = DryRun(block, step)
        written = {key: value for key, value in trial.written.items() if value is not None}
        return LedgerEffect(trial.code, trial.postings, trial.read | written)
    effect, block = LedgerEffect(OK, [], {}), fork(block)
    block.state.agenda = None  # this cache remembers which payments an earlier trial found blocked
    changes: dict[Key, object] = block.changes
    try:
        for _, action in queue_cycle.run(block):
            action.commit()
            effect.postings.extend(action.postings)
            effect.entries.update((key, changes[key]) for key in action.keys)
    except Exception:
        return effect._replace(code=RAISED)
    return effect


class Preview:
    """A copy of a ledger's state, with the transactions that are chosen for its next block."""

    block: BlockScope

    def __init__(self, genesis: Genesis) -> None:
        self.genesis: Final = genesis
        self._state: Final = first_state(genesis).copy()
        self.names: Final[defaultdict[str, dict[str, None]]] = defaultdict(dict)
        """For each kind of entry, the names of those that existed before the block, as an ordered
        set. A name is the first part of a key after the kind."""
        self._index(self._state.values)

    def begin_block(self, ledger: Ledger, time_us: int) -> None:
        """Copy the latest state of ``ledger``, and begin a trial block at ``time_us``."""
        state, tree = self._state, ledger.trees[0]
        changes = Entries(decode_entry(*change) for change in state.tree.changes_to(tree))
        state.adopt(changes, tree)
        self._index(changes)
        protocol = declaration_of(DEFAULT)
        self.block = BlockScope(self.genesis, state, ledger.height + 1, time_us, None, protocol)

    def _index(self, keys: Iterable[Key]) -> None:
        for key in keys:
            if len(key) > 1:
                self.names[key[0]][key[1]] = None

    def get(self, key: Any) -> Any:
        """The value of an entry of any kind, or None."""
        return self.block.get(key)


@lru_cache(maxsize=1 << 12)
def _shape(value: object) -> Hashable:
    """Reduce a value to its structure: the fields that are set, its status, and list lengths."""
    if isinstance(value, msgspec.Struct):
        return getattr(value, "status", ""), *map(_shape, astuple(value))
    return min(len(value), 2) if isinstance(value, tuple) else bool(value)
