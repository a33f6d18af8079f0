"""A validator: one consensus replica, a mempool, the ledger and the block store.

It routes events to the replica and consumes four of its effects: ``Deliver`` (execute a batch,
write the block, reply to clients), ``SupplyBlocks`` (serve certified batches), ``Install`` (adopt a
fetched state) and ``Settle`` (prune old history). All others pass through in order.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

import msgspec

from consensus.accountability.rejections import Rejection
from consensus.checkpoint_state import CheckpointState
from consensus.crypto import Signer
from consensus.declaring.lookup import PROTOCOLS, find_protocol
from consensus.effects import (
    Broadcast,
    Compact,
    Compute,
    Deliver,
    Effect,
    Install,
    Send,
    Settle,
    SupplyBlocks,
)
from consensus.events import Boot, Event, Executed, Installed, Receive
from consensus.idle import Idle, Skip
from consensus.messages import Batch, Certificate, CertifiedBatch, Message, Request
from consensus.parameters import DEFAULT_LIMITS
from consensus.protocol import Environment, completed
from consensus.records import ExecutedBlock
from consensus.support.cycles import break_cycles
from consensus.types import Committee, NodeId, Sequence, View
from nodes.block import Block, block_of
from nodes.chain import Chain
from nodes.chain_spec import ChainSpec
from nodes.effects import BlockExecuted, StateInstalled
from nodes.entry import Customers, EntryRequest
from nodes.ledger.execution import Ledger
from nodes.ledger.memo import Memo
from nodes.ledger.store.kinds import PARTY
from nodes.ledger.values.receipts import BlockOutcome
from nodes.mempool import Mempool
from nodes.repair import Repair, ReplayDiffers
from nodes.responder import Responder
from nodes.snapshots import Snapshot, Snapshots
from nodes.store_file import REWRITE_AFTER, StoreFile

BLOCKS_KEPT: Final = DEFAULT_LIMITS.blocks_kept
_OWN_EFFECTS: Final = frozenset((Deliver, SupplyBlocks, Install, Settle))


class Validator:
    """The ``Node`` that runs a consensus replica and executes its decisions on the ledger.

    Each start creates a new instance, which ``Boot`` restores from the disk.
    """

    def __init__(
        self,
        id_: NodeId,
        spec: ChainSpec,
        signers: tuple[Signer, ...],
        *,
        memo: Memo | None = None,
        rewrite_after: int = REWRITE_AFTER,
        execute_us: int = 0,
        repair: Repair | None = None,
    ) -> None:
        """``signers`` are the current key, then keys for later rotations (PBFT rule 27). ``memo``
        shares execution results within the process (see ``Ledger``). ``rewrite_after`` is the block
        file's compaction threshold, and ``execute_us`` the simulated cost of a transaction.
        ``repair`` is for a deployed validator, whose disk another release may have written."""
        genesis, parameters = spec.genesis, spec.parameters
        self.id: Final = id_
        self.chain: Final = Chain(genesis.hash)
        self._declared: Final = spec.declared
        self.ledger: Final = Ledger(
            genesis, memo, spec.verifier, self._declared, is_deployed=repair is not None
        )
        self.repair: Final = repair
        self.snapshots: Final = Snapshots(lambda: self.ledger.trees, parameters.limits)
        self._file: Final = StoreFile(id_, self.ledger.trees, rewrite_after, self._declared.backs)
        self._proposer: NodeId = ""
        """The proposer of the installed snapshot's block; used while the chain has no blocks."""
        self._interval: Final = parameters.checkpoint_interval
        self._kept: Final = parameters.retained_blocks
        self._backlog: Final = parameters.limits.backlog_kept
        self._own_effects: Final[dict[type[Effect], Callable[[int, Any], list[Effect]]]] = {
            Deliver: self._execute,
            SupplyBlocks: self._supply,
            Install: self._install,
            Settle: self._settle,
        }
        self.mempool: Final = Mempool(
            self._acceptable, parameters=parameters, is_used=self.ledger.is_stale
        )
        self._genesis_hash: Final = genesis.hash
        self.on_rejected: Callable[[Message, Rejection], None] | None = None
        """Called once for each received message that turns out to be a forgery."""
        self._event: Event | None = None
        """The event being handled, unless its message is already rejected."""
        signer, *further = signers
        environment = Environment(
            id=id_,
            chain=genesis.hash,
            committee=self._declared.as_followed(genesis.committee),
            signer=signer,
            verifier=spec.verifier,
            parameters=parameters,
            pool=self.mempool,
            next_signer=further[0] if further else None,
            observers=spec.observers,
            store=self.snapshots,
            later_signers=tuple(further[1:]),
            directory=tuple(spec.directory),
            tuning=spec.tuning,
            execute_us=execute_us,
            reject=self._reject,
            is_candidate=spec.candidates.__contains__,
            quick_handover=spec.quick_handover,
        )
        self.replica: Final = (spec.replica or find_protocol(spec.protocol))(environment)
        self.full: Final = completed(self.replica)
        """The replica, with defaults for the optional members that it lacks."""
        self._customers: Final = Customers(id_, spec.entry_nodes)
        self._responder: Final = Responder(
            environment,
            self.full,
            self.ledger,
            self.chain.between,
            self._customers,
            spec.clients.reply_payload_bytes,
        )
        self._is_shipped: Final = spec.replica is not None or spec.protocol in PROTOCOLS
        self.count: Final = self.fast_path("count") or (lambda _message, _now_us: -1)
        """The replica's fast path for counting votes; see ``FullProtocol.count``."""

    def discard(self) -> None:
        """Break reference cycles; only the ledger and the chain stay usable, on their own."""
        replica, responder = self.replica, self._responder
        break_cycles(getattr(replica, "core", None), replica, responder.proofs, responder, self)

    def stop(self, now_us: int) -> None:
        """Tell a replica that runs in an external process that its node has stopped."""
        stop = getattr(self.replica, "on_process_end", None)
        if stop is not None:
            stop(now_us)

    def status(self) -> tuple[View, bool, Sequence, Sequence]:
        """The replica's (view, whether it is active, last executed sequence, stable checkpoint)."""
        replica = self.replica
        return replica.view, replica.active, replica.executed, replica.stable

    def held(self) -> dict[str, int]:
        """Peak size of each of the replica's buffers for early messages, by name."""
        return self.full.held()

    def waits_for(self) -> str:
        """Describe what the replica needs to make progress; empty if unknown."""
        return self.full.waits_for()

    def idle(self, now_us: int) -> Idle | None:
        """The replica's description of its periodic activity if it is idle, else None."""
        return self.full.idle(now_us)

    def skip(self, skip: Skip) -> None:
        self.full.skip(skip)

    @property
    def ignores_repeats(self) -> bool:
        """Whether the replica says that it sends nothing for a request that is in its pool."""
        return getattr(self.replica, "ignores_repeats", False)

    def fast_path(self, name: str) -> Any:
        """The replica's optional member that takes votes in place of ``handle``, or None.
        A user's class must define it itself: an inherited one would bypass its overrides."""
        is_own = self._is_shipped or name in vars(type(self.replica))
        return getattr(self.replica, name, None) if is_own else None

    @property
    def committee(self) -> Committee:
        return self.replica.committee

    @property
    def leader(self) -> NodeId:
        named = getattr(self.replica, "elected_leader", "")
        return named or self._declared.leader_of(self.committee, self.replica.view, self.proposer)

    @property
    def proposer(self) -> NodeId:
        """The last block's original proposer, in protocols where it determines the next leader."""
        last = self.chain.last(1)
        return last[0].batch.proposer if last else self._proposer

    @property
    def turn(self) -> tuple[Sequence, View]:
        """A (height, view) pair that grows with each leader change; PBFT's height here is 0."""
        replica = self.replica
        return (replica.executed if self._declared.rounds else 0), replica.view

    @property
    def changing(self) -> bool:
        """Whether a change of the committee is ordered and not in force here yet."""
        return self.full.changing

    @property
    def halted(self) -> str:
        """The reason why the replica stopped voting permanently; empty while it runs."""
        return self.full.halted

    def handle(self, event: Event) -> list[Effect]:
        """Handle one event and return its effects, in the order in which they must happen."""
        self._event = event
        if type(event) is Receive:
            answer = self._responder.table.get(type(event.message))
            if answer is not None:
                answered = answer(event.message, event.now_us)
                if answered is not None:
                    return answered
            elif isinstance(event.message, EntryRequest):
                return self._enter(event.now_us, event.message)
        elif type(event) is Boot:
            return self._boot(event)
        effects = self.replica.handle(event)
        if not effects or _OWN_EFFECTS.isdisjoint(map(type, effects)):
            return effects
        return self.consume(event.now_us, effects)

    def _reject(self, reason: Rejection) -> None:
        event, self._event = self._event, None
        if type(event) is Receive and self.on_rejected is not None:
            is_request = isinstance(event.message, Request)
            self.on_rejected(event.message, "forged-request" if is_request else reason)

    # -- requests ---------------------------------------------------------------------

    def _enter(self, now_us: int, sent: EntryRequest) -> list[Effect]:
        """As a client's entry node, answer its request from the ledger, or else forward it.

        It goes to all members, as a client's retransmission would, because a dead or censoring
        leader is replaced only if enough of them wait for the request.
        """
        request = sent.unwrapped()
        is_registered = self.ledger.get(PARTY, request.sender) is not None
        if not self._customers.admit(sent, is_registered=is_registered):
            return []
        if (answer := self._responder.table[Request](request, now_us)) is not None:
            return answer
        committee = self.replica.committee
        effects: list[Effect] = [Broadcast(committee.others(self.id), request)]
        if self.id in committee:
            effects += self.consume(now_us, self.replica.handle(Receive(now_us, request)))
        return effects

    def _acceptable(self, request: Request) -> bool:
        """Whether ``request`` has a known sender, that sender's key, and a usable number."""
        party = self.ledger.get(PARTY, request.sender)
        return (
            party is not None
            and party.public_key == request.public_key
            and not self.ledger.is_stale(request.sender, request.number)
        )

    # -- execution --------------------------------------------------------------------

    def consume(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        """Carry out the replica's effects that are meant for the validator; return the host's."""
        done: list[Effect] = []
        waiting = effects[::-1]  # a stack: executing one block may lead to hundreds more
        while waiting:
            effect = waiting.pop()
            if type(effect) in _OWN_EFFECTS:
                waiting += self._own_effects[type(effect)](now_us, effect)[::-1]
            else:
                done.append(effect)
        return done

    def _execute(self, now_us: int, order: Deliver) -> list[Effect]:
        """Execute a decided batch. The block is persisted before any REPLY, and the snapshot before
        the CHECKPOINT (rule 23)."""
        block, outcome = self._append(order.sequence, order.batch, order.certificate)
        state = self.state_after(block)
        requests = order.batch.requests
        effects: list[Effect] = [BlockExecuted(block), self._file.block(block)]
        snapshot = self._keep_snapshot(state, block)
        if snapshot is not None:
            effects.append(self._file.snapshot(snapshot))
        effects.extend(self._responder.replies(requests, outcome.results))
        answered = sum(self._customers.answers(request.sender) for request in requests)
        effects.append(Compute(signatures=answered, transactions=len(requests)))
        effects.extend(self.replica.handle(Executed(now_us, state)))
        return effects

    def _keep_snapshot(self, state: CheckpointState, block: Block) -> Snapshot | None:
        """At a checkpoint, retain and return a snapshot of the current state (rule 9)."""
        if state.sequence % self._interval:
            return None
        snapshot = Snapshot(state, block.header, self.ledger.trees)
        self.snapshots.keep(snapshot)
        self._responder.proofs.keep(snapshot.header.height, snapshot.trees[0])
        return snapshot

    def _append(
        self, height: Sequence, batch: Batch, certificate: Certificate
    ) -> tuple[Block, BlockOutcome]:
        """Execute ``batch`` on the ledger and extend the chain by its block."""
        outcome = self.ledger.execute_block(height, self.chain.tip_time_us, batch)
        block = block_of(height, self.chain.tip_hash, batch, outcome, certificate)
        self.chain.append(block)
        return block, outcome

    def state_after(self, block: Block) -> CheckpointState:
        """The checkpoint state after ``block``, which must be the last one executed."""
        configuration = self.ledger.configuration
        return CheckpointState(
            block.header.height,
            block.header.hash,
            block.reply_root,
            configuration.epoch,
            configuration.members,
            configuration.scheduled,
            block.batch.proposer or msgspec.UNSET,
        )

    def _supply(self, _now_us: int, order: SupplyBlocks) -> list[Effect]:
        """Send stored blocks, as certified batches, to a replica that fell behind (rule 17)."""
        effects: list[Effect] = []
        for block in self.chain.between(order.first, order.last):
            message = self._responder.signed(
                CertifiedBatch(
                    self._genesis_hash,
                    self.replica.committee.epoch,
                    self.id,
                    block.header.height,
                    block.batch,
                    block.certificate,
                ),
            )
            effects.append(Send(order.to, message))
        effects.append(Compute(signatures=len(effects)))
        return effects

    # -- states (rule 22) ---------------------------------------------------------------

    def _install(self, now_us: int, order: Install) -> list[Effect]:
        """Replace the local state with the fetched one, persisted atomically in one record."""
        certified = order.certified
        snapshot = self.snapshots.take()
        effects = [
            self._adopt_snapshot(snapshot, []),
            self._file.snapshot(snapshot, certified.proof, order.epochs),
        ]
        effects.extend(self.replica.handle(Installed(now_us, certified)))
        return effects

    def _adopt_snapshot(
        self, snapshot: Snapshot, kept: list[Block], *, replayed: bool = False
    ) -> StateInstalled:
        """Reset the ledger and chain to ``snapshot``; ``kept`` are blocks that end there."""
        header = snapshot.header
        self._proposer = snapshot.state.proposer or ""
        self.ledger.install(header.height, header.time_us, *snapshot.trees)
        self.chain.start_at(header, kept)
        self.snapshots.keep(snapshot)
        self._responder.proofs.keep(snapshot.header.height, snapshot.trees[0])
        return StateInstalled(header, self.ledger.state_root, self.ledger.reply_root, replayed)

    def _settle(self, now_us: int, order: Settle) -> list[Effect]:
        """Prune old blocks and snapshots at a stable checkpoint, except those that peers are
        fetching.

        The time of a transfer grows with the state, and so does the budget for leased blocks.
        """
        sequence = order.certified.sequence
        effects = self._file.settle(
            order.certified, order.epochs, self.chain, self.snapshots, self._kept
        )
        self.snapshots.settle(sequence, order.leased)
        proven = self._responder.proofs.settle(now_us)
        needless = [height - self._kept for height in (sequence, *proven)]
        if order.leased:
            needless += [self.snapshots.oldest, *filter(None, order.leased)]
        budget = self._backlog + self.ledger.size
        self.chain.forget_below(sequence - self._kept + 1, min(needless) + 1, budget)
        return effects

    # -- booting ------------------------------------------------------------------------

    def _boot(self, event: Boot) -> list[Effect]:
        """Load the disk's last stable state, execute the later blocks, then boot the replica.
        Raises ``UnknownRules`` and ``ReplayDiffers``."""
        effects: list[Effect] = []
        if event.blocks or event.log:
            self.ledger.stop_sharing()
        start = self._file.read(event.blocks, event.log)
        if start.snapshot is not None:
            effects.append(self._adopt_snapshot(start.snapshot, start.kept, replayed=True))
            self.snapshots.settle(start.snapshot.header.height)
        if start.reset is not None:
            effects.append(start.reset)
        blocks = []
        transactions = 0
        for stored in start.blocks:
            block, _ = self._append(stored.header.height, stored.batch, stored.certificate)
            if block.header != stored.header:
                records = event.blocks if start.reset is None else start.reset.records
                effects.extend(self._replace(stored, block, records))
            state = self.state_after(block)
            blocks.append(ExecutedBlock(block.header.height, block.batch, block.certificate, state))
            transactions += len(stored.batch.requests)
            effects.append(BlockExecuted(block, replayed=True))
            snapshot = self._keep_snapshot(state, block)
            if snapshot is not None:
                effects.extend(self._file.replayed(snapshot))
        if transactions:
            effects.append(Compute(transactions=transactions))
        log = event.log
        if self.repair is not None and self._is_upgraded:
            log = self.repair.corrected(log, blocks)
            if len(log) < len(event.log):
                effects.append(Compact(log))
        boot = Boot(event.now_us, log, tuple(blocks), start.certified, start.epochs)
        effects.extend(self.consume(event.now_us, self.replica.handle(boot)))
        return effects

    @property
    def _is_upgraded(self) -> bool:
        return self.ledger.rules_version > self.ledger.genesis.rules_version

    def _replace(self, stored: Block, block: Block, records: tuple[Any, ...]) -> list[Effect]:
        """Return the writes that replace a block which an earlier release executed wrongly."""
        if self.repair is None or not self._is_upgraded:
            raise ReplayDiffers(block.header.height)
        cut = [] if self.repair.heights else [self._file.cut(records, stored)]
        self.repair.replace(stored, block)
        return [*cut, self._file.block(block)]
