"""Describes the first difference between two validators' executions of the same batch.

The safety checks use this to say more than "the hashes differ": they name the first receipt and
field that differ or, if all receipts are equal, a balance.
"""

from collections.abc import Callable, Collection
from itertools import zip_longest
from typing import Any, Final

from msgspec.structs import replace

from chainsim.checks.base import AtHeight, Finding, Text, Words
from chainsim.checks.context import RunEnd
from chainsim.checks.results import label
from chainsim.support.text.names import names
from chainsim.trace.records import Executed
from consensus.types import NodeId
from nodes.block import Block
from nodes.ledger.values.receipts import SYSTEM_INDEX, BlockOutcome, Posting, Receipt

EQUAL_RECEIPTS: Final = Text("the receipts are equal, but the states are not")

Show = Callable[[int, str], str]
"""Formats minor units of an asset, like ``Check.shown``."""


def difference(record: AtHeight, first: AtHeight, show: Show) -> Words:
    """Describe how ``record`` differs from ``first``, another validator's execution of the same
    batch. Return "" if the records show no difference, or are of different batches."""
    if type(record) is not Executed or type(first) is not Executed:
        return ""
    if record.batch_digest != first.batch_digest or not (record.block and first.block):
        return ""
    states = EQUAL_RECEIPTS if record.state_root != first.state_root else ""
    return receipt_difference(record.block, first.block, show) or states


def with_balance(finding: Finding, end: RunEnd, show: Show) -> Finding:
    """Add a differing balance to a finding that says ``EQUAL_RECEIPTS``; return others unchanged.
    The trace holds no state, so this compares the validators' final ledgers at equal height."""
    own = end.ledgers.get(finding.node)
    if own is None or finding.text is None or EQUAL_RECEIPTS.template not in finding.text.templates:
        return finding
    for node, other in end.ledgers.items():
        if other is own or other.height != own.height:
            continue
        if keys := [key for key, _ in own.balances.items() ^ other.balances.items()]:
            account, asset, partition = key = min(keys)
            ours, theirs = (show(ledger.balances.get(key, 0), asset) for ledger in (own, other))
            held = f"{ours} where {node} has {theirs}"
            more = f"; at height {own.height}, the {partition} balance of {account} is {held}"
            return replace(finding, what=finding.what + more, text=finding.text + more)
    return finding


def receipt_difference(one: Block | BlockOutcome, other: Block, show: Show) -> str:
    """The first receipt and field in which ``one`` differs from ``other``; empty if none does."""
    for got, expected in (
        *zip_longest(one.receipts, other.receipts),
        *zip_longest(one.system_receipts, other.system_receipts),
    ):
        if got is None or expected is None:
            return f"{_receipt_label(got or expected)} is {'extra' if got else 'missing'}"
        if got == expected:
            continue
        for field in ("code", *Receipt.__struct_fields__):  # a different code is reported first
            ours, theirs = getattr(got, field), getattr(expected, field)
            if ours != theirs:
                if isinstance(ours, tuple):
                    ours, theirs = next(
                        pair for pair in zip_longest(ours, theirs) if pair[0] != pair[1]
                    )
                ours, theirs = (_field_text(field, value, show) for value in (ours, theirs))
                return f"{_receipt_label(got)} has {field} {ours} instead of {theirs}"
    return ""


def _receipt_label(receipt: Receipt) -> str:
    if receipt.index == SYSTEM_INDEX:
        return f"system receipt {receipt.number} ({receipt.type})"
    return f"receipt {receipt.index} ({label(receipt)})"


def _field_text(field: str, value: Any, show: Show) -> str:
    if value is None:
        return "none"
    if isinstance(value, Posting):
        change = ("+" if value.delta >= 0 else "") + show(value.delta, value.asset)
        return f"[{value.account} {value.partition} {change}]"
    return show(value[1], value[0]) if field == "minted" else repr(value)


def apart_from(diverged: Collection[NodeId]) -> str:
    """A clause for a passed check's summary, which names the validators that the fault ``diverge``
    made miscalculate on purpose. It is empty if there are none."""
    if not diverged:
        return ""
    return f", apart from the diverged blocks of {names(sorted(diverged))}"
