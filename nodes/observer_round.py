"""A light observer's *round*: the step from its last verified block to a newer certified one.

A light observer (``nodes.observer``) doesn't execute blocks; it asks validators for proofs about
the accounts and parties that it watches, its *subjects*. A round collects the headers, newest
first, then the final balances, then the receipts. Each ``add`` method accepts a response or returns
the reason for rejecting it. Results count only once the round is complete.

To detect missing receipts, the observer checks that the old balance plus the receipts' postings
equals the new balance. A validator can thus hide only receipts that cancel out, and alter none.
"""

from typing import Final

import msgspec

from consensus.messages import BalanceProof, CertifiedState, Headers, ReceiptProof
from consensus.types import Digest, NodeId, Sequence
from nodes.block import Header
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import PARTITIONS, Balance
from nodes.light_proofs import chained, concerns, proven_balance, receipt_under
from nodes.proof_server import MAX_HEADERS
from nodes.state_tree import EMPTY_ROOT

MAX_GAP: Final = 1024
"""Maximum number of blocks verified in one round; receipts of older ones are skipped."""

Holdings = dict[tuple[str, str], Balance]
"""Balances by (account, asset)."""


class Anchor(msgspec.Struct, frozen=True):
    """The observer's last verified block and the balances after it. Height 0 is genesis."""

    height: Sequence
    hash: Digest
    time_us: int | None
    """Block time; None for genesis, which never expires."""
    balances: Holdings = {}


class Round:
    """Collects and verifies the headers, balances and receipts from ``anchor`` to ``target``."""

    def __init__(
        self,
        anchor: Anchor,
        target: CertifiedState,
        watch: tuple[str, ...],
        accounts: list[str],
        assets: list[str],
    ) -> None:
        self.target: Final = target
        self.headers: Final[dict[Sequence, Header]] = {}
        self.balances: Final[Holdings] = {}
        self.receipts: Final[dict[str, list[Receipt]]] = {}
        self.wanted = [(account, asset) for account in accounts for asset in assets]
        """The balances that are still to be fetched."""
        self.unread: list[str] = list(watch)
        """The watched accounts or parties whose receipts are still to be fetched."""
        self._anchor: Final = anchor
        self._watch: Final = watch
        self.lowest: Sequence = max(anchor.height + 1, target.sequence - MAX_GAP + 1)
        """The lowest height whose header is wanted. It rises if no validator has that header."""
        self.read: Sequence = 0
        """The block up to which the receipts of ``unread[0]`` are read."""
        self.readers: list[NodeId] = []
        """The validators that supplied the current subject's receipts so far."""

    # -- headers -------------------------------------------------------------------------

    @property
    def tip(self) -> Header:
        """The header of the checkpoint block that this round verifies."""
        return self.headers[self.target.sequence]

    @property
    def top(self) -> Sequence:
        """The height of the newest header still to fetch; below ``lowest`` if all have arrived."""
        return self.target.sequence - len(self.headers)

    @property
    def expected(self) -> Digest:
        """The hash that the highest missing header must have."""
        above = self.headers.get(self.top + 1)
        return self.target.state.header_hash if above is None else above.parent

    @property
    def first(self) -> Sequence:
        """The height at which the next request for headers starts."""
        return max(self.lowest, self.top - MAX_HEADERS + 1)

    def add_headers(self, answer: Headers) -> str:
        """Verify and store headers; return the reason for rejecting them, or an empty string."""
        if len(answer.headers) > self.top - self.first + 1:
            return "more headers than were asked for"
        headers = chained(answer.headers, self.top, self.expected)
        if headers is None:
            return "headers that the certified one doesn't chain back to"
        self.headers.update((header.height, header) for header in headers)
        return ""

    @property
    def contradicts(self) -> bool:
        """Whether the new headers conflict with the last verified block, which proves a fork."""
        low = self.headers.get(self._anchor.height + 1)
        return low is not None and low.parent != self._anchor.hash

    @property
    def skipped(self) -> int:
        """The number of blocks since the last verified one whose headers were not obtained."""
        return self.target.sequence - self._anchor.height - len(self.headers)

    # -- balances ------------------------------------------------------------------------

    @property
    def is_empty(self) -> bool:
        """Whether the state tree is empty, in which case a proof of absence is empty too."""
        return self.tip.state_root == EMPTY_ROOT

    def add_balance(self, answer: BalanceProof) -> str:
        """Verify and store the next wanted balance; return the reason for a rejection, if any."""
        balance = proven_balance(self.tip, answer)
        if balance is None:
            return f"a balance of {answer.account} that the state root doesn't hold"
        self.balances[self.wanted.pop(0)] = balance
        return ""

    # -- receipts ------------------------------------------------------------------------

    @property
    def from_block(self) -> Sequence:
        """The height at which the next request for receipts starts."""
        return max(self.read, self.top) + 1

    def add_receipts(self, answer: ReceiptProof) -> str:
        """Verify and store receipts of a watched account or party; return why not, if rejected."""
        subject = self.unread[0]
        verified: list[Receipt] = []
        previous = (self.from_block, -1)
        for evidence in answer.receipts:
            header = self.headers.get(evidence.height)
            if header is None or evidence.height > answer.through:
                return "a receipt of a block that wasn't asked for"
            if (evidence.height, evidence.leaf) <= previous:
                return "receipts out of order"
            previous = evidence.height, evidence.leaf
            proven = receipt_under(header, evidence)
            if proven is None:
                return "a receipt that isn't under its block's roots"
            if not concerns(proven, subject):
                return f"a receipt that doesn't concern {subject}"
            verified.append(proven)
        self.receipts.setdefault(subject, []).extend(verified)
        self.readers.append(answer.sender)
        self.read = answer.through
        if self.read < self.target.sequence:
            return ""
        self.read = 0
        self.readers.clear()
        if not self._adds_up(subject):
            del self.receipts[subject]  # to be read again
            return f"not all receipts of {subject}: what they moved isn't what it has now"
        self.unread.pop(0)
        return ""

    def skip_older_half(self) -> None:
        """Give up on the older half of the round's blocks, and fetch the receipts of the newer half
        from the start."""
        self.lowest = self.top + 1 + len(self.headers) // 2
        for height in range(self.top + 1, self.lowest):
            del self.headers[height]
        self.receipts.clear()
        self.unread, self.read, self.readers = list(self._watch), 0, []

    def _adds_up(self, account: str) -> bool:
        """Whether the account's receipts explain the change in its balances during this round."""
        # The receipts of skipped blocks are unknown, so the sums can't be checked.
        if self.skipped:
            return True
        for (name, asset), after in self.balances.items():
            before = self._anchor.balances.get((name, asset))
            if name != account or before is None:
                continue
            moved = dict.fromkeys(PARTITIONS, 0)
            for receipt in self.receipts[account]:
                for posting in receipt.postings:
                    if (posting.account, posting.asset) == (account, asset):
                        moved[posting.partition] = moved.get(posting.partition, 0) + posting.delta
            if any(
                getattr(before, partition) + moved[partition] != getattr(after, partition)
                for partition in PARTITIONS
            ):
                return False
        return True

    # -- results -----------------------------------------------------------------------

    def end(self) -> Anchor:
        """The last verified block and its balances, from which the next round starts."""
        return Anchor(self.target.sequence, self.tip.hash, self.tip.time_us, self.balances)

    def assets(self) -> list[str]:
        """The assets that the verified receipts moved in or out of the watched accounts."""
        return sorted(
            {
                posting.asset
                for subject, receipts in self.receipts.items()
                for receipt in receipts
                for posting in receipt.postings
                if posting.account == subject
            }
        )
