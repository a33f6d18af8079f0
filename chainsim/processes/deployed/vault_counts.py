"""Completes the statements of its stock that a vault submits to a deployed network.

The vault is taken to have counted when it runs ``chainsim submit``. Only validators know how much
had been redeemed by then, so the client asks them before it signs or writes an attestation.
"""

from collections.abc import Awaitable, Callable
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.processes.deployed.queries import Stock
from nodes.ledger.issuance.stock_statements import dated
from nodes.ledger.rules import RuleSet
from nodes.ledger.transactions import VaultAttest, VaultReport, decode
from nodes.ledger.versions import LATEST_RULES

_COUNT_FIELDS: Final = ("redeemed", "counted_us")
STATE_IT: Final = (
    "state in the body how much holders had redeemed in all when the vault counted, "
    "as in redeemed = 0"
)
"""The remedy if validators can't be asked."""


async def with_count(
    operation: bytes, now_us: int, ask: Callable[[str], Awaitable[Stock]]
) -> tuple[bytes, tuple[str, ...]]:
    """Returns a transaction, dated if it is a vault's statement, and the names of the fields that
    this has added. ``ask`` reads a series' ``Stock`` from the validators."""
    transaction = decode(operation)
    if transaction is None or transaction.approvals:  # Co-signatures fix the body.
        return operation, ()
    typed = transaction.body
    if not isinstance(typed, VaultAttest | VaultReport):
        return operation, ()
    stock = Stock(LATEST_RULES)  # A body that states ``redeemed`` only lacks the time.
    if typed.redeemed is UNSET:
        stock = await ask(typed.series)
    # The last count may bear the time of a clock that is ahead of this one.
    counted_us = max(now_us, stock.counted_us + 1)
    body = dated(
        typed, RuleSet(stock.rules_version), redeemed=stock.redeemed, counted_us=counted_us
    )
    added = tuple(name for name in _COUNT_FIELDS if getattr(body, name) != getattr(typed, name))
    return replace(transaction, body=body).encode(), added
