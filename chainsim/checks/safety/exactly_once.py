"""A request takes effect at most once per client and request number (rule 30).

A client's request numbers restart when its lost key is replaced.
"""

from collections import defaultdict
from typing import Final

from chainsim.checks.base import Text
from chainsim.checks.context import CheckContext
from chainsim.checks.results import ENVELOPE_CODES, ChainProperty, Numbers, transaction_body_of
from chainsim.trace.records import Executed
from consensus.messages import Request
from nodes.block import Block
from nodes.ledger.transactions import KeyRecover, KeyRotate, PartyRegister, types_with_trait

KEYS_CHANGE: Final = types_with_trait("sets key")
"""The transaction types that give a party a new key."""


class ExactlyOnce(ChainProperty):
    """Checks that a request that is ordered again fails without any effect."""

    name = "exactly-once"
    phrase = "a transaction took effect twice"
    doubts_ownership = True

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._effective: defaultdict[str, Numbers] = defaultdict(Numbers)
        """Party -> the numbers of its requests that took effect under its present key."""
        self._repeats = 0
        genesis = context.genesis
        self._keys = {party.id: party.public_key for party in genesis.parties} if genesis else {}
        self._used_by_key: dict[tuple[str, bytes], Numbers] = {}
        """(party, replaced key) -> the request numbers used under that key."""

    def on_block(self, record: Executed, block: Block) -> None:
        for place, receipt in enumerate(block.receipts):
            if not receipt.client:
                continue  # the ledger's own housekeeping, not a request
            who = f"request {receipt.number} of {receipt.client}"
            if receipt.code in ENVELOPE_CODES:  # refused before execution, without using its number
                if receipt.number in self._effective[receipt.client]:
                    self._repeats += 1
                if receipt.postings or receipt.minted:
                    what = Text("{} failed with {} and still moved balances", who, receipt.code)
                    self.fail_at(record, what, "failed")
                continue
            if not self._effective[receipt.client].add(receipt.number):
                self.fail_at(record, Text("{} took effect a second time", who), "repeated")
            if receipt.type in KEYS_CHANGE and receipt.code == "OK":
                self._track_key(block.batch.requests[place])

    def _track_key(self, request: Request) -> None:
        """Track a party's key change, and the request numbers used under the new key."""
        match transaction_body_of(request):
            case PartyRegister(id=party, public_key=key):
                self._keys[party] = key
            # A rotation keeps the party's used numbers. A recovery starts afresh, unless it
            # brings back an earlier key.
            case KeyRotate(new_public_key=key):
                self._replace(request.sender, key, self._effective[request.sender])
            case KeyRecover(party=party, public_key=key):
                self._replace(party, key, self._used_by_key.get((party, key)) or Numbers())

    def _replace(self, party: str, key: bytes, numbers: Numbers) -> None:
        self._used_by_key[party, self._keys.get(party, b"")] = self._effective[party]
        self._effective[party] = numbers
        self._keys[party] = key

    def empty(self) -> str:
        """The reason why this run had nothing to check; "" if it had."""
        return "" if any(self._effective.values()) else "no request was executed"

    def held(self) -> str:
        """The summary's text for a passed check."""
        effective = sum(map(len, self._effective.values()))
        return f"{effective:,} requests took effect once; {self._repeats:,} repeats did nothing"
