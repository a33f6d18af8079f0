"""The notable transactions of a run, grouped as its summary stores them.

They are *rulings* (orders of an authority, such as a freeze), *refusals* by the ledger, and *moves*
(an investor's change of custodian). A *limit on holders* restricts who may hold how much of a
series.
"""

from __future__ import annotations

from decimal import Decimal
from typing import Final, Literal

import msgspec

from nodes.ledger import transactions as tx
from nodes.ledger.values.codes import E_DUP, E_NONCE

RULINGS: Final = {
    name: tx.BODIES[name].EVENT or tx.NOUNS[name] for name in sorted(tx.types_with("ruling"))
}
"""The types of transaction whose success is an event of the run, each with its label."""


def is_refusal(code: str) -> bool:
    """Whether a code refuses business. Workloads repeat steps to be safe, which doesn't count."""
    return code.startswith("E_") and code not in (E_DUP, E_NONCE)


class AssetTotal(msgspec.Struct, frozen=True):
    """An amount of one asset in minor units. ``unit`` is empty for a currency."""

    asset: str
    unit: str
    amount: int


class Act(msgspec.Struct, frozen=True, kw_only=True):
    """``count`` alike transactions of the agreed chain. A party is empty unless they share it."""

    kind: Literal["ruling", "refusal", "move", "lapse"]
    """A lapse is that of an allotment at a limit on holders; its ``subject`` is the buyer."""
    type: str
    code: str
    count: int = 1
    first_us: int | None = None
    """When the first one was executed; None if that is unknown."""
    last_us: int | None = None
    verb: str = ""
    limit: str = ""
    """The limit at which the ledger refused them, if their code doesn't say which."""
    sender: str = ""
    subject: str = ""
    """The account or party that a ruling is aimed at, the investor who moved, or the buyer whom
    a limit on holders stopped."""
    custodian: str = ""
    """The custodian to which the investor moved."""
    amounts: tuple[AssetTotal, ...] = ()
    """The totals that moved or were seized, that the freezes state, or that a limit stopped."""
    series: str | msgspec.UnsetType = msgspec.UNSET
    """Set if the acts halt or resume a series, report its stock, change its limits on holders, or
    meet one of them."""
    detail: str | msgspec.UnsetType = msgspec.UNSET
    """With ``series``, of the first act: the stock, the new limits, or the limit and the amount
    that fits."""
    limit_value: Decimal | msgspec.UnsetType = msgspec.UNSET
    """The percentage or number of investors that stopped the first act. Unset for a holding
    period, and up to release 0.16.0."""
