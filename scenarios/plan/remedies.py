"""Relates a refused step to the earlier steps whose absence can explain the refusal.

A step *provides* some keys, and a refusal *lacks* some. If they have a key in common, the step may
remove the reason for the refusal: it concerns the same account, party, series, offer or auction, or
it is the kind of step that the refusal's code asks for.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import msgspec

from nodes.ledger import codes
from nodes.ledger.currencies import CURRENCIES
from nodes.ledger.transactions import decode, types_with
from scenarios.plan.order import Place, body_of
from scenarios.workload.base import Submission

Key = tuple[str, str]
"""("account", its id), ("name", any id in an operator's step) or ("type", a transaction type)."""

_PAYING: Final = tuple(sorted(types_with("meets obligations")))
REMEDIES: Final = {
    codes.E_BACKING: ("VAULT_ATTEST", "ASSET_REGISTER"),
    codes.E_FREE_BAL: _PAYING,
    codes.E_FUNDS: _PAYING,
    codes.E_FX_STALE: ("FX_FIX", "PRICE_FIX"),
    codes.E_NO_REGULATION: ("REGULATIONS_COMMENCE",),
    codes.E_PAUSED: ("UNPAUSE",),
    codes.E_SCHEMA: ("RULES_UPGRADE",),
    codes.E_STALE_ATTEST: ("VAULT_ATTEST",),
}
"""By code: the types of step that can remove the refusal without sharing a name with it."""
TOO_LATE: Final = frozenset({codes.E_DEADLINE, codes.E_EXPIRED, codes.E_LATE})
"""The codes of a step that came after its deadline."""
_NAMES: Final = frozenset(
    {"id", "account", "source", "target", "cash_account", "securities_account"}
    | {"party", "subject", "owner", "counterparty", "series", "asset", "offer", "auction"}
)
"""The fields of bodies that name something on the ledger."""


def provided(step: Submission, place: Place | None) -> list[Key]:
    """The keys of what a step can change for later ones."""
    if place is not None and place.subjects is not None:
        return [("account", account) for account in place.subjects.accounts]
    return [("type", step.type), *(("name", name) for name in _names(body_of(step)))]


def lacked(step: Submission, place: Place | None, code: str) -> list[Key]:
    """The keys of what could change the result ``code`` of a step."""
    names = [step.party, *_names(body_of(step))]
    names += place.subjects.accounts if place and place.subjects else ()
    keys = [(kind, name) for name in names for kind in ("account", "name")]
    return keys + [("type", type_) for type_ in REMEDIES.get(code, ())]


def may_be_repeated(step: Submission, code: str) -> bool:
    """Whether a sender would send a step again after this result, once its reason is gone."""
    if code in ("", codes.OK, codes.E_DUP, step.expect_code, *TOO_LATE) or step.type == "DAY_OPEN":
        return False
    transaction = decode(step.operation)
    return transaction is not None and not transaction.reference  # which keeps its first result


def _names(body: msgspec.Struct | None) -> Iterator[str]:
    for field in body.__struct_fields__ if body else ():
        value = getattr(body, field)
        if isinstance(value, msgspec.Struct):
            yield from _names(value)
        elif field in _NAMES and isinstance(value, str) and not _is_currency(field, value):
            yield value


def _is_currency(field: str, value: str) -> bool:
    """Whether a value is a currency, which relates no two steps."""
    return field == "asset" and value in CURRENCIES
