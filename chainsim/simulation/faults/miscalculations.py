"""Carries out the fault ``diverge``, under which a validator miscalculates one balance.

That spoils the state root of this block and of all later ones. This module keeps the correct
counterpart of each such *spoilt* block.

Validators have no switch for this fault: the simulator wraps their execution from outside. The
error is in the state alone, so a validator's receipts change only where that balance matters later.

A diverged validator stays honest, and all checks go on judging it. For that, a spare ledger
executes each of its blocks twice more: with the error, and without. If the first result is the
validator's, the fault explains the block. The trace then has a ``Diverged`` record with that block,
followed by the usual record with the correct one. Any other difference reaches the checks as it is.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.effect_records import RECORDS
from chainsim.trace.inability import Inability
from chainsim.trace.records import (
    DIVERGED,
    STILL_DIVERGED,
    Disqualified,
    Diverged,
    Executed,
    Installed,
    Reached,
    Record,
)
from consensus.causes import Cause, cause_of
from consensus.effects import Effect, Milestone
from consensus.events import Boot
from consensus.messages import Batch, Certificate
from consensus.types import Digest, NodeId, Sequence
from nodes.block import Block, block_of
from nodes.chain_spec import ChainSpec
from nodes.effects import BlockExecuted, StateInstalled
from nodes.ledger.execution import Ledger
from nodes.ledger.store.kinds import BALANCE, Key, entry_of
from nodes.ledger.store.state import key_bytes, value_bytes
from nodes.ledger.values.receipts import EPOCH_END, BlockOutcome, Posting
from nodes.ledger.values.records import NO_BALANCE
from nodes.snapshots import Trees
from nodes.touched import MISCALCULATED, Touched
from nodes.validator import Validator


class SpoiltBlock(NamedTuple):
    """A block of a diverged ledger and its correct counterpart, each with the state after it."""

    own: Block
    own_trees: Trees
    correct: Block
    correct_trees: Trees
    error: Posting | None
    """The miscalculation in this very block; None if it only inherits one."""
    since: Sequence
    account: str
    """The height and the account of the ledger's first miscalculation."""


