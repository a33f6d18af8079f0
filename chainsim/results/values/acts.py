"""The notable transactions of a run, as its summary stores them. Similar ones form one ``Act``.

They are *rulings* (orders of an authority, such as a freeze), *refusals* by the ledger, *moves* (an
investor changes custodian), *lapses* (an allotment that is cancelled by a limit on holders) and
*redemptions* from a vault during its shortfall.

A *limit on holders* restricts who may hold how much of a *series* (a bond or other security), for
example by capping foreign ownership.
"""

from decimal import Decimal
from typing import Final, Literal

import msgspec

from nodes.ledger import transactions as tx
from nodes.ledger.values.codes import E_DUP, E_NONCE

RULINGS: Final = {
    name: tx.BODIES[name].EVENT or tx.NOUNS[name] for name in sorted(tx.types_with_trait("ruling"))
}
"""The transaction type of each ruling -> the label under which a run's events list it."""


def is_refusal(code: str) -> bool:
    """Whether a result code is a real refusal. The codes for duplicates don't count, because
    generated workloads send some transactions twice on purpose."""
    return code.startswith("E_") and code not in (E_DUP, E_NONCE)


class AssetTotal(msgspec.Struct, frozen=True):
    """An amount of one asset in minor units. ``unit`` is empty for a currency."""

    asset: str
    unit: str
    amount: int


class Act(msgspec.Struct, frozen=True, kw_only=True):
    """A group of ``count`` similar transactions in the chain. A field that names a party is empty
    unless all of them have the same party."""

    kind: Literal["ruling", "refusal", "move", "lapse", "redemption"]
    """For a lapse, ``subject`` is the buyer whose allotment was cancelled."""
    type: str
    code: str
    count: int = 1
    first_us: int | None = None
    """When the first one was executed; None if that is unknown."""
    last_us: int | None = None
    verb: str = ""
    """The scenario's action that sent them, such as ``pay``, if any."""
    limit: str = ""
    """The limit that caused a refusal, if ``code`` doesn't identify it."""
    sender: str = ""
    subject: str = ""
    """The account or party that a ruling is aimed at, the party that moved or redeemed, or the
    buyer whom a limit on holders stopped."""
    custodian: str = ""
    """The custodian to which the investor moved."""
    amounts: tuple[AssetTotal, ...] = ()
    """For each asset, the total that was moved, redeemed, seized, frozen or blocked by a limit."""
    series: str | msgspec.UnsetType = msgspec.UNSET
    """The series that the transactions halted or resumed, whose stock they reported, whose limits
    on holders they changed, or whose limit blocked them."""
    detail: str | msgspec.UnsetType = msgspec.UNSET
    """Details of the first transaction, if ``series`` is set: the reported stock, the new limits,
    or the limit that blocked it together with the amount that would have been allowed."""
    limit_value: Decimal | msgspec.UnsetType = msgspec.UNSET
    """The value of the limit that blocked the first transaction: a percentage, or a number of
    investors. Unset if the limit is a holding period, and in summaries up to release 0.16.0."""
    too_little_at_home: bool | msgspec.UnsetType = msgspec.UNSET
    """Set for foreign allotments that fitted ``max_abroad`` in the sale as it was allotted, but
    lapsed because too little of the sale settled at home."""
