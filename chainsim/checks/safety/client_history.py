"""The results that clients confirm match the chain and its order.

Each confirmed result is the receipt at its position in the chain. A request that was submitted
after another one was confirmed comes after it in the chain. A client refuses a transaction only if
its queue is full. The client never reuses a sent request's number, and abandons a sent request only
after losing its disk. A false result from a client's own Byzantine entry node is only a warning,
because the client has chosen to trust that node. A false result that the fault ``diverge``
explains is also only a warning. With ``expect.true_results``, both are violations.

More than f Byzantine validators can confirm a true result before any honest one has its block. Such
a result is judged when that block arrives.
"""

# Terms used above and below:
# - A client *confirms* a result when it accepts it as final (the trace record ``Final``).
# - An *entry node* is a node through which a client sends, and whose single reply it trusts.
# - The fault ``diverge`` makes an honest validator miscalculate a block.
# - After a fork, the run's *chain* is one of the branches; the others are its *rivals*.

from collections import Counter, defaultdict
from collections.abc import Iterator

from msgspec.structs import replace

from chainsim.checks.base import CheckResult, Text, Words
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.results import BlockProperty, Numbers, Outcome, miscalculated, outcome_of
from chainsim.support.text.names import names
from chainsim.support.text.quantities import plural
from chainsim.trace.records import (
    Diverged,
    Executed,
    FaultChanged,
    Final,
    Offered,
    Record,
    Refused,
    Signed,
    Submitted,
    VotesLost,
)
from consensus.messages import Request
from consensus.types import Digest, NodeId, Sequence
from nodes.block import Block
from nodes.client import KEY_REPLACED, QUEUE_FULL
from nodes.ledger.values.receipts import Receipt

_Position = tuple[Sequence, int]
"""A position in the chain: (height, index in the block)."""


