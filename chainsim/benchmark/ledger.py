"""Benchmarks transfers on a single ledger, without network or consensus.

As in a real run, signatures are already verified, requests are already hashed and the garbage
collector is off.
"""

from contextlib import nullcontext
from datetime import date
from typing import Final

from chainsim.simulation.patching import swapped
from chainsim.simulation.scheduler import gc_disabled
from chainsim.support import wall_clock
from consensus.messages import Batch, Request
from nodes.ledger.execution import Ledger
from nodes.ledger.genesis import Genesis, OpeningBalance, Seat
from nodes.ledger.store.state import State
from nodes.ledger.transactions import Money, Transaction, Transfer
from nodes.ledger.values.records import Account, Party
from nodes.ledger.versions import LATEST_RULES
from nodes.state_tree import StateTree

BLOCKS: Final = 20
PER_BLOCK: Final = 500
TRANSFERS: Final = BLOCKS * PER_BLOCK
_KEY: Final = b"d" * 32


ROUNDS: Final = 3
"""Timing repetitions. The fastest counts, because background load only adds time."""


class Alone:
    """A standalone ledger with a given number of accounts, for timing transfers."""

    def __init__(self, accounts: int) -> None:
        self._accounts: Final = accounts
        self._genesis: Final = funded_genesis(accounts)
        self._ledger: Final = Ledger(self._genesis)

    def transfers_ns(self, *, hashing: bool) -> int:
        """Returns the CPU nanoseconds for ``TRANSFERS`` transfers, best of ``ROUNDS``."""
        return min(self._round_ns(hashing=hashing) for _ in range(ROUNDS))

    def _round_ns(self, *, hashing: bool) -> int:
        batches = blocks(self._genesis, self._accounts, self._ledger.height)
        state = nullcontext() if hashing else swapped((State, "rehashed", _skip_state_hashing))
        with gc_disabled(), state:
            start_ns = wall_clock.cpu_ns()
            for height, batch in enumerate(batches, self._ledger.height + 1):
                receipts = self._ledger.execute_block(height, height, batch).receipts
                assert all(receipt.code == "OK" for receipt in receipts)
            return wall_clock.cpu_ns() - start_ns


def _skip_state_hashing(state: State, changes: object) -> StateTree:
    """Replacement for ``State.rehashed`` that skips state hashing."""
    return state.tree


def funded_genesis(accounts: int) -> Genesis:
    """Builds a genesis in which one dealer owns ``accounts`` funded cash accounts."""
    return Genesis(
        rules_version=LATEST_RULES,
        chain="speed",
        validators=(Seat(id="v", public_key=b"v" * 32),),
        parties=(Party(id="d", role="dealer", public_key=_KEY),),
        first_business_day=date(2021, 3, 3),
        accounts=tuple(Account(id=f"d/{number}", owner="d") for number in range(accounts)),
        balances=tuple(
            OpeningBalance(account=f"d/{number}", asset="PKR", amount=10**9)
            for number in range(accounts)
        ),
    )


def blocks(genesis: Genesis, accounts: int, height: int) -> list[Batch]:
    """Builds benchmark blocks after ``height``, with transfers spread over all accounts."""
    batches = []
    for block in range(height, height + BLOCKS):
        requests = []
        for number in range(block * PER_BLOCK + 1, (block + 1) * PER_BLOCK + 1):
            # Two primes scatter the transfers over the accounts, without random numbers.
            source, target = number * 7919 % accounts, number * 104_729 % accounts
            if target == source:
                target = (target + 1) % accounts
            body = Transfer(source=f"d/{source}", target=f"d/{target}", amount=Money("PKR", 1))
            operation = Transaction(body).encode()
            request = Request(genesis.hash, 0, "d", number, operation, _KEY)
            assert request.digest  # Caches the digest, as admission to the mempool does.
            requests.append(request)
        batches.append(Batch(block + 1, tuple(requests)))
    return batches
