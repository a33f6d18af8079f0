"""Light observers accept only data that honest validators executed (PBFT rule 29).

Headers and receipts must be in the honest chain, and a balance must equal the genesis balance plus
all postings up to its height. In the blocks that it verified, an observer reports each receipt of
its accounts exactly once. A Byzantine validator may hide receipts only if the proven balances still
add up. With at most f Byzantine validators, the observer blames no honest one, and stops only if
its last block is too old to trust.
"""

# A *light observer* neither votes nor executes blocks. In each *round*, it fetches proofs of a
# checkpoint's headers, and of the balances and receipts of the accounts that it watches. *Postings*
# are the balance changes in a receipt. The observer traces each verified proof as a ``Proven``
# record, whose ``what`` is "blocks", "receipt" or "balance". ``context.watchers`` are the
# observers.

from collections import Counter

from chainsim.checks.base import Check, Text, Words, short
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.results import all_receipts
from chainsim.trace.epochs import Epochs
from chainsim.trace.records import Diverged, Executed, NodeChanged, Proven, Reached, Record
from consensus.types import Digest, NodeId, Sequence
from nodes.block import Block
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import PARTITIONS, BalanceKey
from nodes.observer import blamed_node


class _Round:
    """The results that an observer reported together with the header of one checkpoint."""

    def __init__(self, record: Proven, before: _Round | None) -> None:
        self.record = record
        self.receipts: Counter[tuple[str, Digest]] = Counter()
        """(account, receipt's digest) -> how often the observer reported it."""
        self.balances: set[tuple[str, str]] = set()
        """The (account, asset) of each proven balance."""
        # ``amounts[0]`` of a proof of blocks is the number of headers verified in the round.
        is_gapless = before and before.record.sequence == record.sequence - record.amounts[0]
        self.balances_before = before.balances if before and is_gapless else set()
        """The balances proven in the previous round, if this one continues directly from it."""


