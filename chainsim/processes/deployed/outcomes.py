"""Turns the ledger's answers into results, and recognises a call that repeats a reference.

The ledger compares exact contents, but a time such as ``"+600s"`` is later in every call. If the
folder has lost its record of the first call, the client therefore reads the reference's transaction
from the validators, and compares all other fields itself.
"""

from __future__ import annotations

from typing import Any

import msgspec
from msgspec.structs import replace

from chainsim.checks.results import Outcome
from chainsim.processes.deployed.intents import FORGOTTEN, Intent, Result, is_conflict
from nodes.ledger import references
from nodes.ledger.codes import E_DUP
from nodes.ledger.records import Referenced
from nodes.ledger.transactions import Transaction, decode


def to_sign(intent: Intent) -> bytes:
    """The transaction, with its reference if the ledger keeps references."""
    transaction = decode(intent.operation)
    if transaction is None or not (intent.reference and intent.on_ledger):
        return intent.operation
    return replace(transaction, reference=intent.reference).encode()


def final_result(intent: Intent, number: int, outcome: Outcome) -> Result:
    """The result of an executed request; for a repeated reference, that of the first request."""
    sent = decode(to_sign(intent))
    if sent and (first := references.repeated(sent, outcome.code, outcome.detail)):
        return replace(result_from(first), repeated=True)
    return Result(number=number, chain=intent.chain, **msgspec.structs.asdict(outcome))


def result_from(first: Referenced) -> Result:
    """The result that the ledger has recorded for a request."""
    fields = msgspec.structs.asdict(first)
    del fields["content"]
    return Result(**fields | {"chain": first.chain.hex()})


def needs_lookup(intent: Intent, result: Result) -> bool:
    """Whether only the ledger's record of the reference can complete ``result``."""
    is_unexplained = is_conflict(result) and result.number is not None and result.first is None
    return bool(intent.reference and intent.on_ledger) and (
        is_unexplained or result.detail == FORGOTTEN
    )


def looked_up(intent: Intent, own: Result, first: Referenced, paid: Transaction | None) -> Result:
    """Completes the result of ``intent`` from the ledger's record of its reference."""
    sent, earlier = decode(intent.operation), named(result_from(first), paid)
    assert sent is not None, "a call with a reference has encoded its transaction"
    if paid is not None and paid.type == sent.type:
        times = {name: getattr(paid.body, name, None) for name in intent.relative}
        times = {name: time_us for name, time_us in times.items() if time_us is not None}
        sent = replace(sent, body=replace(sent.body, **times))
    if references.content_of(sent) == first.content:
        return replace(earlier, repeated=True)
    earlier = replace(earlier, reference=intent.reference, repeated=True)
    return replace(own, code=E_DUP, detail=references.CONFLICT, first=earlier)


def named(result: Result, transaction: Transaction | None) -> Result:
    """Fills in the transaction's type and fields in ``result``, unless it has them."""
    if transaction is None or result.type:
        return result
    body = _hexadecimal(msgspec.to_builtins(transaction.body, builtin_types=(bytes,)))
    return replace(result, type=body.pop("type"), body=body)


def _hexadecimal(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _hexadecimal(item) for key, item in value.items() if item is not None}
    if isinstance(value, list | tuple):
        return [_hexadecimal(item) for item in value]
    return value.hex() if isinstance(value, bytes) else value
