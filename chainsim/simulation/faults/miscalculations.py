"""Carries out the fault ``diverge``, under which a validator miscalculates one balance.

From that block on, the validator's state root differs from everyone else's; such blocks are
*spoilt*. Validators have no switch for this fault, so the simulator wraps their methods.

The validator is still honest, so the checks keep judging it. They must not report the injected
error as a bug, yet must still see any real bug. So a spare ledger executes each spoilt block twice
more, with and without the error:

- If the result with the error equals the validator's, the fault explains the difference. The trace
  gets a ``Diverged`` record with the spoilt block, and then the usual record with the correct one.
- Otherwise the validator's block goes into the trace unchanged, for the checks to report.
"""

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
from consensus.causes import Cause, parse_cause
from consensus.effects import Effect, Milestone
from consensus.events import Boot
from consensus.messages import Batch, Certificate
from consensus.types import Digest, NodeId, Sequence
from nodes.block import Block, block_of
from nodes.chain_spec import ChainSpec
from nodes.effects import BlockExecuted, StateInstalled
from nodes.ledger.execution import Ledger
from nodes.ledger.store.kinds import BALANCE, Key, decode_entry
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
    """Makes validators miscalculate, and replaces the resulting blocks in the trace."""

    spec: ChainSpec
    """Set when the nodes are added to the world."""

    def __init__(self, world: Cluster) -> None:
        self._world: Final = world
        self._has_begun = False
        self._due: Final[dict[NodeId, Touched]] = {}
        """The validators whose error is not in the trace yet, each with its fault's effect
        counter."""
        self._heights: Final[set[tuple[NodeId, Sequence]]] = set()
        """The (validator, height) of each error, so that a replay from disk can repeat it."""
        self._spoilt: Final[dict[Digest, SpoiltBlock]] = {}
        self._since: Final[dict[NodeId, Sequence]] = {}
        """The first wrong height of each validator whose last recorded block is wrong."""
        self._muted: Final[set[NodeId]] = set()
        """The validators that have noticed their divergence, and stopped voting."""
        self._disqualified: dict[NodeId, Inability] = {}
        self._top = self._epoch_end = 0
        """The highest executed block, and the highest one that ended an epoch."""
        self._spare: Ledger | None = None

    def begin(self, nodes: list[NodeId], touched: Touched) -> None:
        """Make ``nodes`` err in the next block that moves money."""
        for node in nodes:
            if self._due.setdefault(node, touched) is not touched:
                touched.covered += 1  # an earlier fault already applies to this node
        if not self._has_begun:
            self._has_begun = True
            for host in self._world.validators:
                if isinstance(host.node, Validator):
                    self.wrap(host.node)

    def wrap(self, validator: Validator, *, is_twin: bool = False) -> None:
        """Patch a validator's boot and block execution, once the fault has begun. A *twin* is the
        second copy of a Byzantine validator, and makes no new error."""
        if not self._has_begun:
            return
        boot, append = validator._boot, validator._append  # noqa: SLF001 - it has no hook
        is_booting = False
        erred_for: Touched | None = None  # the fault for which this process has already erred

        def booting(event: Boot) -> list[Effect]:
            nonlocal is_booting
            is_booting = True  # the blocks on the disk must give the same results as before
            effects = boot(event)
            is_booting = False
            if parse_cause(validator.halted) is Cause.DIVERGED and validator.id not in self._muted:
                # The previous process recorded its halt on disk, but crashed before reporting it
                # to the trace. Report it now, before any other protocol event.
                steps = (n for n, effect in enumerate(effects) if isinstance(effect, Milestone))
                halt = Milestone("halted", 0, validator.ledger.height, cause=validator.halted)
                effects.insert(next(steps, len(effects)), halt)
            elif not (validator.halted or is_twin) and validator.id in self._muted:
                self._forget_halt(validator)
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

    def _forget_halt(self, validator: Validator) -> None:
        """Treat a halted validator as voting again, after it has lost the record of its halt, as
        with a new disk. If it still has spoilt blocks, replaying them marks it as diverged
        again."""
        node = validator.id
        if not validator.ledger.height:
            # Its disk is empty, so it will fetch the blocks anew, and must not repeat the error.
            self._heights.difference_update([place for place in self._heights if place[0] == node])
        self._muted.remove(node)
        self._since.pop(node, None)
        self._record_disqualified(self._world.now_us)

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
        outcome, error = _execute_with_miscredit(ledger, height, time_us, batch, size)
        block = block_of(height, parent_hash, batch, outcome, certificate)
        chain.append(block)
        if parent is None and error is None:
            return block, outcome, None

        spec = self.spec
        spare = self._spare = self._spare or Ledger(
            spec.genesis, None, spec.verifier, spec.declared
        )
        spare.install(height - 1, time_us, *(parent.own_trees if parent else before))
        if _execute_with_miscredit(spare, height, time_us, batch, size)[0] == outcome:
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
        return dict(decode_entry(*change) for change in changes)

    # The trace

    def record(self, record: Record) -> None:
        """Write a validator's record to the trace, replacing a spoilt block by the correct one."""
        if not self._heights:
            self._world.recorder.record(record)
            return
        if isinstance(record, Executed | Installed):
            self._record_block(record)
            self._record_disqualified(record.at_us)
            return
        is_halt = isinstance(record, Reached) and parse_cause(record.cause) is Cause.DIVERGED
        if is_halt and any(node == record.node for node, _ in self._heights):
            self._muted.add(record.node)
            self._record_disqualified(record.at_us)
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

    def _record_disqualified(self, at_us: int) -> None:
        """Record which diverged validators can't help to decide further blocks.

        A diverged validator's checkpoints match no others, so none becomes stable for it. Even if
        it never notices, it can vote only until its window of sequence numbers or the epoch ends.
        """
        parameters = self.spec.parameters
        states = dict.fromkeys(sorted(self._muted), Inability.MUTED)
        if not self.spec.declared.opaque:
            for node, since in self._since.items():
                # The last checkpoint before the first spoilt block.
                agreed = since - 1 - (since - 1) % parameters.checkpoint_interval
                if self._top >= agreed + parameters.window or self._epoch_end >= since:
                    states.setdefault(node, Inability.DISPUTING)
        for node in sorted({*states, *self._disqualified}):
            if states.get(node) != self._disqualified.get(node):
                self._world.recorder.detail(Disqualified(at_us, node, states.get(node)))
        self._disqualified = states


def _execute_with_miscredit(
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