class Miscalculations:
    """Makes validators miscalculate, and tells the trace which of their blocks that explains."""

    spec: ChainSpec
    """Set when the nodes are added to the world."""

    def __init__(self, world: Cluster) -> None:
        self._world: Final = world
        self._has_begun = False
        self._due: Final[dict[NodeId, Touched]] = {}
        """The validators whose miscalculation is not in the trace yet."""
        self._heights: Final[set[tuple[NodeId, Sequence]]] = set()
        """The (validator, height) of each error. A validator repeats it when it replays its
        disk."""
        self._spoilt: Final[dict[Digest, SpoiltBlock]] = {}
        self._since: Final[dict[NodeId, Sequence]] = {}
        """The first wrong height of each validator whose last recorded block is wrong."""
        self._muted: Final[set[NodeId]] = set()
        """The validators that have noticed their divergence, and stopped voting."""
        self._disqualified: dict[NodeId, Inability] = {}
        self._top = self._epoch_end = 0
        self._spare: Ledger | None = None

    def begin(self, nodes: list[NodeId], touched: Touched) -> None:
        """Make ``nodes`` err in the next block that moves money."""
        for node in nodes:
            if self._due.setdefault(node, touched) is not touched:
                touched.covered += 1
        if not self._has_begun:
            self._has_begun = True
            for host in self._world.validators:
                if isinstance(host.node, Validator):
                    self.wrap(host.node)

    def wrap(self, validator: Validator, *, is_twin: bool = False) -> None:
        """Take over the execution of a validator's process, once the fault has begun."""
        if not self._has_begun:
            return
        boot, append = validator._boot, validator._append  # noqa: SLF001 - it has no hook
        is_booting = False
        erred_for: Touched | None = None

        def booting(event: Boot) -> list[Effect]:
            nonlocal is_booting
            is_booting = True  # the blocks on the disk must give the same results as before
            effects = boot(event)
            is_booting = False
            if cause_of(validator.halted) is Cause.DIVERGED and validator.id not in self._muted:
                # The last process wrote its decision to stop voting, and ended before the trace.
                steps = (n for n, effect in enumerate(effects) if isinstance(effect, Milestone))
                halt = Milestone("halted", 0, validator.ledger.height, cause=validator.halted)
                effects.insert(next(steps, len(effects)), halt)
            elif not (validator.halted or is_twin) and validator.id in self._muted:
                self._forget(validator)
            return effects

        def appending(height: Sequence, *decision: Any) -> tuple[Block, BlockOutcome]:
            nonlocal erred_for
            due = self._due.get(validator.id)
            is_due = due not in (None, erred_for) and not (is_booting or is_twin)
            errs = is_due or (validator.id, height) in self._heights
            block, outcome, error = self._append(validator, append, height, *decision, errs=errs)
            if error is not None and is_due:
                self._heights.add((validator.id, height))
                erred_for = due
            return block, outcome

        vars(validator).update(_boot=booting, _append=appending)

    def _forget(self, validator: Validator) -> None:
        """Count a validator again that has lost its decision to stop voting, as with a new disk.
        If it still has wrong blocks, their replay shows that."""
        node = validator.id
        if not validator.ledger.height:
            # Only a replay of its own disk repeats the error, and not blocks that it fetches.
            self._heights.difference_update([place for place in self._heights if place[0] == node])
        self._muted.remove(node)
        self._since.pop(node, None)
        self._disqualify(self._world.now_us)

    def _append(
        self,
        validator: Validator,
        append: Callable[[Sequence, Batch, Certificate], tuple[Block, BlockOutcome]],
        height: Sequence,
        batch: Batch,
        certificate: Certificate,
        *,
        errs: bool,
    ) -> tuple[Block, BlockOutcome, Posting | None]:
        """Do the work of ``Validator._append``, with a miscalculation if the validator ``errs``."""
        ledger, chain = validator.ledger, validator.chain
        parent_hash, time_us, before = chain.tip_hash, chain.tip_time_us, ledger.trees
        parent = self._spoilt.get(parent_hash)
        if parent is None and not errs:
            return *append(height, batch, certificate), None
        # Each validator has an error of its own size, so that no two of them agree.
        size = self._world.network.hosts[validator.id].instance if errs else 0
        outcome, error = _execute(ledger, height, time_us, batch, size)
        block = block_of(height, parent_hash, batch, outcome, certificate)
        chain.append(block)
        if parent is None and error is None:
            return block, outcome, None

        spec = self.spec
        spare = self._spare = self._spare or Ledger(
            spec.genesis, None, spec.verifier, spec.declared
        )
        spare.install(height - 1, time_us, *(parent.own_trees if parent else before))
        if _execute(spare, height, time_us, batch, size)[0] == outcome:
            spare.install(height - 1, time_us, *(parent.correct_trees if parent else before))
            correct_parent = parent.correct.header.hash if parent else parent_hash
            result = spare.execute_block(height, time_us, batch)
            correct = block_of(height, correct_parent, batch, result, certificate)
            first = (
                (parent.since, parent.account)
                if parent
                else (height, error.account if error else "")
            )
            spoilt = SpoiltBlock(block, ledger.trees, correct, spare.trees, error, *first)
            self._spoilt[block.header.hash] = spoilt
        return block, outcome, error

    def has_diverged(self, node: NodeId) -> bool:
        """Whether a validator's last block is wrong, even if no validator has noticed that."""
        return node in self._since

    def corrections(self, validator: Validator) -> dict[Key, object]:
        """The correct values of the entries that the fault has spoilt; None for an extra entry."""
        spoilt = self._spoilt.get(validator.chain.tip_hash)
        if spoilt is None:
            return {}
        changes = spoilt.own_trees[0].changes_to(spoilt.correct_trees[0])
        return dict(entry_of(*change) for change in changes)

    # The trace

    def record(self, record: Record) -> None:
        """Write a validator's record to the trace, with what the fault explains of it."""
        if not self._heights:
            self._world.recorder.record(record)
            return
        if isinstance(record, Executed | Installed):
            self._record_block(record)
            self._disqualify(record.at_us)
            return
        is_halt = isinstance(record, Reached) and cause_of(record.cause) is Cause.DIVERGED
        if is_halt and any(node == record.node for node, _ in self._heights):
            self._muted.add(record.node)
            self._disqualify(record.at_us)
        self._world.recorder.record(record)

    def _record_block(self, record: Executed | Installed) -> None:
        recorder, at_us, node = self._world.recorder, record.at_us, record.node
        self._top = max(self._top, record.sequence)
        block = record.block if isinstance(record, Executed) else None
        if block and any(receipt.type == EPOCH_END for receipt in block.system_receipts):
            self._epoch_end = max(self._epoch_end, record.sequence)
        spoilt = self._spoilt.get(record.header_hash)
        if spoilt is None:
            self._since.pop(node, None)
            recorder.record(record)
            return
        event = STILL_DIVERGED if node in self._since else DIVERGED
        self._since[node] = spoilt.since
        if spoilt.error is not None and (touched := self._due.pop(node, None)):
            touched.add(MISCALCULATED)
        recorder.record(Reached(at_us, node, event, 0, record.sequence, record.header_hash))
        first = spoilt.since, spoilt.account
        recorder.detail(Diverged(at_us, node, spoilt.own, spoilt.correct, spoilt.error, *first))
        correct = spoilt.correct
        effect: BlockExecuted | StateInstalled
        if block is None:
            roots = correct.header.state_root, correct.reply_root
            effect = StateInstalled(correct.header, *roots, record.replayed)
        else:  # a block may have several certificates
            effect = BlockExecuted(replace(correct, certificate=block.certificate), record.replayed)
        recorder.record(RECORDS[type(effect)](at_us, node, effect))

    def _disqualify(self, at_us: int) -> None:
        """Record which diverged validators can't help to decide further blocks.

        No other validator signs a diverged one's checkpoints. So, even if it never notices, its
        votes are of use only up to the end of its window, or of the epoch (PBFT rules 10 and 27).
        """
        parameters = self.spec.parameters
        states = dict.fromkeys(sorted(self._muted), Inability.MUTED)
        if not self.spec.declared.opaque:
            for node, since in self._since.items():
                agreed = since - 1 - (since - 1) % parameters.checkpoint_interval
                if self._top >= agreed + parameters.window or self._epoch_end >= since:
                    states.setdefault(node, Inability.DISPUTING)
        for node in sorted({*states, *self._disqualified}):
            if states.get(node) != self._disqualified.get(node):
                self._world.recorder.detail(Disqualified(at_us, node, states.get(node)))
        self._disqualified = states


def _execute(
    ledger: Ledger, height: Sequence, time_us: int, batch: Batch, size: int
) -> tuple[BlockOutcome, Posting | None]:
    """Execute a block, and credit its first receiver of cash with ``size`` minor units too many."""
    outcome = ledger.execute_block(height, time_us, batch)
    receipts = outcome.receipts + outcome.system_receipts
    postings = (posting for receipt in receipts for posting in receipt.postings)
    cash = (posting for posting in postings if posting.asset in ledger.genesis.currencies)
    received = (posting for posting in cash if posting.delta > 0 and posting.partition == "free")
    credit = next(received, None)
    if credit is None or not size:
        return outcome, None
    balance = ledger.get(BALANCE, credit.account, credit.asset) or NO_BALANCE
    key = key_bytes((BALANCE, credit.account, credit.asset))
    entries, replies = ledger.trees
    entries = entries.update([(key, value_bytes(replace(balance, free=balance.free + size)))])
    ledger.install(height, outcome.time_us, entries, replies)
    return replace(outcome, state_root=ledger.state_root), replace(credit, delta=size)
