"""Turns the ledger's answers into the results that ``chainsim submit`` reports.

An *intent* is a transaction that the party has recorded for sending. It may have a *reference*, an
idempotency key that the ledger executes only once. Reusing a reference with the same content is a
*repetition*, which returns the first result. Reusing it with other content is a *conflict*.

The ledger compares exact contents. But a deadline given as ``"+600s"`` becomes a different
timestamp in each submission, so the ledger takes an honest repetition for a conflict (``E_DUP``).
Normally the party's own record of the first submission settles the matter. If that record is lost,
the client fetches the first transaction from the validators, and compares the other fields itself.

A repetition moves no money. ``chainsim export`` shows the ledger's view of it: the code ``REPEAT``,
or ``E_DUP`` if a relative time made its content differ.
"""

from typing import Any

import msgspec
from msgspec.structs import replace

from chainsim.checks.results import Outcome
from chainsim.processes.deployed.intents import FORGOTTEN, Intent, Order, Result, is_conflict
from nodes.ledger.request_checks import references
from nodes.ledger.transactions import RulesUpgrade, SeriesRestrict, Transaction, decode
from nodes.ledger.values.codes import E_DUP
from nodes.ledger.values.records import Referenced
from scenarios.values.units import LIFTED


def to_sign(intent: Intent) -> bytes:
    """Returns the encoded transaction to sign. It includes the reference if ``intent.on_ledger``
    says that the ledger stores references."""
    transaction = decode(intent.operation)
    if transaction is None or not (intent.reference and intent.on_ledger):
        return intent.operation
    if isinstance(transaction.body, RulesUpgrade):
        return intent.operation  # an upgrade can't have a reference, and is harmless to repeat
    return replace(transaction, reference=intent.reference).encode()


def final_result(intent: Intent, number: int, outcome: Outcome) -> Result:
    """Returns the result of an executed request; for a repetition, that of the first request."""
    sent = decode(to_sign(intent))
    if sent and (first := references.repeated(sent, outcome.code, outcome.detail)):
        return replace(first_use_result(first), repeated=True)
    return Result(number=number, chain=intent.chain, **msgspec.structs.asdict(outcome))


def first_use_result(first: Referenced) -> Result:
    """Converts the ledger's record of a reference's first use into a ``Result``."""
    fields = msgspec.structs.asdict(first)
    del fields["content"]
    fields["chain"] = first.chain.hex()
    return Result(**fields)


def needs_lookup(intent: Intent, result: Result) -> bool:
    """Whether the client must look up the intent's reference on the ledger to complete ``result``.
    That is so for a conflict with an unknown first use, and if validators forgot the result."""
    is_unexplained = is_conflict(result) and result.number is not None and result.first is None
    return bool(intent.reference and intent.on_ledger) and (
        is_unexplained or result.detail == FORGOTTEN
    )


def looked_up(
    intent: Intent, result: Result, first: Referenced, paid: Transaction | None
) -> Result:
    """Returns the result of an intent whose reference was used before: a repetition or a conflict.

    ``result`` is the intent's result so far. ``first`` is the ledger's record of the first use, and
    ``paid`` is the transaction of that use, if a validator supplied it."""
    sent, earlier = decode(intent.operation), named(first_use_result(first), paid)
    assert sent is not None, "a call with a reference has encoded its transaction"
    if paid is not None and paid.type == sent.type:
        # Take the relative times from the first transaction, so that only the other fields count.
        times = {name: getattr(paid.body, name, None) for name in intent.relative}
        times = {name: time_us for name, time_us in times.items() if time_us is not None}
        sent = replace(sent, body=replace(sent.body, **times))
    if references.content_hash(sent) == first.content:
        return replace(earlier, repeated=True)
    earlier = replace(earlier, reference=intent.reference, repeated=True)
    return replace(result, code=E_DUP, detail=references.CONFLICT, first=earlier)


def unsent_result(order: Order) -> Result:
    """Returns the result of a transaction that timed out behind other calls, and was never sent."""
    return named(Result(reference=order.reference), decode(order.operation))


def named(result: Result, transaction: Transaction | None) -> Result:
    """Fills in the transaction's type and fields in ``result``, unless it has them."""
    if transaction is None or result.type:
        return result
    body = _with_hex_bytes(msgspec.to_builtins(transaction.body, builtin_types=(bytes,)))
    # ``_with_hex_bytes`` drops fields that are None. In a change of a security's holder limits,
    # None means that the limit is lifted, so put those fields back.
    if isinstance(transaction.body, SeriesRestrict):
        body |= dict.fromkeys(transaction.body.lifted, LIFTED)
    return replace(result, type=body.pop("type"), body=body)


def _with_hex_bytes(value: Any) -> Any:
    """Copies nested data with bytes as hexadecimal text, and without the fields that are None."""
    if isinstance(value, dict):
        return {key: _with_hex_bytes(item) for key, item in value.items() if item is not None}
    if isinstance(value, list | tuple):
        return [_with_hex_bytes(item) for item in value]
    return value.hex() if isinstance(value, bytes) else value