class ClientHistory(BlockProperty):
    """Checks that confirmed results equal the chain's receipts and respect real-time order."""

    name = "client-history"
    phrase = "users were told results that the ledger does not hold"
    doubts_ownership = True
    reads_twins = True
    subscribes = (
        Offered, Submitted, Final, Signed, Refused, VotesLost, FaultChanged, Diverged, Executed
    )  # fmt: skip
    names = (Request.TYPE,)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._parties = context.roster.parties
        self._receipts: dict[_Position, dict[Digest, Receipt]] = {}
        """Position -> block hash -> receipt, for the receipts that no client has confirmed yet.
        A position has several receipts only after a fork."""
        self._latest_final: _Position = (0, 0)
        self._lower_bound: dict[tuple[NodeId, int], _Position] = {}
        """(client, request number) -> the latest position that any client had confirmed when the
        request was submitted. The request must be ordered after that position."""
        self._confirmed: defaultdict[NodeId, Numbers] = defaultdict(Numbers)
        self._queued: Counter[NodeId] = Counter()
        """The number of transactions that each client has yet to sign."""
        self._highest_sent: Counter[NodeId] = Counter()
        self._forgetful: set[NodeId] = set()
        """Nodes whose disk may have lost synced data."""
        self._untrusted: list[tuple[NodeId, str, int, Outcome | None]] = []
        """(entry node, party, request number, result) of each answer of a Byzantine entry node."""
        self._miscalculated: set[Outcome] = set()
        """The wrong results of validators that the fault ``diverge`` has hit."""
        self._misled: list[str] = []
        """The parties that confirmed a miscalculated result, with one entry per result."""
        self._honest_height: Sequence = 0
        """The highest block that an honest validator has executed."""
        self._ahead: defaultdict[Sequence, list[Block]] = defaultdict(list)
        """The blocks above ``_honest_height``, which only Byzantine validators have executed."""
        self._early: defaultdict[Sequence, list[Final]] = defaultdict(list)
        """By height, the confirmations of results in the blocks of ``_ahead``."""

    def on_record(self, record: Record) -> None:
        if type(record) is Executed:
            is_ahead = (
                record.sequence > self._honest_height and record.node not in self.context.honest
            )
            if is_ahead and record.block is not None:
                self._ahead[record.sequence].append(record.block)
            return
        if type(record) is Diverged:
            self._miscalculated.update(miscalculated(record))
        if type(record) is FaultChanged and record.kind == "lost-fsync":
            self._forgetful.update(record.nodes)
        if record.node not in self.context.clients:
            return
        if type(record) is Submitted:
            self._lower_bound[record.node, record.number] = self._latest_final
            self._queued[record.node] -= 1
            if self._was_sent(record):
                what = "request {}: its number is that of a request sent before"
                self.fail(record.at_us, record.node, 0, Text(what, record.number), "reused")
        elif type(record) is Final:
            self._on_final(record)
        elif type(record) is Signed:
            self._highest_sent[record.node] = max(record.sequence, self._highest_sent[record.node])
        elif type(record) is VotesLost:
            self._forgetful.add(record.node)
        elif type(record) is Offered:
            self._queued[record.node] += 1
        elif type(record) is Refused:
            self._on_refused(record)

    def _on_refused(self, record: Refused) -> None:
        context = self.context
        if record.reason == QUEUE_FULL:
            self._queued[record.node] -= 1
            queued, limit = self._queued[record.node], context.parameters.limits.client_queue
            if context.lossless and queued < limit:
                what = Text("refused a transaction with {} queued, and room for {}", queued, limit)
                self.fail(record.at_us, record.node, 0, what, "forgotten")
        elif record.reason != KEY_REPLACED and self._is_abandoned(record):
            what = Text("request {}: given up ({})", record.number, record.reason)
            self.fail(record.at_us, record.node, 0, what + ", but its disk is intact", "forgotten")

    def _was_sent(self, record: Submitted | Refused) -> bool:
        """Whether the client has already sent a request with this number. Always False for real
        processes, whose traces may have gaps (they are not ``lossless``)."""
        return self.context.lossless and 0 < record.number <= self._highest_sent[record.node]

    def _is_abandoned(self, record: Refused) -> bool:
        """Whether a client gave up a sent, unconfirmed request although its disk was intact."""
        return (
            self._was_sent(record)
            and record.number not in self._confirmed[record.node]
            and record.node not in self._forgetful
            and not self.context.inherited  # the chain doesn't continue an earlier one
        )

    def on_block(self, record: Executed, block: Block) -> None:
        for index, receipt in enumerate(block.receipts):
            if receipt.client in self._parties:
                place = record.sequence, index
                self._receipts.setdefault(place, {})[record.header_hash] = receipt
        self._honest_height = max(self._honest_height, record.sequence)
        self._ahead.pop(record.sequence, None)
        for final in self._early.pop(record.sequence, ()):
            self._on_final(final)

    def _is_early(self, record: Final, outcome: Outcome) -> bool:
        """Whether a result matches a block that only Byzantine validators have executed so far."""
        blocks = self._ahead.get(outcome.height)
        if blocks is None:
            return False
        party = self.context.clients[record.node]
        confirmed = party, record.number, outcome.code, outcome.detail
        return any(
            0 <= outcome.index < len(block.receipts)
            and _result(block.receipts[outcome.index]) == confirmed
            for block in blocks
        )

    def _in_chain(self, place: _Position) -> Receipt | None:
        """The receipt at a position of the run's chain; None if it is absent or confirmed."""
        return self._receipts.get(place, {}).get(self.branch.hashes.get(place[0], b""))

    def _block_hash_of_result(self, record: Final, outcome: Outcome) -> Digest | None:
        """The hash of the block that holds the confirmed result, on any branch; None if none
        does."""
        wanted = (self.context.clients[record.node], record.number, outcome.code, outcome.detail)
        receipts = self._receipts.get((outcome.height, outcome.index), {})
        return next(
            (hash_ for hash_, receipt in receipts.items() if _result(receipt) == wanted), None
        )

    def at_end(self, end: RunEnd) -> None:
        """Report the results that clients confirmed on an abandoned branch of a fork, and with
        ``expect.true_results`` those that only Byzantine validators have executed."""
        if self.context.requires_true_results and end.concluded and not end.interrupted:
            for height in sorted(self._early):
                for final in self._early.pop(height):
                    what = Text("request {}: confirmed, but no honest chain has it", final.number)
                    self.fail(final.at_us, final.node, height, what)
        clients = {party: node for node, party in self.context.clients.items()}
        for block in filter(None, self.branch.rivals.values()):
            for index, receipt in enumerate(block.receipts):
                place = block.header.height, index
                is_unconfirmed = block.header.hash in self._receipts.get(place, ())
                if receipt.client not in clients or is_unconfirmed:
                    continue
                if _result(self._in_chain(place)) != _result(receipt):
                    template = "request {}: confirmed as {}, but on another branch than the chain's"
                    what = Text(template, receipt.number, receipt.code)
                    self.fail(end.at_us, clients[receipt.client], block.header.height, what)

    def _on_final(self, record: Final) -> None:
        outcome = outcome_of(record.result)
        height = outcome.height if outcome else 0
        may_be_false = not self.context.requires_true_results
        if may_be_false and (via := self.context.dishonest_entry_node(record.via)):
            self._on_untrusted(record, via, outcome)
        elif may_be_false and outcome in self._miscalculated:
            self._confirmed[record.node].add(record.number)
            self._misled.append(self.context.clients[record.node])
        elif outcome and self._is_early(record, outcome):
            self._early[height].append(record)
        elif problem := self._problem(record, outcome):
            self.fail(
                record.at_us, record.node, height, Text("request {}: ", record.number) + problem
            )
        elif outcome is not None:
            place = (height, outcome.index)
            self._confirmed[record.node].add(record.number)
            self._latest_final = max(self._latest_final, place)
            hash_ = self._block_hash_of_result(record, outcome)
            assert hash_ is not None
            del self._receipts[place][hash_], self._lower_bound[record.node, record.number]
            if not self._receipts[place]:
                del self._receipts[place]

    def _on_untrusted(self, record: Final, via: NodeId, outcome: Outcome | None) -> None:
        """Keep a result that only a Byzantine entry node vouches for, to compare it at the end.
        That node may have executed the block before any honest one."""
        self._lower_bound.pop((record.node, record.number), None)
        self._confirmed[record.node].add(record.number)
        self._untrusted.append((via, self.context.clients[record.node], record.number, outcome))

    def _forged_results(self) -> Iterator[tuple[NodeId, str]]:
        """Yield (entry node, party) for each false result that a Byzantine entry node gave."""
        for via, party, number, outcome in self._untrusted:
            in_chain = outcome and _result(self._in_chain((outcome.height, outcome.index)))
            if outcome is None or in_chain != (party, number, outcome.code, outcome.detail):
                yield via, party

    def result(self) -> CheckResult:
        result, deceptions = super().result(), list(self._forged_results())
        if early := sum(map(len, self._early.values())):
            results = plural(early, "confirmed result")
            result = replace(result, doubt=f"only Byzantine validators have executed {results}")
        if self._misled:
            count, misled = plural(len(self._misled), "false result"), sorted(set(self._misled))
            result = replace(result, doubt=f"a diverged validator gave {names(misled)} {count}")
        if not deceptions:
            return result
        nodes, parties = (sorted(set(ids)) for ids in zip(*deceptions, strict=True))
        doubt = (
            f"the Byzantine entry {'nodes' if len(nodes) > 1 else 'node'} {names(nodes)} deceived "
            f"{names(parties)} with {plural(len(deceptions), 'false result')}"
        )
        return replace(result, doubt=doubt)

    def _problem(self, record: Final, outcome: Outcome | None) -> Words:
        """Describe what is wrong with a confirmed result; empty if nothing is."""
        key = (record.node, record.number)
        if record.number in self._confirmed[record.node]:
            return Text("confirmed twice")
        if key not in self._lower_bound:
            return Text("confirmed, but never submitted")
        if outcome is None:
            return Text("the confirmed result can't be read")
        place = (outcome.height, outcome.index)
        if self._block_hash_of_result(record, outcome) is None:
            receipt = self._in_chain(place)
            if receipt is None:
                return Text("confirmed at index {}, where the chain holds nothing of it", place[1])
            if (receipt.client, receipt.number) != (
                self.context.clients[record.node],
                record.number,
            ):
                what = "confirmed at index {}, where the chain holds request {} of {}"
                return Text(what, outcome.index, receipt.number, receipt.client)
            return Text(
                "confirmed as {}, but the chain says {}", _describe(outcome), _describe(receipt)
            )
        if place <= (bound := self._lower_bound[key]):
            return Text("submitted after {} was confirmed, yet ordered before it", bound)
        return ""

    def empty(self) -> str:
        return (
            "" if any(self._confirmed.values()) else "no request of an honest client became final"
        )

    def held(self) -> str:
        confirmed = sum(map(len, self._confirmed.values())) - len(list(self._forged_results()))
        confirmed -= len(self._misled)
        return f"{confirmed:,} confirmed results are the chain's, in real-time order"


def _describe(result: Outcome | Receipt) -> str:
    return f"{result.code} ({result.detail})" if result.detail else result.code


def _result(receipt: Receipt | None) -> tuple[str, int, str, str] | None:
    """The parts of a receipt that its client confirms."""
    if receipt is None:
        return None
    return receipt.client, receipt.number, receipt.code, receipt.detail
