"""Finds the planned transactions (*steps*) that could remove the cause of another step's refusal.

A fault may delay a payment, so that a later one is refused for lack of money. The run can send the
refused step again once the delayed one has succeeded.

The match is made by keys. ``provided`` lists what a step changes, and ``lacked`` lists what a
refused step was missing. If the lists share a key, the first step may help the second. For example,
a transfer to account A provides ("account", "A"), and a payment from A that found no funds lacks
that key.

A step's ``place`` has its ``subjects``: the accounts and the *deal* (trade, payment or bid) that it
concerns. Administrative steps, such as a licence or a freeze, have none.
"""

from collections.abc import Iterator
from typing import Final

import msgspec

from nodes.ledger import transactions as tx
from nodes.ledger.conventions.currencies import CURRENCIES
from nodes.ledger.values import codes
from nodes.ledger.values.records import LIMITS
from scenarios.plan.order import StepPlace, body_of
from scenarios.workload.base import Submission

Key = tuple[str, str]
"""One of ("account", its id), ("deal", its name), ("name", any id that an administrative step
mentions) and ("type", a transaction type)."""

UNFUNDED: Final = (codes.E_FREE_BAL, codes.E_FUNDS)
"""The receipt codes of a step that lacked money or securities."""
OVER_LIMIT: Final = tuple(limit.code for limit in LIMITS.values())
"""The receipt codes of a step that broke a limit on who may hold a security, or how much."""
VAULT_STATEMENTS: Final = ("VAULT_ATTEST", "VAULT_REPORT")
"""The transactions in which a vault states its stock."""
REMEDIES: Final = {
    # The types that pay what is owed: coupons, redemptions and settlements.
    **dict.fromkeys(UNFUNDED, tuple(sorted(tx.types_with_trait("meets obligations")))),
    **dict.fromkeys(OVER_LIMIT, ("SERIES_RESTRICT",)),
    codes.E_BACKING: (*VAULT_STATEMENTS, "ASSET_REGISTER"),
    codes.E_FX_STALE: ("FX_FIX", "PRICE_FIX"),
    codes.E_HALTED: ("SERIES_RESUME",),
    codes.E_NO_REGULATION: ("REGULATIONS_COMMENCE",),
    codes.E_PAUSED: ("UNPAUSE",),
    codes.E_SCHEMA: ("RULES_UPGRADE",),
    codes.E_STALE_ATTEST: VAULT_STATEMENTS,
}
"""For each refusal code, the transaction types that can remove its cause for any sender."""
TOO_LATE: Final = frozenset({codes.E_DEADLINE, codes.E_EXPIRED, codes.E_LATE})
"""The receipt codes of a step that came after its deadline."""
_NAMES: Final = frozenset(
    {"id", "account", "source", "target", "cash_account", "securities_account"}
    | {"party", "subject", "owner", "counterparty", "series", "asset", "offer", "auction"}
)
"""The transaction fields that name something on the ledger."""


def provided(step: Submission, place: StepPlace | None) -> list[Key]:
    """The keys, such as accounts and deals, whose state a step can change for later steps."""
    if place is not None and place.subjects is not None:
        accounts, body = place.subjects.accounts, body_of(step)
        if legs := tx.paid_legs(body):
            accounts = tuple(leg.target for leg in legs)
        elif tx.deal_kind(body) in ("burn", "order") or isinstance(body, tx.Bid | tx.BidReveal):
            accounts = ()  # these bring no money
        return [*(("account", account) for account in accounts), *deal_keys(place)]
    return [("type", step.type), *(("name", name) for name in _names(body_of(step)))]


def lacked(step: Submission, place: StepPlace | None, code: str) -> list[Key]:
    """The keys, such as accounts and deals, whose change could remove a step's refusal ``code``."""
    names = ids_named_by(step, place)
    keys = [*(("name", name) for name in names), *deal_keys(place)]
    if code in UNFUNDED:
        payers = [leg.source for leg in tx.paid_legs(body_of(step))] or names
        keys += (("account", name) for name in payers)
    return keys + [("type", type_) for type_ in REMEDIES.get(code, ())]


def ids_named_by(step: Submission, place: StepPlace | None) -> list[str]:
    """The ids of everything that a step names, including its sender."""
    accounts = place.subjects.accounts if place and place.subjects else ()
    return [step.party, *_names(body_of(step)), *accounts]


def deal_keys(place: StepPlace | None) -> list[Key]:
    """The lookup key of the trade, payment or bid that a step belongs to, if any."""
    deal = place.subjects.deal if place and place.subjects else ""
    return [("deal", deal)] if deal else []


def may_be_repeated(step: Submission, code: str) -> bool:
    """Whether a step that got this refusal is sent again once the cause is removed."""
    if code in ("", codes.OK, codes.E_DUP, step.expect_code, *TOO_LATE) or step.type == "DAY_OPEN":
        return False
    transaction = tx.decode(step.operation)
    # A transaction with a reference (idempotency key) would only get its first result again.
    return transaction is not None and not transaction.reference


def has_reference(step: Submission) -> bool:
    """Whether a step has an idempotency key, and so only one attempt."""
    transaction = tx.decode(step.operation)
    return bool(transaction and transaction.reference)


def _names(body: msgspec.Struct | None) -> Iterator[str]:
    if not body:
        return
    for field in body.__struct_fields__:
        value = getattr(body, field)
        if isinstance(value, msgspec.Struct):
            yield from _names(value)
        elif field in _NAMES and isinstance(value, str) and not _is_currency(field, value):
            yield value


def _is_currency(field: str, value: str) -> bool:
    """Whether a field's value is a currency; sharing one doesn't make two steps related."""
    return field == "asset" and value in CURRENCIES
