"""Picks the few planned transactions (*steps*) that keep their order under ``ordered = false``.

With that setting, a step is sent at its time without waiting for earlier results, as before release
0.5.0. The exceptions are:

- Steps with ``wait = true``, and those of a ``market``.
- From rules version 3 on, a ``log``'s trades, and the central bank's steps outside scripts that
  open a day, fix a rate or price, close or settle a sale, or service a series.

These steps wait only for each other, and not for a party that a fault keeps from sending.
"""

from typing import Final

from nodes.ledger.versions import RULES_V3
from scenarios.workload.base import Ordering, Submission, Workload

_IN_SEQUENCE: Final[dict[object, tuple[str, ...]]] = {
    "auction": ("AUCTION_CLOSE", "AUCTION_ALLOT", "AUCTION_SETTLE"),
    "commodity": ("PRICE_FIX",),
    "coupons": ("COUPON_DECLARE", "COUPON_PAY", "PAY_DUE", "REDEEM"),
    "days": ("DAY_OPEN", "FX_FIX"),
    "log": ("DVP_PROPOSE", "DVP_MATCH"),
    "offer": ("OFFER_CLOSE", "OFFER_SETTLE"),
}
"""Kind of workload -> the transaction types that release 0.4.0 (rules version 3) sent in
sequence."""


def earlier_ordering(workload: Workload, step: Submission, rules_version: int) -> Ordering:
    """The ordering rule that replaces the usual one of a workload's step."""
    kind = workload.__struct_config__.tag
    if kind == "market":
        return "round"
    waits = rules_version >= RULES_V3 and step.type in _IN_SEQUENCE.get(kind, ())
    return "overlapping" if waits else "none"
