"""Checks that the traces of several machines are complete and consistent enough for the checks.

``chainsim collect`` does this before it looks for violations. An outdated copy of a trace, or a
wrong clock, looks like a lost block or an invented request, and must never be reported as one.
Each node's ``History`` is the series of trace files that it has written.

The method is to pair each *effect* (a request or vote appears in a block) with its *cause* (a node
sent it). An effect without a cause shows a gap in a trace; one before its cause shows clock skew.
Both have the key ``("sent", client, request number)`` or ``("voted", validator, height)``.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Final

from chainsim.checks.results import outcome_of
from chainsim.processes.deployed.folder import Unusable
from chainsim.processes.deployed.history import History
from chainsim.trace import records
from chainsim.trace.epochs import Epochs
from chainsim.trace.records import Executed, Installed, Record, Signed, Submitted
from consensus.types import NodeId
from nodes.block import Block
from nodes.chain_spec import ChainSpec
from scenarios.values.client_ids import client_id

_Moment = tuple[int, NodeId]
"""(time, node whose clock measured it)"""


class Survey:
    """Finds gaps and clock skew in the nodes' traces. Raises ``Unusable`` for a damaged file."""

    def __init__(self, spec: ChainSpec, histories: Sequence[History], hint: str = "") -> None:
        """Reads the traces. ``hint`` is appended to the error for a trace of another network."""
        self._spec: Final = spec
        self._hint: Final = hint
        self._vote: Final = spec.declared.votes[-1].TYPE  # the type of vote that certifies a block
        self._causes: Final[dict[tuple[object, ...], _Moment]] = {}
        """When each request and vote was first sent."""
        self._effects: Final[dict[tuple[object, ...], _Moment]] = {}
        """When each request and vote first appeared in a block."""
        self._executed: Final[defaultdict[int, dict[NodeId, int]]] = defaultdict(dict)
        """By height: when each validator executed it first."""
        self._installed: Final[dict[NodeId, list[tuple[int, int]]]] = defaultdict(list)
        """Validator -> the (height, time) of each state transfer that it completed."""
        self._final: Final[dict[int, _Moment]] = {}
        """Height -> when a client first accepted a result from that block."""
        self._changes: Final[dict[int, Block]] = {}
        """Height -> block, for the blocks that may have changed the validator set."""
        self._skew = (0, "", "")
        """The largest proven clock skew: (microseconds, node ahead, node behind)."""
        self.requests: Final[defaultdict[NodeId, set[int]]] = defaultdict(set)
        """By client: the numbers of its requests in the chain."""
        self._headers: Final[dict[tuple[NodeId, int], bytes]] = {}
        self.replaced: Final[set[tuple[NodeId, int]]] = set()
        """Each (validator, height) at which a validator later executed a different block."""
        self.first_us: dict[NodeId, int] = {}  # the time of each node's first record
        for history in histories:
            for record in history.records():
                self.first_us.setdefault(record.node, record.at_us)
                self._note_record(record)
        for history in histories:
            # If a client's trace file is truncated, the record of a request's first sending may be
            # lost, and the next file shows only a retransmission. That would look like clock skew.
            for number, start_us in history.after_break.items():
                key = "sent", history.node, number
                if key in self._effects and self._effects[key][0] < start_us:
                    del self._causes[key]  # the request was in a block before that file began
        self.unknown: Final = sorted(self._nodes_lacking_records("sent"))
        """Clients with requests in the chain that no trace of theirs shows."""
        self.incomplete: Final = self._nodes_lacking_records("voted")
        """Validators with votes in the chain that no trace of theirs shows."""
        self.late: Final = {
            str(key[1])
            for key, (at_us, _) in self._effects.items()
            if key not in self._causes and at_us < self.first_us.get(str(key[1]), at_us)
        }
        """Nodes that acted before their traces begin."""

    def _nodes_lacking_records(self, kind: str) -> set[NodeId]:
        return {str(key[1]) for key in self._effects if key[0] == kind and key not in self._causes}

    def unrecorded_requests(self, client: NodeId) -> set[int]:
        """Returns the numbers of a client's requests that are in the chain but in no trace."""
        return {n for n in self.requests[client] if ("sent", client, n) not in self._causes}

    def check(self) -> None:
        """Raises ``Unusable`` if the traces lack a block of the chain."""
        self._check_blocks()
        self._check_results()

    def lost_votes(self, history: History) -> bool:
        """Whether a validator's trace lacks votes that are in the chain's certificates.

        Only the heights are tested that the validator has on disk but not in its trace. Killing the
        process can't lose such a record, because each vote is traced before it is sent.
        """
        keys = (("voted", history.node, h) for span in history.unrecorded.values() for h in span)
        return any(key in self._effects and key not in self._causes for key in keys)

    def ends_early(self, stored: Mapping[NodeId, Sequence[Block]]) -> bool:
        """Whether some validator's trace is truncated. ``stored`` has each one's blocks on disk.

        The sign is a block that is in no trace. If validator A's copy of it has a vote from B, and
        B has stored that block too, then B's trace should at least show that vote.
        """
        heights = {id_: {block.header.height for block in blocks} for id_, blocks in stored.items()}
        return any(
            ("voted", vote.sender, vote.sequence) not in self._causes
            for holder, blocks in stored.items()
            for block in blocks
            if block.header.height not in self._executed
            for vote in block.certificate.votes
            if vote.sender != holder
            and vote.sender in self.first_us
            and vote.sequence in heights.get(vote.sender, ())
        )

    def _note_record(self, record: Record) -> None:
        now = record.at_us, record.node
        match record:
            case Submitted():
                self._causes.setdefault(("sent", record.node, record.number), now)
            case Signed() if record.type == self._vote:
                self._causes.setdefault(("voted", record.node, record.sequence), now)
            case records.Final() if outcome := outcome_of(record.result):
                self._final[outcome.height] = min(now, self._final.get(outcome.height, now))
            case Installed():
                self._installed[record.node].append((record.sequence, record.at_us))
            case Executed(block=block) if block is not None:
                self._on_block(now, block)

    def _on_block(self, now: _Moment, block: Block) -> None:
        (at_us, node), height, spec = now, block.header.height, self._spec
        if any(vote.chain != spec.genesis.hash for vote in block.certificate.votes):
            raise Unusable(f"the trace of {node} belongs to another network{self._hint}")
        self._executed[height].setdefault(node, at_us)
        if self._headers.setdefault((node, height), block.header.hash) != block.header.hash:
            self.replaced.add((node, height))
        if block.system_receipts:
            self._changes[height] = block
        keys = [
            ("sent", client_id(r.sender, spec.directory), r.number) for r in block.batch.requests
        ]
        for _, client, number in keys:
            self.requests[client].add(number)
        keys += [("voted", v.sender, height) for v in block.certificate.votes if v.sender != node]
        for key in keys:
            self._effects[key] = min(now, self._effects.get(key, now))
        # A block's timestamp comes from its proposer's clock, and so must precede its execution.
        # Leave a margin for the clock drift that the protocol allows.
        proposed_us = block.header.time_us - 2 * spec.parameters.clock_drift_us
        self._note_skew((proposed_us, f"the proposer of block {height}"), now)

    def _note_skew(self, cause: _Moment, effect: _Moment) -> None:
        """Notes the clock skew that is proven if ``cause`` has a later time than its ``effect``."""
        self._skew = max(self._skew, (cause[0] - effect[0], cause[1], effect[1]))

    def _check_blocks(self) -> None:
        installed = (height for states in self._installed.values() for height, _ in states)
        for height in range(1, max([0, *self._executed, *self._final, *installed]) + 1):
            if height not in self._executed:
                raise Unusable(
                    f"no complete trace has block {height}: copy all validator folders again"
                )

    def _check_results(self) -> None:
        """Requires that f+1 validators had each block before a client accepted a result from it."""
        epochs = Epochs(self._spec.genesis.committee)
        for _, block in sorted(self._changes.items()):
            epochs.learn(block)
        for height, accepted in self._final.items():
            stored = dict(self._executed[height])
            for node, states in self._installed.items():
                if times_us := [at_us for reached, at_us in states if reached >= height]:
                    stored.setdefault(node, times_us[0])
            committee = epochs.at(height)
            # A member without a trace may have been one of the f+1.
            needed = committee.weak_quorum - sum(i not in self.first_us for i in committee.ids)
            if len(stored) < needed:
                others = ", ".join(id_ for id_ in committee.ids if id_ not in stored)
                raise Unusable(
                    f"{accepted[1]} has a result from block {height}, which the traces of {others} "
                    "lack: copy their folders again. If they still lack it, it was never stored"
                )
            if needed > 0:
                # The client can have accepted only after the last necessary validator had it.
                in_order = sorted((at_us, node) for node, at_us in stored.items())
                self._note_skew(in_order[needed - 1], accepted)

    def check_clocks(self, error_us: int) -> None:
        """Raises ``Unusable`` if clocks differ by more than ``error_us``. Call ``check`` first."""
        for key, effect in self._effects.items():
            if key in self._causes:
                self._note_skew(self._causes[key], effect)
        skew_us, ahead, behind = self._skew
        if skew_us > error_us:
            # The suggestion is twice the proven skew, in milliseconds.
            raise Unusable(
                f"the clock of {ahead} was at least {skew_us // 1000} ms ahead of that of "
                f"{behind}, more than was stated: try --clock-error {skew_us // 500 + 1}ms"
            )
