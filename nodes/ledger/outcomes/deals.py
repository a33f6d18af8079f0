"""Says which deal an accepted receipt belongs to, and what it does to that deal.

A *deal* is a piece of business that may span several transactions, such as a trade that is
proposed, accepted and settled. Each transaction type declares its part as ``DEAL``: a ``DealStep``
with the kind of deal and the effect on it.

The chain browser, proofs and scenario actions ask this module, so none of them guesses from a
type's name. The ledger's execution and its audit don't use it.
"""

from collections.abc import Mapping
from typing import Final, Literal

from nodes.ledger.store import kinds
from nodes.ledger.transactions import BODIES, TYPES, Tender
from nodes.ledger.values import receipts
from nodes.ledger.values.bodies import Body, DealEffect, DealKind, DealStep

_NO_STEP: Final = DealStep("none", "advances")
STEPS: Final[dict[str, DealStep]] = {
    receipts.DVP_EXPIRE: DealStep("trade", "expires"),
    receipts.EPOCH_END: _NO_STEP,
    receipts.NETTING: DealStep("netting", "settles"),
    receipts.PAYMENT_EXPIRE: DealStep("payment", "expires"),
    receipts.PAYMENT_SETTLE: DealStep("payment", "settles"),
    receipts.VALIDATOR_REMOVAL: _NO_STEP,
    **{name: body.DEAL or _NO_STEP for name, body in BODIES.items()},
}
"""The declaration of every type of receipt, including those of the ledger's own actions."""

ENDINGS: Final[dict[DealEffect, Literal["settled", "cancelled", "expired"]]] = {
    "settles": "settled",
    "cancels": "cancelled",
    "expires": "expired",
}
"""The effects that end a deal, each with the deal's outcome."""
ENDED: Final = ("SETTLED", "CANCELLED", "EXPIRED", "LAPSED")
"""The final states of the entries that ``state_key`` names."""

_SALES: Final[dict[DealKind, DealKind]] = {"bid": "auction", "order": "offer"}
"""Maps a bid to its auction, and an order to its offer: the sale in which each takes part."""
_ENTRIES: Final[dict[DealKind, str]] = {"payment": kinds.PAYMENT, "trade": kinds.DVP}
"""The kind of state entry that stores each kind of deal. A receipt's ``data`` has the deal's id
under the same name."""


def step_of(type_name: str) -> DealStep:
    """The ``DealStep`` of a type of receipt. An unknown type belongs to no deal."""
    return STEPS.get(type_name, _NO_STEP)


def types_of(*deal_kinds: DealKind, effect: DealEffect | None = None) -> tuple[str, ...]:
    """The types that take part in these kinds of deal; with ``effect``, only those that have it."""
    names = (name for name, step in STEPS.items() if step.kind in deal_kinds)
    return tuple(name for name in names if effect in (None, STEPS[name].effect))


PAYOUTS: Final = types_of("coupon", "redemption")
"""The types in which the issuer of a series pays its holders."""


def paid_series(body: Body | None) -> str:
    """The series whose holders a transaction of ``PAYOUTS`` pays; empty for any other."""
    is_payout = body is not None and TYPES[type(body)] in PAYOUTS
    return getattr(body, "series", "") if is_payout else ""


def deal_of(type_name: str, data: Mapping[str, str], body: Body | None) -> tuple[DealKind, str]:
    """The kind and the id, if any, of a receipt's deal. For a bid or an order, these are the kind
    and id of its auction or offer."""
    step = step_of(type_name)
    # Prefer the id in the receipt's data. The ledger's own actions have no transaction body, and a
    # payment may leave it to the ledger to choose the id.
    noted = data.get(_ENTRIES.get(step.kind, ""))
    return _SALES.get(step.kind, step.kind), noted or getattr(body, step.id_field, None) or ""


def state_key(type_name: str, data: Mapping[str, str], body: Body | None) -> kinds.Key | None:
    """The state's key of the queued payment, trade or bid of an accepted receipt."""
    kind, id_ = deal_of(type_name, data, body)
    if step_of(type_name).kind == "bid" and "number" in data:  # a sealed bid has no number yet
        return kinds.BID, id_, data["number"].zfill(6)
    return (_ENTRIES[kind], id_) if kind in _ENTRIES else None


def ordering_account(order: Body | None) -> str:
    """The account in which an order reserves cash or securities; it identifies the order."""
    return getattr(order, "securities_account" if isinstance(order, Tender) else "cash_account", "")