class LightObservers(Check):
    """Checks the headers, receipts and balances that light observers accept."""

    name = "light-observers"
    phrase = "an outside observer was made to believe something false"
    needs = "certificates"

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self.subscribes = (
            (Diverged, Executed, Proven, Reached, NodeChanged) if context.watchers else ()
        )
        self.names = ("liar-caught", "observer-stopped") if context.watchers else ()
        self._blocks: dict[Sequence, Block] = {}
        self._rounds: dict[NodeId, _Round] = {}
        """The last round of each observer's running process."""
        self._validators = set(context.committee.ids)
        """The members of all validator sets so far."""
        self._tolerated = context.committee.max_byzantine
        """The lowest fault tolerance f of any validator set so far."""
        self._epochs = Epochs(context.committee)
        self._diverged: set[NodeId] = set()
        """The validators that have held a wrong state, and so may have sent wrong proofs."""
        self._headers: dict[Sequence, Digest] = {}
        self._receipts: dict[Digest, Receipt] = {}
        self._moves: dict[BalanceKey, list[tuple[Sequence, int]]] = {}
        """Balance -> the (height, change) of each posting to it."""
        self._compared: dict[str, set[tuple[object, ...]]] = {
            what: set() for what in ("blocks", "receipt", "balance")
        }
        """For each kind of proof, the distinct (observer, subject) pairs that were checked."""

    def on_record(self, record: Record) -> None:
        if type(record) is Executed:
            if record.node in self.context.honest and record.sequence not in self._headers:
                self._headers[record.sequence] = record.header_hash
                if record.block is not None:
                    self._keep(record.block)
        elif type(record) is Diverged:
            self._diverged.add(record.node)
        elif type(record) is Proven and record.node in self.context.watchers:
            problem = self._problem(record)
            self._compared[record.what].add((record.node, *record.subject))
            if problem:
                self.fail_at(record, problem)
            self._add_to_round(record)
        elif type(record) is Reached and record.node in self.context.watchers:
            if problem := self._suspicion_problem(record):
                self.fail_at(record, problem, "suspicion")
        elif type(record) is NodeChanged and record.state == "down":
            self._end_round(record.node)

    def at_end(self, end: RunEnd) -> None:
        for node in list(self._rounds):
            self._end_round(node)

    def _add_to_round(self, record: Proven) -> None:
        if record.what == "blocks":
            before = self._end_round(record.node)
            if record.amounts:
                self._rounds[record.node] = _Round(record, before)
        elif (round_ := self._rounds.get(record.node)) is None:
            return
        elif record.what == "receipt":
            round_.receipts[record.account, record.digest] += 1
        else:
            round_.balances.add((record.account, record.asset))

    def _end_round(self, node: NodeId) -> _Round | None:
        """End an observer's current round, check that it reported all receipts, and return it."""
        round_, settings = self._rounds.pop(node, None), self.context.watching.get(node)
        if round_ is not None and settings is not None and self.context.lossless:
            for name in dict.fromkeys(settings.names):
                if problem := self._receipt_gap_problem(round_, name, settings.names.count(name)):
                    self.fail_at(round_.record, problem, "incomplete")
        return round_

    def _receipt_gap_problem(self, round_: _Round, name: str, copies: int) -> str:
        """Describe a receipt of the account ``name`` that an observer missed or repeated; else "".
        ``copies`` is how often the observer's settings list that account."""
        last, missing = round_.record.sequence, list[Receipt]()
        for height in range(last - round_.record.amounts[0] + 1, last + 1):
            if height not in self._blocks:
                continue
            for receipt in all_receipts(self._blocks[height]):
                count = round_.receipts[name, receipt.digest]
                if count > copies:
                    return f"reported receipt {short(receipt.digest)} of {name} {count} times"
                if not count and name in _concerned_names(receipt):
                    missing.append(receipt)
        # A Byzantine validator can hide receipts unnoticed. So a missing receipt is a violation
        # only if all validators are honest, or if the observer could have noticed: it has proofs of
        # a balance before and after the round, and the missing receipts change that balance.
        provable = round_.balances & round_.balances_before
        moved: Counter[tuple[str, str]] = Counter()
        for posting in (posting for receipt in missing for posting in receipt.postings):
            if posting.account == name and (name, posting.asset) in provable:
                moved[posting.asset, posting.partition] += posting.delta
        if missing and (
            any(moved.values()) or self._validators <= self.context.honest - self._diverged
        ):
            return f"missed the receipt of {name} in block {missing[0].height}"
        return ""

    def _suspicion_problem(self, record: Reached) -> Words:
        """Describe why the observer was wrong to blame a validator or to stop, if it was."""
        context = self.context
        if len(self._validators - context.honest) > self._tolerated:
            return ""
        if record.event == "liar-caught":
            is_wrong = blamed_node(record.cause) in context.honest - self._diverged
            return Text("blamed an honest validator: {}", record.cause) if is_wrong else ""
        settings, block = context.watching.get(record.node), self._blocks.get(record.sequence)
        age_us = record.at_us + context.clock_error_us - block.header.time_us if block else 0
        if settings is None or not context.lossless or age_us > settings.max_age_us:
            return ""
        return Text("stopped without reason: {}", record.cause)

    def _keep(self, block: Block) -> None:
        self._blocks[block.header.height] = block
        self._epochs.learn(block)
        committee = self._epochs.at(block.header.height + 1)
        self._validators.update(committee.ids)
        self._tolerated = min(self._tolerated, committee.max_byzantine)
        for receipt in all_receipts(block):
            self._receipts[receipt.digest] = receipt
            for posting in receipt.postings:
                key = posting.account, posting.asset, posting.partition
                self._moves.setdefault(key, []).append((block.header.height, posting.delta))

    def _problem(self, record: Proven) -> Words:
        """Describe how a proof that the observer accepted contradicts the honest chain; else ""."""
        if record.what == "blocks":
            return self._block_problem(record)
        if record.what == "receipt":
            return self._receipt_problem(record)
        held = tuple(
            self._balance((record.account, record.asset, partition), record.sequence)
            for partition in PARTITIONS
        )
        if not held[-1]:  # The record has a pledged amount only if there is one.
            held = held[:-1]
        if held == record.amounts:
            return ""
        believed, true = (
            ", ".join(
                f"{self.shown(amount, record.asset)} {partition}"
                for amount, partition in zip(amounts, PARTITIONS, strict=False)
            )
            for amounts in (record.amounts, held)
        )
        return Text("accepted that {} holds {}; it is {}", record.account, believed, true)

    def _block_problem(self, record: Proven) -> Words:
        header = self._headers.get(record.sequence)
        if header is None:
            return Text("accepted header {}; no honest validator executed it", short(record.digest))
        if header != record.digest:
            return Text("accepted header {}; it is {}", short(record.digest), short(header))
        return ""

    def _receipt_problem(self, record: Proven) -> Words:
        receipt = self._receipts.get(record.digest)
        if receipt is None or receipt.height != record.sequence:
            return Text("accepted receipt {}, which no honest validator made", short(record.digest))
        if record.account not in _concerned_names(receipt):
            return Text("accepted that receipt {} is of {}", short(record.digest), record.account)
        return ""

    def _balance(self, key: BalanceKey, height: Sequence) -> int:
        moved = sum(delta for at, delta in self._moves.get(key, ()) if at <= height)
        return self.context.opening.get(key, 0) + moved

    def empty(self) -> str:
        if not self.context.watchers:
            return "no light observer takes part"
        return "" if any(self._compared.values()) else "nothing was proven to a light observer"

    def held(self) -> str:
        blocks, receipts, balances = map(len, self._compared.values())
        count = len(self.context.watchers)
        observers = "1 observer" if count == 1 else f"{count} observers"
        return (
            f"{receipts:,} receipts, {balances:,} balances and {blocks:,} headers proven to "
            f"{observers} are as executed"
        )


def _concerned_names(receipt: Receipt) -> list[str]:
    """The names that a receipt concerns: its sender, and each account whose balance it changes."""
    return [receipt.client, *(posting.account for posting in receipt.postings)]
